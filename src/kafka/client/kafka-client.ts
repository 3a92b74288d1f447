import type { Decoded, Input } from "../../codec/schema.ts";
import { ZERO_UUID } from "../../codec/model.ts";
import type { Host } from "../../host/host.ts";
import { Backoff, Sleeper, within } from "../../host/wait.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, ignoreOperational, isOperational, OperationalError, toError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { ERR_NATIVE_MODULE } from "../../lib/native-module.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";
import { findCoordinator } from "../protocol/messages/find-coordinator.ts";
import { metadata as metadataApi } from "../protocol/messages/metadata.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { NegotiatedConnection, type VersionedResponse, type VersionBounds } from "./connection/api-negotiation.ts";
import { TRANSFER_TIMEOUTS_MAX } from "./connection/broker-connection.ts";
import { ConnectAttempts } from "./connection/connect-attempts.ts";
import { isOtherClusterError, isSecurityError, type ClientSecurity } from "./connection/security.ts";

export interface KafkaClientOptions {
  readonly host: Host;
  /** Used until brokers are known, and whenever no known broker responds. Must not be empty. */
  readonly bootstrap: readonly Address[];
  readonly clientId: string;
  /** How long a broker may be silent during a request, and the timeout for establishing a connection. */
  readonly requestTimeoutMs: number;
  /** The total time allowed for retries. Defaults to twice `requestTimeoutMs`. */
  readonly retryTimeoutMs?: number | undefined;
  /** Plaintext without authentication if undefined. */
  readonly security?: ClientSecurity | undefined;
  /** Reads large responses into the host's pooled buffers, which the caller may release. */
  readonly poolResponses?: boolean | undefined;
  /** Prefers the broker that last responded, so that one that hangs does not delay a command. See `forgetResponder`. */
  readonly keepsBroker?: boolean;
  /** Told why an operation is still being retried, at each retry after the first seconds. */
  readonly onWait?: (cause: Error, retryTimeoutMs: number) => void;
  /** Used to pick a broker when any will do. */
  readonly random: { below(bound: number): number };
}

export interface SendOptions {
  readonly timeoutMs?: number;
  /** Requests on one channel share a connection and block each other, so slow requests need their own channel. */
  readonly channel?: string;
  readonly versions?: VersionBounds;
}

export interface RetryOptions extends SendOptions {
  readonly retryTimeoutMs?: number;
  readonly firstBackoffMs?: number;
}

interface MetadataOptions extends Omit<SendOptions, "versions"> {
  readonly create?: boolean;
  readonly from?: number | "any" | "controller";
}

export interface RetryPolicy<T> {
  /** Whether to retry after this result. An error means yes, and gives the cause (see `retryCause`). */
  readonly again: (result: T) => Error | boolean;
  readonly onAgain?: () => void;
  /** Called before retrying after a rejection. Defaults to `onAgain`. */
  readonly onFailure?: () => void;
  readonly retryTimeoutMs?: number | undefined;
  /** Shortens the first backoff. Each later one doubles, up to the usual length. */
  readonly firstBackoffMs?: number | undefined;
}

