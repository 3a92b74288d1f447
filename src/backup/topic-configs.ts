import { hasRestoreMark } from "../marks/marks.ts";
import type { ConfigChange } from "../kafka/client/cluster-admin.ts";
import {
  hasLostConfigs,
  isRetentionSuspended,
  LOST_CONFIGS,
  resumeRetention,
  suspendRetention,
} from "../marks/suspended-retention.ts";
import type { TopicSettings } from "./cluster-reads.ts";
import type { TopicCopy } from "./format/manifest.ts";

/** Which of a topic's stored configs a restore sets. */

export type Configs = Readonly<Record<string, string>>;

/** They name the source's brokers, or would turn the restored batches into an old format. */
const NEVER_RESTORED = /^((leader|follower)\.replication\.throttled\.replicas|message\.format\.version)$/;
/** A lower value of any of these deletes records sooner. */
const DELETION_LIMITS = /^(retention\.(ms|bytes)|delete\.retention\.ms|(min|max)\.compaction\.lag\.ms)$/;

export function restorableConfigs(copy: Pick<TopicCopy, "configs" | "replicationFactor">, replicas: number): Configs {
  const own = Object.fromEntries(Object.entries(copy.configs).filter(([key]) => !NEVER_RESTORED.test(key)));
  if (replicas < copy.replicationFactor && Number(own["min.insync.replicas"]) > replicas)
    own["min.insync.replicas"] = String(replicas);
  // Otherwise the restored topic would count as unfinished for ever.
  if (hasRestoreMark(own)) own["retention.bytes"] = "-1";
  return own;
}

/** Empty if the topic has enough replicas. The text follows its name. */
export function tooFewReplicasLine(inSyncMin: number, replicas: number): string[] {
  const line = `min.insync.replicas=${inSyncMin} exceeds its ${replicas} replicas, so Apache's brokers refuse acks=all.`;
  return inSyncMin > replicas ? [line] : [];
}

export function wasDescribed({ configs, inherited }: Pick<TopicCopy, "configs" | "inherited">): boolean {
  return Object.keys({ ...configs, ...inherited }).length > 0;
}

/** False if no run could read the configs, or if those that it read were put there by a recovery or a restore. */
export function hasOwnConfigs(copy: Pick<TopicCopy, "configs" | "inherited">): boolean {
  const areStandIns = hasLostConfigs(copy.configs) || hasRestoreMark(copy.configs);
  return wasDescribed(copy) && !areStandIns;
}

/** The configs that somebody chose for the topic, without what a recovery has made of them. */
export function chosenConfigs(configs: Configs): Configs {
  if (!hasLostConfigs(configs)) return resumeRetention(configs);
  return resumeRetention(
    Object.fromEntries(Object.entries(configs).filter(([key, value]) => LOST_CONFIGS[key] !== value)),
  );
}

/** All configs of a live topic once it has got the `stored` ones. They delete no more records than its present ones. */
export function mergeConfigs({ overrides, effective }: TopicSettings, stored: Configs): Configs {
  const present = chosenConfigs(overrides);
  const changes = Object.entries(resumeRetention(stored)).filter(([key, value]) => present[key] !== value);
  if (changes.length === 0 && !hasLostConfigs(overrides)) return overrides;
  const merged = { ...present, ...Object.fromEntries(changes) };
  const deletesMore = changes.some(([key, value]) => mayDeleteMore(key, value, overrides[key] ?? effective[key]));
  return deletesMore || isRetentionSuspended(overrides) ? suspendRetention(merged) : merged;
}

export function changesBetween(present: Configs, wanted: Configs): ConfigChange[] {
  const differing = Object.keys({ ...present, ...wanted }).filter((name) => present[name] !== wanted[name]);
  return differing.map((name) => {
    const value = wanted[name];
    return value === undefined ? { kind: "delete", name } : { kind: "set", name, value };
  });
}

function mayDeleteMore(key: string, value: string, present: string | undefined): boolean {
  if (key === "cleanup.policy") return value.split(",").some((policy) => present?.includes(policy.trim()) !== true);
  if (!DELETION_LIMITS.test(key)) return false;
  const limitOf = (text: string): number => (Number(text) < 0 ? Infinity : Number(text));
  return present === undefined || limitOf(value) < limitOf(present);
}
