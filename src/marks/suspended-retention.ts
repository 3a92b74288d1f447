/**
 * After a recovery, a topic's retention may be out of date, so it is suspended until the operator confirms it.
 *
 * A suspended value is the former value plus `SUSPENDED`, which is 263,000 years or 8.3 PB. Every broker, also Apache's,
 * takes it for an ordinary limit that is never reached. A key that the operator sets is thereby no longer suspended.
 * These numbers are stored in topic configs, so they must never change.
 */

/** The configs that are set on the topic itself, without the brokers' defaults. */
type OwnConfigs = Readonly<Record<string, string>>;

const SUSPENDED = 8_300_000_000_000_000;
/** Larger values (3,000 years, 100 TB in a partition) delete nothing, and need no suspension. */
const FORMER_MAX = 99_999_999_999_999;

/** In retention.bytes: the recovery could not find the topic's configs. */
const LOST = SUSPENDED - 2;
/** The key was not set on the topic. */
const UNSET = SUSPENDED - 1;
/** The same for the maximum lag, which must not be below any suspended minimum lag. */
const UNSET_MAX_LAG = SUSPENDED + FORMER_MAX + 1;

const MIN_LAG = "min.compaction.lag.ms";
const MAX_LAG = "max.compaction.lag.ms";
const LIMIT_KEYS = ["retention.ms", "retention.bytes", MIN_LAG];
export const SUSPENDABLE_KEYS: readonly string[] = [...LIMIT_KEYS, MAX_LAG];

/** For a topic whose configs are lost. It counts as suspended, and keeps all its records even after it is resumed. */
export const LOST_CONFIGS: OwnConfigs = {
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": String(LOST),
};

export function hasLostConfigs(configs: OwnConfigs): boolean {
  return Number(configs["retention.bytes"]) === LOST;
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
    const value = Number(configs[key]);
    if (value === UNSET || value === UNSET_MAX_LAG) delete resumed[key];
    else resumed[key] = value === LOST ? "-1" : String(value - SUSPENDED);
  }
  return resumed;
}

function isSuspendedValue(text: string | undefined): boolean {
  const value = Number(text);
  return value >= LOST && value <= UNSET_MAX_LAG;
}

function suspendLimit(text: string | undefined): string {
  if (text === undefined) return String(UNSET);
  const value = Number(text);
  const canDelete = value >= 0 && value <= FORMER_MAX;
  return canDelete ? String(SUSPENDED + value) : text;
}

function suspendMaxLag(text: string | undefined): string {
  if (text === undefined) return String(UNSET_MAX_LAG);
  const value = Number(text);
  // A lag between the two constants must be raised too. It comes back as FORMER_MAX, which has the same effect.
  return value < SUSPENDED ? String(SUSPENDED + Math.min(value, FORMER_MAX)) : text;
}
