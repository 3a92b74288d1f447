import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import type { StateClient, StateEntry } from "../../../host/state-holders.ts";
import type { StateLimit, StatePool } from "../../../host/state-limits.ts";
import { textBytes } from "../../../lib/bytes/heap-bytes.ts";
import { assertNever, must } from "../../../lib/assert.ts";
import { andThen, type Eventually } from "../../../lib/async/eventually.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { doubtedEndOf } from "../../loss/earlier-epochs.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { PauseOutcome } from "../../protocol/extensions.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { buildBatch } from "../../records/build.ts";
import { produceTo, type InSyncMin, type ProduceOptions } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { CoreDriver } from "../core-driver.ts";
import { InternalTopic, type InternalTopicListener } from "../internal-topic.ts";
import { Bytes } from "../sizes.ts";
import { openGrowth, TransactionCore, type TransactionRules } from "./transaction-core.ts";
import { TransactionLoad } from "./transaction-load.ts";
import { encodeTransaction } from "./transaction-records.ts";
import { isOpen } from "./transitions.ts";
import type {
  AddRequest,
  Answer,
  EndRequest,
  InitRequest,
  Marker,
  MarkerResult,
  ProducerIdAndEpoch,
  Question,
  Testimony,
  TransactionEffect,
  TransactionRecord,
  TransactionRequest,
  TransactionResult,
  VerifyRequest,
} from "./types.ts";

export interface TransactionConfig {
  readonly rules: TransactionRules;
  /** request.timeout.ms */
  readonly appendTimeoutMs: number;
  /** transaction.state.log.load.buffer.size */
  readonly loadBytes: number;
  /** transaction.abort.timed.out.transaction.cleanup.interval.ms */
  readonly timeoutCheckMs: number;
  /** transaction.remove.expired.transaction.cleanup.interval.ms */
  readonly expiryCheckMs: number;
}

export interface TransactionCoordinatorOptions {
  readonly host: Host;
  readonly statePool: StatePool;
  readonly config: TransactionConfig;
  readonly inSyncMin: InSyncMin;
  readonly replicas: Pick<ReplicaManager, "find">;
  /** See `InternalTopicOptions`. */
  partitionCount(): Promise<number>;
  /** Rejects if ZooKeeper is needed and unavailable. */
  newProducerId(): Promise<number>;
  /** Tries once to write the marker to each partition. Each promise has the results of some of them. */
  sendMarkers(marker: Marker, partitions: readonly TopicPartition[]): readonly Promise<readonly MarkerResult[]>[];
}

export type TransactionView = Pick<
  TransactionCore,
  "describe" | "transactions" | "isLoading" | "ownedPartitions" | "idCount" | "retrying" | "counts"
>;

/** A leader asks again, and its other questions should not wait long for one partition. */
const CONFIRM_MS_MAX = 3000;

/** A request that waits for the effect of this kind. */
interface Waiting {
  readonly respond?: (result: TransactionResult) => void;
  readonly paused?: (outcome: PauseOutcome) => void;
}

/** The driver of `TransactionCore`: applies its effects, supplies the current time and fires its deadlines. */
export class TransactionCoordinator {
  readonly #options: TransactionCoordinatorOptions;
  readonly #log: Logger;
  /** Not awaited by `close`: appends and markers end when replication closes, and their outcomes are then ignored. */
  readonly #tasks: TaskGroup;
  readonly #topic: InternalTopic<TransactionLoad>;
  readonly #driver: CoreDriver<TransactionEffect, Waiting>;
  readonly #idLimit: StateLimit;
  readonly #openLimit: StateLimit;
  /** Until the partition count is known, a placeholder that owns no partition and so returns NOT_COORDINATOR. */
  #core: TransactionCore;

