import type { LogFields } from "../../../host/log.ts";
import { SLICE_ITEMS } from "../../../host/scheduler/pace.ts";
import { assert, assertNever, must } from "../../../lib/assert.ts";
import { textBytes } from "../../../lib/bytes/heap-bytes.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import type { PauseOutcome } from "../../protocol/extensions.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { Deadlines, type DeadlineHandle } from "../deadlines.ts";
import { partitionForKey } from "../../protocol/internal-topics.ts";
import { fits } from "../record-codec.ts";
import { Bytes } from "../sizes.ts";
import { Sweeps } from "../sweeps.ts";
import { Begins } from "./begins.ts";
import { answerOf, isLive, mayStillCommit } from "./inquiry.ts";
import { Pause } from "./pause.ts";
import {
  addPartitions,
  checkProducer,
  completed,
  endTransaction,
  fenced,
  includes,
  initProducer,
  isEnding,
  isOpen,
  withBegins,
  type Transition,
} from "./transitions.ts";
import type {
  AddRequest,
  Answer,
  Begin,
  ClaimedProducer,
  EndRequest,
  MarkerResult,
  Now,
  Question,
  StoredTransaction,
  Testimony,
  TransactionEffect,
  TransactionRecord,
  TransactionRequest,
  TransactionResult,
  VerifyRequest,
} from "./types.ts";

export interface TransactionRules {
  /** transaction.max.timeout.ms */
  readonly timeoutMsMax: number;
  /** transactional.id.expiration.ms */
  readonly idExpirationMs: number;
}

/** A partition of `__transaction_state` that this broker leads. */
interface Home {
  readonly partition: number;
  /** The leader epoch, which is the coordinator epoch in markers. */
  epoch: number;
  isLoaded: boolean;
  hasHadLoss: boolean;
  readonly entries: Map<string, Entry>;
  /** By their producer id, and by that of their last commit. */
  readonly byProducer: Map<number, Entry>;
  /** The entries whose transaction is ongoing or ending. */
  readonly open: Set<Entry>;
  /** Estimates of the memory of the ids, and of their open transactions. */
  readonly bytes: { ids: number; open: number };
  isExpiring: boolean;
}

/** One transactional id. */
interface Entry {
  readonly id: string;
  readonly home: Home;
  /** Undefined until the id's first record is replicated. */
  value: StoredTransaction | undefined;
  /** See `initProducer`. The record format has no room for it, so a new coordinator does not know it. */
  bumpedBy: ClaimedProducer | undefined;
  /** Of the ongoing transaction. `storing` is set while the log lacks some of them. */
  begins: { readonly all: Begins; storing: DeadlineHandle | undefined } | undefined;
  write: Write | undefined;
  markers: Markers | undefined;
  /** Requests that wait for `write`, `markers` or the end of a pause, oldest first. */
  held: readonly Held[];
}

interface Write {
  readonly token: number;
  readonly value: StoredTransaction;
  readonly bumpedBy: ClaimedProducer | undefined;
  ticket: number | undefined;
  /** The record may be in the log, where the next coordinator would find it. The write is retried until it succeeds. */
  mayBeInLog: boolean;
  failures: number;
}

interface Markers {
  readonly token: number;
  readonly remaining: Map<string, Set<number>>;
  failures: number;
}

interface Held {
  readonly request: TransactionRequest;
  readonly ticket: number;
  deadline: DeadlineHandle | undefined;
}

type DeadlineEvent =
  | { readonly kind: "held"; readonly entry: Entry; readonly held: Held }
  | { readonly kind: "begins"; readonly entry: Entry }
  | { readonly kind: "write"; readonly token: number }
  | { readonly kind: "markers"; readonly token: number; readonly partitions: readonly TopicPartition[] };

