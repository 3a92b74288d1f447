/**
 * The fields of Kafka's protocol to which Odradek gives a meaning of its own. Other releases read them, so no value may
 * change. docs/internals/protocol-extensions.md says what Apache Kafka does on receiving each.
 */

/**
 * Fetch request, `replicaId`: reads up to the log end offset from a replica in any role. Kafka uses it to copy a log
 * between directories, and answers it over the network too. Source: Request.FutureLocalReplicaId.
 *
 * Two fields of our response then differ from Kafka's:
 * - `lastStableOffset` is where the replica's next unexplained gap starts, or else its log end offset.
 * - `logStartOffset` ignores a loss of the first segments that only this replica has suffered. Followers get it too.
 */
export const LOG_COPY_REPLICA_ID = -3;

/** ListOffsets response, `leaderEpoch` of the latest offset: a replica that is out of service responds with -1. */
export function isInService(leaderEpoch: number): boolean {
  return leaderEpoch >= 0;
}

/** ListOffsets response to replica -2, `timestamp` of the latest offset: the broker has started without this log. */
export const BLANK_LOG_TIMESTAMP = -2;

/**
 * DescribeProducers response and WriteTxnMarkers request, `coordinatorEpoch`: names the gap in which a transaction's
 * marker may have been lost. DescribeProducers lists such an undecided transaction as one more producer, and a marker
 * with the same tag decides it. Kafka's coordinator epochs are never below -1.
 */
export function undecidedTag(gapEndOffset: number): number {
  return -2 - (gapEndOffset % 2 ** 30);
}

export function isUndecidedTag(coordinatorEpoch: number): boolean {
  return coordinatorEpoch <= -2;
}

/**
 * DescribeProducers response, `producerEpoch` of an undecided transaction: whether the transaction index lists it as
 * aborted. Both are negative, so that no tool can write an ordinary marker with them.
 */
export const UNKNOWN_OUTCOME_EPOCH = -1;
export const INDEXED_ABORT_EPOCH = -2;

/** DescribeProducers response, `lastSequence` of an undecided transaction: the distance from its start to the gap. */
export function encodeGapOffset(txnStartOffset: number, gapOffset: number): number {
  return Math.min(gapOffset - txnStartOffset, 0x7fff_ffff);
}

export function decodeGapOffset(txnStartOffset: number, lastSequence: number): number {
  return txnStartOffset + lastSequence;
}

/** `continued`: the transaction did not end in the gap, so the producer's next marker applies to it. */
export const OUTCOMES = ["aborted", "committed", "continued"] as const;
export type TransactionOutcome = (typeof OUTCOMES)[number];

/** WriteTxnMarkers request, `producerEpoch` of a marker with an undecided tag: the operator's decision. */
export function encodeOutcome(outcome: TransactionOutcome): number {
  return OUTCOMES.indexOf(outcome);
}

export function decodeOutcome(producerEpoch: number): TransactionOutcome | undefined {
  return OUTCOMES[producerEpoch];
}

/**
 * Tagged fields of ReadShareGroupState, WriteShareGroupState and the response of DescribeShareGroupOffsets.
 * `share-state.ts` gives their meaning. Kafka numbers its own tags from 0, and every reader skips unknown ones.
 */
export const ShareTag = {
  redeliveries: 10_000,
  leaderEpoch: 10_001,
  nextStateEpoch: 10_002,
  epochStarts: 10_003,
  dropped: 10_004,
  deadLetters: 10_005,
  awaitedLetter: 10_006,
  isRelayed: 10_007,
  storedStartOffset: 10_008,
} as const;

/**
 * Tagged field of a partition in the LeaderAndIsr response: the broker's own leader epoch, if it has ignored a state
 * that differs from the one that it has. The error code is the same as for a mere repetition.
 */
export const LeaderTag = { conflictingEpoch: 10_000 } as const;

/** Tagged fields of ListTransactions, with which a backup pauses the broker's transaction coordinator. */
export const PauseTag = {
  beginPause: 10_000,
  endPause: 10_001,
  pauseOutcome: 10_002,
  pausedPartitions: 10_003,
  openProducers: 10_004,
  reserveMs: 10_005,
} as const;

/**
 * Tagged fields for transactions after a loss: `begins` of a topic in AddPartitionsToTxn, `isDoubted` of a marker in
 * WriteTxnMarkers, and the others of ListTransactions.
 */
export const DoubtTag = {
  begins: 10_000,
  isDoubted: 10_000,
  questions: 10_006,
  answers: 10_006,
  homes: 10_007,
} as const;
export const QUESTIONS_MAX = 1000;

/**
 * ListTransactions response: what a coordinator says about an open transaction, in the order of the codes.
 * - unknown: it does not have the producer id.
 * - busy: ask again.
 * - live: a marker will come.
 * - aborted, committed: end it so.
 * - committedAt: it is committed if it is the one with this begin, and otherwise aborted.
 * - committedUpTo: it is also committed if it is an earlier one.
 */
export const ANSWER_KINDS = [
  "unknown",
  "busy",
  "live",
  "aborted",
  "committed",
  "committedAt",
  "committedUpTo",
] as const;

/** Tagged fields of DescribeGroups: the request's wish for each group's activity, and that activity (`group-activity`). */
export const ActivityTag = {
  wanted: 10_000,
  hasActivity: 10_000,
  rebalanceEvents: 10_001,
  stalls: 10_002,
  isNewlyLoaded: 10_003,
  pastStalls: 10_004,
  topics: 10_005,
  memberUnmovedMs: 10_000,
} as const;

