/** How many more partitions than this broker has a session may hold. A client with more must use full fetches. */
const SURPLUS_PARTITIONS_MAX = 100;
const TOPIC_LENGTH_MAX = 249;

/** Estimates of the memory. */
export const SESSION_BYTES = 1500;
export const PARTITION_BYTES = 600;

export interface SessionLimits {
  /** How many replicas this broker has. Without it, sessions may be of any size. */
  localPartitions?(): number;
}

export function allowsPartitions(limits: SessionLimits, count: number): boolean {
  const surplus = count - SURPLUS_PARTITIONS_MAX;
  return surplus <= 0 || surplus <= (limits.localPartitions?.() ?? Infinity);
}

export function hasShortName({ topic }: { readonly topic: string }): boolean {
  return topic.length <= TOPIC_LENGTH_MAX;
}
