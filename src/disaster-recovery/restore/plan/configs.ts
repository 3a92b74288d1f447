import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { hasRestoreMark } from "../../../kafka/marks/marks.ts";
import {
  hasLostConfigs,
  isRetentionSuspended,
  resumeRetention,
  suspendRetention,
} from "../../../kafka/marks/suspended-retention.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { chosenConfigs, hasOwnConfigs, restorableConfigs, type Configs } from "../../backup/topic-configs.ts";
import { mayDeleteMore } from "../../rules/defaults.ts";
import { merge } from "../../rules/merge.ts";
import { POLICIES, type RestoreWay } from "../../rules/policies.ts";
import type { SelectedTopic } from "../select/selection.ts";
import { actionsOf, type Planning, type TopicAction } from "./actions.ts";
import type { FoundTopic, TargetSurvey } from "./survey.ts";

/** Decides which configs a topic has after a restore. */

export const NO_LIMITS: Configs = { "retention.ms": "-1", "retention.bytes": "-1" };

/** `present` is undefined for a topic that has no configs of its own, because a restore creates it. */
export function ownConfigs(
  { options }: Planning,
  way: RestoreWay,
  present: Configs | undefined,
  copied: Configs,
): Configs {
  const merged = present === undefined ? copied : merge(POLICIES[way].topicConfigs, { present, copied }).values;
  return options.keepRecords === true ? { ...merged, ...NO_LIMITS } : merged;
}

export function keepsAllRecords(configs: Configs): boolean {
  return Object.entries(NO_LIMITS).every(([key, value]) => configs[key] === value);
}

export function replicasOf({ topics, replicasMax }: TargetSurvey, { name, copy }: SelectedTopic): number {
  return topics.get(name)?.replicationFactor ?? Math.min(copy.replicationFactor, replicasMax);
}

/** The number of partitions that an existing topic must grow to. Undefined if it has enough. */
export function addedCount(found: FoundTopic, { partitions }: SelectedTopic): number | undefined {
  return found.partitions < partitions.length ? partitions.length : undefined;
}

/** The backup's configs, as far as this cluster can have them. Tells the user what it can't. */
export function acceptedConfigs({ survey, plan }: Planning, topic: SelectedTopic): Configs {
  const { name, copy } = topic;
  const replicas = replicasOf(survey, topic);
  const accepted: Record<string, string> = {};
  for (const [key, value] of Object.entries(restorableConfigs(copy, replicas))) {
    const reason = survey.refusedConfigs.get(name)?.get(key);
    if (reason === undefined) accepted[key] = value;
    else plan.notices.push(`Topic ${name} is restored without ${key}=${value}, which this cluster refuses: ${reason}`);
  }
  const cause = survey.topics.has(name) ? "it exists already" : "there are no more machines";
  if (replicas < copy.replicationFactor)
    plan.notices.push(
      `Topic ${name} gets a replication factor of ${replicas} instead of ${copy.replicationFactor}, because ${cause}. ` +
        `Raise it later with odradek topics alter ${name} --replication-factor ${copy.replicationFactor}.`,
    );
  return accepted;
}

/** For topics that have their records. */
export function planLiveConfigs({ topics, survey, plan, options }: Planning): void {
  const absent: string[] = [];
  for (const topic of topics) {
    const { name, copy } = topic;
    const found = survey.topics.get(name);
    const obstacle = survey.obstacles.get(name) ?? (found && obstacleOf(copy, found));
    if (obstacle !== undefined) plan.problems.push(`The configs of topic ${name} were not restored: ${obstacle}.`);
    else if (found === undefined) absent.push(name);
    else {
      const stored = restorableConfigs(copy, found.replicationFactor);
      const notices = describeChanges(name, chosenConfigs(found.overrides), chosenConfigs(stored));
      const action = configsAction(topic, found, mergeConfigs(found, stored), notices);
      plan.topics.push(action);
      if (action.kind === "keep") pushAll(plan.notices, notices);
    }
  }
  const line = `The cluster has no topic ${someOf(absent)}. Restore each with --topic and without --metadata-only.`;
  if (absent.length > 0) plan[options.topics === undefined ? "notices" : "problems"].push(line);
  plan.forecast.counts.topics = actionsOf(plan, "set-configs").length;
}

/** The changes are one request, so that a new cleanup.policy never applies without the suspension. */
export function configsAction(
  topic: SelectedTopic,
  found: FoundTopic,
  configs: Configs,
  notices: string[],
): TopicAction {
  const changes = changesBetween(found.overrides, configs);
  return changes.length > 0
    ? { kind: "set-configs", topic, configs, changes, notices }
    : { kind: "keep", topic, configs };
}

function obstacleOf(copy: TopicCopy, { overrides }: FoundTopic): string | undefined {
  if (hasRestoreMark(overrides)) return "a restore of its records is unfinished. Finish that first";
  if (!hasOwnConfigs(copy)) return "this version of the metadata lacks them. Choose another with --until";
  return undefined;
}

function describeChanges(topic: string, before: Configs, stored: Configs): string[] {
  const notices: string[] = [];
  const set = Object.entries(stored)
    .filter(([key, value]) => before[key] !== value)
    .map(([key, value]) => (key in before ? `${key}=${value} (was ${before[key]})` : `${key}=${value}`));
  const kept = Object.entries(before)
    .filter(([key]) => !(key in stored))
    .map(([key, value]) => `${key}=${value}`);
  if (set.length > 0) notices.push(`Topic ${topic} gets ${set.join(", ")}.`);
  if (kept.length > 0) notices.push(`Topic ${topic} keeps ${kept.join(", ")}, which the backup does not have.`);
  return notices;
}

/** All configs of a live topic once it has got the `stored` ones. They delete no more records than its present ones. */
export function mergeConfigs(
  { overrides, effective }: Pick<FoundTopic, "overrides" | "effective">,
  stored: Configs,
): Configs {
  const versions = { present: chosenConfigs(overrides), copied: resumeRetention(stored) };
  const { values, taken } = merge(POLICIES["metadata-only"].topicConfigs, versions);
  const changes = Object.entries(taken);
  if (changes.length === 0 && !hasLostConfigs(overrides)) return overrides;
  const deletesMore = changes.some(([key, value]) => mayDeleteMore(key, value, overrides[key] ?? effective[key]));
  return deletesMore || isRetentionSuspended(overrides) ? suspendRetention(values) : values;
}

export function changesBetween(present: Configs, wanted: Configs): ConfigChange[] {
  const differing = Object.keys({ ...present, ...wanted }).filter((name) => present[name] !== wanted[name]);
  return differing.map((name) => changeTo(wanted, name));
}

export function changeTo(wanted: Configs, name: string): ConfigChange {
  const value = wanted[name];
  return value === undefined ? { kind: "delete", name } : { kind: "set", name, value };
}
