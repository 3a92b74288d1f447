import { textBytes } from "../../../lib/bytes/heap-bytes.ts";
import type { SharePartition } from "../../share/share-partition.ts";

/** Estimated memory. */
const SESSION_BYTES = 850;
export const SESSION_PARTITION_BYTES = 190;

export interface TopicIdPartition {
  readonly topicId: string;
  readonly partition: number;
}

export interface SessionPartition extends TopicIdPartition {
  /** Where in the `Sequence` the session added it. */
  readonly addedAt: number;
  /** The next response lists it even without records, because it is new or had an error. */
  mustReport: boolean;
  share: SharePartition | undefined;
}

export function partitionKey({ topicId, partition }: TopicIdPartition): string {
  return `${topicId} ${partition}`;
}

/** The partitions that one member of a share group fetches from this broker. */
export class ShareSession {
  readonly groupId: string;
  readonly memberId: string;
  /** The epoch that the next request must have. */
  epoch = 1;
  /** Where in the list of partitions the next fetch begins, so that none of them starves. */
  nextIndex = 0;
  /** Ends the wait of the fetch in progress. */
  wake: (() => void) | undefined;
  readonly #partitions = new Map<string, SessionPartition>();
  readonly #onResized: (addedBytes: number) => void;
  #isOpen = true;

  constructor(groupId: string, memberId: string, onResized: (addedBytes: number) => void) {
    this.groupId = groupId;
    this.memberId = memberId;
    this.#onResized = onResized;
    onResized(sessionBytes(groupId));
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  get partitions(): ReadonlyMap<string, SessionPartition> {
    return this.#partitions;
  }

  has(named: TopicIdPartition): boolean {
    return this.#partitions.has(partitionKey(named));
  }

  add(named: TopicIdPartition, addedAt: number): void {
    if (!this.#isOpen || this.has(named)) return;
    const { topicId, partition } = named;
    this.#partitions.set(partitionKey(named), { topicId, partition, addedAt, mustReport: true, share: undefined });
    this.#onResized(SESSION_PARTITION_BYTES);
  }

  /** The member keeps its locks in the partition. */
  forget(named: TopicIdPartition): void {
    const key = partitionKey(named);
    const entry = this.#partitions.get(key);
    if (entry === undefined) return;
    this.#partitions.delete(key);
    this.#onResized(-SESSION_PARTITION_BYTES);
    entry.share?.removeSession();
  }

  releaseRecords(): void {
    for (const { share } of this.#partitions.values()) share?.releaseAll(this.memberId);
  }

  close(): void {
    this.#isOpen = false;
    for (const entry of this.#partitions.values()) this.forget(entry);
    this.#onResized(-sessionBytes(this.groupId));
    this.wake?.();
  }
}

/** The group's id is also part of the session's key. */
export function sessionBytes(groupId: string): number {
  return SESSION_BYTES + 2 * textBytes(groupId);
}
