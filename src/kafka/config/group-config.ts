import { int, type ConfigKey, type ConfigValues } from "../../lib/config/key.ts";
import type { ConfigReading } from "../../lib/config/read.ts";
import type { brokerKeys } from "./broker-keys.ts";
import { consumerGroupKeys } from "./keys/consumer-groups.ts";

/** Each timing of a consumer group: its name, and the fields of its default, minimum and maximum. */
const TIMINGS = [
  ["session.timeout.ms", "SessionTimeoutMs"],
  ["heartbeat.interval.ms", "HeartbeatIntervalMs"],
  ["assignment.interval.ms", "AssignmentIntervalMs"],
] as const;

export function checkConsumerGroupKeys(reading: ConfigReading<typeof brokerKeys>): void {
  const { values } = reading;
  for (const [name, field] of TIMINGS) {
    const [least, value, most] = [
      values[`groupConsumerMin${field}`],
      values[`groupConsumer${field}`],
      values[`groupConsumerMax${field}`],
    ];
    reading.expect(
      least <= value && value <= most,
      [`group.consumer.${name}`, `group.consumer.min.${name}`, `group.consumer.max.${name}`],
      `group.consumer.${name} must be from group.consumer.min.${name} (${least}) to group.consumer.max.${name} (${most})`,
    );
  }
  reading.expect(
    values.groupConsumerHeartbeatIntervalMs < values.groupConsumerSessionTimeoutMs,
    ["group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"],
    "the heartbeat interval must be shorter than the session timeout",
  );
  reading.expect(
    values.groupConsumerAssignors.length > 0,
    ["group.consumer.assignors"],
    "expected at least one assignor",
  );
}

type BrokerValues = ConfigValues<typeof consumerGroupKeys>;
type Overrides = ReadonlyMap<string, string>;

/** The configs of a group, with the broker's defaults and bounds. Source: GroupConfig at 4.3.1. */
export function groupKeysOf(broker: BrokerValues): Readonly<Record<string, ConfigKey<number>>> {
  return Object.fromEntries(
    TIMINGS.map(([name, field]) => {
      const [min, max] = [broker[`groupConsumerMin${field}`], broker[`groupConsumerMax${field}`]];
      const { doc } = consumerGroupKeys[`group.consumer.${name}`];
      return [`consumer.${name}`, int(broker[`groupConsumer${field}`], { min, max, doc })];
    }),
  );
}

/** An override that another broker accepted is brought within this broker's bounds. */
export function groupTiming(
  broker: BrokerValues,
  overrides: Overrides | undefined,
): { sessionTimeoutMs: number; heartbeatIntervalMs: number; assignmentIntervalMs: number } {
  const read = ([name, field]: (typeof TIMINGS)[number]): number => {
    const value = Number.parseInt(overrides?.get(`consumer.${name}`) ?? "", 10);
    if (Number.isNaN(value)) return broker[`groupConsumer${field}`];
    return Math.min(Math.max(value, broker[`groupConsumerMin${field}`]), broker[`groupConsumerMax${field}`]);
  };
  return {
    sessionTimeoutMs: read(TIMINGS[0]),
    heartbeatIntervalMs: read(TIMINGS[1]),
    assignmentIntervalMs: read(TIMINGS[2]),
  };
}

export function groupConfigProblem(broker: BrokerValues, overrides: Overrides): string | undefined {
  const keys = groupKeysOf(broker);
  for (const [name, text] of overrides) {
    // Assignors always run on the event loop.
    if (name === "consumer.assignor.offload.enable" && text.trim().toLowerCase() === "false") continue;
    const key = Object.hasOwn(keys, name) ? keys[name] : undefined;
    if (key === undefined) return `unknown group config ${name}: expected one of ${Object.keys(keys).join(", ")}`;
    if (key.parse(text) === undefined)
      return `${name}=${text}: expected ${key.allowed}, the bounds of the broker's group.consumer.* configs`;
  }
  const { sessionTimeoutMs, heartbeatIntervalMs } = groupTiming(broker, overrides);
  return heartbeatIntervalMs < sessionTimeoutMs
    ? undefined
    : "consumer.heartbeat.interval.ms must be less than consumer.session.timeout.ms";
}
