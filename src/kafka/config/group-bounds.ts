import { camelCase, type CamelCase, type ConfigValues } from "../../lib/config/key.ts";
import type { consumerGroupKeys } from "./keys/consumer-groups.ts";
import type { shareGroupKeys } from "./keys/share-groups.ts";

export type GroupDefaults = ConfigValues<typeof consumerGroupKeys & typeof shareGroupKeys>;
export type GroupOverrides = ReadonlyMap<string, string>;

function bounded<const Type extends string, const Setting extends string>(type: Type, setting: Setting) {
  const brokerKey = <const Key extends string>(key: Key) => ({ key, field: camelCase(key) as CamelCase<Key> });
  return {
    name: `${type}.${setting}`,
    fallback: brokerKey(`group.${type}.${setting}`),
    min: brokerKey(`group.${type}.min.${setting}`),
    max: brokerKey(`group.${type}.max.${setting}`),
  };
}

function timings<const Type extends string>(type: Type) {
  return {
    sessionTimeout: bounded(type, "session.timeout.ms"),
    heartbeatInterval: bounded(type, "heartbeat.interval.ms"),
    assignmentInterval: bounded(type, "assignment.interval.ms"),
  };
}

/** The numeric configs of a group. Three keys of the broker give the default, the minimum and the maximum of each. */
export const BOUNDED = {
  consumer: timings("consumer"),
  share: {
    ...timings("share"),
    lockDuration: bounded("share", "record.lock.duration.ms"),
    deliveryLimit: bounded("share", "delivery.count.limit"),
    recordLocks: bounded("share", "partition.max.record.locks"),
  },
};

export const ALL_BOUNDED = [...Object.values(BOUNDED.consumer), ...Object.values(BOUNDED.share)];

/** An override that another broker accepted is brought within this broker's bounds. */
export function boundedValue(
  broker: GroupDefaults,
  overrides: GroupOverrides | undefined,
  { name, fallback, min, max }: (typeof ALL_BOUNDED)[number],
): number {
  const value = Number.parseInt(overrides?.get(name) ?? "", 10);
  if (Number.isNaN(value)) return broker[fallback.field];
  return Math.min(Math.max(value, broker[min.field]), broker[max.field]);
}

export interface GroupTiming {
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly assignmentIntervalMs: number;
}

export function groupTiming(
  type: keyof typeof BOUNDED,
  broker: GroupDefaults,
  overrides: GroupOverrides | undefined,
): GroupTiming {
  const { sessionTimeout, heartbeatInterval, assignmentInterval } = BOUNDED[type];
  return {
    sessionTimeoutMs: boundedValue(broker, overrides, sessionTimeout),
    heartbeatIntervalMs: boundedValue(broker, overrides, heartbeatInterval),
    assignmentIntervalMs: boundedValue(broker, overrides, assignmentInterval),
  };
}
