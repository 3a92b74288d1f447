import { isDeepStrictEqual } from "node:util";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { wasDescribed } from "../../backup/topic-configs.ts";
import { counted, lineIf } from "../../../lib/text/wording.ts";
import {
  hasLostConfigs,
  LOST_CONFIGS,
  resumeRetention,
  suspendRetention,
} from "../../../kafka/marks/suspended-retention.ts";
import { merge, type Values } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { ConfigChange, PlanText } from "../orders.ts";
import type { BrokerSettings } from "../report.ts";
import { isBackupNewer, type SettingsComparison } from "./newest.ts";
import { listing } from "./text.ts";
import { isInternal, type FoundTopic } from "./topics.ts";

/** Gives every topic its newest configs, with retention and compaction suspended: even the newest may be out of date. */

const KEEP_ALL = resumeRetention(LOST_CONFIGS);

interface TopicConfigsPlan extends PlanText {
  readonly changes: readonly ConfigChange[];
  /** The topics whose configs and ACLs no source has. */
  readonly unknown: readonly string[];
}

export function planTopicConfigs(
  comparison: SettingsComparison,
  topics: readonly FoundTopic[],
  defaults: Values,
): TopicConfigsPlan {
  const { settings, cluster } = comparison;
  const changes: ConfigChange[] = [];
  const unknown: FoundTopic[] = [];
  const fromBackup: string[] = [];
  const notFromBackup: string[] = [];
  const baselines = new Map(comparison.baseline?.topics.map((one) => [one.name, one]));
  let suspended = 0;
  for (const topic of topics) {
    const { name } = topic;
    const write = (values: Values): void =>
      void changes.push({ entity: { type: "topics", name }, values, keptKeys: [] });
    const copied = copiedConfigs(defaults, topic.copy);
    if (isInternal(name, settings)) {
      if (topic.isRebuilt) write(internalConfigs(name, settings, copied));
      continue;
    }
    const stored = configsOf(topic.stored);
    if (copied === undefined && hasLostConfigs(stored)) {
      unknown.push(topic);
      if (cluster === "stopped") write(suspendUnknown(stored));
      continue;
    }
    const baseline = topic.isRebuilt ? LOST_CONFIGS : configsOf(baselines.get(name));
    const usesBackup = hasLostConfigs(baseline) || isBackupNewer(comparison, topic.copy?.seenMs);
    const newest = newestConfigs(stored, baseline, usesBackup ? copied : undefined);
    const taken = differences(resumeRetention(stored), newest);
    const ignored = differences(newest, copied ?? newest);
    if (taken !== "") fromBackup.push(hasLostConfigs(stored) ? name : `${name} (${taken})`);
    if (ignored !== "") notFromBackup.push(`${name} (${ignored})`);
    const isUnchanged = taken === "" && !hasLostConfigs(stored);
    if (cluster === "running" && isUnchanged) continue;
    write(suspendRetention(newest));
    suspended += 1;
  }
  const names = (some: readonly FoundTopic[]): string[] => some.map(({ name }) => name);
  return {
    changes,
    unknown: names(unknown),
    steps: [
      ...listing("Take topic configs from the backup", "topic", fromBackup),
      ...lineIf(
        suspended > 0,
        `Suspend the retention and compaction of ${counted(suspended, "topic")}, because their settings may be out of date.`,
      ),
    ],
    losses: [
      ...listing(
        "The configs of topics, which keep all their records until you set them again",
        "topic",
        names(unknown),
      ),
      ...listing("The backup's values of topic configs, because ZooKeeper's are newer", "topic", notFromBackup),
    ],
    advice: [
      ...lineIf(
        unknown.length > 0,
        'Set the lost configs again, such as "odradek topics alter TOPIC --set retention.ms=MS".',
      ),
      ...listing(
        "Set cleanup.policy=compact where the logs show compaction",
        "topic",
        names(unknown.filter(({ logs }) => logs.some((log) => log.wasCompacted))),
      ),
      ...lineIf(
        suspended + unknown.length > 0,
        'Before the disks fill, run "odradek retention confirm". It shows what retention and compaction will delete, and asks.',
      ),
    ],
  };
}

function configsOf(stored: FoundTopic["stored"]): Values {
  if (stored === undefined) return LOST_CONFIGS;
  return stored.configs;
}

/** After an earlier recovery, the operator may have set some of the lost configs again. */
function suspendUnknown(stored: Values): Values {
  return isDeepStrictEqual(stored, LOST_CONFIGS) ? stored : suspendRetention(stored);
}

/** With the real values in place of suspended ones. */
function newestConfigs(stored: Values, baseline: Values, copied: Values | undefined): Values {
  if (copied === undefined) return resumeRetention(stored);
  // Whatever else a topic with lost configs has, the operator has set.
  const before = hasLostConfigs(baseline) ? KEEP_ALL : resumeRetention(baseline);
  return merge(POLICIES.recover.topicConfigs, { present: resumeRetention(stored), copied, baseline: before }).values;
}

/** A default that the topic had then and would not have now is set on the topic itself. */
function copiedConfigs(defaults: Values, copy: TopicCopy | undefined): Values | undefined {
  const { configs = {}, inherited = {} } = copy ?? {};
  if (!wasDescribed({ configs, inherited }) || hasLostConfigs(configs)) return undefined;
  const pinned = Object.entries(KEEP_ALL)
    .filter(([key]) => configs[key] === undefined)
    .map(([key, safe]) => [key, inherited[key] ?? safe] as const)
    .filter(([key, value]) => value !== defaults[key]);
  const own = Object.entries(resumeRetention(configs)).filter(([key]) => !key.endsWith(".throttled.replicas"));
  return Object.fromEntries([...pinned, ...own]);
}

function internalConfigs(name: string, { internalTopics }: BrokerSettings, copied: Values | undefined): Values {
  const ofBrokers = internalTopics.find((one) => one.name === name);
  return ofBrokers?.configs ?? { ...copied, "cleanup.policy": "compact" };
}

/** Such as "retention.ms: -1 instead of 45000"; empty if they are equal. */
function differences(before: Values, after: Values): string {
  const valueText = (value = "the default"): string => value;
  return Object.keys({ ...before, ...after })
    .filter((key) => before[key] !== after[key])
    .map((key) => `${key}: ${valueText(after[key])} instead of ${valueText(before[key])}`)
    .join("; ");
}
