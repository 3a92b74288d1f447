import { suspendedKeys } from "../../../kafka/marks/suspended-retention.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { lineIf, sizeText } from "../../../lib/text/wording.ts";
import type { TopicSettings } from "../../backup/cluster-reads.ts";
import { hasDeletion, restorableConfigs, type Configs } from "../../backup/topic-configs.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { SelectedRecords } from "../select/selected-records.ts";
import type { RestoreOptions, SelectedTopic } from "../select/selection.ts";
import type { Planning } from "./actions.ts";

/** What the user should know about the configs that a restored topic will have. */

interface Outcome extends Pick<TopicSettings, "overrides" | "effective"> {
  readonly topic: SelectedTopic;
  readonly replicas: number;
}

/** For a topic with the backup's configs, which can differ from the source's only by defaults. */
function otherDefaults({ topic: { name, copy }, overrides, effective }: Outcome): string[] {
  return Object.entries(copy.inherited)
    .filter(([key, value]) => !(key in overrides) && value !== (effective[key] ?? value))
    .map(
      ([key, value]) =>
        `Topic ${name}: ${key} is ${effective[key]} by this cluster's default, and was ${value} by the source's.`,
    );
}

/** For a topic that keeps the configs that it had. Those of a refilled topic are newer than the backup's. */
export function keptConfigs(
  { topic, replicas, overrides, effective }: Outcome,
  { keepRecords }: RestoreOptions,
): string[] {
  const { way, name, copy } = topic;
  if (POLICIES[way].writesToLiveTopics) return [];
  const all = { ...overrides, ...effective };
  const suspended = [...suspendedKeys(all), ...suspendedKeys(copy.configs)];
  return Object.entries({ ...copy.inherited, ...restorableConfigs(copy, replicas) })
    .filter(([key]) => keepRecords !== true || !key.startsWith("retention."))
    .filter(([key, value]) => !suspended.includes(key) && value !== (all[key] ?? value))
    .map(
      ([key, value]) =>
        `Topic ${name} existed, and keeps ${key}=${all[key]}. For the backup's value, run ` +
        `odradek topics alter ${name} --set ${key}=${value}`,
    );
}

/** The limits among the `effective` configs that would delete some of these partitions' records. */
export function exceededLimits(
  partitions: readonly Pick<SelectedRecords, "oldestMs" | "bytes">[],
  effective: Configs,
  wallMs: number,
): string[] {
  if (!hasDeletion(effective)) return [];
  const [ms, bytes] = [Number(effective["retention.ms"]), Number(effective["retention.bytes"])];
  return [
    ...lineIf(ms >= 0 && partitions.some(({ oldestMs }) => wallMs - oldestMs > ms), "retention.ms"),
    ...lineIf(bytes >= 0 && partitions.some((partition) => partition.bytes > bytes), "retention.bytes"),
  ];
}

export function configWarnings({ topic, replicas, effective }: Outcome, wallMs: number): string[] {
  const inSyncMin = Number(effective["min.insync.replicas"]);
  const lines = [
    ...lineIf(
      inSyncMin > replicas,
      `min.insync.replicas=${inSyncMin} exceeds its ${replicas} replicas, so Apache's brokers refuse acks=all.`,
    ),
    ...exceededLimits(topic.partitions, effective, wallMs).map((key) => {
      const which =
        key === "retention.ms" ? "that are older than that" : `beyond ${sizeText(Number(effective[key]))} a partition`;
      return `${key}=${effective[key]} will delete restored records ${which}. Add --keep-records to keep them.`;
    }),
  ];
  return lines.map((line) => `Topic ${topic.name}: ${line}`);
}

/** For a topic that the restore has `created`, or that was `existing` before it. */
export function noteConfigs(
  { plan, survey, options }: Planning,
  origin: "created" | "existing",
  outcome: Outcome,
): void {
  pushAll(plan.notices, origin === "created" ? otherDefaults(outcome) : keptConfigs(outcome, options));
  pushAll(plan.notices, configWarnings(outcome, survey.wallMs));
}
