import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { entryKey, patternKey, WILDCARD, type Acl, type AclPattern } from "../../kafka/protocol/acls.ts";
import { OperationalError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { aclsThroughBrokers } from "../acls.ts";
import type { Admin } from "../admin.ts";
import { resourceSlip } from "./slips.ts";

/** Removing a resource's last ACL can give everybody the access that it was meant to take from one user. */

export const OPEN_KEY = "allow.everyone.if.no.acl.found";

/** Apache's brokers list the key if it is set, but hide its value. `denied`: this login may not read brokers' configs. */
export type OpenSetting = "off" | "on" | "hidden" | "denied";

/** Each broker has its own setting, and one that is open is enough. */
export async function readOpenSetting({ cluster }: Admin): Promise<OpenSetting> {
  const results = await cluster.describeBrokers({ synonyms: false, keys: [OPEN_KEY] });
  const values = results
    .flatMap(({ entries }) => entries)
    .filter(({ source }) => source === "STATIC_BROKER_CONFIG")
    .map(({ value }) => value?.trim().toLowerCase());
  if (values.includes("true")) return "on";
  if (values.includes(undefined)) return "hidden";
  return results.length > 0 && results.every(({ code }) => code === ErrorCode.NONE) ? "off" : "denied";
}

/**
 * The patterns of `removed` that name some resource to which none of `left` applies. Which resources exist does not count,
 * since a login may not see them all.
 */
export function uncoveredPatterns(removed: readonly Acl[], left: readonly Acl[]): AclPattern[] {
  const kept = new Set(left.map(patternKey));
  const isCovered = (pattern: AclPattern): boolean => {
    const { resourceType, name, patternType } = pattern;
    const has = (type: AclPattern["patternType"], other: string): boolean =>
      kept.has(patternKey({ resourceType, patternType: type, name: other }));
    if (has(patternType, name) || has("Literal", WILDCARD)) return true;
    if (name === WILDCARD) return false;
    for (let length = 1; length <= name.length; length++) if (has("Prefixed", name.slice(0, length))) return true;
    return false;
  };
  const patterns = new Map(
    removed.map(({ resourceType, name, patternType }): [string, AclPattern] => {
      const pattern = { resourceType, name, patternType };
      return [patternKey(pattern), pattern];
    }),
  );
  const namesNoTopic = (pattern: AclPattern): boolean =>
    pattern.resourceType === "Topic" && resourceSlip(pattern) !== undefined;
  return [...patterns.values()].filter((pattern) => !namesNoTopic(pattern) && !isCovered(pattern));
}

export interface Opening {
  readonly patterns: readonly AclPattern[];
  readonly setting: Exclude<OpenSetting, "off">;
}

/** Undefined if removing these ACLs is known to open nothing. */
export async function surveyOpening(admin: Admin, removed: readonly Acl[]): Promise<Opening | undefined> {
  const keyOf = (acl: Acl): string => patternKey(acl) + entryKey(acl);
  const gone = new Set(removed.map(keyOf));
  const present = await aclsThroughBrokers(admin.client).find({});
  const patterns = uncoveredPatterns(
    present.filter((acl) => gone.has(keyOf(acl))),
    present.filter((acl) => !gone.has(keyOf(acl))),
  );
  const setting = patterns.length === 0 ? "off" : await readOpenSetting(admin);
  return setting === "off" ? undefined : { patterns, setting };
}

const REASONS = {
  on: `everybody could then use it, because ${OPEN_KEY} is true`,
  hidden: `everybody could then use it if ${OPEN_KEY} is true. The brokers have that setting, but hide its value`,
  denied: `everybody could then use it if ${OPEN_KEY} is true. Reading that setting takes DescribeConfigs on the cluster`,
} as const;

export function openingText({ patterns, setting }: Opening): string {
  const names = patterns.map(({ resourceType, patternType, name }) =>
    resourceType === "Cluster"
      ? "the cluster"
      : `${resourceType} ${patternType === "Prefixed" ? "prefix " : ""}${name}`,
  );
  return `no ACL would be left for ${someOf(names)}, and ${REASONS[setting]}`;
}

/** `consent` is how the user accepts it. */
export function openingRefusal(opening: Opening, consent: string): OperationalError {
  return new OperationalError(
    "ERR_WOULD_OPEN",
    `${openingText(opening)}. Give it another ACL, or accept that with ${consent}`,
  );
}
