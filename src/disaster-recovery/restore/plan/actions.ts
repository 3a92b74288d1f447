import type { Contents } from "../../backup/check.ts";
import type { StoredGroup, UserCredentials } from "../../backup/format/manifest.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { Findings } from "../../backup/transfer.ts";
import type { ZooKeeperOffset } from "../../backup/zookeeper-offsets.ts";
import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import type { QuotaEntity } from "../../../kafka/protocol/quotas.ts";
import type { Values } from "../../rules/merge.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import type { Layout } from "./layout.ts";
import type { Overlap, TargetSurvey } from "./survey.ts";

/** The planner's output. */

export type PlanStep =
  /** Dynamic configs for all brokers. They come first, because a later run finds the cluster no longer empty. */
  | { readonly kind: "add-defaults"; readonly configs: Configs }
  | { readonly kind: "save-configs"; readonly topic: string; readonly configs: Configs }
  | {
      readonly kind: "create-topic";
      readonly topic: string;
      readonly partitions: number;
      readonly replicas: number;
      readonly configs: Configs;
    }
  | { readonly kind: "prepare-topic"; readonly topic: string; readonly changes: readonly ConfigChange[] }
  | { readonly kind: "add-partitions"; readonly topic: string; readonly partitions: number }
  | { readonly kind: "move-zookeeper-offsets"; readonly offsets: readonly ZooKeeperChange[] }
  | { readonly kind: "move-group"; readonly group: StoredGroup; readonly offsets: readonly OffsetToCommit[] }
  /** `mayReorder`: whether the old records may be written behind and between newer ones. */
  | {
      readonly kind: "refill";
      readonly target: TargetPartition;
      readonly overlap: Overlap;
      readonly mayReorder: boolean;
    }
  /** `from` is the partition's end. */
  | { readonly kind: "fill"; readonly target: TargetPartition; readonly from: number }
  /** Fills a closed topic at the original offsets, and skips the gap. The topic is opened once its groups are set. */
  | {
      readonly kind: "copy-topic";
      readonly topic: SelectedTopic;
      readonly mark: string;
      readonly replicas: number;
      readonly partitions: readonly Layout[];
    }
  /** The group gets those of the offsets that `offsetsToCommit` allows at that moment. */
  | { readonly kind: "offer-offsets"; readonly group: StoredGroup; readonly offsets: readonly OfferedOffset[] }
  | { readonly kind: "offer-zookeeper-offsets"; readonly offsets: readonly ZooKeeperChange[] }
  /** Replaces the temporary configs. */
  | {
      readonly kind: "finish-topic";
      readonly topic: SelectedTopic;
      readonly mark: "created" | "existing";
      readonly replicas: number;
      readonly changes: readonly ConfigChange[];
    }
  /** `notices` hold only if the cluster accepts the changes. */
  | {
      readonly kind: "set-configs";
      readonly topic: string;
      readonly notices: readonly string[];
      readonly changes: readonly ConfigChange[];
    }
  | { readonly kind: "add-group-configs"; readonly group: string; readonly configs: Configs }
  | { readonly kind: "add-quota"; readonly entity: QuotaEntity; readonly values: Values<number> }
  | { readonly kind: "add-user"; readonly user: UserCredentials }
  | { readonly kind: "add-acl"; readonly acl: Acl };

export type StepOf<Kind extends PlanStep["kind"]> = Extract<PlanStep, { kind: Kind }>;

export interface OfferedOffset extends OffsetToCommit {
  /** Whether an incomplete backup run deferred an offset of the group in this partition. */
  readonly wasDeferred: boolean;
  /** Whether the partition still lacked records when this run began. */
  readonly wasUnfilled: boolean;
  /** Whether the topic is closed. An offset that the group has there refers to none of the restored records yet. */
  readonly overwrites: boolean;
}

export interface ZooKeeperChange extends ZooKeeperOffset {
  /** The offset that the survey found. */
  readonly replaces: number | undefined;
}

export type Counts = Record<keyof Contents, number>;

/** Its own findings hold however the steps turn out. */
export interface RestorePlan extends Findings {
  /** An executor takes them kind by kind, in the order of `PlanStep`. */
  readonly steps: PlanStep[];
  /** With any of these, there are no steps. */
  readonly refusals: string[];
  /** What the steps are expected to report and add. A client that takes them reports what really happens instead. */
  readonly forecast: Findings & { readonly counts: Counts };
  /** The topics whose retention waits for confirmation afterwards. */
  readonly suspended: Set<string>;
  /** What else is left to the operator. */
  readonly advice: string[];
}

/** What each rule reads, and the plan that it adds to. */
export interface Planning extends Selection {
  readonly survey: TargetSurvey;
  readonly plan: RestorePlan;
}

export const NOTHING_ADDED: Omit<Contents, "topics" | "partitions"> = {
  records: 0,
  bytes: 0,
  groups: 0,
  users: 0,
  quotas: 0,
  acls: 0,
};

export function stepsOf<Kind extends PlanStep["kind"]>({ steps }: RestorePlan, kind: Kind): StepOf<Kind>[] {
  return steps.filter((step): step is StepOf<Kind> => step.kind === kind);
}
