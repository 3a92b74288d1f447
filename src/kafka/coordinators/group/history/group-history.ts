import { MAP_ENTRY_BYTES, stringBytes } from "../../../../lib/bytes/heap-bytes.ts";
import { sumOf } from "../../../../lib/collections/lists.ts";
import type { PartitionProgress, RebalanceEvent } from "../../../protocol/group-activity/types.ts";
import type { TopicPartition } from "../../../protocol/topic-partition.ts";
import { Bytes } from "../../sizes.ts";
import type { CommitHabit } from "./commit-habit.ts";

/** Enough to see a chain of three evictions in a group in which forty members fail together. */
export const EVENTS_MAX = 256;

export interface Occurrence extends Omit<RebalanceEvent, "rebalance" | "ageMs" | "durationMs"> {
  readonly atMs: number;
  /** The connection of a member that left without a reason, after a membership longer than its poll interval. */
  readonly overdueConnection: number | undefined;
  /** Some of the topics of a member that left the group empty. */
  readonly topics: readonly string[];
}

interface Rebalance {
  readonly number: number;
  readonly beganAtMs: number;
  endedAtMs: number;
}

export interface SeenStall {
  readonly progress: PartitionProgress;
  readonly atMs: number;
}

/** One group's last rebalances, its habits of committing, and where it was found stuck. Times are monotonic. */
export class GroupHistory {
  bytes: number;
  readonly #entries: { occurrence: Occurrence; readonly rebalance: Rebalance }[] = [];
  readonly #habits = new Map<string, Map<number, CommitHabit>>();
  #stalls: readonly SeenStall[] = [];

  constructor(groupId: string) {
    this.bytes = newHistoryBytes(groupId);
  }

  /** When the last rebalance ended: Infinity during one, and -Infinity if none is known. */
  get settledAtMs(): number {
    return this.#entries.at(-1)?.rebalance.endedAtMs ?? -Infinity;
  }

  get isRebalancing(): boolean {
    return this.settledAtMs === Infinity;
  }

  /** The last departure that left the group empty. */
  get abandonment(): Occurrence | undefined {
    return this.#entries.findLast(({ occurrence }) => occurrence.topics.length > 0)?.occurrence;
  }

  get stalls(): readonly SeenStall[] {
    return this.#stalls;
  }

  set stalls(stalls: readonly SeenStall[]) {
    this.bytes += stallBytes(stalls) - stallBytes(this.#stalls);
    this.#stalls = stalls;
  }

  add(occurrence: Occurrence): void {
    const last = this.#entries.at(-1)?.rebalance;
    const rebalance =
      last !== undefined && this.isRebalancing
        ? last
        : { number: (last?.number ?? 0) + 1, beganAtMs: occurrence.atMs, endedAtMs: Infinity };
    this.#entries.push({ occurrence, rebalance });
    this.bytes += occurrenceBytes(occurrence);
    const dropped = this.#entries.length > EVENTS_MAX ? this.#entries.shift() : undefined;
    if (dropped !== undefined) this.bytes -= occurrenceBytes(dropped.occurrence);
  }

  settle(nowMs: number): void {
    const last = this.#entries.at(-1)?.rebalance;
    if (last !== undefined && this.isRebalancing) last.endedAtMs = nowMs;
  }

  /**
   * A member has joined on this connection. Most clients give no reason when they leave because the application has not
   * polled. But their process lives on, and joins again at its next poll.
   */
  noteReturn(connection: number): void {
    const entry = this.#entries.findLast(({ occurrence }) => occurrence.overdueConnection === connection);
    if (entry === undefined) return;
    entry.occurrence = { ...entry.occurrence, cause: "poll-interval", overdueConnection: undefined };
  }

  /** Oldest first. */
  events(nowMs: number): RebalanceEvent[] {
    return this.#entries.map(({ occurrence, rebalance }) => ({
      rebalance: rebalance.number,
      cause: occurrence.cause,
      ageMs: Math.floor(nowMs - occurrence.atMs),
      durationMs: rebalance.endedAtMs === Infinity ? undefined : Math.floor(rebalance.endedAtMs - rebalance.beganAtMs),
      memberId: occurrence.memberId,
      clientId: occurrence.clientId,
      host: occurrence.host,
      assignor: occurrence.assignor,
      reason: occurrence.reason,
      membershipMs: occurrence.membershipMs,
      timeoutMs: occurrence.timeoutMs,
      leftEmpty: occurrence.leftEmpty,
    }));
  }

  habitOf({ topic, partition }: TopicPartition): CommitHabit | undefined {
    return this.#habits.get(topic)?.get(partition);
  }

  addHabit({ topic, partition }: TopicPartition, habit: CommitHabit): CommitHabit {
    const ofTopic = this.#habits.get(topic);
    this.bytes += ofTopic === undefined ? habitBytesMax(topic) : Bytes.commitHabit;
    this.#habits.set(topic, (ofTopic ?? new Map<number, CommitHabit>()).set(partition, habit));
    return habit;
  }
}

export function newHistoryBytes(groupId: string): number {
  return Bytes.history + stringBytes(groupId);
}

/** The first habit in a topic takes the most. */
export function habitBytesMax(topic: string): number {
  return Bytes.commitHabit + Bytes.topic + MAP_ENTRY_BYTES + stringBytes(topic);
}

export function stallBytes(stalls: readonly SeenStall[]): number {
  return sumOf(
    stalls,
    ({ progress: { topic, memberId, clientId, host } }) =>
      Bytes.seenStall + sumOf([topic, memberId, clientId, host], stringBytes),
  );
}

export function occurrenceBytes({ memberId, clientId, host, assignor, reason, topics }: Occurrence): number {
  return [memberId, clientId, host, assignor, reason, ...topics].reduce<number>(
    (sum, text) => sum + stringBytes(text),
    Bytes.rebalanceEvent,
  );
}
