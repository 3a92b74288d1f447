import type { Decoded, Input } from "../../../codec/schema.ts";
import { must } from "../../../lib/assert.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { addOffsetsToTxn } from "../../protocol/messages/add-offsets-to-txn.ts";
import { addPartitionsToTxn, LAST_CLIENT_VERSION } from "../../protocol/messages/add-partitions-to-txn.ts";
import { endTxn } from "../../protocol/messages/end-txn.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import { txnOffsetCommit } from "../../protocol/messages/txn-offset-commit.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { VersionBounds } from "../connection/api-negotiation.ts";
import { offsetsPerTopic, perTopic, type GroupMetadata, type OffsetToCommit } from "../group-offsets.ts";
import { brokerError, isCoordinatorMoving, type CoordinatorKey, type KafkaClient } from "../kafka-client.ts";
import { Producer, type ProducerIdentity, type ProducerOptions, type RecordToSend, type Sent } from "./producer.ts";

export interface TransactionalProducerOptions extends Omit<ProducerOptions, "acks" | "idempotent"> {
  readonly transactionalId: string;
  /** The coordinator aborts a transaction that stays open for longer. */
  readonly transactionTimeoutMs: number;
}

/**
 * - `ready`: between transactions.
 * - `open`: accepts records and offsets.
 * - `doomed`: something in the transaction failed, so it must be aborted.
 * - `committing`, `aborting`: the outcome is not known yet. Only the same call may be repeated.
 * - `failed`: the producer was fenced or is not authorized. Every call rejects.
 */
export type TransactionalProducerState = "new" | "ready" | "open" | "doomed" | "committing" | "aborting" | "failed";

interface Transaction {
  readonly identity: ProducerIdentity;
  /** By partition name: resolves once the coordinator has added the partition. */
  readonly partitions: Map<string, Promise<void>>;
  /** The partitions for the next AddPartitionsToTxn request. */
  waiting: { readonly partitions: TopicPartition[]; readonly added: Promise<void> } | undefined;
  /** Settles after the last request queued so far. The coordinator handles one change at a time. */
  requests: Promise<void>;
  /** Whether the coordinator may know of the transaction. */
  announced: boolean;
  failure: Error | undefined;
}

interface Call<A extends Api> {
  /** For the error message. */
  readonly what: string;
  readonly api: A;
  readonly request: Input<A["request"]>;
  readonly codes: (response: Decoded<A["response"]>) => readonly number[];
  /** Defaults to the transaction coordinator. */
  readonly to?: CoordinatorKey;
  readonly versions?: VersionBounds;
}

/** The first InitProducerId version that can bump an epoch (KIP-360). */
const BUMP_FROM = 3;
/** The first TxnOffsetCommit version that names the group member (KIP-447). */
const MEMBER_FROM = 3;
/** The markers of the previous transaction are usually written within milliseconds. */
const FIRST_BACKOFF_MS = 5;
/** A separate connection, so that a request waiting for replication does not block metadata requests. */
const CHANNEL = "transaction";

const FATAL: ReadonlySet<string> = new Set([
  "PRODUCER_FENCED",
  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  "FENCED_INSTANCE_ID",
  "ERR_UNSUPPORTED_VERSION",
]);
/** Responses to an abort which mean that the coordinator has no open transaction. */
const NOTHING_TO_ABORT: ReadonlySet<string> = new Set(["INVALID_TXN_STATE", "INVALID_PRODUCER_ID_MAPPING"]);

/**
 * Writes records and consumer offsets atomically: `init` once, then `begin`, `send` and `sendOffsets`, and `commit` or
 * `abort`. After a rejection, `state` says how to go on. A call in the wrong state rejects with ERR_TRANSACTION_STATE.
 * Source: clients/…/producer/internals/TransactionManager.java.
 */
export class TransactionalProducer {
  readonly #client: KafkaClient;
  readonly #options: TransactionalProducerOptions;
  readonly #producer: Producer;
  #phase: Exclude<TransactionalProducerState, "doomed" | "failed"> = "new";
  #identity: ProducerIdentity | undefined;
  #transaction: Transaction | undefined;
  #fatal: Error | undefined;
  /**
   * Set when sequence numbers are uncertain, or when a request got no response. Such a request may still arrive, and
   * without a new epoch it would act on the next transaction: a late EndTxn would commit half of it.
   */
  #mustBump = false;

