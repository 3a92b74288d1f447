import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import type { TopicCondition } from "../../../kafka/protocol/extensions.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import type { ZooKeeperOffset } from "../../../kafka/znodes/consumer-offsets.ts";
import type { Bounds, TopicSettings } from "../../backup/cluster-reads.ts";
import type { Manifest, PartitionCopy, StoredGroup, TopicCopy } from "../../backup/format/manifest.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { SelectedRecords } from "../select/selected-records.ts";
import type { SelectedTopic } from "../select/selection.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import type { Replacement } from "./replacement.ts";

/** What the planner knows of a cluster. */
export interface TargetSurvey {
  readonly wallMs: number;
  readonly clusterId: string | null;
  /** Whether the backup is of this cluster. */
  readonly isSource: boolean;
  /** The most replicas that a new topic can have. */
  readonly replicasMax: number;
  /** Those that have replicas, and are not running. */
  readonly downBrokers: readonly number[];
  readonly topicNames: readonly string[];
  /** The defaults of topic configs, as far as they are known. */
  readonly defaults: Configs;
  /** The dynamic configs for all brokers. Undefined if this restore can't read or change them. */
  readonly dynamicDefaults: Configs | undefined;
  /** The keys of the source's dynamic defaults that the cluster refuses. */
  readonly refusedDefaults: readonly string[];
  /** Whether it has a topic that is neither selected nor internal. */
  readonly hasOtherTopics: boolean;
  /** Those of the selected topics that exist. */
  readonly topics: ReadonlyMap<string, FoundTopic>;
  /** By topic, why nothing can be restored under its name. */
  readonly obstacles: ReadonlyMap<string, string>;
  /** By topic and key, why the cluster refuses a config. */
  readonly refusedConfigs: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** The topics to refill. */
  readonly live: readonly LiveTopic[];
  /** The topics to replace. They are not among `topics`. */
  readonly replacements: readonly FoundReplacement[];
  /** Set if a topic has yet to be saved and deleted. A disk that does not tell its free space has an infinite one. */
  readonly replacing?:
    | { readonly canDelete: boolean; readonly savingBytes: number; readonly brokersBytes: number }
    | undefined;
  /** A group that is not here is taken to have no offsets. */
  readonly groups: ReadonlyMap<string, FoundGroup>;
  /** Missing if ZooKeeper was not asked. */
  readonly zookeeperOffsets?: Reading<readonly ZooKeeperOffset[]> | undefined;
  readonly access: FoundAccess;
}

export interface FoundTopic extends Pick<TopicSettings, "overrides" | "effective"> {
  readonly id: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  /** The partitions that have or had records. */
  readonly used: readonly UsedPartition[];
  /** The configs that an unfinished restore has replaced, unless its note of them has expired. */
  readonly saved?: Configs | undefined;
  /** Set if it has the selected records at their original offsets: some of them while it is closed, and otherwise all. */
  readonly holdsSelection?: boolean;
}

export interface UsedPartition extends Pick<Bounds, "start" | "end"> {
  readonly partition: number;
  /** The producer ID of its last batch, if a restore may have written that. */
  readonly writer: number | "other" | "unknown";
}

export interface FoundGroup extends StoredGroup {
  /** An Error if the group can't be read. */
  readonly offsets: readonly OffsetToCommit[] | Error;
  readonly hasMembers: boolean;
}

/** An Error if it can't be read. */
export type Reading<T> = T | Error;

/** Covers at least the users, entities and groups that are to be restored. */
export interface FoundAccess {
  readonly users: Reading<readonly string[]>;
  readonly acceptsPasswords: boolean;
  readonly quotas: Reading<Manifest["quotas"]>;
  readonly groupConfigs: Reading<ReadonlyMap<string, Reading<Configs>> | "unsupported">;
  readonly acls: Reading<readonly Acl[] | "unsupported">;
}