/** How long a request waits for the previous change of its id before it gets CONCURRENT_TRANSACTIONS. */
export const HOLD_MS_MAX = 1000;
/** A producer has one request at a time, so more than a few come only from competing producers. */
const HELD_REQUESTS_MAX = 16;
const NONE_HELD: readonly Held[] = [];
/** Most transactions end sooner, and their begins then need no record of their own. */
const STORE_BEGINS_MS = 1000;
const RETRY_STEP_MS = 20;
const RETRY_MS_MAX = 500;
/** Markers are expected to fail during an election, so only this many failures are worth a warning. */
const MARKER_FAILURES_WARNED = 50;
/** The cost of an abort: a log line and an append. */
const ABORT_ITEMS = 20;
/** Roughly the size of a batch of tombstones. */
const TOMBSTONE_CHARS_MAX = 32 * 1024;

/** Append errors after which the log is unchanged. */
const REFUSALS = new Set<ErrorCode>([
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
]);

/** Marker results after which the partition cannot hold an open transaction of this producer epoch. */
const MARKER_DONE = new Set<ErrorCode>([
  ErrorCode.NONE,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
  ErrorCode.UNSUPPORTED_VERSION,
]);

/**
 * The transaction coordinator's state machine for the `__transaction_state` partitions that this broker leads. Like
 * `GroupCore` it does no I/O and reads no clock: inputs add to `effects`, and each ticket is settled exactly once.
 * No success is reported and no marker is sent before the state that it rests on is replicated.
 * Source: core/src/main/scala/kafka/coordinator/transaction at 2.7.1.
 */
export class TransactionCore {
  /** In order; emptied by the driver. */
  readonly effects: TransactionEffect[] = [];
  readonly counts = { committed: 0, aborted: 0, timedOut: 0 };
  readonly #rules: TransactionRules;
  readonly #partitionCount: number;
  readonly #homes = new Map<number, Home>();
  readonly #deadlines = new Deadlines<DeadlineEvent>();
  /** The entry of each write and each set of markers in progress. */
  readonly #byToken = new Map<number, Entry>();
  readonly #sweeps = new Sweeps();
  #lastToken = 0;
  #pause: Pause<Entry> | undefined;
  #restUntilMs = -Infinity;

  constructor(options: { rules: TransactionRules; partitionCount: number }) {
    this.#rules = options.rules;
    this.#partitionCount = options.partitionCount;
  }

  // ---- ownership

