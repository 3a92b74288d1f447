import { withKeys, type Values } from "../disaster-recovery/rules/merge.ts";
import { isTopicKey, topicKeys } from "../kafka/config/topic-config.ts";
import { closedByOf, isSetByTakeOver } from "../kafka/marks/closed.ts";
import { hasRestoreMark, isClosedByRestore } from "../kafka/marks/marks.ts";
import { STANDBY_CONFIG } from "../kafka/marks/standby.ts";
import { hasLostConfigs, isRetentionSuspended, resumeRetention } from "../kafka/marks/suspended-retention.ts";
import { PROTECTED_CONFIG } from "../kafka/protocol/extensions.ts";

/** Tells the configs that a topic's owner has chosen from those that tools set for a while. */

/** A rebalance sets the throttles. Protection has a key of its own in the file. */
export function isToolConfig(key: string): boolean {
  return key === STANDBY_CONFIG || key === PROTECTED_CONFIG || key.endsWith(".replication.throttled.replicas");
}

/** In one spelling, so that `0.50` equals `0.5`. */
export function canonicalValue(key: string, text: string): string {
  return (isTopicKey(key) ? topicKeys[key].parse(text)?.text : undefined) ?? text;
}

/** The order of the cleanup policies means nothing. */
export function isSameValue(key: string, a: string | undefined, b: string | undefined): boolean {
  const sorted = (text: string | undefined): string | undefined =>
    text && [...new Set(text.split(","))].toSorted().join();
  return key === "cleanup.policy" ? sorted(a) === sorted(b) : a === b;
}

export function chosenConfigs(own: Values): Values {
  const isChosen = (key: string): boolean => !isToolConfig(key) && !isSetByTakeOver(own, key);
  const chosen = Object.entries(withKeys(resumeRetention(own), isChosen));
  return Object.fromEntries(chosen.map(([key, value]) => [key, canonicalValue(key, value)]));
}

/** Whether other configs stand in for the chosen ones. */
export function hidesChosenConfigs(own: Values): boolean {
  return hasLostConfigs(own) || (hasRestoreMark(own) && !isClosedByRestore(own));
}

/** Why the topic must be left alone, if it must. */
export function markOf(own: Values): string | undefined {
  if (hasRestoreMark(own)) return "a restore of it has not finished";
  if (closedByOf(own) !== undefined) return "a standby has marked it";
  return isRetentionSuspended(own) ? "its retention is suspended until odradek retention confirm" : undefined;
}
