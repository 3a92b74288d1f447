import { encodeMark, FORMER_MAX, markInConfig, SUSPENDED } from "./marks.ts";

/**
 * After a recovery, a topic's retention may be out of date, so it is suspended until the operator confirms it.
 * A key that the operator sets loses its mark, and is thereby no longer suspended.
 */

/** The configs that are set on the topic itself, without the brokers' defaults. */
type OwnConfigs = Readonly<Record<string, string>>;

const MIN_LAG = "min.compaction.lag.ms";
const MAX_LAG = "max.compaction.lag.ms";
const LIMIT_KEYS = ["retention.ms", "retention.bytes", MIN_LAG];
export const SUSPENDABLE_KEYS: readonly string[] = [...LIMIT_KEYS, MAX_LAG];

/** For a topic whose configs are lost. It counts as suspended, and keeps all its records even after it is resumed. */
export const LOST_CONFIGS: OwnConfigs = {
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": encodeMark({ kind: "lost-configs" }),
};

export function hasLostConfigs(configs: OwnConfigs): boolean {
  return markInConfig(configs["retention.bytes"])?.kind === "lost-configs";
}

export function isRetentionSuspended(configs: OwnConfigs): boolean {
  return suspendedKeys(configs).length > 0;
}

export function suspendedKeys(configs: OwnConfigs): string[] {
  return SUSPENDABLE_KEYS.filter((key) => isSuspendedValue(configs[key]));
}

/** Returns all the configs, changed so that neither retention nor compaction deletes a record. Idempotent. */
export function suspendRetention(configs: OwnConfigs): Record<string, string> {
  const suspended = { ...configs };
  for (const key of LIMIT_KEYS) suspended[key] = suspendLimit(configs[key]);
  // Brokers refuse a minimum lag above the maximum, and later Apache versions compare it with their default too.
  if (isSuspendedValue(suspended[MIN_LAG])) suspended[MAX_LAG] = suspendMaxLag(configs[MAX_LAG]);
  return suspended;
}

/** Returns all the configs, with the former values in place of the suspended ones. Idempotent. */
export function resumeRetention(configs: OwnConfigs): Record<string, string> {
  const resumed = { ...configs };
  for (const key of suspendedKeys(configs)) {
    const mark = markInConfig(configs[key]);
    const former = mark?.kind === "suspended" ? mark.former : -1;
    if (typeof former === "number") resumed[key] = String(former);
    else delete resumed[key];
  }
  return resumed;
}

function isSuspendedValue(text: string | undefined): boolean {
  const kind = markInConfig(text)?.kind;
  return kind === "suspended" || kind === "lost-configs";
}

function suspendLimit(text: string | undefined): string {
  if (text === undefined) return encodeMark({ kind: "suspended", former: "unset" });
  const value = Number(text);
  const canDelete = value >= 0 && value <= FORMER_MAX;
  return canDelete ? encodeMark({ kind: "suspended", former: value }) : text;
}

function suspendMaxLag(text: string | undefined): string {
  if (text === undefined) return encodeMark({ kind: "suspended", former: "unset-maximum" });
  const value = Number(text);
  // A lag between the two constants must be raised too. It comes back as FORMER_MAX, which has the same effect.
  return value < SUSPENDED ? encodeMark({ kind: "suspended", former: Math.min(value, FORMER_MAX) }) : text;
}