/** A topic that this run replaces, or that an earlier run has begun to replace. */
export interface FoundReplacement {
  readonly replacement: Replacement;
  /** What has the topic's name: the topic to replace, nothing, a closed topic that a run has begun to fill, or the finished one. */
  readonly stage: "present" | "deleted" | "filling" | "opened";
  /** The topic that has the name. */
  readonly found: Required<TopicCondition> | undefined;
  /** That of an earlier run, which has stopped. */
  readonly reservation: Reservation | undefined;
  readonly present: PresentTopic;
  /** The brokers that have its replicas. */
  readonly brokers: readonly number[];
  /** The groups with members that read it, or that are to get offsets in it. */
  readonly activeGroups: readonly string[];
  /** What takes its place. */
  readonly topic: SelectedTopic;
  readonly uncopied: UncopiedRecords;
  /** For the newer records' keys, if the number of partitions changes. Undefined if the backup does not show which. */
  readonly partitioner: Partitioner | undefined;
}

/** A replaced topic's own records that follow the backup's at their offsets. */
export interface UncopiedRecords {
  /** Undefined for one that keeps none. */
  readonly partitions: readonly (SelectedRecords | undefined)[];
  /** How many more there were before compaction. */
  readonly compacted: number;
}

export interface Reservation extends Required<TopicCondition> {
  readonly replacement: Replacement;
}

export type Partitioner = (key: Buffer, partitions: number) => number;

/** The topic that is replaced, as a survey has found it, or as it was saved. */
export interface PresentTopic extends Pick<
  TopicCopy,
  "name" | "topicId" | "replicationFactor" | "configs" | "inherited" | "groups" | "zookeeperGroups"
> {
  readonly partitions: readonly (Pick<PartitionCopy, "sourceStart" | "next"> & { readonly bytes?: number })[];
}

/** The very topic that was backed up, in its own cluster. */
export interface LiveTopic {
  readonly name: string;
  /** Newest first. A backup run that finds a partition truncated begins another copy of the same topic. */
  readonly copies: readonly TopicCopy[];
  readonly partitions: readonly LivePartition[];
  /** Set if it lacks records that only a replacement brings back: why this run does not replace it. */
  readonly shortfall?: string | undefined;
}

export interface LivePartition extends TopicPartition {
  readonly bounds: Bounds;
  /** The copies whose offsets are valid in the partition, newest first. */
  readonly intact: readonly TopicCopy[];
  readonly loss: Loss | undefined;
  /** A copy whose end the partition once lost, if compaction has removed what would show a refill. */
  readonly doubtful: TopicCopy | undefined;
}

/** The newest copy whose end the partition has lost. It may have been refilled since. */
export interface Loss {
  readonly copy: TopicCopy;
  readonly target: TargetPartition;
  readonly overlap: Readonly<Overlap>;
  /** The position of the first record that the options select. */
  readonly first: number;
  /** After a restart, the high watermark can be below records that the log still has. */
  readonly hasUnreadable: boolean;
  /** Only if the rest allows a refill, because it takes another pass over the files. */
  readonly scan?: LossScan;
}

export interface LossScan {
  readonly selected: SelectedRecords;
  /** For each offset that a group has or had, how many of the copy's records lie before it. */
  readonly positions: ReadonlyMap<number, number>;
  /** Whether a lost record has no key, although the topic needs one. */
  readonly lacksKeys: boolean;
}

/** How much of its copy a live partition has. */
export class Overlap {
  /** How many of the copy's records need not be written: the position at which a refill goes on. */
  position = 0;
  /** The offset behind the last record that survived. */
  survivedEnd = 0;
  /** The offset up to which the partition has been read. */
  end = 0;
  /** The committed records behind `survivedEnd` that are not from this refill. */
  newerRecords = 0;
  /** Whether any of those came from another restore or refill. */
  hasOtherRestore = false;
  hasSurvivors = false;
  hasBegun = false;
  /** The position of the first refilled record that the partition still has. */
  firstRefilled = Infinity;
  /** How many of the stored records the refill has left out before that one. */
  skippedRecords = 0;
  /** The copy's records before `survivedEnd` that the partition has aborted, because it lost their commit. */
  abortedRecords = 0;
  /** The last gap behind `survivedEnd`. */
  gap: { readonly from: number; readonly to: number } | undefined;
}

/** Whether a group must have reached this offset before the loss. The gap's first offset may hold a marker that it has read since. */
export function precedesLoss({ end, gap }: Overlap, offset: number): boolean {
  return offset > end || (gap !== undefined && offset > gap.from + 1 && offset < gap.to);
}

/** The position in the copy at which a refill goes on. Only one that has not begun may leave records out. */
export function nextPosition({ overlap, first }: Loss): number {
  return overlap.hasBegun ? overlap.position : Math.max(overlap.position, first);
}
