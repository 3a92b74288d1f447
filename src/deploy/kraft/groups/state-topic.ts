import type { Properties } from "../../../lib/java/properties.ts";

/** Where Kafka 4 keeps the positions of share groups. */
export const SHARE_STATE_TOPIC = {
  topic: "__share_group_state",
  factorKey: "share.coordinator.state.topic.replication.factor",
  minKey: "share.coordinator.state.topic.min.isr",
} as const;

const { factorKey, minKey } = SHARE_STATE_TOPIC;
const DEFAULT_FACTOR = 3;

export const SHARE_STATE_DEFAULTS: Readonly<Record<string, number>> = { [factorKey]: DEFAULT_FACTOR, [minKey]: 2 };

/** With Apache's defaults, fewer than three brokers could not create the topic. Returns the settings to add. */
export function shareStateSettings(brokers: number, given: Properties): Record<string, number> {
  if (brokers >= DEFAULT_FACTOR) return {};
  const lowered = Object.entries({ [factorKey]: brokers, [minKey]: 1 });
  return Object.fromEntries(lowered.filter(([key]) => !given.has(key)));
}
