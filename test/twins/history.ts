export const SERVERS = [1, 2, 3];
export const VALUE_BYTES = 200;

/** Every topic has one partition. */
export type Topic = string;
export type Configs = Readonly<Record<string, string>>;
export type Signal = "SIGTERM" | "SIGKILL";
/** The two other than "idempotent" are transactional. */
export type Producer = "idempotent" | "first" | "second";

export interface PlannedRecord {
  /** Ascending throughout a history. It is also the record's value. */
  readonly id: number;
  readonly topic: Topic;
  readonly key: string;
}

export interface Write {
  readonly producer: Producer;
  readonly records: readonly PlannedRecord[];
  /** Without it, a transaction stays open. */
  readonly end?: "commit" | "abort";
}

export type Step =
  | { kind: "create"; topic: Topic; replicas: number[]; configs: Configs }
  | { kind: "write"; writes: Write[] }
  /** `until` waits for the cleaner's whole pass, or only for a server to replace or delete its first segments. */
  | { kind: "configure"; topic: Topic; configs: Configs; until?: "cleaned" | { workingOn: number } }
  /** Deletes what precedes the record with the id `before`. */
  | { kind: "deleteRecords"; topic: Topic; before: number }
  | { kind: "reassign"; topic: Topic; replicas: number[] }
  | { kind: "stop"; servers: number[]; signal: Signal }
  /** With `swapped`, both twins start Apache's broker, with a slow cleaner. */
  | { kind: "start"; servers: number[]; swapped?: true }
  /** Pauses the followers, sends the records, and once the leader is alone, restarts it if there is a signal. */
  | { kind: "stall"; topic: Topic; records: PlannedRecord[]; signal: Signal | undefined }
  | { kind: "sync" }
  /** `checkpointed` first waits until the servers have saved high watermarks that cover the unsynced records. */
  | { kind: "powerCut"; servers: number[]; checkpointed: boolean }
  /** Waits until all running replicas are in sync. */
  | { kind: "settle" }
  /** Writes one record to each topic that must be available, and reads these topics. */
  | { kind: "check"; records: PlannedRecord[] };

export function describeStep(step: Step): string {
  if (step.kind === "write") {
    const records = step.writes.flatMap((write) => write.records);
    const ends = (end: string) => step.writes.filter((write) => write.end === end).length;
    return `write ${describeRecords(records)}, with ${ends("commit")} commits and ${ends("abort")} aborts`;
  }
  const { kind, ...fields } = step;
  const shown = "records" in step ? { ...fields, records: describeRecords(step.records) } : fields;
  return `${kind} ${JSON.stringify(shown).replaceAll('"', "").slice(1, -1)}`;
}

function describeRecords(records: readonly PlannedRecord[]): string {
  const topics = [...new Set(records.map(({ topic }) => topic))].toSorted();
  return `${records[0]?.id}-${records.at(-1)?.id} to ${topics.join("+")}`;
}
