import { nextTurn } from "../../../host/wait.ts";
import { assert } from "../../../lib/assert.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { ConsumedRecord } from "../fetch/fetched-batches.ts";
import type { GroupMetadata } from "../group-offsets.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { AssignedPartitions } from "./assigned-partitions.ts";
import type { ConsumerOptions } from "./consumer-options.ts";
import { ConsumerTasks } from "./consumer-tasks.ts";
import type { ConsumerContext } from "./context.ts";
import { Fetcher } from "./fetcher.ts";
import { GroupSession } from "./group-session.ts";
import { resolvePositions } from "./start-offsets.ts";
import { Subscription } from "./subscription.ts";

export type { ConsumedRecord } from "../fetch/fetched-batches.ts";
export type { ConsumerOptions, ConsumerSource, GroupSource } from "./consumer-options.ts";

/** How often a waiting poll checks for time-based work. */
const CHECK_INTERVAL_MS = 1000;

/**
 * Consumes given partitions, whole topics, or a group assignment. `poll` starts all work, which then continues in the
 * background: fetches for partitions with empty buffers, joins, heartbeats and commits. Only records marked as
 * `consumed` are committed. Not implemented: fetch sessions, fetching from followers, cooperative rebalancing.
 * Source: clients/…/consumer/KafkaConsumer.java and internals/{Fetcher,ConsumerCoordinator}.java.
 */
export class Consumer {
  readonly #context: ConsumerContext;
  readonly #tasks: ConsumerTasks;
  readonly #partitions: AssignedPartitions;
  readonly #group: GroupSession | undefined;
  readonly #subscription: Subscription;
  readonly #fetcher: Fetcher;

  constructor(client: KafkaClient, options: ConsumerOptions) {
    const { source } = options;
    this.#tasks = new ConsumerTasks(client, options);
    this.#partitions = new AssignedPartitions(options, this.#tasks);
    this.#context = { client, options, tasks: this.#tasks, partitions: this.#partitions };
    this.#group = source.kind === "group" ? new GroupSession(this.#context, source) : undefined;
    this.#subscription = new Subscription(this.#context, this.#group);
    this.#fetcher = new Fetcher(this.#context, this.#subscription);
  }

  /** The currently assigned partitions. */
  get assignment(): readonly TopicPartition[] {
    return [...this.#partitions.values()].map(({ topic, partition }) => ({ topic, partition }));
  }

  /** Whether it knows its partitions. A member of a group may have none. */
  get isAssigned(): boolean {
    return this.#group === undefined ? this.#partitions.size > 0 : this.#group.isAssigned;
  }

  /** Whether `poll` has returned all records before `ends`. */
  get isAtEnd(): boolean {
    const { ends } = this.#context.options;
    if (ends === undefined || !this.isAssigned) return false;
    const lacksPartitions = this.#group === undefined && this.#partitions.size < ends.size;
    if (lacksPartitions) return false;
    return [...this.#partitions.values()].every((state) => this.hasReached(state));
  }

  /** Whether auto-commit has offsets left to commit. After `close`, that means that it failed. */
  get isCommitDue(): boolean {
    return this.#group?.autoCommits === true && this.#partitions.hasUncommitted;
  }

  /** Whether `poll` has returned all of the partition's records before this offset, by default the one in `ends`. */
  hasReached(at: TopicPartition, offset: number = this.#partitions.endOf(at)): boolean {
    const state = this.#partitions.get(at);
    if (state === undefined) return false;
    return state.buffered === undefined && state.fetchedTo >= offset;
  }

  /**
   * For `TransactionalProducer.sendOffsets`; undefined without an assignment. Read it right after the transaction's
   * first poll, so that the coordinator refuses the offsets if the group has rebalanced since.
   */
  get groupMetadata(): GroupMetadata | undefined {
    return this.#group?.metadata;
  }

  /** Goes back to the group's committed offsets, as is needed after an aborted transaction. */
  rewind(): void {
    assert(this.#group !== undefined, "only a group member has committed offsets");
    this.#partitions.rewind();
  }

  /** The next offset to be returned; undefined if it is not yet known or the partition is not assigned. */
  position(at: TopicPartition): Long | undefined {
    return this.#partitions.get(at)?.position;
  }

  /**
   * Returns the next records of one partition as soon as there are any, or none at `ends` or after `timeoutMs`. After a
   * non-retriable error (a protocol error code's name, or ERR_NO_OFFSET), this and every later call reject with it.
   */
  async poll(timeoutMs: number): Promise<readonly ConsumedRecord[]> {
    const { clock, timers } = this.#context.client.host;
    const untilMs = clock.monotonicMs() + timeoutMs;
    this.#group?.pollStarted();
    try {
      // Buffered bytes can last for many polls. Heartbeats, signals and freeing the codecs' memory all need a turn.
      await nextTurn(timers);
      for (;;) {
        if (this.#tasks.failure !== undefined) throw this.#tasks.failure;
        if (this.#tasks.isClosed) throw new OperationalError("ERR_CLOSED", "the consumer is closed");
        this.#advance();
        const records = this.#partitions.take();
        // Prefetch while the caller processes these records.
        this.#advance();
        if (records.length > 0) return records;
        const leftMs = untilMs - clock.monotonicMs();
        if (leftMs <= 0 || this.isAtEnd) return [];
        await this.#tasks.sleeper.sleep(Math.min(leftMs, CHECK_INTERVAL_MS));
      }
    } finally {
      this.#group?.pollEnded();
    }
  }

  /** Marks the record, and all earlier ones in its partition, as processed and ready to commit. */
  consumed(record: ConsumedRecord): void {
    this.#partitions.markConsumed(record);
  }

  /** Commits the consumed offsets; does nothing without a group. Rejects like GroupMember.commit. */
  async commit(): Promise<void> {
    await this.#group?.commit();
  }

  /** Commits if auto-commit is enabled, then leaves the group. Fetches in flight end when the client is closed. */
  async close(): Promise<void> {
    if (this.#tasks.isClosed) return;
    this.#tasks.close();
    await this.#group?.close();
  }

  /** Starts any work that is due. */
  #advance(): void {
    const nowMs = this.#context.client.host.clock.monotonicMs();
    this.#subscription.refreshIfDue(nowMs);
    this.#group?.advance(nowMs);
    const unpositioned = [...this.#partitions.values()].filter(({ position }) => position === undefined);
    if (unpositioned.length > 0)
      this.#tasks.run("positions", () => resolvePositions(this.#context, this.#group?.member, unpositioned));
    this.#fetcher.fetchAll();
  }
}
