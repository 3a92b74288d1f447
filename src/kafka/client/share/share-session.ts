import { errorCode as codeOf, isError, isOperational, OperationalError, settled, toError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import {
  AcquireMode,
  nextShareSessionEpoch,
  shareAcknowledge,
  shareFetch,
  ShareSessionEpoch,
} from "../../protocol/messages/share-fetch.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { perTopic } from "../group-offsets.ts";
import { brokerError, type KafkaClient } from "../kafka-client.ts";
import {
  acknowledgementBatches,
  type Acknowledgement,
  type AcknowledgementBatch,
  type AcquiredBytes,
  type OffsetSpan,
} from "./share-records.ts";

export interface AssignedPartition extends TopicPartition {
  readonly topicId: string;
}

export interface AcknowledgeOutcome extends TopicPartition {
  readonly acknowledgements: readonly Acknowledgement[];
  /** Undefined if the broker confirmed them. Otherwise they may or may not have taken effect. */
  readonly error: Error | undefined;
}

export interface ShareSessionOptions {
  readonly groupId: string;
  readonly memberId: string;
  readonly leader: number;
  readonly requestTimeoutMs: number;
  readonly onAcknowledged: ((outcome: AcknowledgeOutcome) => void) | undefined;
}

export interface ShareFetchLimits {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly maxRecords: number;
  readonly acquireMode: keyof typeof AcquireMode;
}

export interface ShareFetched {
  readonly partitions: readonly { readonly at: AssignedPartition; readonly fetched: AcquiredBytes }[];
  readonly errors: readonly Error[];
  readonly lockDurationMs: number;
  /** If this is above 0, a quota may have held records back, and it delays the next request for this long. */
  readonly throttleTimeMs: number;
}

/** What is still to be sent for one partition. */
interface Unsent {
  readonly at: AssignedPartition;
  readonly byOffset: Map<number, Acknowledgement>;
  readonly gaps: OffsetSpan[];
}

interface WireOutcome {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** The first version that has renewals and acquire modes. */
const RENEW_FROM = 2;

/**
 * A member's share session at one leader. Its requests are numbered, so they go one at a time. A request that fails ends
 * the session, because the next number is then unknown. Its records can no longer be acknowledged after that.
 */
export class ShareSessionClient {
  readonly #client: KafkaClient;
  readonly #options: ShareSessionOptions;
  readonly #channel: string;
  #epoch: number = ShareSessionEpoch.open;
  #partitions: readonly AssignedPartition[] = [];
  #unsent = new Map<string, Unsent>();
  #lastRequest: Promise<unknown> | undefined;
  #endedBy: Error | undefined;

  constructor(client: KafkaClient, options: ShareSessionOptions) {
    this.#client = client;
    this.#options = options;
    this.#channel = `share ${options.memberId}`;
  }

  get hasEnded(): boolean {
    return this.#endedBy !== undefined;
  }

  get hasUnsent(): boolean {
    return this.#unsent.size > 0;
  }

  acknowledge(at: AssignedPartition, acknowledgement: Acknowledgement): void {
    this.#unsentOf(at).byOffset.set(acknowledgement.offset, acknowledgement);
  }

  acknowledgeGaps(at: AssignedPartition, gaps: readonly OffsetSpan[]): void {
    if (gaps.length > 0) pushAll(this.#unsentOf(at).gaps, gaps);
  }

  /** Also sends the acknowledgements so far. Rejects if the session has ended. */
  fetch(wanted: readonly AssignedPartition[], limits: ShareFetchLimits): Promise<ShareFetched> {
    return this.#inTurn(async (unsent) => {
      // A fetch cannot renew, and it reads from every partition that it names.
      const wantedKeys = new Set(wanted.map(keyOf));
      const fitsInFetch = [...unsent].every(([key, one]) => wantedKeys.has(key) && !hasRenewal(one));
      if (fitsInFetch) return this.#fetch(wanted, limits, unsent);
      await this.#acknowledge(unsent, this.#epoch);
      return this.#fetch(wanted, limits, new Map());
    });
  }

  async commit(): Promise<AcknowledgeOutcome[]> {
    return this.hasUnsent ? this.#inTurn((unsent) => this.#acknowledge(unsent, this.#epoch)) : [];
  }

  /** Like `commit`. The broker then releases the member's other records. */
  close(): Promise<AcknowledgeOutcome[]> {
    return this.#inTurn(async (unsent) => {
      const isOpen = this.#epoch !== ShareSessionEpoch.open;
      const outcomes = isOpen ? await this.#acknowledge(unsent, ShareSessionEpoch.close) : [];
      this.#endedBy ??= new OperationalError("ERR_CLOSED", "the share session is closed");
      return outcomes;
    });
  }

  #inTurn<T>(request: (unsent: ReadonlyMap<string, Unsent>) => Promise<T>): Promise<T> {
    const unsent = this.#unsent;
    this.#unsent = new Map();
    const result = settled(this.#lastRequest).then(() => request(unsent));
    this.#lastRequest = result;
    return result;
  }

  async #fetch(
    wanted: readonly AssignedPartition[],
    { acquireMode, ...limits }: ShareFetchLimits,
    unsent: ReadonlyMap<string, Unsent>,
  ): Promise<ShareFetched> {
    const { groupId, memberId, leader, requestTimeoutMs } = this.#options;
    const wantedKeys = new Set(wanted.map(keyOf));
    const forgotten = this.#partitions.filter((at) => !wantedKeys.has(keyOf(at)));
    this.#partitions = wanted;
    const response = await this.#exchange(() =>
      this.#client.send(
        leader,
        shareFetch,
        (version) => ({
          groupId,
          memberId,
          shareSessionEpoch: this.#epoch,
          ...limits,
          batchSize: limits.maxRecords,
          shareAcquireMode: version >= RENEW_FROM ? AcquireMode[acquireMode] : AcquireMode.batchOptimized,
          topics: perTopicId(wanted, (at) => wirePartition(at, unsent)),
          forgottenTopicsData: perTopicId(forgotten, ({ partition }) => partition),
        }),
        { channel: this.#channel, timeoutMs: limits.maxWaitMs + requestTimeoutMs },
      ),
    );
    if (isError(response)) {
      this.#report(unsent, () => response);
      throw response;
    }
    const results = resultsByKey(response.responses);
    this.#report(unsent, (at) => {
      const result = results.get(keyOf(at));
      return acknowledgeError(at, result?.acknowledgeErrorCode, result?.acknowledgeErrorMessage);
    });

    const partitions: ShareFetched["partitions"][number][] = [];
    const errors: Error[] = [];
    for (const at of wanted) {
      const result = results.get(keyOf(at));
      if (result === undefined) continue;
      const { topic, partition } = at;
      const { errorCode, errorMessage, records, acquiredRecords: acquired } = result;
      const bytes = Buffer.concat(records);
      const from = acquired[0]?.firstOffset;
      if (errorCode !== ErrorCode.NONE)
        errors.push(brokerError(`cannot read ${topic}-${partition}`, errorCode, errorMessage));
      else if (from !== undefined)
        partitions.push({ at, fetched: { topic, partition, bytes, from, aborted: undefined, acquired } });
    }
    return {
      partitions,
      errors,
      lockDurationMs: response.acquisitionLockTimeoutMs,
      throttleTimeMs: response.throttleTimeMs,
    };
  }

  async #acknowledge(unsent: ReadonlyMap<string, Unsent>, shareSessionEpoch: number): Promise<AcknowledgeOutcome[]> {
    const { groupId, memberId, leader, requestTimeoutMs } = this.#options;
    const isRenewAck = [...unsent.values()].some(hasRenewal);
    const partitions = [...unsent.values()].map(({ at }) => at);
    const topics = perTopicId(partitions, (at) => wirePartition(at, unsent));
    const response = await this.#exchange(() =>
      this.#client.send(
        leader,
        shareAcknowledge,
        () => ({ groupId, memberId, shareSessionEpoch, isRenewAck, topics }),
        {
          channel: this.#channel,
          timeoutMs: requestTimeoutMs,
          versions: isRenewAck ? { first: RENEW_FROM } : {},
        },
      ),
    );
    if (isError(response)) return this.#report(unsent, () => response);
    const results = resultsByKey(response.responses);
    return this.#report(unsent, (at) => {
      const result = results.get(keyOf(at));
      return acknowledgeError(at, result?.errorCode, result?.errorMessage);
    });
  }

  async #exchange<R extends WireOutcome>(send: () => Promise<{ readonly response: R }>): Promise<R | Error> {
    if (this.#endedBy !== undefined) return this.#endedBy;
    try {
      const { response } = await send();
      const { errorCode, errorMessage } = response;
      if (errorCode !== ErrorCode.NONE)
        throw brokerError(`the share session at broker ${this.#options.leader} failed`, errorCode, errorMessage);
      this.#epoch = nextShareSessionEpoch(this.#epoch);
      return response;
    } catch (error) {
      if (!isOperational(error)) throw error;
      const wasNotSent = codeOf(error) === "ERR_UNSUPPORTED_VERSION";
      if (!wasNotSent) this.#endedBy = toError(error);
      return toError(error);
    }
  }

  #report(
    unsent: ReadonlyMap<string, Unsent>,
    errorOf: (at: AssignedPartition) => Error | undefined,
  ): AcknowledgeOutcome[] {
    const outcomes = [...unsent.values()]
      .filter(({ byOffset }) => byOffset.size > 0)
      .map(({ at, byOffset }) => ({
        topic: at.topic,
        partition: at.partition,
        acknowledgements: [...byOffset.values()],
        error: errorOf(at),
      }));
    for (const outcome of outcomes) this.#options.onAcknowledged?.(outcome);
    return outcomes;
  }

  #unsentOf(at: AssignedPartition): Unsent {
    const key = keyOf(at);
    const unsent: Unsent = this.#unsent.get(key) ?? { at, byOffset: new Map(), gaps: [] };
    this.#unsent.set(key, unsent);
    return unsent;
  }
}