  constructor(options: TransactionCoordinatorOptions) {
    const { host, config, statePool } = options;
    this.#options = options;
    this.#log = host.log.child("transactions");
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#topic = new InternalTopic({
      host,
      topic: TRANSACTION_STATE_TOPIC,
      loadBytes: config.loadBytes,
      listener: this.#topicListener(),
      replicas: () => options.replicas,
      partitionCount: () => options.partitionCount(),
    });
    this.#core = new TransactionCore({ rules: config.rules, partitionCount: 1 });
    this.#driver = new CoreDriver({ host, core: () => this.#core, apply: (effect) => this.#apply(effect) });
    const part = (): number => this.#topic.ownPart;
    this.#idLimit = statePool.add("transactional_ids", { bytes: () => this.#core.bytes("ids"), part });
    this.#openLimit = statePool.add("open_transactions", { bytes: () => this.#core.bytes("open"), part });
  }

  /** The queries that change nothing. */
  get view(): TransactionView {
    return this.#core;
  }

  /** Starts the periodic checks for timed-out transactions and expired ids. */
  start(): void {
    const { timeoutCheckMs, expiryCheckMs } = this.#options.config;
    this.#driver.every(timeoutCheckMs, (partition, now) => this.#core.abortTimedOut(partition, now));
    this.#driver.every(expiryCheckMs, (partition, now) => this.#core.expireIds(partition, now));
  }

  /** Applies a changed transactional.id.expiration.ms without waiting for the next check. */
  expireIds(): void {
    for (const partition of this.#core.ownedPartitions) this.#driver.run((now) => this.#core.expireIds(partition, now));
  }

  /** Unloads all transactions and fails waiting requests with NOT_COORDINATOR. */
  async close(): Promise<void> {
    this.#driver.stop();
    await this.#topic.close();
    this.#driver.assertAllAnswered();
  }

  /** Call in the same turn as the role change. `leaderEpoch` is undefined if this broker is not the leader. */
  onRole(partition: number, leaderEpoch: number | undefined): void {
    this.#topic.onRole(partition, leaderEpoch);
  }

  // ---- requests

  /** Rejects like `newProducerId`. */
  async initProducer(
    request: Omit<InitRequest, "kind">,
    client?: StateClient,
  ): Promise<ProducerIdAndEpoch | ErrorCode> {
    const isNew = this.#core.describe(request.transactionalId) === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND;
    if (isNew && !this.#idLimit.admits(client, "new", this.#idEntry(request.transactionalId)))
      return ErrorCode.POLICY_VIOLATION;
    let result = await this.#submit({ ...request, kind: "init" });
    while (result === "needs producer id")
      result = await this.#submit({ ...request, kind: "init", unusedProducerId: await this.#options.newProducerId() });
    return result;
  }

  async addPartitions(request: Omit<AddRequest, "kind">, client?: StateClient): Promise<ErrorCode> {
    const stored = this.#core.describe(request.transactionalId);
    // Clients retry this error, and timeouts make room. A producer's first transaction is the first to wait.
    if (typeof stored !== "number") {
      const demand = stored.state === "Empty" ? "new" : "ongoing";
      const entry = this.#openEntry(request.transactionalId, openGrowth(stored, request.partitions));
      if (entry.bytes > 0 && !this.#openLimit.admits(client, demand, entry)) return ErrorCode.CONCURRENT_TRANSACTIONS;
    }
    return errorOf(await this.#submit({ ...request, kind: "add" }));
  }

  /** Resolves once the outcome is replicated, which is before the markers are written. */
  async endTransaction(request: Omit<EndRequest, "kind">): Promise<ErrorCode> {
    return errorOf(await this.#submit({ ...request, kind: "end" }));
  }

  verify(request: VerifyRequest): ErrorCode[] {
    return this.#driver.run((now) => this.#core.verify(request, now));
  }

  /** Answers a leader's questions about open transactions. */
  async inquire(questions: readonly Question[]): Promise<Testimony> {
    const { homes } = this.#core;
    // One record confirms all answers about a producer.
    const confirmations = new Map<number, Promise<ErrorCode>>();
    const answerTo = async (question: Question): Promise<Answer> => {
      const { answer, state } = this.#driver.run((now) => this.#core.inquire(question, now));
      if (state === undefined) return answer;
      const confirm = async (): Promise<ErrorCode> =>
        this.#produce(state.partition, [state.record], { acks: -1, timeoutMs: CONFIRM_MS_MAX }, () => 0);
      const error = await confirmations.getOrInsertComputed(question.producerId, confirm);
      return error === ErrorCode.NONE ? answer : { kind: "busy" };
    };
    return { homes, answers: await Promise.all(questions.map(answerTo)) };
  }

  /** See `Pause`. Resolves once it is quiet or has failed. */
  beginPause(id: number, reserveMs: number): Promise<PauseOutcome> {
    return new Promise((paused) =>
      this.#driver.submit({ paused }, (ticket, now) => this.#core.beginPause(id, ticket, now, reserveMs)),
    );
  }

  endPause(id: number): PauseOutcome {
    return this.#driver.run((now) => this.#core.endPause(id, now));
  }

  #idEntry(id: string): StateEntry {
    const exists = (): boolean => typeof this.#core.describe(id) !== "number";
    return { key: id, bytes: Bytes.transactionalId + textBytes(id), exists };
  }

  #openEntry(id: string, bytes: number): StateEntry {
    const exists = (): boolean => {
      const stored = this.#core.describe(id);
      return typeof stored !== "number" && isOpen(stored);
    };
    return { key: id, bytes, exists };
  }

  #submit(request: TransactionRequest): Promise<TransactionResult> {
    return new Promise((respond) =>
      this.#driver.submit({ respond }, (ticket, now) => this.#core.submit(request, ticket, now)),
    );
  }

  // ---- effects

  #apply(effect: TransactionEffect): void {
    switch (effect.kind) {
      case "respond":
        must(this.#driver.take(effect.ticket).respond, "a producer's request")(effect.result);
        break;
      case "paused":
        must(this.#driver.take(effect.ticket).paused, "a request for a pause")(effect.outcome);
        break;
      case "append":
        this.#append(effect);
        break;
      case "markers":
        for (const sent of this.#options.sendMarkers(effect.marker, effect.partitions))
          this.#tasks.run(async () => {
            const results = await sent;
            this.#driver.run((now) => this.#core.markersWritten(effect.token, results, now));
          });
        break;
      case "log":
        this.#log[effect.level](effect.message, effect.fields);
        break;
      default:
        assertNever(effect);
    }
  }

  #append({ partition, records, token }: Extract<TransactionEffect, { kind: "append" }>): void {
    const { config, inSyncMin } = this.#options;
    const report = (error: ErrorCode): void => {
      if (token !== undefined) this.#driver.run((now) => this.#core.appended(token, error, now));
    };
    const waits = { acks: token === undefined ? 0 : -1, timeoutMs: config.appendTimeoutMs } as const;
    const outcome = this.#produce(partition, records, waits, inSyncMin);
    if (outcome instanceof Promise) this.#tasks.run(async () => report(await outcome));
    else report(outcome);
  }

  #produce(
    partition: number,
    records: readonly TransactionRecord[],
    waits: Pick<ProduceOptions, "acks" | "timeoutMs">,
    inSyncMin: InSyncMin,
  ): Eventually<ErrorCode> {
    const { host, replicas } = this.#options;
    const found = replicas.find(TRANSACTION_STATE_TOPIC, partition);
    if (typeof found === "number") return found;
    const timestamp = host.clock.wallMs();
    const batch = buildBatch(records.map((record) => ({ ...encodeTransaction(record), timestamp })));
    const outcome = produceTo(found, batch, { ...waits, origin: "coordinator" }, inSyncMin, host.timers);
    return andThen(outcome, ({ error }) => error);
  }

  // ---- ownership

  #topicListener(): InternalTopicListener<TransactionLoad> {
    return {
      partitionCountKnown: (partitionCount) => {
        this.#core = new TransactionCore({ rules: this.#options.config.rules, partitionCount });
      },
      partitionCountFailed: (error) =>
        this.#log.warn(
          "Failed to look up the partition count of __transaction_state; serving no transactions until a retry succeeds",
          { error },
        ),
      elected: (partition, leaderEpoch) => this.#driver.run(() => this.#core.loading(partition, leaderEpoch)),
      epochChanged: (partition, leaderEpoch) => this.#driver.run(() => this.#core.newEpoch(partition, leaderEpoch)),
      resigned: (partition) => this.#driver.run(() => this.#core.unloaded(partition)),
      createLoader: () => new TransactionLoad(),
      loaded: (partition, leaderEpoch, load, failure) => this.#loaded(partition, leaderEpoch, load, failure),
      loadAborted: (partition) => this.#log.info("Aborted loading transactions", { partition }),
    };
  }

  #loaded(partition: number, leaderEpoch: number, load: TransactionLoad, failure: string | undefined): void {
    // Part of the log could show an old transaction as ending, and its markers would then end a newer one.
    if (failure !== undefined) {
      this.#log.error("Failed to load transactions; they are unavailable until the partition has a new leader", {
        partition,
        failure,
      });
      return;
    }
    if (load.problems > 0)
      this.#log.warn("Skipped unreadable records while loading transactions", {
        partition,
        records: load.problems,
        first: load.firstProblem,
      });
    const replica = this.#options.replicas.find(TRANSACTION_STATE_TOPIC, partition);
    const doubtedEnd = typeof replica === "number" ? undefined : doubtedEndOf(replica.losses, leaderEpoch, replica.log);
    const aborted = doubtedEnd === undefined ? [] : load.retireBefore(doubtedEnd, this.#options.host.clock.wallMs());
    for (const [transactionalId, value] of aborted)
      this.#log.warn(
        "Aborted a transaction that was ongoing when its coordinator lost records; if it was committed, send its records again",
        { transactionalId, producerId: value.producerId, topics: [...value.partitions.keys()].join() },
      );
    this.#driver.run(() => this.#core.loaded(partition, load.transactions, doubtedEnd !== undefined));
    this.#options.statePool.reclaim();
  }
}

function errorOf(result: TransactionResult): ErrorCode {
  return typeof result === "number" ? result : ErrorCode.NONE;
}
