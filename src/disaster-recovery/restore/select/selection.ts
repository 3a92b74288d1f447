import type { Margin } from "../../../kafka/loss/resume-offset.ts";
import type { GroupConfig, GroupOffset, Manifest, TopicCopy, UserCredentials } from "../../backup/format/manifest.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { BackupReader, TransferOptions } from "../../backup/transfer.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { offeredAcls, type RestoreWay } from "../../rules/policies.ts";
import type { StoredRange } from "../../writer/sources.ts";
import type { GroupPosition, SelectedRecords } from "./selected-records.ts";

/** What the options select of a backup. With a survey of the cluster, it is the planner's input. */

export interface RestoreOptions extends TransferOptions {
  /** The number of a copy of the only topic in `topics`. */
  readonly copy?: number | undefined;
  /** Each partition ends before its first record with a later timestamp, and the metadata is that of this time. */
  readonly untilMs?: number | undefined;
  /** By `TOPIC-PARTITION`: the first offset to leave out. These partitions do not end by `untilMs`. */
  readonly untilOffsets?: Readonly<Record<string, number>> | undefined;
  /** An earlier run has accepted the cuts of `untilMs`, and has begun to restore them. */
  readonly hasAcceptedCuts?: boolean | undefined;
  /** The user's command, to which a refusal adds options. */
  readonly commandLine?: string | undefined;
  /** Restores the only topic in `topics` under this name, without its groups and ACLs. */
  readonly newName?: string | undefined;
  /** Leaves out the records that retention, compaction or a client had deleted from the source. Default: true. */
  readonly skipDeleted?: boolean | undefined;
  /** The margin of a partition whose old end is unknown. With 0, no partition skips an offset. Default: estimated. */
  readonly offsetGap?: number | undefined;
  /** Whether to take the last run whose transactions are whole. Without a choice, a restore that may split one is refused. */
  readonly wholeTransactions?: boolean | undefined;
  readonly allowIncomplete?: boolean | undefined;
  /** Takes the offsets that an incomplete run read, instead of those that its records are known to cover. */
  readonly newestOffsets?: boolean | undefined;
  /** Leaves the restored topics without retention limits. */
  readonly keepRecords?: boolean | undefined;
  readonly metadataOnly?: boolean | undefined;
  /** The partitions that a refill looks at. Default: all. */
  readonly partitions?: readonly number[] | undefined;
  /** Lets a refill write old records behind newer ones. */
  readonly append?: boolean | undefined;
  /** Refuses to give records new offsets. */
  readonly keepOffsets?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  /** Gets the lines that say what kind of restore this is, and what it will do. */
  readonly onPlan?: (line: string) => void;
  /** Without it, no topic is replaced. */
  readonly replacing?: Replacing | undefined;
}

interface Replacing {
  /** The directory in which each replaced topic gets a folder. */
  readonly saveTo?: string | undefined;
  /** Without `saveTo`, the topics are saved here or inside the backup. */
  readonly workingDirectory: string;
  /** Rejects unless the user agrees. */
  readonly confirm: (question: string) => Promise<void>;
}

/** A backup, and what the user asks of it. */
export interface Backup {
  readonly reader: BackupReader;
  readonly manifest: Manifest;
  readonly options: RestoreOptions;
}

export interface SelectedTopic {
  readonly way: RestoreWay;
  /** The topic's name in the cluster. */
  readonly name: string;
  /** Of the backup that has the copy. */
  readonly directory: string;
  readonly copy: TopicCopy;
  /** Marks the topic while it is unfinished. */
  readonly restoreId: number;
  readonly partitions: readonly SelectedRecords[];
  /** If snapshots stand in for some of its files: the same selection without them. */
  readonly withoutSnapshots?: SelectedTopic;
  /** By partition. Without them, nothing is skipped. */
  readonly oldEnds?: readonly OldEnd[];
  /** How the margin in `oldEnds` was chosen, if there is one. */
  readonly margin?: Margin | undefined;
  /** By partition: further records that follow the copy's, and the end of the topic that is replaced. */
  readonly sequel?: readonly { readonly range?: RestoredRange | undefined; readonly floor: number }[];
}

/** A partition gives no offset below the sum of these to a new record. */
export interface OldEnd {
  /** The highest end that a witness knows. */
  readonly knownEnd: number;
  /** 0 if the partition is known to have ended there. */
  readonly margin: number;
}

export interface RestoredRange extends StoredRange {
  /** The end that consumers saw. The offsets from there on are a gap. */
  readonly visibleEnd: number;
}

export interface SelectedAccess extends Pick<Manifest, "users" | "acls" | "quotas"> {
  readonly groupConfigs: readonly GroupConfig[];
  readonly credentials: readonly UserCredentials[];
}

export interface Selection {
  readonly way: RestoreWay;
  readonly manifest: Manifest;
  readonly options: RestoreOptions;
  /** Without those to refill, whose records only the survey can select. */
  readonly topics: readonly SelectedTopic[];
  /** Of the selected version. `wantedAccess` narrows it to the topics. */
  readonly access: SelectedAccess;
  /** The source's dynamic configs for all brokers, in the selected version. */
  readonly clusterDefaults?: Configs | undefined;
}

export const NO_ACCESS: SelectedAccess = { users: [], acls: [], quotas: [], groupConfigs: [], credentials: [] };

/** With `--topic`, a restore adds no users or quotas, and only the ACLs that name those topics. */
export function wantedAccess({ way, access, topics, options }: Selection): SelectedAccess {
  const acls = offeredAcls(way, access.acls);
  if (options.topics === undefined) return { ...access, acls };
  const names = new Set(topics.map(({ name }) => name));
  const namesTopic = ({ resourceType, patternType, name }: Acl): boolean =>
    resourceType === "Topic" && patternType === "Literal" && names.has(name);
  return { ...access, users: [], quotas: [], acls: acls.filter(namesTopic) };
}

type StoredGroups = Pick<TopicCopy, "groups" | "zookeeperGroups">;
type OffsetChoice = Pick<RestoreOptions, "newestOffsets">;

/** The offsets of all groups, wherever they keep them. */
export function positionsOf(
  { groups, zookeeperGroups = [] }: StoredGroups,
  options: OffsetChoice = {},
): GroupPosition[] {
  const inZooKeeper = zookeeperGroups.map((group): GroupPosition => ({ ...group, metadata: "", inZooKeeper: true }));
  return [...groups.map((group) => storedOffset(group, options)), ...inZooKeeper];
}

export function storedOffset(group: GroupOffset, { newestOffsets }: OffsetChoice): GroupOffset {
  return newestOffsets === true && group.newer !== undefined ? { ...group, offset: group.newer, metadata: "" } : group;
}