  loading(partition: number, epoch: number): void {
    assert(!this.#homes.has(partition), `transaction state partition ${partition} is owned already`);
    this.#ownershipChanged();
    this.#homes.set(partition, {
      partition,
      epoch,
      isLoaded: false,
      hasHadLoss: false,
      entries: new Map(),
      byProducer: new Map(),
      open: new Set(),
      bytes: { ids: 0, open: 0 },
      isExpiring: false,
    });
  }

  /** This broker stays the leader in a new epoch. */
  newEpoch(partition: number, epoch: number): void {
    this.#home(partition).epoch = epoch;
    this.#ownershipChanged();
  }

  loaded(partition: number, transactions: ReadonlyMap<string, StoredTransaction>, hasHadLoss = false): void {
    const home = this.#home(partition);
    home.hasHadLoss = hasHadLoss;
    home.isLoaded = true;
    for (const [id, value] of transactions) {
      const entry = newEntry(id, home);
      home.entries.set(id, entry);
      this.#set(entry, value);
      if (value.begins !== undefined) this.#setBegins(entry, Begins.unpack(value.begins));
      // The end of a new leader's log may not be replicated yet. Acting on a commit that the next leader does not know
      // would commit some partitions and abort the others, so the record is written again first.
      if (isOpen(value)) this.#write(entry, { value, bumpedBy: undefined, ticket: undefined, mayBeInLog: true });
    }
    this.#log("info", "Loaded transactions", {
      partition,
      epoch: home.epoch,
      ids: transactions.size,
      open: home.open.size,
    });
  }

  /** This broker no longer leads the partition. Waiting requests get NOT_COORDINATOR. */
  unloaded(partition: number): void {
    const home = this.#home(partition);
    this.#homes.delete(partition);
    this.#ownershipChanged();
    for (const entry of this.#pause?.delayed ?? [])
      if (entry.home === home) this.#failWaiting(entry, ErrorCode.NOT_COORDINATOR);
    for (const [token, entry] of this.#byToken) {
      if (entry.home !== home) continue;
      this.#byToken.delete(token);
      this.#failWaiting(entry, ErrorCode.NOT_COORDINATOR);
    }
    this.#log("info", "Unloaded transactions", { partition, epoch: home.epoch, ids: home.entries.size });
    for (const { begins } of home.open) this.#deadlines.cancel(begins?.storing);
    home.entries.clear();
    home.byProducer.clear();
    home.open.clear();
  }

  get ownedPartitions(): readonly number[] {
    return [...this.#homes.values()].filter((home) => home.isLoaded).map((home) => home.partition);
  }

  get isLoading(): boolean {
    return [...this.#homes.values()].some((home) => !home.isLoaded);
  }

  // ---- requests

  submit(request: TransactionRequest, ticket: number, now: Now): void {
    const { transactionalId: id } = request;
    const isBadTimeout =
      request.kind === "init" && (request.timeoutMs <= 0 || request.timeoutMs > this.#rules.timeoutMsMax);
    const home = this.#homeOrError(id);
    if (isBadTimeout && home !== ErrorCode.INVALID_REQUEST)
      this.#respond(ticket, ErrorCode.INVALID_TRANSACTION_TIMEOUT);
    else if (typeof home === "number") this.#respond(ticket, home);
    else this.#handle(home.entries.get(id) ?? newEntry(id, home), { request, ticket, deadline: undefined }, now);
  }

  /** Whether each partition is in the producer's ongoing transaction (KIP-890). Never waits. */
  verify(request: VerifyRequest, now: Now): ErrorCode[] {
    const all = (error: ErrorCode): ErrorCode[] => request.partitions.map(() => error);
    const home = this.#homeOrError(request.transactionalId);
    if (typeof home === "number") return all(home);
    const entry = home.entries.get(request.transactionalId);
    const value = entry?.value;
    const error = checkProducer(value, request, "verify");
    if (entry === undefined || value === undefined || error !== ErrorCode.NONE) return all(error);
    if (isEnding(value) || entry.write?.value === value) return all(ErrorCode.CONCURRENT_TRANSACTIONS);
    return request.partitions.map((at) => {
      if (value.state !== "Ongoing" || !includes(value, at)) return ErrorCode.TRANSACTION_ABORTABLE;
      if (at.begin !== undefined) this.#noteBegin(entry, at, at.begin, now);
      return ErrorCode.NONE;
    });
  }

  /** While a transaction is ending, its partitions are those that still lack a marker. */
  describe(id: string): StoredTransaction | ErrorCode {
    const home = this.#homeOrError(id);
    if (typeof home === "number") return home;
    const { value, markers } = home.entries.get(id) ?? {};
    if (value === undefined) return ErrorCode.TRANSACTIONAL_ID_NOT_FOUND;
    return markers === undefined ? value : { ...value, partitions: markers.remaining };
  }

  /** All loaded ids, or only those whose transaction is ongoing or ending. */
  *transactions(which: "all" | "open" = "all"): Generator<readonly [id: string, value: StoredTransaction], void> {
    for (const home of this.#homes.values())
      for (const { id, value } of which === "all" ? home.entries.values() : home.open)
        if (value !== undefined) yield [id, value];
  }

  bytes(of: keyof Home["bytes"]): number {
    let sum = 0;
    for (const home of this.#homes.values()) sum += home.bytes[of];
    return sum;
  }

  get idCount(): number {
    return [...this.#homes.values()].reduce((sum, home) => sum + home.entries.size, 0);
  }

  /** The number of transactions whose state record or markers have failed and are being retried. */
  retrying(what: "write" | "markers"): number {
    return [...this.#byToken.values()].filter((entry) => (entry[what]?.failures ?? 0) > 0).length;
  }

  #handle(entry: Entry, held: Held, now: Now): void {
    const { request, ticket } = held;
    const transition = decide(entry, request, now.wallMs);
    if (this.#pause?.delay(entry, transition, now) === true) {
      // The pause has a deadline of its own, and must not use up the request's.
      this.#deadlines.cancel(held.deadline);
      this.#enqueue(entry, { ...held, deadline: undefined });
      return;
    }
    if (transition.kind === "wait" || transition.kind === "fence") this.#hold(entry, held, now);
    else this.#deadlines.cancel(held.deadline);
    if (transition.kind === "wait") return;
    if (transition.kind === "respond") return this.#respond(ticket, transition.result);
    const value = withBegins(transition.value, entry.begins?.all);
    const bumpedBy = request.kind === "init" ? request.current : entry.bumpedBy;
    if (transition.kind === "fence") this.#log("info", "Aborting a transaction to fence its producer", fieldsOf(entry));
    entry.home.entries.set(entry.id, entry);
    this.#write(entry, {
      value,
      bumpedBy,
      ticket: transition.kind === "write" ? ticket : undefined,
      mayBeInLog: false,
    });
  }

  /** Kafka responds with CONCURRENT_TRANSACTIONS at once, which costs every busy producer a backoff per transaction. */
  #hold(entry: Entry, held: Held, now: Now): void {
    if (this.#enqueue(entry, held))
      held.deadline ??= this.#deadlines.set(now.ms + HOLD_MS_MAX, { kind: "held", entry, held });
  }

  #enqueue(entry: Entry, held: Held): boolean {
    const hasRoom = entry.held.length < HELD_REQUESTS_MAX;
    if (hasRoom) entry.held = [...entry.held, held];
    else this.#respond(held.ticket, ErrorCode.CONCURRENT_TRANSACTIONS);
    return hasRoom;
  }

  #resumeHeld(entry: Entry, now: Now): void {
    for (const held of takeHeld(entry)) this.#handle(entry, held, now);
  }

  #failWaiting(entry: Entry, error: ErrorCode): void {
    const { write } = entry;
    if (write?.ticket !== undefined) {
      this.#respond(write.ticket, error);
      write.ticket = undefined;
    }
    for (const { ticket, deadline } of takeHeld(entry)) {
      this.#deadlines.cancel(deadline);
      this.#respond(ticket, error);
    }
  }

  // ---- losses

  get homes(): Testimony["homes"] {
    const loaded = [...this.#homes.values()].filter((home) => home.isLoaded);
    return loaded.map(({ partition, epoch, hasHadLoss }) => ({ partition, leaderEpoch: epoch, hasHadLoss }));
  }

  /**
   * Answers a leader, or begins to fence the producer. An answer with `state` holds only if that record, appended in this
   * turn, is replicated, because a coordinator may have been replaced without knowing it.
   */
  inquire(question: Question, now: Now): { answer: Answer; state?: { partition: number; record: TransactionRecord } } {
    const { producerId, isHeld } = question;
    const home = this.#homes.values().find(({ byProducer }) => byProducer.has(producerId));
    const entry = home?.byProducer.get(producerId);
    if (entry?.value === undefined) return { answer: { kind: "unknown" } };
    const { id, value } = entry;
    if (!isHeld && isLive(value, producerId)) return { answer: { kind: "live" } };
    if (entry.write === undefined && mayStillCommit(value, question)) {
      this.#log("info", "Aborting a transaction that may have lost records", fieldsOf(entry));
      const bumpedBy = { producerId, producerEpoch: value.producerEpoch };
      this.#write(entry, { value: fenced(value, now.wallMs), bumpedBy, ticket: undefined, mayBeInLog: false });
    }
    if (entry.write !== undefined) return { answer: { kind: "busy" } };
    const record = { transactionalId: id, value: withStoredBegins(entry, value) };
    return { answer: answerOf(value, question), state: { partition: entry.home.partition, record } };
  }

  #noteBegin(entry: Entry, at: TopicPartition, begin: Begin, now: Now): void {
    if (entry.begins === undefined) this.#setBegins(entry, new Begins());
    const begins = must(entry.begins, "the begins");
    const { bytes } = begins.all;
    begins.all.note(at, begin);
    entry.home.bytes.open += begins.all.bytes - bytes;
    begins.storing ??= this.#deadlines.set(now.ms + STORE_BEGINS_MS, { kind: "begins", entry });
  }

  #setBegins(entry: Entry, all: Begins | undefined): void {
    this.#deadlines.cancel(entry.begins?.storing);
    entry.home.bytes.open += (all?.bytes ?? 0) - (entry.begins?.all.bytes ?? 0);
    entry.begins = all && { all, storing: undefined };
  }

  /** Nothing waits for this record. It must not follow a pending one, which it would undo. */
  #storeBegins(entry: Entry, now: Now): void {
    const begins = must(entry.begins, "the begins to store");
    const mustWait = entry.write !== undefined;
    begins.storing = mustWait ? this.#deadlines.set(now.ms + STORE_BEGINS_MS, { kind: "begins", entry }) : undefined;
    if (!mustWait) this.#append(entry, withStoredBegins(entry, must(entry.value, "an ongoing transaction")), undefined);
  }

  // ---- pauses

  /** Settles the ticket with a "paused" effect, once the pause is quiet or has failed. */
  beginPause(id: number, ticket: number, now: Now, reserveMs = 0): void {
    const isBusy = this.#pause !== undefined || now.ms < this.#restUntilMs;
    if (isBusy || this.isLoading) {
      this.effects.push({ kind: "paused", ticket, outcome: isBusy ? "busy" : "moved" });
      return;
    }
    const active = (): Entry[] =>
      [...this.#homes.values()].flatMap(({ open }) => [...open]).concat([...this.#byToken.values()]);
    this.#pause = new Pause({ id, ticket, active, reserveMs }, now);
    this.#advancePause(now);
  }

  endPause(id: number, now: Now): PauseOutcome {
    const pause = this.#pause;
    if (pause?.id !== id) return "expired";
    this.#reportPause(pause, "expired");
    this.#pause = undefined;
    this.#restUntilMs = pause.restUntilMs(now);
    this.#log("info", "Resumed transactions after a pause for a backup", {
      delayedProducers: pause.delayed.size,
      expired: pause.hasExpired(now),
    });
    for (const entry of pause.delayed) this.#resumeHeld(entry, now);
    return pause.outcome ?? "expired";
  }

  #advancePause(now: Now): void {
    const pause = this.#pause;
    if (pause === undefined) return;
    if (pause.hasExpired(now)) return void this.endPause(pause.id, now);
    pause.advance(now);
    if (pause.outcome !== undefined) this.#reportPause(pause, pause.outcome);
  }

  #ownershipChanged(): void {
    if (this.#pause === undefined) return;
    this.#pause.hasMoved = true;
    this.#reportPause(this.#pause, "moved");
  }

  #reportPause(pause: Pause<Entry>, outcome: PauseOutcome): void {
    if (pause.ticket !== undefined) this.effects.push({ kind: "paused", ticket: pause.ticket, outcome });
    pause.ticket = undefined;
  }

  // ---- the state log

  #write(entry: Entry, write: Omit<Write, "token" | "failures">): void {
    const token = this.#newToken(entry);
    entry.write = { ...write, token, failures: 0 };
    this.#append(entry, write.value, token);
  }

  #append({ id, home }: Entry, value: StoredTransaction, token: number | undefined): void {
    this.effects.push({ kind: "append", partition: home.partition, records: [{ transactionalId: id, value }], token });
  }

  /** Reports the outcome of an append. Ignored if the partition has been unloaded since. */
  appended(token: number, error: ErrorCode, now: Now): void {
    const entry = this.#byToken.get(token);
    if (entry === undefined) return;
    const write = must(entry.write, "the write of a pending append");
    if (error !== ErrorCode.NONE) return this.#appendFailed(entry, write, error, now);
    this.#byToken.delete(token);
    entry.write = undefined;
    entry.bumpedBy = write.bumpedBy;
    this.#set(entry, write.value);
    if (write.ticket !== undefined) this.#respond(write.ticket, write.value);
    if (isEnding(write.value)) this.#startMarkers(entry, write.value, now);
    this.#resumeHeld(entry, now);
  }

  #appendFailed(entry: Entry, write: Write, error: ErrorCode, now: Now): void {
    if (write.failures++ === 0)
      this.#log("warn", "Failed to store transaction state", { ...fieldsOf(entry), error: errorName(error) });
    this.#failWaiting(entry, clientError(error));
    write.mayBeInLog ||= !REFUSALS.has(error);
    if (write.mayBeInLog) {
      this.#deadlines.set(now.ms + backoffMs(write.failures), { kind: "write", token: write.token });
      return;
    }
    this.#byToken.delete(write.token);
    entry.write = undefined;
    if (entry.value === undefined) entry.home.entries.delete(entry.id);
  }

  #set(entry: Entry, value: StoredTransaction): void {
    const { bytes, byProducer } = entry.home;
    const before = entry.value;
    bytes.ids += idBytes(entry.id, value) - idBytes(entry.id, before);
    bytes.open += openBytes(value) - openBytes(before);
    if (before?.producerId !== value.producerId || before.commit?.producerId !== value.commit?.producerId) {
      for (const producerId of producerIdsOf(before)) byProducer.delete(producerId);
      for (const producerId of producerIdsOf(value)) byProducer.set(producerId, entry);
    }
    if (value.state !== "Ongoing") this.#setBegins(entry, undefined);
    entry.value = value;
    if (isOpen(value)) entry.home.open.add(entry);
    else entry.home.open.delete(entry);
  }

  // ---- markers

  #startMarkers(entry: Entry, value: StoredTransaction, now: Now): void {
    const remaining = new Map<string, Set<number>>();
    const partitions: TopicPartition[] = [];
    for (const [topic, numbers] of value.partitions) {
      if (numbers.size > 0) remaining.set(topic, new Set(numbers));
      for (const partition of numbers) partitions.push({ topic, partition });
    }
    if (partitions.length === 0) return this.#complete(entry, now);
    const token = this.#newToken(entry);
    entry.markers = { token, remaining, failures: 0 };
    this.#sendMarkers(entry, token, partitions);
  }

  #sendMarkers(entry: Entry, token: number, partitions: readonly TopicPartition[]): void {
    const { producerId, producerEpoch, state, retiredEpoch } = must(entry.value, "an ending transaction");
    const marker = {
      producerId,
      producerEpoch,
      committed: state === "PrepareCommit",
      coordinatorEpoch: entry.home.epoch,
      isDoubted: retiredEpoch !== undefined,
    };
    this.effects.push({ kind: "markers", marker, partitions, token });
  }

  /** Reports some of the results of a "markers" effect. Ignored if the partition has been unloaded since. */
  markersWritten(token: number, results: readonly MarkerResult[], now: Now): void {
    const entry = this.#byToken.get(token);
    if (entry === undefined) return;
    const markers = must(entry.markers, "the markers of an ending transaction");
    const failed: MarkerResult[] = [];
    for (const result of results) {
      const numbers = markers.remaining.get(result.topic);
      if (!MARKER_DONE.has(result.error)) failed.push(result);
      else if (numbers?.delete(result.partition) === true && numbers.size === 0) markers.remaining.delete(result.topic);
    }
    const [first] = failed;
    if (first !== undefined) {
      if (++markers.failures === MARKER_FAILURES_WARNED)
        this.#log("warn", "Failed to write a transaction marker; retrying", {
          ...fieldsOf(entry),
          target: `${first.topic}-${first.partition}`,
          error: errorName(first.error),
        });
      this.#deadlines.set(now.ms + backoffMs(markers.failures), { kind: "markers", token, partitions: failed });
    }
    if (markers.remaining.size > 0) return;
    this.#byToken.delete(token);
    entry.markers = undefined;
    this.#complete(entry, now);
    this.#resumeHeld(entry, now);
  }

  /**
   * Nothing waits for this record to be replicated. The next transaction's record follows it in the log, so if it is
   * lost, no later transaction has begun, and the next coordinator can safely write the same markers again.
   */
  #complete(entry: Entry, now: Now): void {
    const value = completed(must(entry.value, "an ending transaction"), now.wallMs);
    this.counts[value.state === "CompleteCommit" ? "committed" : "aborted"]++;
    this.#set(entry, value);
    this.#append(entry, value, undefined);
  }

  // ---- time

  get nextDeadlineMs(): number | undefined {
    if (this.#sweeps.isPending) return -Infinity;
    const { nextMs } = this.#deadlines;
    return this.#pause === undefined ? nextMs : Math.min(nextMs ?? Infinity, this.#pause.nextDeadlineMs);
  }

  expire(now: Now): void {
    this.#sweeps.advance();
    this.#advancePause(now);
    for (let event = this.#deadlines.take(now.ms); event !== undefined; event = this.#deadlines.take(now.ms)) {
      if (event.kind === "held") {
        const { entry, held } = event;
        entry.held = entry.held.filter((other) => other !== held);
        this.#respond(held.ticket, ErrorCode.CONCURRENT_TRANSACTIONS);
        continue;
      }
      if (event.kind === "begins") {
        this.#storeBegins(event.entry, now);
        continue;
      }
      const entry = this.#byToken.get(event.token);
      if (entry === undefined) continue;
      if (event.kind === "markers") this.#sendMarkers(entry, event.token, event.partitions);
      else this.#append(entry, must(entry.write, "the write to retry").value, event.token);
    }
  }

  /** Aborts the partition's transactions that have exceeded their timeout, and fences their producers. */
  abortTimedOut(partition: number, { wallMs }: Now): void {
    this.#sweeps.add(this.#abortTimedOut(partition, wallMs));
  }

  *#abortTimedOut(partition: number, wallMs: number): Steps<void> {
    for (const entry of this.#homes.get(partition)?.open ?? []) {
      const { value, write } = entry;
      if (write !== undefined || value?.state !== "Ongoing" || value.startWallMs + value.timeoutMs >= wallMs) continue;
      // Its commit came in time.
      if (this.#pause?.delayed.has(entry) === true) continue;
      this.counts.timedOut++;
      this.#log("info", "Aborting a transaction that timed out", { ...fieldsOf(entry), timeoutMs: value.timeoutMs });
      this.#write(entry, { value: fenced(value, wallMs), bumpedBy: undefined, ticket: undefined, mayBeInLog: false });
      yield ABORT_ITEMS;
    }
  }

  /** Forgets the partition's idle ids. If a tombstone is lost, the next coordinator expires the id again. */
  expireIds(partition: number, { wallMs }: Now): void {
    const home = this.#homes.get(partition);
    if (home === undefined || home.isExpiring) return;
    home.isExpiring = true;
    this.#sweeps.add(this.#expireIds(home, wallMs - this.#rules.idExpirationMs));
  }

  *#expireIds(home: Home, updateWallMsMax: number): Steps<void> {
    const { partition } = home;
    let records: TransactionRecord[] = [];
    let [chars, seen, ids] = [Infinity, 0, 0];
    for (const { id, value, write, held } of home.entries.values()) {
      const isIdle = write === undefined && held.length === 0;
      if (isIdle && value !== undefined && !isOpen(value) && value.updateWallMs <= updateWallMsMax) {
        home.entries.delete(id);
        for (const producerId of producerIdsOf(value)) home.byProducer.delete(producerId);
        home.bytes.ids -= idBytes(id, value);
        ids++;
        if (chars >= TOMBSTONE_CHARS_MAX) {
          chars = 0;
          records = [];
          this.effects.push({ kind: "append", partition, records, token: undefined });
        }
        records.push({ transactionalId: id, value: null });
        chars += id.length;
      }
      if (++seen % SLICE_ITEMS !== 0) continue;
      // The driver appends the batch during the pause.
      chars = Infinity;
      yield SLICE_ITEMS;
    }
    home.isExpiring = false;
    if (ids > 0) this.#log("info", "Removed expired transactional ids", { partition, ids });
  }

  // ---- shared

  #home(partition: number): Home {
    return must(this.#homes.get(partition), `transaction state partition ${partition}`);
  }

  #homeOrError(id: string): Home | ErrorCode {
    if (id === "" || !fits(id)) return ErrorCode.INVALID_REQUEST;
    const home = this.#homes.get(partitionForKey(id, this.#partitionCount));
    if (home === undefined) return ErrorCode.NOT_COORDINATOR;
    return home.isLoaded ? home : ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
  }

  #newToken(entry: Entry): number {
    this.#byToken.set(++this.#lastToken, entry);
    return this.#lastToken;
  }

  #respond(ticket: number, result: TransactionResult): void {
    this.effects.push({ kind: "respond", ticket, result });
  }

  #log(level: "info" | "warn", message: string, fields: LogFields): void {
    this.effects.push({ kind: "log", level, message, fields });
  }
}