  constructor(client: KafkaClient, options: TransactionalProducerOptions) {
    this.#client = client;
    this.#options = options;
    this.#producer = new Producer(
      client,
      { ...options, acks: -1, idempotent: false },
      {
        transactionalId: options.transactionalId,
        enlist: (partition) => this.#enlist(partition),
        isDoomed: () => this.#transaction?.failure !== undefined,
      },
    );
  }

  get state(): TransactionalProducerState {
    if (this.#fatal !== undefined) return "failed";
    return this.#phase === "open" && this.#transaction?.failure !== undefined ? "doomed" : this.#phase;
  }

  /** Undefined before `init`. */
  get identity(): ProducerIdentity | undefined {
    return this.#identity;
  }

  /** Whether the caller should wait for `drained` before sending more. */
  get bufferFull(): boolean {
    return this.#producer.bufferFull;
  }

  drained(): Promise<void> {
    return this.#producer.drained();
  }

  flush(): Promise<void> {
    return this.#producer.flush();
  }

  /** Fences earlier producers with this transactional ID, and waits until their last transaction has ended. */
  async init(): Promise<void> {
    this.#expect("initialize", "new");
    await this.#newEpoch();
    this.#phase = "ready";
  }

  /** Sends no request, unless the previous transaction had a failure that calls for a new epoch. */
  async begin(): Promise<void> {
    this.#expect("begin a transaction", "ready");
    if (this.#mustBump) await this.#newEpoch();
    this.#transaction = {
      identity: must(this.#identity, "producer ID"),
      partitions: new Map(),
      waiting: undefined,
      requests: Promise.resolve(),
      announced: false,
      failure: undefined,
    };
    this.#phase = "open";
  }

  /** Like `Producer.send`. A failure dooms the transaction, and `commit` rejects with it. */
  async send(record: RecordToSend): Promise<Sent> {
    const transaction = this.#open("send a record");
    try {
      return await this.#producer.send(record);
    } catch (error) {
      this.#mustBump = true;
      transaction.failure ??= toError(error);
      throw error;
    }
  }

  /** Adds partitions to the transaction, for a caller that writes to them itself with the returned identity. */
  async addPartitions(partitions: readonly TopicPartition[]): Promise<ProducerIdentity> {
    const { identity } = this.#open("add partitions");
    await Promise.all(partitions.map((partition) => this.#enlist(partition)));
    return identity;
  }

  /** The offsets become the group's committed offsets if the transaction commits. A failure dooms the transaction. */
  async sendOffsets(offsets: readonly OffsetToCommit[], group: GroupMetadata): Promise<void> {
    const transaction = this.#open("send offsets");
    if (offsets.length === 0) return;
    const { groupId, memberId, generation: generationId, instanceId } = group;
    const common = { transactionalId: this.#options.transactionalId, ...transaction.identity, groupId };
    await this.#enqueue(transaction, async () => {
      await this.#call({
        what: `add group ${groupId} to a transaction`,
        api: addOffsetsToTxn,
        request: common,
        codes: (response) => [response.errorCode],
      });
      await this.#call({
        what: `commit offsets of group ${groupId} in a transaction`,
        api: txnOffsetCommit,
        request: {
          ...common,
          generationId,
          memberId,
          groupInstanceId: instanceId ?? null,
          topics: offsetsPerTopic(offsets),
        },
        codes: ({ topics }) => topics.flatMap(({ partitions }) => partitions.map((result) => result.errorCode)),
        to: groupId,
        versions: { first: MEMBER_FROM },
      });
    });
  }

  /**
   * Waits for the transaction's records and offsets, then commits. If it rejects in the state `doomed`, nothing was
   * committed. In `committing` and `failed` the transaction may have been committed.
   */
  async commit(): Promise<void> {
    const transaction = this.#phase === "committing" ? this.#current("commit", "committing") : this.#open("commit");
    this.#phase = "committing";
    await this.#settled(transaction);
    if (transaction.failure !== undefined) {
      this.#phase = "open";
      throw transaction.failure;
    }
    await this.#end(transaction, true);
    this.#phase = "ready";
  }

  /** Records that have not been sent yet reject with ERR_TRANSACTION_ABORTED. */
  async abort(): Promise<void> {
    const transaction = this.#current("abort", "open", "doomed", "aborting");
    this.#phase = "aborting";
    transaction.failure ??= new OperationalError("ERR_TRANSACTION_ABORTED", "the transaction was aborted");
    await this.#settled(transaction);
    try {
      await this.#end(transaction, false);
    } catch (error) {
      if (!NOTHING_TO_ABORT.has(errorCode(error) ?? "")) throw error;
    }
    this.#phase = "ready";
  }

  /** Waits for pending records. An open transaction stays open until it times out or a successor calls `init`. */
  close(): Promise<void> {
    return this.#producer.close();
  }

  #expect(action: string, ...states: readonly TransactionalProducerState[]): void {
    if (this.#fatal !== undefined) throw this.#fatal;
    if (!states.includes(this.state))
      throw new OperationalError(
        "ERR_TRANSACTION_STATE",
        `cannot ${action}: the producer ${this.#options.transactionalId} is in state ${this.state}, ` +
          `and must be in ${states.join(" or ")}`,
      );
  }

  #current(action: string, ...states: readonly TransactionalProducerState[]): Transaction {
    this.#expect(action, ...states);
    return must(this.#transaction, "transaction");
  }

  /** Throws the reason if the transaction is doomed. */
  #open(action: string): Transaction {
    const transaction = this.#current(action, "open", "doomed");
    if (transaction.failure !== undefined) throw transaction.failure;
    return transaction;
  }

  async #settled(transaction: Transaction): Promise<void> {
    await this.#producer.flush();
    await transaction.requests;
  }

  async #newEpoch(): Promise<void> {
    const { transactionalId, transactionTimeoutMs } = this.#options;
    const current = this.#identity;
    const { producerId, producerEpoch } = await this.#call({
      what: current === undefined ? "initialize transactions" : "bump the producer epoch",
      api: initProducerId,
      request: { transactionalId, transactionTimeoutMs, ...current },
      codes: (response) => [response.errorCode],
      versions: current === undefined ? {} : { first: BUMP_FROM },
    });
    this.#identity = { producerId, producerEpoch };
    this.#mustBump = false;
  }

  async #enlist({ topic, partition }: TopicPartition): Promise<ProducerIdentity> {
    const transaction = must(this.#transaction, "transaction");
    if (transaction.failure !== undefined) throw transaction.failure;
    const name = `${topic}-${partition}`;
    if (!transaction.partitions.has(name)) {
      transaction.waiting ??= {
        partitions: [],
        added: this.#enqueue(transaction, () => this.#addWaiting(transaction)),
      };
      transaction.waiting.partitions.push({ topic, partition });
      transaction.partitions.set(name, transaction.waiting.added);
    }
    await transaction.partitions.get(name);
    return transaction.identity;
  }

  async #addWaiting(transaction: Transaction): Promise<void> {
    const { partitions } = must(transaction.waiting, "partitions to add");
    transaction.waiting = undefined;
    await this.#call({
      what: `add ${partitions.map(({ topic, partition }) => `${topic}-${partition}`).join(", ")} to a transaction`,
      api: addPartitionsToTxn,
      request: {
        transactions: [],
        v3AndBelowTransactionalId: this.#options.transactionalId,
        v3AndBelowProducerId: transaction.identity.producerId,
        v3AndBelowProducerEpoch: transaction.identity.producerEpoch,
        v3AndBelowTopics: perTopic(partitions, ({ partition }) => partition),
      },
      codes: ({ resultsByTopicV3AndBelow: topics }) =>
        topics.flatMap(({ resultsByPartition }) => resultsByPartition.map((result) => result.partitionErrorCode)),
      versions: { last: LAST_CLIENT_VERSION },
    });
  }

  /** Runs the task after those queued before it, unless the transaction is doomed by then. */
  #enqueue(transaction: Transaction, task: () => Promise<void>): Promise<void> {
    const done = transaction.requests.then(() => {
      if (transaction.failure !== undefined) throw transaction.failure;
      transaction.announced = true;
      return task();
    });
    transaction.requests = done.catch((error: unknown) => {
      transaction.failure ??= toError(error);
    });
    return done;
  }

  async #end({ identity, announced }: Transaction, committed: boolean): Promise<void> {
    if (!announced) return;
    await this.#call({
      what: committed ? "commit a transaction" : "abort a transaction",
      api: endTxn,
      request: { transactionalId: this.#options.transactionalId, ...identity, committed },
      codes: (response) => [response.errorCode],
    });
  }

  /** Retries while the coordinator moves or is busy. Rejects with the error code's name. */
  async #call<A extends Api>({ what, api, request, codes, to, versions }: Call<A>): Promise<Decoded<A["response"]>> {
    const { transactionalId } = this.#options;
    let unanswered = 0;
    try {
      const { response } = await this.#client.sendToCoordinator(
        to ?? { transactionalId },
        api,
        () => {
          unanswered++;
          return request;
        },
        (body) => {
          unanswered--;
          return worstOf(codes(body));
        },
        { channel: CHANNEL, versions: versions ?? {}, firstBackoffMs: FIRST_BACKOFF_MS },
      );
      const code = worstOf(codes(response));
      if (code === ErrorCode.NONE) return response;
      // Older API versions report fencing as INVALID_PRODUCER_EPOCH.
      if (code === ErrorCode.PRODUCER_FENCED || code === ErrorCode.INVALID_PRODUCER_EPOCH)
        throw new OperationalError(
          "PRODUCER_FENCED",
          `failed to ${what}: another producer uses transactional ID ${transactionalId}, or the transaction timed ` +
            "out; give each producer its own ID, or raise the transaction timeout",
        );
      throw brokerError(`failed to ${what} for transactional ID ${transactionalId}`, code);
    } catch (error) {
      this.#mustBump = true;
      if (FATAL.has(errorCode(error) ?? "")) this.#fatal ??= toError(error);
      throw error;
    } finally {
      if (unanswered > 0) this.#mustBump = true;
    }
  }
}

/** The error that decides what to do next. OPERATION_NOT_ATTEMPTED only says that another partition failed. */
function worstOf(codes: readonly number[]): number {
  const errors = codes.filter((code) => code !== ErrorCode.NONE);
  return (
    errors.find(isCoordinatorMoving) ??
    errors.find((code) => code !== ErrorCode.OPERATION_NOT_ATTEMPTED) ??
    errors[0] ??
    ErrorCode.NONE
  );
}
