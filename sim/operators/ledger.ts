import { partitionName } from "../../src/kafka/log/files/names.ts";
import type { StoredFiles } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";

/**
 * What must become of a record.
 * - `unknown`: it was not acknowledged, so it may or may not be served.
 * - `served`: every replica has it at its offset, unless the log starts later.
 * - `kept`: the cluster may stop serving it, but some disk still has it.
 * - `hidden`: it was aborted, or its topic was deleted, so nobody may read it.
 */
export type Fate = "unknown" | "served" | "kept" | "hidden";

export interface Entry {
  /** Unique, and the start of the record's value. */
  readonly id: string;
  readonly topic: string;
  readonly partition: number;
  /** -1 until it is acknowledged. */
  offset: number;
  fate: Fate;
}

export interface ReadRecord {
  readonly offset: number;
  readonly value: Buffer | null;
}

const ID = /<record \d+>/g;

/**
 * Every record that was sent, and the checks against what is served and stored. Invariants:
 * 1. No aborted or deleted record is served.
 * 2. Every acknowledged record is served at its offset, unless the log starts later.
 * 3. A record that the cluster may stop serving is still on some disk.
 * 4. After a recovery, no record gets an offset that was acknowledged before it.
 */
export class Ledger {
  readonly #entries = new Map<string, Entry>();
  /** For each recovery, how many records had been sent before it. */
  readonly #recoveries: number[] = [];

  get entries(): Entry[] {
    return [...this.#entries.values()];
  }

  add(topic: string, partition: number): Entry {
    const entry: Entry = { id: `<record ${this.#entries.size}>`, topic, partition, offset: -1, fate: "unknown" };
    this.#entries.set(entry.id, entry);
    return entry;
  }

  noteRecovery(): void {
    this.#recoveries.push(this.#entries.size);
  }

  checkOffsetsAreNew(): void {
    for (const sent of this.#recoveries) {
      const highest = new Map<string, number>();
      for (const [index, { id, topic, partition, offset, fate }] of this.entries.entries()) {
        if (offset < 0 || fate === "hidden") continue;
        const name = partitionName(topic, partition);
        const before = highest.get(name) ?? -1;
        if (index < sent) highest.set(name, Math.max(before, offset));
        else if (offset <= before)
          throw new Violation("no offset is used twice", `${id} got ${offset} of ${name}, which had reached ${before}`);
      }
    }
  }

  /** `records` are the committed records that `reader` has of a partition whose log starts at `startOffset`. */
  checkServed(reader: string, name: string, startOffset: number, records: readonly ReadRecord[]): void {
    const found = new Map(records.map(({ offset, value }) => [offset, String(value).match(ID)?.[0] ?? ""]));
    for (const [offset, id] of found) {
      if (offset >= startOffset && (this.#entries.get(id)?.fate ?? "hidden") === "hidden")
        throw new Violation("no aborted or deleted record is served", `${reader} has ${id} at ${offset} of ${name}`);
    }
    for (const { id, topic, partition, offset, fate } of this.#entries.values()) {
      if (fate !== "served" || partitionName(topic, partition) !== name || offset < startOffset) continue;
      if (found.get(offset) !== id)
        throw new Violation(
          "acknowledged records are served",
          `${reader} has ${found.get(offset) ?? "nothing"} at ${offset} of ${name}, where ${id} was acknowledged`,
        );
    }
  }

  /** Searches all segment files under `directory`, wherever they were moved. */
  checkKept(disks: readonly StoredFiles[], directory: string): void {
    const kept = this.entries.filter(({ fate }) => fate === "kept");
    if (kept.length === 0) return;
    const stored = new Set(disks.flatMap((files) => idsUnder(files, directory)));
    const lost = kept.find(({ id }) => !stored.has(id));
    if (lost !== undefined)
      throw new Violation(
        "the last copy stays on the disks",
        `no broker has ${lost.id}, acknowledged at ${lost.offset} of ${partitionName(lost.topic, lost.partition)}`,
      );
  }
}

export function idsUnder(files: StoredFiles, directory: string): string[] {
  return files.list(directory).flatMap(({ name, isDirectory }) => {
    const path = `${directory}/${name}`;
    if (isDirectory) return name.endsWith("-delete") ? [] : idsUnder(files, path);
    return name.endsWith(".log") ? (files.read(path)?.toString("latin1").match(ID) ?? []) : [];
  });
}