function idBytes(id: string, value: StoredTransaction | undefined): number {
  if (value === undefined) return 0;
  const { commit } = value;
  return Bytes.transactionalId + textBytes(id) + (commit === undefined ? 0 : Bytes.lastCommit + commit.begins.length);
}

function producerIdsOf(value: StoredTransaction | undefined): number[] {
  return [value?.producerId, value?.commit?.producerId].filter((producerId) => producerId !== undefined);
}

/** The entry's state, with all the begins that its ongoing transaction has by now. */
function withStoredBegins({ begins }: Entry, value: StoredTransaction): StoredTransaction {
  return begins === undefined ? value : withBegins(value, begins.all);
}

function openBytes(value: StoredTransaction | undefined): number {
  if (value === undefined || !isOpen(value)) return 0;
  let bytes = Bytes.openTransaction + (value.begins?.length ?? 0);
  for (const [topic, { size }] of value.partitions)
    bytes += Bytes.topic + topic.length + size * Bytes.transactionPartition;
  return bytes;
}

/** What these partitions add to the ongoing transaction's memory, or take in the next transaction. */
export function openGrowth(stored: StoredTransaction, partitions: readonly TopicPartition[]): number {
  const isOngoing = stored.state === "Ongoing";
  const added = isOngoing ? partitions.filter((partition) => !includes(stored, partition)) : partitions;
  let bytes = (isOngoing ? 0 : Bytes.openTransaction) + added.length * Bytes.transactionPartition;
  for (const topic of new Set(added.map((one) => one.topic)))
    if (!isOngoing || !stored.partitions.has(topic)) bytes += Bytes.topic + topic.length;
  return bytes;
}

