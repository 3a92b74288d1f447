export const VALUE_BYTES = 200;
/** The most that the producer of a `Stream` sends. */
export const RECORDS_PER_SECOND = 5;
export const GROUPS_TOPIC = "__consumer_offsets";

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

export interface Layout {
  /** 1, 2, … */
  readonly servers: number[];
  /** The number of log directories of each broker. */
  readonly directories: number;
  /** The first one. */
  readonly controller: number;
  /** Whether each engine has its own defaults for the session and a follower's lag, instead of the same short ones. */
  readonly hasDefaultTimeouts?: true;
  /** Three ZooKeeper members instead of one. */
  readonly hasEnsemble?: true;
  /** In both twins, Apache's servers run until a step stops them. */
  readonly beginsWithApache?: true;
}

export interface History {
  readonly layout: Layout;
  readonly steps: readonly Step[];
  /** The messages about damage that the steps justify. */
  readonly trueAlarms?: readonly string[];
}

/** A topic with a producer of its own, which keeps writing during a fault. */
export interface Stream {
  readonly topic: Topic;
  /** The first is the leader. */
  readonly replicas: number[];
  /** The index of each replica's log directory. */
  readonly directories: number[];
  readonly minIsr: number;
  readonly acks: "1" | "all";
}

export type OutageStep =
  | ({ kind: "place" } & Stream)
  | { kind: "startWriters" }
  | { kind: "cutLink"; ends: [number, number] }
  /** Another program takes all the space in the first log directory of each server. */
  | { kind: "fill"; servers: number[] }
  /** The brokers cannot open connections to each other either. */
  | { kind: "stopZooKeeper" }
  /** All servers lose power, and all but the `flushed` ones their last records. The `exposed` topics may lose those. */
  | { kind: "blackout"; flushed: number[]; exposed: Topic[] }
  | { kind: "resumeWriters" }
  /** Freezes the leader of the topic, as a snapshot of its virtual machine does. */
  | { kind: "pauseLeader"; topic: Topic; seconds: number }
  /** Lets the fault last, and then reports which of these topics take no writes. */
  | { kind: "probe"; topics: Topic[] }
  /** Undoes `cutLink`, `fill` and `stopZooKeeper`. */
  | { kind: "heal" }
  /** Stops the writers, and looks for their acknowledged records. The `orphaned` topics have lost their leader. */
  | { kind: "audit"; orphaned: Topic[] };

/** An operator's change to the first log directory of each server. */
export type FileEdit = { servers: number[] } & (
  | /** `matching` is a regular expression for paths below the log directory. */
    { action: "remove"; matching: string }
  /** Positions in the list of segments, where -1 is the newest. The segments' other files go too. */
  | { action: "removeSegments"; topic: Topic; at: number[] }
  | { action: "emptySegment"; topic: Topic; at: number }
  | { action: "createEmpty"; name: string }
  /** Into the server's other log directory. */
  | { action: "movePartition"; topic: Topic }
  /** Of the partition's directories in both log directories, removes the one with fewer segments. */
  | { action: "removeOlderCopy"; topic: Topic }
  | { action: "copyPartition"; topic: Topic; from: number }
);

/** An operator's change in ZooKeeper. Paths are below the cluster's chroot. */
export type ZnodeEdit =
  | { action: "create"; path: string; json?: object }
  /** Replaces these fields of the znode's JSON. */
  | { action: "set"; path: string; fields: object }
  | { action: "deleteAll"; path: string }
  /** Deletes /controller, and waits for the next controller. */
  | { action: "electController" }
  | { action: "await"; path: string; matching: string };

/** A copy of the brokers' log directories or the members' data directories. It never deletes a file. */
export interface Copy {
  /** `use` replaces the directory with its copy. */
  readonly action: "copy" | "use";
  readonly of: "brokers" | "members";
  readonly servers: number[];
}

export type EnsembleAction =
  | { action: "stop" | "start"; members: number[] }
  /** `matching` is a regular expression for names in version-2. `keep` spares that many of the newest. */
  | { action: "remove"; members: number[]; matching: string; keep: number }
  /** Copies the other member's version-2 over its own. */
  | { action: "copyFrom"; member: number; from: number }
  /** Waits until each member has deleted its first snapshot, as it does at a start. */
  | { action: "awaitPurge" }
  | { action: "write"; count: number }
  /** Makes the member the leader, lets it log writes that no follower gets, and kills the followers. */
  | { action: "writeAlone"; member: number; count: number }
  /** Compares each member's znodes with the acknowledged ones. */
  | { action: "check" };

export type ProcedureStep =
  | ({ kind: "files" } & FileEdit)
  | ({ kind: "znodes" } & ZnodeEdit)
  | ({ kind: "copies" } & Copy)
  | ({ kind: "ensemble" } & EnsembleAction)
  /** Reports it if the broker does not start. It is stopped afterwards. */
  | { kind: "tryStart"; server: number }
  /** Waits until the running brokers have removed the topic's logs. */
  | { kind: "delete"; topic: Topic }
  /** The operator means the topic to be gone, so a later one with its name must not have its records. */
  | { kind: "forget"; topic: Topic }
  /** Tells later checks of an assignment that was changed by hand. */
  | { kind: "expectReplicas"; topic: Topic; replicas: number[] }
  /** Reads the topic. What is absent now must not return. */
  | { kind: "noteGone"; topic: Topic }
  /** With either engine, a producer may fail once its acknowledged records are lost. */
  | { kind: "restartProducers" }
  /** Asks the broker to move its replica to its other log directory. */
  | { kind: "changeDirectory"; topic: Topic; server: number }
  /** Creates `__consumer_offsets`. */
  | { kind: "placeGroups"; replicas: number[] }
  /** Asks for more partitions of `__consumer_offsets`, and accepts a refusal. */
  | { kind: "addGroupPartitions"; assignment: number[][] }
  | { kind: "commitOffsets" | "checkOffsets"; topic: Topic };

export type Step =
  | OutageStep
  | ProcedureStep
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
