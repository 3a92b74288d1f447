import { Alarm } from "../../../host/alarm.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { must } from "../../../lib/assert.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { Answer } from "../../coordinators/transaction/types.ts";
import { QUESTIONS_MAX } from "../../protocol/extensions.ts";
import { openTransactionOf, openTransactionsOf, type OpenTransaction } from "../../replication/open-transactions.ts";
import type { Partition } from "../../replication/partition.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { isProvenCommit } from "./commit-proof.ts";
import type { Inquiries } from "./inquiries.ts";
import type { MarkerWriter } from "./marker-writer.ts";

export interface DoubtedTransactionsOptions {
  readonly host: Host;
  readonly replicas: Pick<ReplicaManager, "partitions">;
  readonly inquiries: Pick<Inquiries, "ask">;
  readonly writer: Pick<MarkerWriter, "writeOwn">;
}

interface Doubt {
  readonly partition: Partition;
  readonly leaderEpoch: number;
  readonly open: OpenTransaction;
  readonly isHeld: boolean;
}

/** A transaction that two successive checks find open is asked about. */
const CHECK_MS = 5000;
/** A coordinator that has said that a transaction is live may lose it later. */
const ASK_AGAIN_MS = 30_000;
const RETRY_STEP_MS = 20;
const RETRY_MS_MAX = 1000;
/** Coordinators are expected to be away for a while after a loss. */
const FAILURES_WARNED = 60;
const PARTITIONS_PER_STEP = 200;
const ITEMS_PER_STEP = 20;

/**
 * Ends the transactions that a loss has left in doubt in the partitions that this broker leads: those that it holds, and
 * those that a coordinator has lost. See "After a loss" in docs/internals/transactions.md.
 */
export class DoubtedTransactions {
  readonly #options: DoubtedTransactionsOptions;
  readonly #log: Logger;
  readonly #tasks: TaskGroup;
  readonly #retry: Alarm;
  readonly #check: Alarm;
  readonly #holding = new Set<Partition>();
  /** What the last check found open, and from when on to ask about it. */
  #seen = new Map<string, number>();
  #isAsking = false;
  #failures = 0;
  #isClosed = false;

  constructor(options: DoubtedTransactionsOptions) {
    const { host } = options;
    this.#options = options;
    this.#log = host.log.child("transactions");
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#retry = new Alarm(host, () => this.#tasks.run(() => this.#settleHeld()));
    this.#check = new Alarm(host, () => this.#tasks.run(() => this.#settleOld()));
    this.#after(this.#check, CHECK_MS);
  }

  /** Call when the partition may have begun to hold a producer. */
  notice(partition: Partition): void {
    if (partition.heldProducers === undefined || this.#holding.has(partition)) return;
    this.#holding.add(partition);
    this.#failures = 0;
    if (!this.#isAsking) this.#after(this.#retry, 0);
  }

  close(): void {
    this.#isClosed = true;
    this.#retry.set(undefined);
    this.#check.set(undefined);
  }

  #after(alarm: Alarm, ms: number): void {
    if (!this.#isClosed) alarm.set(this.#options.host.clock.monotonicMs() + ms);
  }

  async #settleHeld(): Promise<void> {
    this.#isAsking = true;
    await this.#settle(this.#held());
    this.#isAsking = false;
    const [first] = this.#held();
    if (first === undefined) return;
    if (++this.#failures === FAILURES_WARNED)
      this.#log.warn(
        "A transaction that was open at a loss waits for its coordinator; check the partitions of __transaction_state",
        fieldsOf(first),
      );
    this.#after(this.#retry, Math.min(this.#failures * RETRY_STEP_MS, RETRY_MS_MAX));
  }

  #held(): Doubt[] {
    const doubts: Doubt[] = [];
    for (const partition of this.#holding) {
      for (const producerId of partition.heldProducers ?? []) {
        const open = partition.isLeader ? openTransactionOf(partition.log, producerId) : undefined;
        if (open === undefined) partition.release(producerId);
        else doubts.push({ partition, leaderEpoch: partition.leaderEpoch, open, isHeld: true });
      }
      if (partition.heldProducers === undefined) this.#holding.delete(partition);
    }
    return doubts;
  }

