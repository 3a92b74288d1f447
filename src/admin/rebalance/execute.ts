import { outcomeText } from "../../kafka/client/admin/cluster-admin.ts";
import { replicasOn } from "../../kafka/client/admin/log-dirs.ts";
import {
  alterReassignments,
  listReassignments,
  type ReassignmentFailure,
} from "../../kafka/client/admin/reassignments.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { Admin } from "../admin.ts";
import { comparePartitions, electPartitionLeaders, partitionName } from "../partitions.ts";
import { sameReplicas } from "./layout.ts";
import { addedBy, bytesToCopy, type Move } from "./plan.ts";
import { moveOf, readLayout, surveyCluster, type LayoutWithMoves } from "./survey.ts";
import { MoveThrottle } from "./throttle.ts";

export interface Progress {
  readonly movesDone: number;
  readonly moves: number;
  readonly bytesDone: number;
  readonly bytes: number;
  /** Brokers that are down, and without which a move can't complete. */
  readonly waitingFor: readonly number[];
}

export interface MoverOptions {
  /** Per broker and direction. Undefined sets no throttle. */
  readonly bytesPerSecond: number | undefined;
  /** For one request. Moves may take any time. */
  readonly timeoutMs: number;
  readonly onProgress: (progress: Progress) => void;
  readonly onNotice: (text: string) => void;
}

/** Keeps a topic's list of throttled replicas well below the 32,767 bytes of a config value. */
const BATCH_REPLICAS_MAX = 1500;
const POLL_MS_MIN = 100;
const POLL_MS_MAX = 1000;
/** How long brokers' metadata may lag behind the controller. */
const METADATA_LAG_MS_MAX = 10_000;
const SIZES_TIMEOUT_MS = 2000;
/** A broker that dies can use up a whole timeout before the cluster has noticed. */
const ATTEMPTS_MAX = 3;

/**
 * Carries out moves. All state is in the cluster, so another instance can take over at any point. Closing the client
 * stops it, and leaves the moves running and throttled.
 */
export class Mover {
  readonly #admin: Admin;
  readonly #options: MoverOptions;
  readonly #throttle: MoveThrottle;

  constructor(admin: Admin, options: MoverOptions) {
    this.#admin = admin;
    this.#options = options;
    this.#throttle = new MoveThrottle(admin);
  }

  survey(): Promise<LayoutWithMoves> {
    return this.#persist(() => surveyCluster(this.#admin.client, this.#options.timeoutMs));
  }

  /** Waits for moves in progress. If an earlier run throttled them, they get this run's rate. Throws like `run`. */
  async resume(moves: readonly Move[]): Promise<void> {
    if (await this.#persist(() => this.#throttle.isSet())) await this.#applyThrottle(batchesOf(moves)[0] ?? []);
    await this.#check([], await this.#await(moves, [], moves));
  }

  /** Throws ERR_MOVE, after removing the throttle, if a move is rejected, or cancelled by somebody else. */
  async run(moves: readonly Move[]): Promise<void> {
    const done: Move[] = [];
    for (const batch of batchesOf(moves)) {
      await this.#applyThrottle(batch);
      const rejected = await this.#alter(batch, ({ to }) => to, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
      const names = new Set(rejected.map(partitionName));
      const accepted = batch.filter((move) => !names.has(partitionName(move)));
      await this.#check(rejected, await this.#await(accepted, done, moves));
      pushAll(done, batch);
    }
  }

  /** Cancels every reassignment in progress, and returns them. */
  async cancel(): Promise<Move[]> {
    const moves = (await this.#persist(() => listReassignments(this.#admin.client, this.#options.timeoutMs)))
      .map((one) => moveOf(one))
      .toSorted(comparePartitions);
    const rejected = await this.#alter(moves, () => null, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS);
    if (rejected.length > 0) throw rejection("cancel the move of", rejected);
    await this.removeThrottle();
    return moves;
  }

  async removeThrottle(): Promise<void> {
    const down = await this.#persist(() => this.#throttle.remove());
    if (down.length > 0)
      this.#options.onNotice(
        `The throttle rate stays on broker ${down.join(", ")}, which is down. It limits nothing now, and the next ` +
          "odradek rebalance --execute or --cancel removes it.",
      );
  }

  /** Makes the preferred replicas lead, in one topic or in all. Returns the number of leaders that changed. */
  async electLeaders(topic?: string): Promise<number> {
    const { client } = this.#admin;
    const misled = async () =>
      (await readLayout(client)).partitions.filter(
        ({ topic: name, replicas: [preferred = -1], leader, isr }) =>
          (topic ?? name) === name && leader >= 0 && leader !== preferred && isr.includes(preferred),
      );
    const wanted = await this.#persist(misled);
    if (wanted.length === 0) return 0;
    const results = await this.#persist(() =>
      electPartitionLeaders(client, "PREFERRED", wanted, this.#options.timeoutMs),
    );
    const failed = results.filter(({ code }) => code !== ErrorCode.NONE && code !== ErrorCode.ELECTION_NOT_NEEDED);
    if (failed[0] !== undefined)
      this.#options.onNotice(
        `The preferred leader of ${someOf(failed.map(partitionName))} was not elected: ${outcomeText(failed[0])}`,
      );
    // So that the next command sees the new leaders.
    await client.retry({ again: (left) => left.length > failed.length, retryTimeoutMs: METADATA_LAG_MS_MAX }, misled);
    return results.filter(({ code }) => code === ErrorCode.NONE).length;
  }