/** A partition's cached metadata. */
export interface KnownPartition {
  /** -1 if there is no leader. */
  readonly leader: number;
  /** -1 if the broker does not report it. */
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

/** What a coordinator is looked up by: a group ID or a transactional ID. */
export type CoordinatorKey = string | { readonly transactionalId: string };

export type ClusterMetadata = Decoded<typeof metadataApi.response>;

const RETRY_MS = 100;
/** With `keepsBroker`, a broker that takes longer to accept a connection gets company from the next one. */
const CONNECT_ALONE_MS = 1000;
const FINAL_ERRORS: ReadonlySet<string> = new Set([
  "ERR_UNSUPPORTED_VERSION",
  "ERR_TOPIC_RECREATED",
  ERR_NATIVE_MODULE,
]);
/** More than a loop of retries receives in a timeout. */
const TRANSFER_BYTES_MIN = 64 * 1024;
/** Shorter waits are part of an election or of creating a topic, and are not reported. */
export const USUAL_WAIT_MS = 2000;

/** Retriable partition errors: the leader has moved, is about to, or may succeed later. */
const LEADER_ELSEWHERE = new Set<number>([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INCONSISTENT_TOPIC_ID,
]);

const COORDINATOR_ELSEWHERE = new Set<number>([ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR]);

/** Whether the request may succeed with the partition's next leader, or a little later. */
export function isLeaderMoving(code: number): boolean {
  return LEADER_ELSEWHERE.has(code);
}

/** Whether the request may succeed with the next coordinator, or a little later. */
export function isCoordinatorMoving(code: number): boolean {
  return COORDINATOR_ELSEWHERE.has(code) || code === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
}

export function isControllerMoving(code: number): boolean {
  return code === ErrorCode.NOT_CONTROLLER;
}

interface KnownTopic {
  readonly id: string;
  readonly partitions: ReadonlyMap<number, KnownPartition>;
}

/**
 * A client for Kafka 2.7.1 or later. It keeps a connection to each broker it uses, caches leaders and coordinators, and
 * refreshes them when they change. Protocol errors are returned in the response. Rejections are operational: no
 * connection, a timeout, or no common version (ERR_UNSUPPORTED_VERSION).
 */
export class KafkaClient {
  readonly host: Host;
  readonly #options: KafkaClientOptions;
  readonly #brokers = new Map<number, Address>();
  /** Endpoints that failed to connect since the last metadata response. */
  readonly #unreachable = new Set<string>();
  readonly #topics = new Map<string, KnownTopic>();
  /** Topics with a stale cached leader. */
  readonly #staleTopics = new Set<string>();
  readonly #coordinators = new Map<string, number>();
  readonly #connections = new Map<string, Promise<NegotiatedConnection>>();
  /** Callbacks that abort pending connection attempts and pauses. */
  readonly #waiting = new Set<(error: Error) => void>();
  readonly #idleForks: KafkaClient[] = [];
  /** The first id that each topic had; undefined without `pinTopics`. */
  #pins: Map<string, string> | undefined;
  #controllerId = -1;
  #canonical: Promise<Address[]> | undefined;
  #lastResponder: Address | undefined;
  #receivedBytes = 0;
  #hasMetadata = false;
  #closed = false;

  constructor(options: KafkaClientOptions) {
    this.host = options.host;
    this.#options = options;
  }

