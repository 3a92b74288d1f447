import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import type { TopicCondition } from "../../../kafka/protocol/extensions.ts";
import type { ZooKeeperOffset } from "../../../kafka/znodes/consumer-offsets.ts";
import type { Contents } from "../../backup/check.ts";
import type { GroupConfig, Manifest, StoredGroup, UserCredentials } from "../../backup/format/manifest.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { Findings } from "../../backup/transfer.ts";
import type { GroupPosition } from "../select/selected-records.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import type { Layout } from "./layout.ts";
import type { FoundReplacement, Overlap, TargetSurvey } from "./survey.ts";

/** Everything that a restore will change. Its own findings hold however the run turns out. */
export interface RestorePlan extends Findings {
  /** Why the restore cannot run. With any of these, the plan changes nothing. */
  readonly refusals: Refusal[];
  /** Dynamic configs for all brokers. */
  defaults: Configs;
  /** One for each topic. */
  readonly topics: TopicAction[];
  readonly groups: GroupChanges;
  access: AccessChanges;
  /** What the run is expected to report and add. A dry run reports this in its place. */
  readonly forecast: Findings & { readonly counts: Record<keyof Contents, number> };
  /** What is left to the operator afterwards. */
  readonly advice: string[];
}

export interface Refusal {
  readonly reason: string;
  readonly details: readonly string[];
}

export type TopicAction = CopyAction | RenumberAction | RefillAction | ReplaceAction | ConfigsAction | KeepAction;
export type ActionOf<Kind extends TopicAction["kind"]> = Extract<TopicAction, { kind: Kind }>;

interface Action {
  readonly topic: SelectedTopic;
  /** The topic's own configs after the restore. */
  readonly configs: Configs;
}

/** Fills a closed topic at the original offsets, and opens it once its groups are set. */
export interface CopyAction extends Action {
  readonly kind: "copy";
  readonly setUp: SetUp;
  readonly mark: string;
  readonly partitions: readonly Layout[];
}

/** An open topic takes its records under temporary configs. */
export interface OpenWrite extends Action {
  readonly setUp: SetUp;
  /** Replaces the temporary configs. Undefined if the topic needs none. */
  readonly finish?: { readonly mark: "created" | "existing"; readonly changes: readonly ConfigChange[] };
}

export interface RenumberAction extends OpenWrite {
  readonly kind: "renumber";
  /** `from` is the partition's end. */
  readonly fills: readonly { readonly target: TargetPartition; readonly from: number }[];
}

export interface RefillAction extends OpenWrite {
  readonly kind: "refill";
  readonly refills: readonly PartitionRefill[];
}

export interface PartitionRefill {
  readonly target: TargetPartition;
  readonly overlap: Overlap;
  /** Whether the old records may be written behind and between newer ones. */
  readonly mayReorder: boolean;
}

/** Saves and deletes the topic, and then copies the backup's records and the saved topic's newer ones. */
export interface ReplaceAction extends Action, FoundReplacement {
  readonly kind: "replace";
  readonly replicas: number;
  /** The Kafka Streams applications whose state returns to an earlier time too. */
  readonly rewoundApplications: ReadonlySet<string>;
}

export interface ConfigsAction extends Action {
  readonly kind: "set-configs";
  readonly changes: readonly ConfigChange[];
  /** They hold only if the cluster accepts the changes. */
  readonly notices: readonly string[];
}

export interface KeepAction extends Action {
  readonly kind: "keep";
}

/** What a topic needs before its first record. */
export type SetUp =
  | { readonly kind: "create"; readonly partitions: number; readonly replicas: number; readonly configs: Configs }
  | {
      readonly kind: "alter";
      readonly changes: readonly ConfigChange[];
      /** Set if the changes close the topic. */
      readonly onlyIf?: TopicCondition | undefined;
      /** Its own values of the configs that change, which are stored for a later run. */
      readonly savedConfigs?: Configs | undefined;
      /** The new count, if it has too few. */
      readonly partitions?: number | undefined;
    };

export interface GroupChanges {
  /** Before the first record, while an offset beyond a partition's end still shows that it is outdated. */
  readonly moves: { readonly group: StoredGroup; readonly offsets: readonly OffsetToCommit[] }[];
  readonly zookeeperMoves: ZooKeeperChange[];
  /** After the last record. The group gets those of the offsets that `offsetsToCommit` allows at that moment. */
  readonly offers: { readonly group: StoredGroup; readonly offsets: readonly PlacedOffset[] }[];
  readonly zookeeperOffers: ZooKeeperChange[];
}

/** One of the backup's offsets, as it applies to the restored partition. */
export interface PlacedOffset extends GroupPosition {
  readonly topic: string;
  /** An offset in ZooKeeper beyond this one is left over from a deleted topic. */
  readonly foundEnd: number;
  /** Whether the partition still lacked records when this run began. */
  readonly wasUnfilled: boolean;
  /** Whether the topic is closed. An offset that the group has there refers to none of the restored records yet. */
  readonly overwrites: boolean;
}

export interface ZooKeeperChange extends ZooKeeperOffset {
  /** The offset that the survey found. */
  readonly replaces: number | undefined;
}

/** What the cluster gains. A restore removes none of these. */
export interface AccessChanges {
  readonly groupConfigs: readonly GroupConfig[];
  readonly users: readonly UserCredentials[];
  readonly quotas: Manifest["quotas"];
  readonly acls: Manifest["acls"];
}

/** What each rule reads, and the plan that it adds to. */
export interface Planning extends Selection {
  readonly survey: TargetSurvey;
  readonly plan: RestorePlan;
}

export function writesRecords(action: TopicAction): boolean {
  if (action.kind === "renumber") return action.fills.length > 0;
  if (action.kind === "refill") return action.refills.length > 0;
  return action.kind === "copy" || action.kind === "replace";
}

export function actionsOf<Kind extends TopicAction["kind"]>(plan: RestorePlan, ...kinds: Kind[]): ActionOf<Kind>[] {
  return plan.topics.filter((action): action is ActionOf<Kind> => kinds.some((kind) => kind === action.kind));
}