  async #check(rejected: readonly ReassignmentFailure[], diverted: readonly Move[]): Promise<void> {
    if (rejected.length === 0 && diverted.length === 0) return;
    await this.removeThrottle();
    if (rejected.length > 0) throw rejection("move", rejected);
    throw new OperationalError(
      "ERR_MOVE",
      `the move of ${someOf(diverted.map(partitionName))} was cancelled or replaced by another command`,
    );
  }

  async #applyThrottle(moves: readonly Move[]): Promise<void> {
    const { bytesPerSecond, onNotice } = this.#options;
    if (bytesPerSecond === undefined) return this.removeThrottle();
    const foreign = await this.#persist(() => this.#throttle.apply(moves, bytesPerSecond));
    if (foreign.length > 0)
      onNotice(`Broker ${foreign.join(", ")} already had a throttle rate, which stays and applies to these moves.`);
  }

  async #alter(
    moves: readonly Move[],
    replicasOf: (move: Move) => readonly number[] | null,
    harmless: number,
  ): Promise<ReassignmentFailure[]> {
    if (moves.length === 0) return [];
    const targets = moves.map((move) => ({ topic: move.topic, partition: move.partition, replicas: replicasOf(move) }));
    const failures = await this.#persist(() =>
      alterReassignments(this.#admin.client, targets, this.#options.timeoutMs),
    );
    return failures.filter(({ code }) => code !== harmless);
  }

  /** Waits until none of `moves` is in progress. Returns those that have ended with other replicas than planned. */
  async #await(moves: readonly Move[], done: readonly Move[], all: readonly Move[]): Promise<readonly Move[]> {
    const { client } = this.#admin;
    const { timeoutMs, onProgress } = this.#options;
    let activeAtMs = client.host.clock.monotonicMs();
    for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
      const active = new Set((await this.#persist(() => listReassignments(client, timeoutMs))).map(partitionName));
      const { brokers, partitions } = await this.#persist(() => readLayout(client));
      const current = new Map(partitions.map((one) => [partitionName(one), one.replicas]));
      // A partition of a deleted topic counts as done.
      const open = moves.filter(
        (move) =>
          active.has(partitionName(move)) || !sameReplicas(current.get(partitionName(move)) ?? move.to, move.to),
      );
      const live = new Set(brokers.map(({ id }) => id));
      onProgress({
        movesDone: done.length + moves.length - open.length,
        moves: all.length,
        bytesDone: bytesToCopy(done) + bytesToCopy(moves) - (await this.#bytesLeft(open, live)),
        bytes: bytesToCopy(all),
        waitingFor: [...new Set(open.flatMap(({ to }) => to))].filter((id) => !live.has(id)).toSorted((a, b) => a - b),
      });
      const nowMs = client.host.clock.monotonicMs();
      if (open.some((move) => active.has(partitionName(move)))) activeAtMs = nowMs;
      if (open.length === 0 || nowMs - activeAtMs > METADATA_LAG_MS_MAX) return open;
      await client.pause(pauseMs);
    }
  }

  async #bytesLeft(moves: readonly Move[], live: ReadonlySet<number>): Promise<number> {
    const copied = new Map<string, number>();
    const options = { retryTimeoutMs: 0, timeoutMs: SIZES_TIMEOUT_MS, channel: "sizes" };
    await Promise.all(
      [...new Set(moves.flatMap(addedBy))]
        .filter((id) => live.has(id))
        .map(async (id) => {
          // The sizes only feed the display, so a broker that does not respond is no failure.
          for (const replica of (await replicasOn(this.#admin.client, id, options).catch(ignoreOperational)) ?? [])
            copied.set(`${partitionName(replica)}:${id}`, replica.bytes);
        }),
    );
    return moves
      .flatMap((move) => addedBy(move).map((id) => move.bytes - (copied.get(`${partitionName(move)}:${id}`) ?? 0)))
      .reduce((sum, left) => sum + Math.max(0, left), 0);
  }

  async #persist<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await work();
      } catch (error) {
        if (attempt === ATTEMPTS_MAX || !this.#admin.client.isRetriable(error)) throw error;
        this.#admin.client.forgetController();
      }
    }
  }
}

function batchesOf(moves: readonly Move[]): Move[][] {
  const batches: Move[][] = [];
  let replicas = Infinity;
  for (const move of moves) {
    const count = Math.max(move.from.length, move.to.length);
    if (replicas + count > BATCH_REPLICAS_MAX) {
      batches.push([]);
      replicas = 0;
    }
    batches.at(-1)?.push(move);
    replicas += count;
  }
  return batches;
}

function rejection(what: string, failures: readonly ReassignmentFailure[]): OperationalError {
  const reasons = someOf([...new Set(failures.map(outcomeText))]);
  return new OperationalError(
    "ERR_MOVE",
    `the controller refused to ${what} ${someOf(failures.map(partitionName))}: ${reasons}`,
  );
}