function keyOf({ topicId, partition }: Pick<AssignedPartition, "topicId" | "partition">): string {
  return `${topicId} ${partition}`;
}

function hasRenewal({ byOffset }: Unsent): boolean {
  return [...byOffset.values()].some(({ type }) => type === "renew");
}

function wirePartition(
  at: AssignedPartition,
  unsent: ReadonlyMap<string, Unsent>,
): { partitionIndex: number; acknowledgementBatches: AcknowledgementBatch[] } {
  const own = unsent.get(keyOf(at));
  const batches = own === undefined ? [] : acknowledgementBatches([...own.byOffset.values()], own.gaps);
  return { partitionIndex: at.partition, acknowledgementBatches: batches };
}

function perTopicId<T>(
  partitions: readonly AssignedPartition[],
  toValue: (at: AssignedPartition) => T,
): { topicId: string; partitions: T[] }[] {
  const byId = partitions.map((at) => ({ topic: at.topicId, partition: at.partition, value: toValue(at) }));
  return perTopic(byId, ({ value }) => value).map(({ name, partitions: values }) => ({
    topicId: name,
    partitions: values,
  }));
}

function resultsByKey<R extends { readonly partitionIndex: number }>(
  topics: readonly { readonly topicId: string; readonly partitions: readonly R[] }[],
): Map<string, R> {
  const results = new Map<string, R>();
  for (const { topicId, partitions } of topics)
    for (const result of partitions) results.set(keyOf({ topicId, partition: result.partitionIndex }), result);
  return results;
}

function acknowledgeError(at: TopicPartition, code: number | undefined, message?: string | null): Error | undefined {
  if (code === ErrorCode.NONE) return undefined;
  const what = `failed to acknowledge records of ${at.topic}-${at.partition}`;
  if (code === undefined) return new OperationalError("EPROTO", `${what}: the response omits the partition`);
  return brokerError(what, code, message);
}
