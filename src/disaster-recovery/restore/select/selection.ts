import type { GroupConfig, GroupOffset, Manifest, TopicCopy, UserCredentials } from "../../backup/format/manifest.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { TransferOptions } from "../../backup/transfer.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { offeredAcls, type RestoreWay } from "../../rules/policies.ts";
import type { StoredRange } from "../../writer/sources.ts";
import type { CopySelection } from "./choose-copies.ts";
import type { SelectedRecords } from "./selected-records.ts";

/** What the options select of a backup. With a survey of the cluster, it is the planner's input. */

export interface RestoreOptions extends TransferOptions, CopySelection {
  /** Restores the only topic in `topics` under this name, without its groups and ACLs. */
  readonly newName?: string | undefined;
  /** Leaves out the records that retention, compaction or a client had deleted from the source. Default: true. */
  readonly skipDeleted?: boolean | undefined;
  /** How many offsets each partition skips behind its records. Default: OFFSET_GAP. */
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
}

export interface SelectedTopic {
  readonly way: RestoreWay;
  /** The topic's name in the cluster. */
  readonly name: string;
  readonly copy: TopicCopy;
  /** Marks the topic while it is unfinished. */
  readonly restoreId: number;
  readonly partitions: readonly SelectedRecords[];
  /** If snapshots stand in for some of its files: the same selection without them. */
  readonly withoutSnapshots?: SelectedTopic;
  /** By partition: the highest offset at which an earlier restore has let a topic of this name go on. */
  readonly restoredEnds?: readonly number[];
  /** By partition: further records that follow the copy's, and the least offset from which the gap counts. */
  readonly sequel?: readonly { readonly range?: StoredRange | undefined; readonly floor: number }[];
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

export function storedOffset(group: GroupOffset, { newestOffsets }: RestoreOptions): GroupOffset {
  return newestOffsets === true && group.newer !== undefined ? { ...group, offset: group.newer, metadata: "" } : group;
}
