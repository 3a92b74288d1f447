import { boolean, oneOf, string } from "../../lib/config/key.ts";
import { parseIsoDuration } from "../../lib/text/duration.ts";
import { DeadLetterConfig } from "../protocol/dead-letters.ts";
import {
  BOUNDED,
  boundedValue,
  groupTiming,
  type GroupDefaults,
  type GroupOverrides,
  type GroupTiming,
} from "./group-bounds.ts";

/** Where a share group starts in a partition that it has never read. */
export type OffsetReset = "earliest" | "latest" | { readonly agoMs: number };

export interface ShareGroupSettings extends GroupTiming {
  readonly lockDurationMs: number;
  readonly deliveryLimit: number;
  readonly recordLocksMax: number;
  readonly offsetReset: OffsetReset;
  readonly readsCommitted: boolean;
  readonly mayRenew: boolean;
  readonly deadLetterTopic: string | undefined;
  readonly copiesDeadRecords: boolean;
}

const BY_DURATION = "by_duration:";

function parseOffsetReset(text: string): OffsetReset | undefined {
  if (text === "earliest" || text === "latest") return text;
  if (!text.startsWith(BY_DURATION)) return undefined;
  const agoMs = parseIsoDuration(text.slice(BY_DURATION.length));
  return agoMs !== undefined && agoMs >= 0 ? { agoMs } : undefined;
}

/** The configs of a share group that no key of the broker stands behind. Source: GroupConfig at 4.4.0. */
export const ownShareGroupKeys = {
  "share.auto.offset.reset": string("latest", {
    doc: "Where the group starts in a topic that it has never read",
    check: {
      allowed: "earliest, latest, or by_duration: and an ISO 8601 duration, such as by_duration:PT1H",
      test: (text) => parseOffsetReset(text) !== undefined,
    },
  }),
  "share.isolation.level": oneOf(["read_uncommitted", "read_committed"], "read_uncommitted", {
    doc: "Whether the group gets the records of open and aborted transactions",
  }),
  "share.renew.acknowledge.enable": boolean(true, { doc: "Whether members may renew the lock of a record" }),
  [DeadLetterConfig.topicName]: string("", {
    doc: "The topic that gets a dead letter for each record that is rejected or reaches the delivery limit",
    check: { allowed: "a topic name that does not begin with __", test: (text) => !text.startsWith("__") },
  }),
  [DeadLetterConfig.copyRecord]: boolean(false, {
    doc: "Whether a dead letter has the key and value of its record, besides the headers that say where that is",
  }),
};

export function shareGroupSettings(broker: GroupDefaults, overrides: GroupOverrides | undefined): ShareGroupSettings {
  const textOf = (name: keyof typeof ownShareGroupKeys): string => overrides?.get(name)?.trim() ?? "";
  return {
    ...groupTiming("share", broker, overrides),
    lockDurationMs: boundedValue(broker, overrides, BOUNDED.share.lockDuration),
    deliveryLimit: boundedValue(broker, overrides, BOUNDED.share.deliveryLimit),
    recordLocksMax: boundedValue(broker, overrides, BOUNDED.share.recordLocks),
    offsetReset: parseOffsetReset(textOf("share.auto.offset.reset")) ?? "latest",
    readsCommitted: textOf("share.isolation.level") === "read_committed",
    mayRenew: textOf("share.renew.acknowledge.enable").toLowerCase() !== "false",
    deadLetterTopic: textOf(DeadLetterConfig.topicName) || undefined,
    copiesDeadRecords: textOf(DeadLetterConfig.copyRecord).toLowerCase() === "true",
  };
}

/** Each request needs the settings several times. A change to a group's config replaces its overrides. */
export function cachedShareGroupSettings(
  broker: GroupDefaults,
): (overrides: GroupOverrides | undefined) => ShareGroupSettings {
  const defaults = shareGroupSettings(broker, undefined);
  const parsed = new WeakMap<GroupOverrides, ShareGroupSettings>();
  return (overrides) => {
    if (overrides === undefined) return defaults;
    let settings = parsed.get(overrides);
    if (settings === undefined) parsed.set(overrides, (settings = shareGroupSettings(broker, overrides)));
    return settings;
  };
}
