import { isDeepStrictEqual } from "node:util";
import { hasRestoreMark } from "../marks/marks.ts";
import { standbyMarkOf } from "../marks/standby.ts";
import { isRetentionSuspended, resumeRetention, suspendRetention } from "../marks/suspended-retention.ts";
import { PROTECTED_CONFIG } from "../protocol/extensions.ts";
import { latestApiVersion } from "./api-version.ts";
import { topicKeys, withOverrides, type TopicConfig } from "./topic-config.ts";

/** What brokers refuse to do to a protected topic. */

type OwnConfigs = ReadonlyMap<string, string>;

export function saysProtected(value: string | null | undefined): boolean {
  return topicKeys[PROTECTED_CONFIG].parse(value ?? "")?.value === true;
}

/** A restore or a standby owns the topics that it has closed, so their protection begins when it opens them. */
export function isProtected(own: OwnConfigs): boolean {
  return saysProtected(own.get(PROTECTED_CONFIG)) && standbyMarkOf({ configs: Object.fromEntries(own) }) === undefined;
}

export function protectionRefusal(topic: string, what: string): string {
  return (
    `topic ${topic} is protected, so ${what}. ` +
    `Lift the protection first, in a step of its own: odradek topics alter ${topic} --set ${PROTECTED_CONFIG}=false`
  );
}

/** The configs by which the topic would keep less than its protection allows. */
export function refusedKeys(defaults: TopicConfig, current: OwnConfigs, next: OwnConfigs): string[] {
  if (!isProtected(current)) return [];
  const [before, after] = [Object.fromEntries(current), Object.fromEntries(next)];
  if (hasRestoreMark(before) || hasRestoreMark(after)) return [];
  // Nothing is deleted until odradek retention confirm has shown what will be.
  const suspends = !isRetentionSuspended(before) && isRetentionSuspended(after);
  if (suspends && isDeepStrictEqual(suspendRetention(after), after)) return [];
  const effective = (own: OwnConfigs): TopicConfig => withOverrides(defaults, own, latestApiVersion).config;
  const lowered = keysThatKeepLess(effective(new Map(Object.entries(resumeRetention(before)))), effective(next));
  return lowered.filter((key) => current.get(key) !== next.get(key));
}

function keysThatKeepLess(before: TopicConfig, after: TopicConfig): string[] {
  const deletes = after.cleanupPolicy.includes("delete");
  const compacts = after.cleanupPolicy.includes("compact");
  const keepsLess = {
    "cleanup.policy": after.cleanupPolicy.some((policy) => !before.cleanupPolicy.includes(policy)),
    "retention.ms": deletes && isLowerLimit(after.retentionMs, before.retentionMs),
    "retention.bytes": deletes && isLowerLimit(after.retentionBytes, before.retentionBytes),
    "delete.retention.ms": compacts && after.deleteRetentionMs < before.deleteRetentionMs,
    "min.compaction.lag.ms": compacts && after.minCompactionLagMs < before.minCompactionLagMs,
    "max.compaction.lag.ms": compacts && after.maxCompactionLagMs < before.maxCompactionLagMs,
  };
  return Object.entries(keepsLess).flatMap(([key, isLower]) => (isLower ? [key] : []));
}

/** A negative limit is none. */
export function isLowerLimit(limit: number, other: number): boolean {
  return limit >= 0 && (other < 0 || limit < other);
}