  async #settleOld(): Promise<void> {
    const { clock, scheduler } = this.#options.host;
    const nowMs = clock.monotonicMs();
    const old = await scheduler.background().run(this.#findOld(nowMs));
    for (const live of await this.#settle(old)) this.#seen.set(keyOf(live), nowMs + ASK_AGAIN_MS);
    this.#after(this.#check, CHECK_MS);
  }

  *#findOld(nowMs: number): Steps<Doubt[]> {
    const before = this.#seen;
    const old: Doubt[] = [];
    let count = 0;
    this.#seen = new Map();
    for (const partition of this.#options.replicas.partitions) {
      for (const open of partition.isLeader ? openTransactionsOf(partition.log) : []) {
        const doubt = { partition, leaderEpoch: partition.leaderEpoch, open, isHeld: false };
        const key = keyOf(doubt);
        const dueMs = before.get(key);
        this.#seen.set(key, dueMs ?? nowMs);
        if (dueMs !== undefined && dueMs <= nowMs) old.push(doubt);
        count++;
      }
      if (++count < PARTITIONS_PER_STEP) continue;
      count = 0;
      yield ITEMS_PER_STEP;
    }
    return old;
  }

  /** Makes one attempt. Returns the transactions that are left to their coordinators. */
  async #settle(doubts: readonly Doubt[]): Promise<Doubt[]> {
    const live: Doubt[] = [];
    for (let first = 0; first < doubts.length && !this.#isClosed; first += QUESTIONS_MAX) {
      const asked = doubts.slice(first, first + QUESTIONS_MAX);
      const answers = await this.#options.inquiries.ask(
        asked.map(({ partition: { topic, partition }, open: { producerId, producerEpoch }, isHeld }) => ({
          topic,
          partition,
          producerId,
          producerEpoch,
          isHeld,
        })),
      );
      for (const [at, doubt] of asked.entries()) {
        const answer = must(answers[at], "an answer");
        if (answer.kind === "live") live.push(doubt);
        if (answer.kind !== "busy" && this.#isCurrent(doubt)) await this.#act(doubt, answer);
      }
    }
    return live;
  }

  async #act(doubt: Doubt, answer: Answer): Promise<void> {
    const { partition, open, isHeld } = doubt;
    if (answer.kind === "live") {
      if (!isHeld) return;
      partition.release(open.producerId);
      return this.#log.warn(
        "Left a transaction that was open at a loss to its producer's next marker, because its coordinator cannot be asked",
        fieldsOf(doubt),
      );
    }
    const committed = await isProvenCommit(partition.log, open, answer).catch(ignoreOperational);
    if (committed === undefined || !this.#isCurrent(doubt)) return;
    if (!this.#options.writer.writeOwn({ ...open, committed }, partition)) return;
    if (committed) this.#log.info("Completed a commit whose marker was lost", fieldsOf(doubt));
    else
      this.#log.warn(
        "Aborted a transaction that a loss has left in doubt; if it was committed, send its records again",
        fieldsOf(doubt),
      );
  }

  #isCurrent({ partition, leaderEpoch, open }: Doubt): boolean {
    if (this.#isClosed || !partition.isLeader || partition.leaderEpoch !== leaderEpoch) return false;
    const now = openTransactionOf(partition.log, open.producerId);
    return now?.firstOffset === open.firstOffset && now.producerEpoch === open.producerEpoch;
  }
}

function keyOf({ partition, open }: Doubt): string {
  return `${partition.log.name}/${open.firstOffset}/${open.producerId}`;
}

function fieldsOf({ partition, open: { producerId, firstOffset, lastOffset } }: Doubt) {
  return { partition: partition.log.name, producerId, firstOffset, lastOffset };
}
