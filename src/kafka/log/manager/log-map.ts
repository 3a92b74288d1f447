import type { PartitionLog } from "../log.ts";

/** Logs by partition name. It also finds a topic's logs and counts a directory's, without visiting the others. */
export class LogMap extends Map<string, PartitionLog> {
  readonly #byTopic = new Map<string, Set<PartitionLog>>();
  readonly #directoryCounts = new Map<string, number>();

  override set(name: string, log: PartitionLog): this {
    this.#unindex(name);
    this.#byTopic.set(log.topic, (this.#byTopic.get(log.topic) ?? new Set<PartitionLog>()).add(log));
    this.#directoryCounts.set(log.logDirectory, this.countIn(log.logDirectory) + 1);
    return super.set(name, log);
  }

  override delete(name: string): boolean {
    this.#unindex(name);
    return super.delete(name);
  }

  ofTopic(topic: string): Iterable<PartitionLog> {
    return this.#byTopic.get(topic) ?? [];
  }

  countIn(logDirectory: string): number {
    return this.#directoryCounts.get(logDirectory) ?? 0;
  }

  #unindex(name: string): void {
    const log = this.get(name);
    if (log === undefined) return;
    const ofTopic = this.#byTopic.get(log.topic);
    ofTopic?.delete(log);
    if (ofTopic?.size === 0) this.#byTopic.delete(log.topic);
    this.#directoryCounts.set(log.logDirectory, this.countIn(log.logDirectory) - 1);
  }
}
