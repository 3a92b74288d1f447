import { SHARE_GROUP_STATE_TOPIC } from "../../../../kafka/protocol/internal-topics.ts";
import type { Properties } from "../../../../lib/java/properties.ts";

/** Where Kafka 4 keeps the positions of share groups. */
export const SHARE_STATE_TOPIC = {
  topic: SHARE_GROUP_STATE_TOPIC,
  factorKey: "share.coordinator.state.topic.replication.factor",
  minKey: "share.coordinator.state.topic.min.isr",
} as const;

const { factorKey, minKey } = SHARE_STATE_TOPIC;
const DEFAULT_FACTOR = 3;

export const SHARE_STATE_DEFAULTS: Readonly<Record<string, number>> = { [factorKey]: DEFAULT_FACTOR, [minKey]: 2 };

/** The settings to add where the cluster's topics have more or fewer replicas than Apache's default. */
export function shareStateSettings(replicas: number, given: Properties): Record<string, number> {
  if (replicas === DEFAULT_FACTOR) return {};
  const settings = Object.entries({ [factorKey]: replicas, ...(replicas < DEFAULT_FACTOR && { [minKey]: 1 }) });
  return Object.fromEntries(settings.filter(([key]) => !given.has(key)));
}
