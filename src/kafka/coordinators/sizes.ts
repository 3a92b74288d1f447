import { textBytes } from "../../lib/bytes/heap-bytes.ts";

/** Estimated memory in bytes, without names and metadata. state-estimates.test.ts compares them with the heap. */
export const Bytes = {
  group: 580,
  /** More for a group of the consumer protocol. */
  consumerGroup: 450,
  offset: 160,
  time: 16,
  /** An offset in an open transaction. */
  stagedOffset: 230,
  /** The map for one topic of a group that has many offsets, or of a transaction. */
  topic: 190,
  /** More for a group while it has members. */
  activeGroup: 600,
  member: 550,
  consumerMember: 1400,
  shareMember: 700,
  /** The members of a share group that have the same subscription. */
  cohort: 1000,
  /** A partition in a share group's assignment. */
  sharedPartition: 12,
  /** What a share partition adds to its offset, without its batches and epochs. */
  shareState: 162,
  pendingMember: 270,
  protocol: 200,
  subscribedTopic: 250,
  assignedPartition: 75,
  /** A group's history, without its events and habits. */
  history: 500,
  rebalanceEvent: 330,
  commitHabit: 240,
  seenStall: 500,
  transactionalId: 360,
  /** Without its begins. */
  lastCommit: 120,
  openTransaction: 200,
  transactionPartition: 28,
  transactionBegin: 32,
} as const;

export function protocolBytes(protocols: readonly { readonly name: string; readonly metadata: Buffer }[]): number {
  return protocols.reduce((sum, { name, metadata }) => sum + Bytes.protocol + textBytes(name) + metadata.length, 0);
}

/** What the members of a consumer group need in order to hold so many topics and partitions. */
export function holdingBytes(topics: number, partitions: number): number {
  return topics * 2 * Bytes.topic + partitions * Bytes.assignedPartition;
}
