import { encodeMark, hasRestoreMark, unfinishedBy } from "../../../kafka/marks/marks.ts";
import { suspendRetention } from "../../../kafka/marks/suspended-retention.ts";
import { must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { restorableConfigs, type Configs } from "../../backup/topic-configs.ts";
import { withKeys } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { SelectedTopic } from "../select/selection.ts";
import { MERGED_BYTES_MAX } from "../select/target-partition.ts";
import type { OpenWrite, Planning, SetUp } from "./actions.ts";
import { keptConfigs, noteConfigs } from "./config-warnings.ts";
import { acceptedConfigs, addedCount, changesBetween, changeTo, ownConfigs, replicasOf } from "./configs.ts";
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
  readonly setUp: SetUp;
  readonly overrides: Configs;
  /** What it had in their place. */
  readonly saved?: Configs | undefined;
}

/** What comes before and after the records of a topic that stays open. */
export function planOpenWrite(planning: Planning, topic: SelectedTopic, needsRecords: boolean): OpenWrite {
  const { survey, plan, options } = planning;
  const found = survey.topics.get(topic.name);
  if (found === undefined) return planFinish(planning, topic, planCreation(planning, topic));
  if (needsRecords) return planFinish(planning, topic, planPreparation(planning, topic, found));
  const setUp = { kind: "alter", changes: [], partitions: addedCount(found, topic) } as const;
  if (hasRestoreMark(found.overrides)) return planFinish(planning, topic, { ...found, setUp });

  const replicas = found.replicationFactor;
  const configs = ownConfigs(planning, topic.way, found.overrides, restorableConfigs(topic.copy, replicas));
  pushAll(plan.notices, keptConfigs({ ...found, topic, replicas }, options));
  return { topic, configs, setUp: { ...setUp, changes: changesBetween(found.overrides, configs) } };
}

function planCreation(planning: Planning, topic: SelectedTopic): Unfinished {
  const { survey } = planning;
  const replicas = replicasOf(survey, topic);
  const isKnown = (key: string): boolean => survey.refusedConfigs.get(topic.name)?.has(key) !== true;
  const configs = { ...acceptedConfigs(planning, topic), ...temporaryConfigs(topic, "created", replicas, isKnown) };
  return { setUp: { kind: "create", partitions: topic.partitions.length, replicas, configs }, overrides: configs };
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
  const setUp = {
    kind: "alter",
    changes: changesBetween({}, configs),
    savedConfigs: saved === found.saved ? undefined : saved,
    partitions: addedCount(found, topic),
  } as const;
  return { setUp, overrides: { ...overrides, ...configs }, saved };
}

function planFinish(planning: Planning, topic: SelectedTopic, { setUp, overrides, saved }: Unfinished): OpenWrite {
  const { survey } = planning;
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

  const configs = {
    ...withKeys(overrides, (key) => !keys.includes(key)),
    ...withKeys(own, (key) => keys.includes(key)),
  };
  const showsDefaults = found !== undefined && !hasRestoreMark(found.overrides);
  // The source's defaults stand in for those that this user may not read.
  const defaults = showsDefaults ? found.effective : { ...topic.copy.inherited, ...survey.defaults };
  noteConfigs(planning, mark, { topic, replicas, overrides: configs, effective: { ...defaults, ...configs } });
  return { topic, configs, setUp, finish: { mark, changes: keys.map((key) => changeTo(own, key)) } };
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
