import type { ConfigReading } from "../../lib/config/read.ts";
import type { brokerKeys } from "./broker-keys.ts";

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
