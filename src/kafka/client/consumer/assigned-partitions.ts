import type { Long } from "../../../lib/bytes/long.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { readFetched, type ConsumedRecord, type FetchedBytes } from "../fetch/fetched-batches.ts";
import type { OffsetSpec } from "../partition-offsets.ts";
import type { ConsumerOptions } from "./consumer-options.ts";
import type { ConsumerTasks } from "./consumer-tasks.ts";

/** The state of a partition while it is assigned. */
export interface PartitionState extends TopicPartition {
  /** Undefined until the start offset is resolved. */
  position: Long | undefined;
  /** The leader epoch of the last record read; -1 if unknown. */
  leaderEpoch: number;
  /** Where to start. "committed" means the group's committed offset. */
  start: OffsetSpec | "committed" | "none";
  /** The cached leader is stale; fetching pauses until metadata is refreshed. */
  leaderStale: boolean;
  failingSinceMs: number | undefined;
  fetching: boolean;
  /** The bytes from `position` on. Only `poll` decodes them, because they can be far larger once decompressed. */
  buffered: FetchedBytes | undefined;
  /** All records below this offset have been decoded; -1 before the first fetch. */
  fetchedTo: number;
  /** The offset of the last record that `poll` returned, until it is consumed. */
  unconsumed: number | undefined;
  /** The position that was last made ready to commit. */
  marked: Long | undefined;
}

interface Consumed extends TopicPartition {
  readonly offset: Long;
  readonly leaderEpoch: number;
}

/** A poll decompresses this much, and the rest of its last batch. */
const POLL_BUDGET_BYTES = 1 << 20;

/** How far a consumer has fetched, returned and consumed each of its partitions. Does no I/O. */
export class AssignedPartitions {
  readonly #options: ConsumerOptions;
  readonly #status: Pick<ConsumerTasks, "isClosed" | "failure">;
  /** In the order in which `take` serves them. */
  readonly #partitions = new Map<string, PartitionState>();
  readonly #consumed = new Map<string, Consumed>();

  constructor(options: ConsumerOptions, status: Pick<ConsumerTasks, "isClosed" | "failure">) {
    this.#options = options;
    this.#status = status;
  }

  get size(): number {
    return this.#partitions.size;
  }

  values(): Iterable<PartitionState> {
    return this.#partitions.values();
  }

  get({ topic, partition }: TopicPartition): PartitionState | undefined {
    return this.#partitions.get(`${topic}-${partition}`);
  }

  /** The offset before which the consumer stops. */
  endOf({ topic, partition }: TopicPartition): number {
    const { ends } = this.#options;
    return ends === undefined ? Infinity : (ends.get(`${topic}-${partition}`) ?? 0);
  }

  assign({ topic, partition }: TopicPartition, start: PartitionState["start"]): void {
    // Here a number is an offset, not a timestamp, so it needs no lookup.
    const offset = typeof start === "number" ? start : undefined;
    const position = start === "committed" ? undefined : (this.#options.starts?.get(`${topic}-${partition}`) ?? offset);
    this.#partitions.set(`${topic}-${partition}`, {
      topic,
      partition,
      position,
      leaderEpoch: -1,
      start: position === undefined ? start : this.#options.reset,
      leaderStale: false,
      failingSinceMs: undefined,
      fetching: false,
      buffered: undefined,
      fetchedTo: -1,
      unconsumed: undefined,
      marked: undefined,
    });
  }

  revokeAll(): void {
    this.#partitions.clear();
    this.#consumed.clear();
  }

  /** Forgets all progress, so that each partition starts again at the group's committed offset. */
  rewind(): void {
    this.#consumed.clear();
    for (const state of this.#partitions.values()) this.assign(state, "committed");
  }

  /** Takes one partition's next records. Once its buffer is empty, that partition moves to the back of the queue. */
  take(): readonly ConsumedRecord[] {
    for (const [name, state] of this.#partitions) {
      let records: readonly ConsumedRecord[] = [];
      while (records.length === 0 && state.buffered !== undefined) records = this.#decode(state, state.buffered);
      if (records.length === 0) continue;
      if (state.buffered === undefined) {
        this.#partitions.delete(name);
        this.#partitions.set(name, state);
      }
      return records;
    }
    return [];
  }

  #decode(state: PartitionState, fetched: FetchedBytes): readonly ConsumedRecord[] {
    const { read = readFetched } = this.#options;
    const { records, next, leaderEpoch, problem, rest } = read(fetched, POLL_BUDGET_BYTES);
    if (problem !== undefined && records.length === 0) {
      this.#status.failure = new OperationalError("CORRUPT_MESSAGE", `${state.topic}-${state.partition}: ${problem}`);
      throw this.#status.failure;
    }
    const end = this.endOf(state);
    let wanted = records;
    if (next <= end) {
      state.position = next;
      state.leaderEpoch = leaderEpoch ?? state.leaderEpoch;
    } else {
      wanted = records.filter(({ offset }) => offset < end);
      state.position = Math.max(fetched.from, end);
      state.leaderEpoch = -1;
    }
    state.buffered = next < end ? rest : undefined;
    state.fetchedTo = next;
    state.unconsumed = wanted.at(-1)?.offset ?? state.unconsumed;
    this.markPosition(state);
    return wanted;
  }

  markConsumed({ topic, partition, offset, leaderEpoch }: ConsumedRecord): void {
    const name = `${topic}-${partition}`;
    const state = this.#partitions.get(name);
    // Ignore a partition that has been revoked since: it belongs to another member now.
    if (state === undefined) return;
    this.#consumed.set(name, { topic, partition, offset: offset + 1, leaderEpoch });
    if (state.unconsumed !== offset) return;
    state.unconsumed = undefined;
    this.markPosition(state);
  }

  /** With `commitsPositions`, makes the position ready to commit if all records before it are consumed. */
  markPosition(state: PartitionState): void {
    if (this.#options.commitsPositions !== true || this.#status.isClosed) return;
    const { topic, partition, position, leaderEpoch } = state;
    const name = `${topic}-${partition}`;
    const isRevoked = this.#partitions.get(name) !== state;
    const hasRecordsLeft = state.unconsumed !== undefined;
    if (isRevoked || hasRecordsLeft) return;
    if (position === undefined || position === state.marked) return;
    state.marked = position;
    this.#consumed.set(name, { topic, partition, offset: position, leaderEpoch });
  }

  get hasUncommitted(): boolean {
    return this.#consumed.size > 0;
  }

  get uncommitted(): readonly Consumed[] {
    return [...this.#consumed.values()];
  }

  /** An offset that was marked while these were being committed stays uncommitted. */
  markCommitted(offsets: readonly Consumed[]): void {
    for (const offset of offsets) {
      const name = `${offset.topic}-${offset.partition}`;
      if (this.#consumed.get(name) === offset) this.#consumed.delete(name);
    }
  }
}
