/** Estimated memory in bytes, without names and metadata. bench/client-state compares them with the heap. */
export const Bytes = {
  group: 600,
  /** More for a group of the consumer protocol. */
  consumerGroup: 800,
  offset: 250,
  /** The map for one topic of a group that has many offsets, or of a transaction. */
  topic: 250,
  /** More for a group while it has members. */
  activeGroup: 1000,
  member: 1200,
  pendingMember: 400,
  protocol: 250,
  subscribedTopic: 250,
  assignedPartition: 100,
  transactionalId: 400,
  openTransaction: 300,
  transactionPartition: 30,
} as const;

/** V8 stores a string with one byte for each character if it can. */
export function textBytes(text: string | null): number {
  if (text === null || text === "") return 0;
  return /[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length;
}

export function protocolBytes(protocols: readonly { readonly name: string; readonly metadata: Buffer }[]): number {
  return protocols.reduce((sum, { name, metadata }) => sum + Bytes.protocol + textBytes(name) + metadata.length, 0);
}
