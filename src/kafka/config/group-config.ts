import { boolean, int, type ConfigTable } from "../../lib/config/key.ts";
import type { ConfigReading } from "../../lib/config/read.ts";
import { brokerKeys } from "./broker-keys.ts";
import { ALL_BOUNDED, BOUNDED, boundedValue, type GroupDefaults, type GroupOverrides } from "./group-bounds.ts";
import { ownShareGroupKeys } from "./share-group-config.ts";
import { NO_STREAMS_GROUPS, streamsGroupKeys } from "./streams-group-config.ts";

/** Assignors always run on the event loop, so these may only be false. */
const OFFLOAD_KEYS = new Set(["consumer.assignor.offload.enable", "share.assignor.offload.enable"]);

export function checkGroupKeys(reading: ConfigReading<typeof brokerKeys>): void {
  const { values } = reading;
  for (const { fallback, min, max } of ALL_BOUNDED) {
    const [least, value, most] = [values[min.field], values[fallback.field], values[max.field]];
    reading.expect(
      least <= value && value <= most,
      [fallback.key, min.key, max.key],
      `${fallback.key} must be from ${min.key} (${least}) to ${max.key} (${most})`,
    );
  }
  for (const { heartbeatInterval, sessionTimeout } of Object.values(BOUNDED)) {
    reading.expect(
      values[heartbeatInterval.fallback.field] < values[sessionTimeout.fallback.field],
      [heartbeatInterval.fallback.key, sessionTimeout.fallback.key],
      "the heartbeat interval must be shorter than the session timeout",
    );
  }
  reading.expect(
    values.groupConsumerAssignors.length > 0,
    ["group.consumer.assignors"],
    "expected at least one assignor",
  );
}

/** The configs of a group, with the broker's defaults and bounds. Source: GroupConfig at 4.4.0. */
export function groupKeysOf(broker: GroupDefaults): ConfigTable {
  const numbers = ALL_BOUNDED.map(({ name, fallback, min, max }) => {
    const { doc } = brokerKeys[fallback.key];
    const key = int(broker[fallback.field], { min: broker[min.field], max: broker[max.field], doc });
    return [name, { ...key, allowed: `${key.allowed}, the bounds of the broker's ${min.key} and ${max.key}` }] as const;
  });
  return { ...Object.fromEntries(numbers), ...ownShareGroupKeys };
}

/** As in Kafka, the internal keys are described only if the group or the broker sets them. */
export function describedGroupKeys(broker: GroupDefaults, isSet: (name: string) => boolean): ConfigTable {
  const offload = boolean(true, { doc: "It has no effect, because assignors always run on the event loop" });
  const internal = [...OFFLOAD_KEYS]
    .filter((name) => isSet(name) || isSet(defaultNameOf(name)))
    .map((name) => [name, offload] as const);
  return { ...groupKeysOf(broker), ...streamsGroupKeys, ...Object.fromEntries(internal) };
}

/** The name under which the default of a group's config is described. */
export function defaultNameOf(name: string): string {
  if (Object.hasOwn(ownShareGroupKeys, name)) return name;
  return name === "streams.assignor.name" ? "group.streams.assignors" : `group.${name}`;
}

export function groupConfigProblem(broker: GroupDefaults, overrides: GroupOverrides): string | undefined {
  const keys = groupKeysOf(broker);
  for (const [name, text] of overrides) {
    if (OFFLOAD_KEYS.has(name) && text.trim().toLowerCase() === "false") continue;
    if (Object.hasOwn(streamsGroupKeys, name)) return `${name} can't be set: ${NO_STREAMS_GROUPS}`;
    const key = Object.hasOwn(keys, name) ? keys[name] : undefined;
    if (key === undefined) return `unknown group config ${name}: expected one of ${Object.keys(keys).join(", ")}`;
    if (key.parse(text) === undefined) return `${name}=${text}: expected ${key.allowed}`;
  }
  for (const { heartbeatInterval, sessionTimeout } of Object.values(BOUNDED)) {
    if (boundedValue(broker, overrides, heartbeatInterval) >= boundedValue(broker, overrides, sessionTimeout))
      return `${heartbeatInterval.name} must be less than ${sessionTimeout.name}`;
  }
  return undefined;
}