  /** Another client of the same cluster, with connections of its own. */
  fork(requestTimeoutMs: number): KafkaClient {
    const isReusable = (idle: KafkaClient): boolean => idle.#options.requestTimeoutMs === requestTimeoutMs;
    const index = this.#idleForks.findIndex(isReusable);
    const [client = new KafkaClient({ ...this.#options, requestTimeoutMs })] =
      index < 0 ? [] : this.#idleForks.splice(index, 1);
    client.#lastResponder = this.#lastResponder;
    return client;
  }

  /** In place of closing a fork that has no request in flight. A later fork gets its connections, but none of its caches. */
  async keepFork(fork: KafkaClient): Promise<void> {
    if (this.#closed) return fork.close();
    for (const cache of [fork.#brokers, fork.#topics, fork.#coordinators]) cache.clear();
    fork.#hasMetadata = false;
    fork.#pins = undefined;
    fork.forgetController();
    this.#idleForks.push(fork);
  }

  /**
   * From now on, `metadata` rejects with ERR_TOPIC_RECREATED if a topic has another id than it first had.
   * Brokers before Kafka 2.8 have no such ids.
   */
  pinTopics(): void {
    this.#pins ??= new Map();
  }

  /** The ids with which a fetch reaches no successor of these partitions' topics. Undefined unless all have one. */
  pinnedIds(partitions: readonly TopicPartition[]): ReadonlyMap<string, string> | undefined {
    const pins = this.#pins;
    return pins !== undefined && partitions.every(({ topic }) => pins.has(topic)) ? pins : undefined;
  }

  /** The user that the brokers see. Undefined if they derive it from a certificate, a ticket or a token. */
  get user(): string | undefined {
    const { tls, sasl } = this.#options.security ?? {};
    return tls === undefined && sasl === undefined ? "ANONYMOUS" : sasl?.user;
  }

  get saslMechanism(): string | undefined {
    return this.#options.security?.sasl?.mechanism;
  }

  /** What is known of why no broker of the expected cluster responds. */
  whyAbsent(): string | undefined {
    return this.#options.security?.cluster?.whyAbsent();
  }

  /** The brokers in the last metadata response. */
  get clientId(): string {
    return this.#options.clientId;
  }

  get brokerIds(): readonly number[] {
    return [...this.#brokers.keys()];
  }

  /** The last known address of a broker or coordinator. */
  endpointOf(brokerId: number): Address | undefined {
    return this.#brokers.get(brokerId);
  }

  /** The partition's cached metadata, if any. */
  partition({ topic, partition }: TopicPartition): KnownPartition | undefined {
    return this.#topics.get(topic)?.partitions.get(partition);
  }

  /** The topic's partition numbers in the cached metadata. */
  partitionsOf(topic: string): readonly number[] {
    return [...(this.#topics.get(topic)?.partitions.keys() ?? [])].toSorted((a, b) => a - b);
  }

  /** Makes one attempt with a broker or the controller. "any" tries each broker in turn until one responds. */
  async send<A extends Api>(
    to: number | "any" | "controller",
    api: A,
    request: (version: number) => Input<A["request"]>,
    options: SendOptions = {},
  ): Promise<VersionedResponse<A>> {
    if (to === "any") return this.#sendToAny(api, request, options);
    return this.#exchange(
      await this.#locate(to === "controller" ? await this.#controller() : to),
      api,
      request,
      options,
    );
  }

  /** For a caller that must know whether its requests use one connection. The client still closes it. */
  async connectionTo(brokerId: number): Promise<NegotiatedConnection> {
    return this.#connect(await this.#locate(brokerId), "");
  }

  /** Makes one attempt to send a request that has no response (Produce with acks=0). */
  async post<A extends Api>(
    to: number,
    api: A,
    request: (version: number) => Input<A["request"]>,
    options: SendOptions = {},
  ): Promise<void> {
    const connection = await this.#connect(await this.#locate(to), options.channel ?? "");
    connection.post(api, request, options.versions);
  }

  /**
   * Sends to the partition's leader, retrying leader errors and connection failures for up to `retryTimeoutMs`. After
   * that it returns the last response or rejects with the last failure. The request may be executed twice.
   */
  sendToLeader<A extends Api>(
    at: TopicPartition,
    api: A,
    request: (version: number, leaderEpoch: number) => Input<A["request"]>,
    codeOf: (response: Decoded<A["response"]>) => number,
    options: RetryOptions = {},
  ): Promise<VersionedResponse<A>> {
    return this.retry(
      {
        again: ({ response }) =>
          retryCause(`${api.name} failed for ${at.topic}-${at.partition}`, [codeOf(response)], isLeaderMoving),
        onAgain: () => this.#staleTopics.add(at.topic),
        retryTimeoutMs: options.retryTimeoutMs,
        firstBackoffMs: options.firstBackoffMs,
      },
      async () => {
        const { leader, leaderEpoch } = await this.#leaderOf(at);
        return this.send(leader, api, (version) => request(version, leaderEpoch), options);
      },
    );
  }

  /** Like `sendToLeader`, for a group or transaction coordinator. */
  sendToCoordinator<A extends Api>(
    key: CoordinatorKey,
    api: A,
    request: (version: number) => Input<A["request"]>,
    codeOf: (response: Decoded<A["response"]>, version: number) => number,
    options: RetryOptions = {},
  ): Promise<VersionedResponse<A>> {
    const again = ({ response, version }: VersionedResponse<A>): Error | false => {
      const code = codeOf(response, version);
      this.forgetCoordinatorIfMoved(key, code);
      const isRetried = isCoordinatorMoving(code) || code === ErrorCode.CONCURRENT_TRANSACTIONS;
      return isRetried && brokerError(`${api.name} failed for ${describeKey(key)}`, code);
    };
    return this.retry(
      {
        again,
        onFailure: () => this.forgetCoordinator(key),
        retryTimeoutMs: options.retryTimeoutMs,
        firstBackoffMs: options.firstBackoffMs,
      },
      async () => this.send(await this.coordinatorOf(key), api, request, options),
    );
  }

  /** Calls `attempt`, with a backoff between calls, until its result is acceptable or `retryTimeoutMs` has elapsed. */
  async retry<T>(
    {
      again,
      onAgain,
      onFailure = onAgain,
      retryTimeoutMs = this.#options.retryTimeoutMs ?? 2 * this.#options.requestTimeoutMs,
      firstBackoffMs = RETRY_MS,
    }: RetryPolicy<T>,
    attempt: () => Promise<T>,
  ): Promise<T> {
    const { clock } = this.host;
    const sinceMs = clock.monotonicMs();
    const untilMs = sinceMs + retryTimeoutMs;
    let backoff: Backoff | undefined;
    for (;;) {
      try {
        const result = await attempt();
        const cause = again(result);
        if (cause === false || clock.monotonicMs() + RETRY_MS >= untilMs) return result;
        if (cause !== true) this.reportWait(cause, sinceMs, retryTimeoutMs);
        onAgain?.();
      } catch (error) {
        if (!this.isRetriable(error) || clock.monotonicMs() + RETRY_MS >= untilMs) throw error;
        this.reportWait(toError(error), sinceMs, retryTimeoutMs);
        onFailure?.();
      }
      backoff ??= new Backoff(firstBackoffMs, RETRY_MS);
      await this.pause(backoff.next());
    }
  }

  /** Like `within` of host/wait.ts, but waits `ms` again, up to a bound, whenever much has arrived in that time. */
  async whileReceiving<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
    const done = work.then((result) => ({ result }));
    for (let round = 0; round < TRANSFER_TIMEOUTS_MAX; round++) {
      const before = this.#receivedBytes;
      const outcome = await within(this.host.timers, ms, done);
      if (outcome !== undefined || this.#receivedBytes - before < TRANSFER_BYTES_MIN) return outcome?.result;
    }
    return undefined;
  }

  /** A loop that does not use `retry` calls this before each pause. */
  reportWait(cause: Error, sinceMs: number, retryTimeoutMs = Infinity): void {
    if (this.host.clock.monotonicMs() - sinceMs >= USUAL_WAIT_MS) this.#options.onWait?.(cause, retryTimeoutMs);
  }

  /** Whether a retry may succeed, as after a broken connection or a timeout. */
  isRetriable(error: unknown): boolean {
    // A client that has known its cluster waits for it to get its ports back.
    if (isOtherClusterError(error) && !this.#hasMetadata) return false;
    const code = isOperational(error) && !isSecurityError(error) ? errorCode(error) : undefined;
    if (code?.endsWith("_AUTHORIZATION_FAILED") === true) return false;
    return code !== undefined && !FINAL_ERRORS.has(code) && !this.#closed;
  }

  /**
   * Fetches metadata for these topics (null for all) and caches it. A leader with an older epoch than
   * the cached one is ignored.
   */
  async metadata(
    topics: readonly string[] | null,
    { create = false, from = "any", ...options }: MetadataOptions = {},
  ): Promise<ClusterMetadata> {
    const { response } = await this.send(
      from,
      metadataApi,
      () => ({
        topics: topics?.map((name) => ({ name })) ?? null,
        allowAutoTopicCreation: create,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      }),
      { ...options, versions: { first: NULL_IS_ALL } },
    );
    if (this.#pins !== undefined) requirePinnedIds(this.#pins, response.topics);
    this.#updateCache(response);
    return response;
  }

  /** Ends the preference of `keepsBroker`, because that broker's metadata may be stale. */
  forgetResponder(): void {
    this.#lastResponder = undefined;
  }

  forgetController(): void {
    this.#controllerId = -1;
  }

  /** Rejects if there is no coordinator yet (COORDINATOR_NOT_AVAILABLE) or the lookup returns another error. */
  async coordinatorOf(key: CoordinatorKey): Promise<number> {
    const name = describeKey(key);
    const known = this.#coordinators.get(name);
    if (known !== undefined) return known;
    const [id, keyType] = typeof key === "string" ? [key, GROUP_KEY] : [key.transactionalId, TRANSACTION_KEY];
    const { version, response } = await this.send("any", findCoordinator, (apiVersion) =>
      apiVersion >= BATCHED ? { key: "", keyType, coordinatorKeys: [id] } : { key: id, keyType, coordinatorKeys: [] },
    );
    const reported = version >= BATCHED ? must(response.coordinators[0], "coordinator") : response;
    if (reported.errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to find the coordinator of ${name}`, reported.errorCode, reported.errorMessage);
    this.#coordinators.set(name, reported.nodeId);
    this.#brokers.set(reported.nodeId, { host: reported.host, port: reported.port });
    return reported.nodeId;
  }

  /** Saves the lookup for a caller that knows the coordinator. */
  setCoordinator(key: CoordinatorKey, brokerId: number): void {
    this.#coordinators.set(describeKey(key), brokerId);
  }

  forgetCoordinator(key: CoordinatorKey): void {
    this.#coordinators.delete(describeKey(key));
    this.forgetResponder();
  }

  /** Drops the cached coordinator if the error code shows that it has moved. */
  forgetCoordinatorIfMoved(key: CoordinatorKey, code: number): void {
    if (COORDINATOR_ELSEWHERE.has(code)) this.forgetCoordinator(key);
  }

  /** Rejects (ECONNABORTED) when the client is closed. */
  async pause(ms: number): Promise<void> {
    if (this.#closed) throw closedError();
    this.forgetResponder();
    const sleeper = new Sleeper(this.host.timers);
    const abort = (): void => sleeper.wake();
    this.#waiting.add(abort);
    await sleeper.sleep(ms);
    this.#waiting.delete(abort);
    if (this.#closed) throw closedError();
  }

  /** Pending calls reject immediately (ECONNABORTED). Resolves when all connections are closed. */
  async close(): Promise<void> {
    this.#closed = true;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const abort of waiting) abort(closedError());
    const connections = [...this.#connections.values()];
    this.#connections.clear();
    for (const fork of this.#idleForks.splice(0)) await fork.close();
    // A connection that failed to open needs no closing.
    for (const opening of connections) await opening.then((connection) => connection.close(), ignoreOperational);
  }

  /** Closing raises no operational error, so `await using` cannot hide one in a SuppressedError. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #locate(id: number): Promise<Address> {
    const known = this.#brokers.get(id);
    // An unreachable broker may have restarted at a different address.
    if (known === undefined || this.#unreachable.has(formatAddress(known))) await this.metadata([]);
    const endpoint = this.#brokers.get(id);
    if (endpoint === undefined)
      throw new OperationalError(
        "BROKER_NOT_AVAILABLE",
        `broker ${id} is not in the cluster metadata; known brokers: ${this.brokerIds.join(", ")}`,
      );
    return endpoint;
  }

  async #sendToAny<A extends Api>(
    api: A,
    request: (version: number) => Input<A["request"]>,
    options: SendOptions,
  ): Promise<VersionedResponse<A>> {
    // Discover the other brokers first, so that the client does not depend on a single bootstrap address.
    if (!this.#hasMetadata && (api as Api) !== metadataApi) await this.metadata([]);
    const { bootstrap, security } = this.#options;
    const canonical = security?.canonicalizesBootstrap === true ? await this.#canonicalBootstrap() : [];
    const endpoints = [[...this.#brokers.values()], canonical, bootstrap].flatMap((some) => this.#shuffled(some));
    if (this.#lastResponder !== undefined) endpoints.unshift(this.#lastResponder);
    let failure: unknown;
    let refusal: unknown;
    const attempts = new ConnectAttempts(this.host.timers, endpoints, {
      connect: (endpoint) => this.#connect(endpoint, options.channel ?? ""),
      aloneMs: this.#options.keepsBroker === true ? CONNECT_ALONE_MS : Infinity,
    });
    while (attempts.hasMore) {
      const { endpoint, connection } = await attempts.next();
      try {
        const response = await this.#sendOn(await connection, api, request, options);
        if (this.#options.keepsBroker === true) this.#lastResponder = endpoint;
        return response;
      } catch (error) {
        // The ticket or the certificate may be for the name that was given, which comes later.
        if (isSecurityError(error) && canonical.includes(endpoint)) refusal ??= error;
        else if (!this.isRetriable(error) && !isOtherClusterError(error)) throw refusal ?? error;
        // Another cluster's response says more than the silence of the other addresses.
        if (!isOtherClusterError(failure)) failure = error;
      }
    }
    throw refusal ?? failure;
  }

  /** As in Java, the names are looked up once. */
  #canonicalBootstrap(): Promise<Address[]> {
    const addressesOf = async ({ host, port }: Address): Promise<Address[]> =>
      (await this.host.kerberos.canonicalNames(host)).map((name) => ({ host: name, port }));
    this.#canonical ??= Promise.all(this.#options.bootstrap.map(addressesOf)).then((lists) => lists.flat());
    return this.#canonical;
  }

  async #exchange<A extends Api>(
    endpoint: Address,
    api: A,
    request: (version: number) => Input<A["request"]>,
    options: SendOptions,
  ): Promise<VersionedResponse<A>> {
    return this.#sendOn(await this.#connect(endpoint, options.channel ?? ""), api, request, options);
  }

  #sendOn<A extends Api>(
    connection: NegotiatedConnection,
    api: A,
    request: (version: number) => Input<A["request"]>,
    options: SendOptions,
  ): Promise<VersionedResponse<A>> {
    return connection.send(api, request, {
      versions: options.versions,
      timeoutMs: options.timeoutMs ?? this.#options.requestTimeoutMs,
    });
  }

  /** Reuses an open or pending connection, or opens a new one. */
  async #connect(endpoint: Address, channel: string): Promise<NegotiatedConnection> {
    if (this.#closed) throw closedError();
    const name = `${formatAddress(endpoint)} ${channel}`;
    for (let existing = this.#connections.get(name); existing !== undefined; existing = this.#connections.get(name)) {
      const connection = await this.#orClosed(existing);
      if (!connection.closed) return connection;
      if (this.#connections.get(name) === existing) this.#connections.delete(name);
    }
    const { clientId, requestTimeoutMs, security, poolResponses = false } = this.#options;
    // A broker that hangs accepts the connection, and would delay close() until the handshake timed out.
    let abortHandshake: (() => void) | undefined;
    const opening = NegotiatedConnection.connect(this.host, {
      host: endpoint.host,
      port: endpoint.port,
      clientId,
      security,
      poolResponses,
      connectTimeoutMs: requestTimeoutMs,
      requestTimeoutMs,
      onHandshake: (abort) => (this.#closed ? abort() : (abortHandshake = abort)),
      onReceived: (bytes) => (this.#receivedBytes += bytes),
    });
    this.#connections.set(name, opening);
    try {
      return await this.#orClosed(opening);
    } catch (error) {
      if (this.#connections.get(name) === opening) this.#connections.delete(name);
      this.#unreachable.add(formatAddress(endpoint));
      if (this.#closed) abortHandshake?.();
      throw error;
    }
  }

  /** Settles like `promise`, but rejects if the client is closed first. */
  #orClosed<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject);
      promise.then(resolve, reject).finally(() => this.#waiting.delete(reject));
    });
  }

  async #controller(): Promise<number> {
    if (this.#controllerId < 0) await this.metadata([]);
    if (this.#controllerId < 0)
      throw new OperationalError("BROKER_NOT_AVAILABLE", "the cluster has no active controller; try again");
    return this.#controllerId;
  }

  async #leaderOf(at: TopicPartition): Promise<KnownPartition> {
    const known = this.partition(at);
    if (known !== undefined && known.leader >= 0 && !this.#staleTopics.has(at.topic)) return known;
    const { topics } = await this.metadata([at.topic]);
    this.#staleTopics.delete(at.topic);
    const now = this.partition(at);
    if (now !== undefined && now.leader >= 0) return now;
    throw brokerError(
      `failed to find the leader of ${at.topic}-${at.partition}`,
      now === undefined ? topics[0]?.errorCode || ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.LEADER_NOT_AVAILABLE,
    );
  }

  #updateCache({ brokers, controllerId, topics }: ClusterMetadata): void {
    this.#hasMetadata = true;
    this.#unreachable.clear();
    this.#brokers.clear();
    for (const { nodeId, host, port } of brokers) this.#brokers.set(nodeId, { host, port });
    this.#controllerId = controllerId;
    for (const { name, topicId, errorCode: error, partitions } of topics) {
      if (name === null) continue;
      if (error === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.#topics.delete(name);
      if (error !== ErrorCode.NONE) continue;
      const before = this.#topics.get(name);
      // A recreated topic's leader epochs start over.
      const known =
        before !== undefined && (before.id === topicId || topicId === ZERO_UUID) ? before.partitions : undefined;
      const reported = partitions.map(
        ({
          partitionIndex,
          leaderId: leader,
          leaderEpoch,
          replicaNodes: replicas,
          isrNodes: isr,
        }): readonly [number, KnownPartition] => {
          const last = known?.get(partitionIndex);
          return [
            partitionIndex,
            last !== undefined && last.leaderEpoch > leaderEpoch ? last : { leader, leaderEpoch, replicas, isr },
          ];
        },
      );
      this.#topics.set(name, { id: topicId, partitions: new Map(reported) });
    }
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const rest = [...items];
    const shuffled: T[] = [];
    while (rest.length > 0)
      pushAll(shuffled, rest.splice(rest.length === 1 ? 0 : this.#options.random.below(rest.length), 1));
    return shuffled;
  }
}

function requirePinnedIds(pins: Map<string, string>, topics: ClusterMetadata["topics"]): void {
  for (const { name, topicId, errorCode: code } of topics) {
    if (name === null || code !== ErrorCode.NONE || topicId === ZERO_UUID) continue;
    if ((pins.get(name) ?? topicId) !== topicId)
      throw new OperationalError(
        "ERR_TOPIC_RECREATED",
        `topic ${name} was deleted and created again while it was read. The records so far are from the deleted one`,
      );
    pins.set(name, topicId);
  }
}

/** The first Metadata version in which a null topic list means all topics. */
const NULL_IS_ALL = 1;
/** The first FindCoordinator version that takes a list of keys. */
const BATCHED = 4;
/** FindCoordinator's key types. */
const GROUP_KEY = 0;
const TRANSACTION_KEY = 1;

/** Converts a protocol error code into an error whose `code` is the error code's name. */
export function brokerError(what: string, code: number, message?: string | null): OperationalError {
  return new OperationalError(
    errorName(code),
    `${what}: the broker returned ${errorName(code)}` +
      (message === undefined || message === null || message === "" ? "" : ` (${message})`),
  );
}

/** For `RetryPolicy.again`: the error of the first code that is retried, or false. */
export function retryCause(
  what: string,
  codes: readonly number[],
  isRetried: (code: number) => boolean,
): Error | false {
  const code = codes.find(isRetried);
  return code !== undefined && brokerError(what, code);
}

function describeKey(key: CoordinatorKey): string {
  return typeof key === "string" ? `group ${key}` : `transactional ID ${key.transactionalId}`;
}

function closedError(): OperationalError {
  return new OperationalError("ECONNABORTED", "the client was closed locally");
}
