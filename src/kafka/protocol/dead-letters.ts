/** What clients see of dead-letter topics (KIP-1191). Source: GroupConfig and ShareGroupDLQStateManager at 4.4.0. */

export const DeadLetterConfig = {
  /** Of a group. */
  topicName: "errors.deadletterqueue.topic.name",
  copyRecord: "errors.deadletterqueue.copy.record.enable",
  /** Of a topic. */
  groupEnable: "errors.deadletterqueue.group.enable",
  /** Of a broker. */
  topicPrefix: "errors.deadletterqueue.topic.name.prefix",
  autoCreate: "errors.deadletterqueue.auto.create.topics.enable",
} as const;

/** The headers of a dead letter, in their order. All values are UTF-8 text, and numbers are decimal. */
export const DeadLetterHeader = {
  topic: "__dlq.errors.topic",
  partition: "__dlq.errors.partition",
  offset: "__dlq.errors.offset",
  group: "__dlq.errors.group",
  deliveryCount: "__dlq.errors.delivery.count",
  message: "__dlq.errors.message",
} as const;

/** The values of the `message` header. */
export const DeadLetterMessage = {
  rejected: "Offset rejected by client.",
  abandoned: "Offset delivery count exceeded the threshold.",
} as const;

/** Why a share group gives up on a record. `abandoned`: it has reached the delivery limit. */
export type DropCause = keyof typeof DeadLetterMessage;

/** `groups retry` keeps its position in a consumer group that has the share group's name and this suffix. */
export const RETRY_GROUP_SUFFIX = ".retry";
const CENTURY_MS = 100 * 365 * 86_400_000;

/**
 * How long the offsets last that a tool writes for this group; undefined for the broker's default. A retry's position must
 * outlast every letter: without it, a run looks like the first, and repeats finished jobs.
 */
export function offsetRetentionMsOf(groupId: string): number | undefined {
  return groupId.endsWith(RETRY_GROUP_SUFFIX) ? CENTURY_MS : undefined;
}
