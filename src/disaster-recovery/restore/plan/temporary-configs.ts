import { POLICIES } from "../../rules/policies.ts";
import { restorableConfigs, type Configs } from "../../backup/topic-configs.ts";
import { must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { encodeMark, hasRestoreMark, unfinishedBy } from "../../../kafka/marks/marks.ts";
import { suspendRetention } from "../../../kafka/marks/suspended-retention.ts";
import { withKeys } from "../../rules/merge.ts";
import type { SelectedTopic } from "../select/selection.ts";
import { MERGED_BYTES_MAX } from "../select/target-partition.ts";
import { configWarnings, keptConfigs } from "./config-warnings.ts";
import { acceptedConfigs, changesBetween, changeTo, ownConfigs, replicasOf } from "./configs.ts";
import type { Planning } from "./actions.ts";
import type { FoundTopic } from "./survey.ts";

/**
 * While a topic is filled, it has configs under which the broker accepts every record and deletes none. Its own configs
 * follow at the end: the backup's, or for a topic that was there before, those that it had. These wait meanwhile in the
 * metadata of a group's offsets, so that a run which is killed loses nothing.
 */

/** Kafka 3.6 added the last two, and 4.0 removed the first. */
export const NO_TIME_LIMITS: Configs = Object.fromEntries(
  ["difference", "before", "after"].map((name) => [`message.timestamp.${name}.max.ms`, "9223372036854775807"]),
);
const INT_MAX = 0x7fff_ffff;
const SEGMENT_BYTES_DEFAULT = 1024 ** 3;

/** A topic under the temporary configs. */
interface Unfinished {
  readonly overrides: Configs;
  /** What it had in their place. */
  readonly saved?: Configs | undefined;
}

/** Plans the steps before and after a client writes the topic's records. Returns the configs that it has in the end. */
export function planAroundWrites(planning: Planning, topic: SelectedTopic, needsRecords: boolean): Configs {
  const { survey, plan, options } = planning;
  const { name, partitions } = topic;
  const found = survey.topics.get(name);
  if (found === undefined) return planFinish(planning, topic, planCreation(planning, topic));
  if (found.partitions < partitions.length)
    plan.steps.push({ kind: "add-partitions", topic: name, partitions: partitions.length });
  if (needsRecords) return planFinish(planning, topic, planPreparation(planning, topic, found));
  if (hasRestoreMark(found.overrides)) return planFinish(planning, topic, found);

  const replicas = found.replicationFactor;
  const own = ownConfigs(planning, topic.way, found.overrides, restorableConfigs(topic.copy, replicas));
  const changes = changesBetween(found.overrides, own);
  if (changes.length > 0) plan.steps.push({ kind: "prepare-topic", topic: name, changes });
  pushAll(plan.notices, keptConfigs({ ...found, topic, replicas }, options));
  return own;
}

function planCreation(planning: Planning, topic: SelectedTopic): Unfinished {
  const { survey, plan } = planning;
  const replicas = replicasOf(survey, topic);
  const isKnown = (key: string): boolean => survey.refusedConfigs.get(topic.name)?.has(key) !== true;
  const configs = { ...acceptedConfigs(planning, topic), ...temporaryConfigs(topic, "created", replicas, isKnown) };
  plan.steps.push({ kind: "create-topic", topic: topic.name, partitions: topic.partitions.length, replicas, configs });
  return { overrides: configs };
}

function planPreparation({ plan, options }: Planning, topic: SelectedTopic, found: FoundTopic): Unfinished {
  const { name, way, restoreId } = topic;
  const { overrides, effective, replicationFactor } = found;
  const mark = unfinishedBy(restoreId, overrides);
  const configs = temporaryConfigs(topic, mark ?? "existing", replicationFactor, (key) => key in effective);
  // A live topic must go on accepting the batches of its own producers.
  if (POLICIES[way].writesToLiveTopics)
    for (const key of ["max.message.bytes", "segment.bytes"])
      configs[key] = String(Math.max(Number(configs[key]), Number(effective["max.message.bytes"] ?? 0)));
  let saved = mark === undefined ? withKeys(overrides, (key) => key in configs) : found.saved;
  if (POLICIES[way].writesToLiveTopics && options.append === true) {
    // Whichever run finishes the topic then leaves its retention suspended.
    saved &&= suspendRetention(saved);
    plan.notices.push(
      `Topic ${name}: --append puts old records behind newer ones, so a retention.bytes would delete the newer ones first. ` +
        "Raise any such limit before you confirm the topic's retention.",
    );
  }
  if (saved !== undefined && saved !== found.saved)
    plan.steps.push({ kind: "save-configs", topic: name, configs: saved });
  plan.steps.push({ kind: "prepare-topic", topic: name, changes: changesBetween({}, configs) });
  return { overrides: { ...overrides, ...configs }, saved };
}

function planFinish(planning: Planning, topic: SelectedTopic, { overrides, saved }: Unfinished): Configs {
  const { survey, plan, options } = planning;
  const found = survey.topics.get(topic.name);
  const replicas = replicasOf(survey, topic);
  const mark = must(unfinishedBy(topic.restoreId, overrides), "the topic's mark");
  const stored = restorableConfigs(topic.copy, replicas);
  // If the saved configs have expired, the backup's must not delete a live topic's records.
  const fallback = POLICIES[topic.way].writesToLiveTopics ? suspendRetention(stored) : stored;
  const own = ownConfigs(planning, topic.way, saved, fallback);
  const present = restorableConfigs({ configs: overrides, replicationFactor: replicas }, replicas);
  // The run that created the topic may have had another version of its configs.
  const wasCreatedEarlier = mark === "created" && found !== undefined;
  const keys = wasCreatedEarlier
    ? Object.keys({ ...present, ...own })
    : Object.keys(temporaryConfigs(topic, mark, replicas, () => true)).filter((key) => key in present);
  plan.steps.push({ kind: "finish-topic", topic, mark, replicas, changes: keys.map((key) => changeTo(own, key)) });

  const final = { ...withKeys(overrides, (key) => !keys.includes(key)), ...withKeys(own, (key) => keys.includes(key)) };
  const showsDefaults = found !== undefined && !hasRestoreMark(found.overrides);
  // Otherwise the source's defaults stand in for this cluster's.
  const defaults = showsDefaults ? found.effective : topic.copy.inherited;
  const outcome = { topic, replicas, overrides: final, effective: { ...defaults, ...final } };
  if (showsDefaults) pushAll(plan.forecast.notices, keptConfigs(outcome, options));
  pushAll(plan.forecast.notices, configWarnings(outcome, survey.wallMs, "before"));
  return final;
}

function temporaryConfigs(
  topic: SelectedTopic,
  mark: "created" | "existing",
  replicas: number,
  isKnown: (key: string) => boolean,
): Record<string, string> {
  const largest = topic.partitions.reduce((most, { largestBatchBytes }) => Math.max(most, largestBatchBytes), 0);
  // A batch that is compressed again can grow.
  const batchBytesMax = Math.min(INT_MAX, 2 * (largest + MERGED_BYTES_MAX));
  const segmentBytes = Number(topic.copy.configs["segment.bytes"] ?? SEGMENT_BYTES_DEFAULT);
  return {
    "retention.ms": "-1",
    "retention.bytes": encodeMark({ kind: "unfinished", restoreId: topic.restoreId, topic: mark }),
    "message.timestamp.type": "CreateTime",
    ...withKeys(NO_TIME_LIMITS, isKnown),
    "compression.type": "producer",
    "max.message.bytes": String(batchBytesMax),
    "segment.bytes": String(Math.max(segmentBytes, batchBytesMax)),
    // The applications of a live topic rely on these two.
    ...(!POLICIES[topic.way].writesToLiveTopics && {
      "cleanup.policy": "delete",
      "min.insync.replicas": replicas > 2 ? "2" : "1",
    }),
  };
}
