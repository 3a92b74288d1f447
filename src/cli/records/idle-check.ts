import { partitionName } from "../../admin/partitions.ts";
import { within } from "../../host/wait.ts";
import type { Consumer } from "../../kafka/client/consumer/consumer.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { offsetsAt, selectedPartitions, type Selection } from "./offset-ranges.ts";

const ANSWER_MS_MAX = 10_000;
/** Longer than the 45 s for which a group waits, by default, for a member that was killed. */
export const STALL_MS_MAX = 60_000;
/** An operation that keeps failing is retried more often than this. */
const FAILURE_CURRENT_MS = 1000;

/** Tells a quiet topic from one that cannot be read, when no record has arrived for a while. */
export class IdleCheck {
  readonly #client: KafkaClient;
  readonly #selection: Selection;
  readonly #readCommitted: boolean;
  #failure: { readonly cause: Error; readonly atMs: number } | undefined;
  #stall: { readonly state: string; readonly sinceMs: number } | undefined;

  constructor(client: KafkaClient, selection: Selection, readCommitted: boolean) {
    this.#client = client;
    this.#selection = selection;
    this.#readCommitted = readCommitted;
  }

  /** For the client's `onWait`. */
  noteFailure(cause: Error): void {
    this.#failure = { cause, atMs: this.#client.host.clock.monotonicMs() };
  }

  noteRecords(): void {
    this.#stall = undefined;
  }

  /** True if there is nothing more to read, and false if the consumer only needs more time. Rejects with the cause. */
  async isQuiet(consumer: Consumer): Promise<boolean> {
    const { clock, timers } = this.#client.host;
    const unfinished = await within(timers, ANSWER_MS_MAX, this.#unfinished(consumer));
    if (unfinished === undefined)
      throw new OperationalError("ERR_UNREACHABLE", `a broker did not answer within ${ANSWER_MS_MAX / 1000} s`);
    if (unfinished.length === 0) return true;

    const nowMs = clock.monotonicMs();
    if (this.#failure !== undefined && nowMs - this.#failure.atMs < FAILURE_CURRENT_MS) throw this.#failure.cause;
    const state = unfinished.join();
    if (this.#stall?.state !== state) this.#stall = { state, sinceMs: nowMs };
    if (nowMs - this.#stall.sinceMs < STALL_MS_MAX) return false;
    throw new OperationalError("REQUEST_TIMED_OUT", `no progress for ${STALL_MS_MAX / 1000} s: ${unfinished[0]}`);
  }

  /** Describes what the consumer has still to do. */
  async #unfinished(consumer: Consumer): Promise<string[]> {
    await selectedPartitions(this.#client, this.#selection);
    if (!consumer.isAssigned) return ["the group has not assigned its partitions"];
    const partitions = consumer.assignment.filter((partition) => !consumer.hasReached(partition));
    const options = { readCommitted: this.#readCommitted, retryTimeoutMs: 0 };
    const ends = await offsetsAt(this.#client, partitions, "latest", options);
    return partitions
      .filter((partition, index) => !consumer.hasReached(partition, must(ends[index], "end offset")))
      .map((partition) => `cannot read ${partitionName(partition)} from offset ${consumer.position(partition) ?? "?"}`);
  }
}