/** Tagged fields of a partition in ListOffsets: an offset, and the first readable record from there with its wait. */
export const WaitingTag = { from: 10_001, offset: 10_001, waitedMs: 10_002 } as const;

/**
 * ListTransactions response, `pauseOutcome`, in the order of the codes:
 * - quiet: no commit is in progress. At the end of a pause, none has been since the response to its beginning.
 * - busy: another pause is in force, or has only just ended.
 * - moved: the coordinator is loading, or its partitions have changed.
 * - expired: the pause has ended by itself, or is unknown.
 */
export const PAUSE_OUTCOMES = ["quiet", "busy", "moved", "expired"] as const;
export type PauseOutcome = (typeof PAUSE_OUTCOMES)[number];

export const PAUSE_MS_MAX = 1000;
/** After a pause, a coordinator refuses the next one for this many times its length. */
export const PAUSE_REST_FACTOR = 4;

/** A read-only broker config that names some of the partitions that wait for consent, because their in-sync logs are missing. */
export const LOST_LOGS_CONFIG = "odradek.lost.partitions";

/** A read-only broker config with `AwaitedReplicas` as JSON, while repairs wait for replicas that may have more records. */
export const AWAITED_REPLICAS_CONFIG = "odradek.awaited.replicas";

export interface AwaitedReplicas {
  /** As text, which may end in "and 3 more". */
  readonly partitions: string;
  readonly brokers: readonly number[];
}

/** A read-only broker config with the coordinators' topics that can be created now, with replicas on absent brokers if need be. */
export const CREATABLE_TOPICS_CONFIG = "odradek.creatable.topics";

/** A read-only broker config with what the partitions that the broker leads have lost lately (`loss/recent-losses.ts`). */
export const RECENT_LOSSES_CONFIG = "odradek.recent.losses";

/** Tagged fields of DescribeCluster, with which a tool reads the records of losses, and of ElectLeaders, with which it writes them. */
export const LossTag = {
  lossTopics: 10_001,
  lossOrders: 10_002,
  keepsLosses: 10_003,
  topicLosses: 10_004,
  fastestRecords: 10_005,
  ratesSinceMs: 10_006,
} as const;
export const LOSS_TOPICS_MAX = 100;
export const LOSS_ORDERS_MAX = 1000;

/** Tagged fields of a partition in the ListOffsets response to replica -2, from which `recover` plans. */
export const ReplicaTag = { readsLosses: 10_003, awaitsConsent: 10_004, witnessedMs: 10_005 } as const;

/** Tagged fields of a partition in the StopReplica response: where its log ended, and whether it led until it was stopped. */
export const StopTag = { endOffset: 10_000, wasLeader: 10_001 } as const;

/** A read-only broker config, described only by name, with the latest unclean elections that the broker has held. */
export const UNCLEAN_ELECTIONS_CONFIG = "odradek.unclean.elections";

/**
 * Produce request, `acks`: like -1, but the batches keep their offsets. Other brokers would skip the tagged fields and
 * renumber the records, but they refuse this value.
 */
export const COPY_ACKS = -2;

/** Tagged fields of a Produce request with COPY_ACKS: the topic's `odradek.standby`, and where the partition must end. */
export const CopyTag = { standbyMark: 10_000, expectedEnd: 10_001 } as const;

/** What a topic must have for a change of its configs to apply, so that a late request changes nothing. */
export interface TopicCondition {
  /** Default: any. */
  readonly topicId?: string;
  /** Empty for an open topic. */
  readonly mark: string;
}

/**
 * Tagged fields of IncrementalAlterConfigs, and of a topic in DeleteTopics: the ID and the `odradek.standby` that the topic must have.
 * A broker that checks them says so in the ElectLeaders response.
 */
export const ConditionTag = { topicId: 10_000, mark: 10_001, checksConditions: 10_004 } as const;

/** Tagged fields of ElectLeaders, with which a restore or a take-over raises leader epochs. */
export const EpochTag = { raisesEpochs: 10_000, sourceEpoch: 10_001 } as const;

/** That request raises each epoch by at least this much, which exceeds the source's elections that no backup has seen. */
export const TAKE_OVER_EPOCH_STEP = 100_000;

/** A setting that DescribeConfigs shows, because tools need it to tell whether a topic can be created. */
export const ONE_PER_RACK_KEY = "odradek.one.replica.per.rack";

/** The topic config that protects a topic, and the broker config that says whether brokers enforce it. */
export const PROTECTED_CONFIG = "odradek.protected";
export const PROTECTION_KEY = "odradek.topic.protection.enable";

/** Tagged fields of ListOffsets: the request's wish for the leader's history of each partition's end, and that history. */
export const EndHistoryTag = { wanted: 10_000, samples: 10_000 } as const;

/** A partition's high watermark was `offset` that long ago, by its leader's monotonic clock. */
export interface EndSample {
  readonly ageMs: number;
  readonly offset: number;
}

/** Tagged fields of DescribeCluster, with which a tool reads the writes that one broker has refused lately. */
export const RefusalTag = { wanted: 10_000, refusals: 10_001, keepsRefusals: 10_002 } as const;

/** Where a write was refused, in the order of the codes. A `lookup` is a Metadata request, which consumers send too. */
export const REFUSAL_STAGES = ["write", "lookup", "transaction", "frame", "login"] as const;
export type RefusalStage = (typeof REFUSAL_STAGES)[number];

/** Tagged fields of DescribeCluster, with which a tool asks one broker who is connected as some SCRAM users. */
export const ConnectionTag = { users: 10_007, connections: 10_007, listsConnections: 10_008 } as const;
