import {
  RECORDS_PER_SECOND,
  VALUE_BYTES,
  type Configs,
  type PlannedRecord,
  type Producer,
  type Stream,
} from "./history.ts";

/** More than a record takes in a log, even with a batch and a transaction marker of its own. */
const STORED_BYTES_MAX = VALUE_BYTES + 200;

/** What the producer was told. A record of an idempotent producer is committed once it is acknowledged. */
export type Fate = "open" | "committed" | "aborted";

export interface ServedRecord {
  readonly id: number;
  readonly key: string;
  readonly offset: number;
}

interface Entry extends PlannedRecord {
  readonly producer: Producer;
  fate: Fate;
  mayBeGone: boolean;
  wasGone?: true;
}

/**
 * What a read_committed consumer must and must not get from one partition. A record that compaction, retention or a
 * power cut has been allowed to remove may be present or absent, so the verdict does not depend on their timing.
 */
export class PartitionModel {
  readonly #entries: Entry[] = [];
  /** Brokers apply a change in their own time, so earlier configs count until `forgetEarlierConfigs`. */
  #configs: Configs[] = [];
  #syncedCount = 0;

  append(record: PlannedRecord, producer: Producer): void {
    const fate = producer === "idempotent" ? "committed" : "open";
    this.#entries.push({ ...record, producer, fate, mayBeGone: false });
  }

  endTransaction(producer: Producer, fate: Fate): void {
    for (const entry of this.#entries) if (entry.producer === producer && entry.fate === "open") entry.fate = fate;
  }

  configure(changes: Configs): void {
    this.#configs.push({ ...this.#configs.at(-1), ...changes });
  }

  forgetEarlierConfigs(): void {
    this.#applyConfigs();
    this.#configs = this.#configs.slice(-1);
  }

  deleteBefore(id: number): void {
    release(this.#entries.filter((entry) => entry.id < id));
  }

  sync(): void {
    this.#syncedCount = this.#entries.length;
  }

  loseUnsynced(): void {
    release(this.#entries.slice(this.#syncedCount));
  }

  /** The committed records that are not among these must stay away. */
  noteGone(served: readonly ServedRecord[]): void {
    const ids = new Set(served.map(({ id }) => id));
    const gone = this.#entries.filter(({ id, fate }) => fate === "committed" && !ids.has(id));
    release(gone);
    for (const entry of gone) entry.wasGone = true;
  }

  /** The ids of the offending records, for each kind of problem that occurs. */
  judge(served: readonly ServedRecord[]): [problem: string, ids: number[]][] {
    this.#applyConfigs();
    const written = new Map(this.#entries.map((entry) => [entry.id, entry]));
    const ids = new Set(served.map(({ id }) => id));
    const committed = served.filter(({ id }) => written.get(id)?.fate === "committed");
    const problems = {
      "lacks committed records": this.#entries.filter(
        ({ id, fate, mayBeGone }) => fate === "committed" && !mayBeGone && !ids.has(id),
      ),
      "serves aborted records": served.filter(({ id }) => written.get(id)?.fate === "aborted"),
      "serves records that were gone": served.filter(({ id }) => written.get(id)?.wasGone),
      "serves records that were not written": served.filter(({ id, key }) => written.get(id)?.key !== key),
      "repeats or reorders records": committed.filter(({ id }, at) => id <= (committed[at - 1]?.id ?? -1)),
    };
    return Object.entries(problems)
      .filter(([, records]) => records.length > 0)
      .map(([problem, records]) => [problem, records.map(({ id }) => id)]);
  }

  #applyConfigs(): void {
    for (const configs of this.#configs) {
      const policy = configs["cleanup.policy"] ?? "delete";
      if (policy.includes("compact") && configs["min.compaction.lag.ms"] === "0") {
        const latest = new Map(this.#entries.filter(({ fate }) => fate !== "aborted").map(({ key, id }) => [key, id]));
        release(this.#entries.filter(({ key, id }) => latest.get(key) !== id));
      }
      if (!policy.includes("delete")) continue;
      if (Number(configs["retention.ms"]) > 0) release(this.#entries);
      const bytes = Number(configs["retention.bytes"]);
      if (bytes > 0) release(this.#entries.slice(0, -Math.floor(bytes / STORED_BYTES_MAX)));
    }
  }
}

/** How many acknowledged records a topic may lose when its leader dies: those of a second, with acks=1. */
export function inFlightMax({ acks, replicas }: Stream): number {
  return acks === "1" && replicas.length > 1 ? RECORDS_PER_SECOND : 0;
}

function release(entries: readonly Entry[]): void {
  for (const entry of entries) entry.mayBeGone = true;
}
