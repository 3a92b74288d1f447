import type { TopicSettings } from "../../backup/cluster-reads.ts";
import { POLICIES } from "../../rules/policies.ts";
import { restorableConfigs } from "../../backup/topic-configs.ts";
import { sizeText } from "../../../lib/text/wording.ts";
import { suspendedKeys } from "../../../kafka/marks/suspended-retention.ts";
import type { RestoreOptions, SelectedTopic } from "../select/selection.ts";

/** What the user should know about the configs that a restored topic has, or is expected to have. */

interface Outcome extends Pick<TopicSettings, "overrides" | "effective"> {
  readonly topic: SelectedTopic;
  readonly replicas: number;
}

/** For a topic with the backup's configs, which can differ from the source's only by defaults. */
export function otherDefaults({ topic: { name, copy }, overrides, effective }: Outcome): string[] {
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

/** `when` says whether the user reads them before the restore or after it. */
export function configWarnings(
  { topic, replicas, effective }: Outcome,
  wallMs: number,
  when: "before" | "after",
): string[] {
  const inSyncMin = Number(effective["min.insync.replicas"]);
  const [ms, bytes] = [Number(effective["retention.ms"]), Number(effective["retention.bytes"])];
  const deletable = effective["cleanup.policy"]?.includes("delete") === true ? topic.partitions : [];
  const advice = when === "before" ? "Add --keep-records to keep them." : lateAdvice(topic);
  const lines: string[] = [];
  if (inSyncMin > replicas)
    lines.push(
      `min.insync.replicas=${inSyncMin} exceeds its ${replicas} replicas, so Apache's brokers refuse acks=all.`,
    );
  if (ms >= 0 && deletable.some(({ oldestMs }) => wallMs - oldestMs > ms))
    lines.push(`retention.ms=${ms} will delete restored records that are older than that. ${advice}`);
  if (bytes >= 0 && deletable.some((partition) => partition.bytes > bytes))
    lines.push(
      `retention.bytes=${bytes} will delete restored records beyond ${sizeText(bytes)} a partition. ${advice}`,
    );
  return lines.map((line) => `Topic ${topic.name}: ${line}`);
}

function lateAdvice({ way }: SelectedTopic): string {
  if (POLICIES[way].writesToLiveTopics) return "Raise it now to keep them.";
  return "To keep them, raise it now, or restore again at once with --keep-records.";
}
