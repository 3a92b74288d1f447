import { javaAbs, javaHash } from "../../lib/java/java-hash.ts";

/** Kafka's internal topics. Source: clients/…/common/internals/Topic.java. */
export const GROUP_METADATA_TOPIC = "__consumer_offsets";
export const TRANSACTION_STATE_TOPIC = "__transaction_state";

export function isInternalTopic(topic: string): boolean {
  return topic === GROUP_METADATA_TOPIC || topic === TRANSACTION_STATE_TOPIC;
}

/**
 * The partition of an internal topic that stores `key`. That partition's leader is the key's coordinator.
 * Source: GroupMetadataManager.partitionFor.
 */
export function partitionForKey(key: string, partitionCount: number): number {
  return javaAbs(javaHash(key)) % partitionCount;
}