function newEntry(id: string, home: Home): Entry {
  return {
    id,
    home,
    value: undefined,
    bumpedBy: undefined,
    begins: undefined,
    write: undefined,
    markers: undefined,
    held: NONE_HELD,
  };
}

function takeHeld(entry: Entry): readonly Held[] {
  const { held } = entry;
  entry.held = NONE_HELD;
  return held;
}

function decide({ value, bumpedBy, write }: Entry, request: TransactionRequest, wallMs: number): Transition {
  const error = request.kind === "init" ? ErrorCode.NONE : checkProducer(value, request, actionOf(request));
  if (error !== ErrorCode.NONE) return { kind: "respond", result: error };
  if (write !== undefined) return { kind: "wait" };
  switch (request.kind) {
    case "init":
      return initProducer(value, bumpedBy, request, wallMs);
    case "add":
      return addPartitions(must(value, "a checked producer's state"), request, wallMs);
    case "end":
      return endTransaction(must(value, "a checked producer's state"), request, wallMs);
    default:
      return assertNever(request);
  }
}

function actionOf(request: AddRequest | EndRequest): "add" | "commit" | "abort" {
  if (request.kind === "add") return "add";
  return request.committed ? "commit" : "abort";
}

/** Source: TransactionStateManager.appendTransactionToLog. */
function clientError(error: ErrorCode): ErrorCode {
  switch (error) {
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.NOT_ENOUGH_REPLICAS:
    case ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case ErrorCode.REQUEST_TIMED_OUT:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return ErrorCode.NOT_COORDINATOR;
    default:
      return ErrorCode.UNKNOWN_SERVER_ERROR;
  }
}

function backoffMs(failures: number): number {
  return Math.min(failures * RETRY_STEP_MS, RETRY_MS_MAX);
}

function fieldsOf({ id, home, value }: Entry): LogFields {
  return {
    transactionalId: id,
    partition: home.partition,
    producerId: value?.producerId,
    producerEpoch: value?.producerEpoch,
  };
}
