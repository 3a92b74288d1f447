import type { Decoded, Input } from "../../src/codec/schema.ts";
import { readFetched } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { AcknowledgeType, ShareSessionEpoch } from "../../src/kafka/protocol/messages/share-fetch.ts";
import { orUndefined, type ClusterClient } from "../kafka/client.ts";
import { byTopic, keyOf, type OwnedPartition } from "../kafka/consumer-protocol-member.ts";
import { identityOf } from "../kafka/producers.ts";
import { Violation } from "../zookeeper/violation.ts";

export interface Delivery extends OwnedPartition {
  readonly offset: number;
  readonly count: number;
  /** Undefined if the offset has no record, or a transaction's marker. */
  readonly value: string | undefined;
}

export interface Acknowledgement extends OwnedPartition {
  readonly offset: number;
  readonly type: number;
}

export type FetchResponse = Decoded<typeof apis.shareFetch.response>;
type FetchRequest = Input<typeof apis.shareFetch.request>;
export type FetchLimits = Partial<Pick<FetchRequest, "maxWaitMs" | "maxBytes" | "maxRecords" | "shareAcquireMode">>;

const VERSION = 2;
const LIMITS = { maxWaitMs: 300, minBytes: 1, maxBytes: 1_000_000, maxRecords: 500, batchSize: 500 };
/** Longer than a broker waits for a state write. */
const TIMEOUT_MS = 8000;

/** One member's share session with one broker, whether or not that broker leads. It never repeats a request. */
export class WireSession {
  readonly #client: ClusterClient;
  readonly #broker: number;
  readonly #member: { readonly groupId: string; readonly memberId: string };
  #epoch: number = ShareSessionEpoch.open;
  #partitions: readonly OwnedPartition[] = [];

  constructor(client: ClusterClient, broker: number, groupId: string, memberId: string) {
    this.#client = client;
    this.#broker = broker;
    this.#member = { groupId, memberId };
  }

  get #isOpen(): boolean {
    return this.#epoch !== ShareSessionEpoch.open;
  }

  /** A failure delivers nothing. If the session has to be opened first, the acknowledgements are dropped. */
  async fetch(
    partitions: readonly OwnedPartition[],
    limits: FetchLimits = {},
    acknowledgements: readonly Acknowledgement[] = [],
  ): Promise<Delivery[]> {
    const known = this.#isOpen ? this.#partitions : [];
    const forgotten = byTopic(without(known, partitions));
    this.#partitions = partitions;
    const request = {
      ...this.#member,
      ...LIMITS,
      ...limits,
      shareSessionEpoch: this.#epoch,
      topics: topicsOf(without(partitions, known), this.#isOpen ? acknowledgements : []),
      forgottenTopicsData: forgotten,
    };
    const response = await orUndefined(this.#client.send(this.#broker, apis.shareFetch, VERSION, request, TIMEOUT_MS));
    this.#advance(response?.errorCode);
    return response === undefined ? [] : deliveriesOf(response);
  }

  /** Resolves with the first error code, or with undefined if there was no session or no response. */
  async acknowledge(
    acknowledgements: readonly Acknowledgement[],
    { closes = false } = {},
  ): Promise<number | undefined> {
    if (!this.#isOpen) return undefined;
    const request = {
      ...this.#member,
      shareSessionEpoch: closes ? ShareSessionEpoch.close : this.#epoch,
      isRenewAck: acknowledgements.some(({ type }) => type === AcknowledgeType.renew),
      topics: topicsOf([], acknowledgements),
    };
    const response = await orUndefined(
      this.#client.send(this.#broker, apis.shareAcknowledge, VERSION, request, TIMEOUT_MS),
    );
    this.#advance(closes ? undefined : response?.errorCode);
    const codes = response?.responses.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
    return codes?.find((code) => code !== ErrorCode.NONE) ?? response?.errorCode;
  }

  #advance(code: number | undefined): void {
    this.#epoch = code === ErrorCode.NONE ? this.#epoch + 1 : ShareSessionEpoch.open;
  }
}

/** One for each acquired offset. */
export function deliveriesOf({ responses }: FetchResponse): Delivery[] {
  const deliveries: Delivery[] = [];
  for (const { topicId, partitions } of responses) {
    for (const { partitionIndex: partition, records: chunks, acquiredRecords } of partitions) {
      const bytes = Buffer.concat(chunks);
      const { records, problem } = readFetched({ topic: topicId, partition, bytes, from: 0, aborted: undefined });
      if (problem !== undefined) throw new Violation("workers get intact batches", problem);
      const values = new Map(records.map(({ offset, value }) => [offset, identityOf(value ?? Buffer.alloc(0))]));
      for (const { firstOffset, lastOffset, deliveryCount: count } of acquiredRecords)
        for (let offset: number = firstOffset; offset <= lastOffset; offset++)
          deliveries.push({ topicId, partition, offset, count, value: values.get(offset) });
    }
  }
  return deliveries;
}

export function acknowledgementsOf(
  deliveries: readonly Delivery[],
  typeOf: (value: string) => keyof typeof AcknowledgeType,
): Acknowledgement[] {
  return deliveries.map((one) => ({
    ...one,
    type: AcknowledgeType[one.value === undefined ? "gap" : typeOf(one.value)],
  }));
}

function without(partitions: readonly OwnedPartition[], others: readonly OwnedPartition[]): OwnedPartition[] {
  const keys = new Set(others.map(keyOf));
  return partitions.filter((one) => !keys.has(keyOf(one)));
}

function topicsOf(
  added: readonly OwnedPartition[],
  acknowledgements: readonly Acknowledgement[],
): FetchRequest["topics"] {
  return byTopic([...added, ...acknowledgements]).map(({ topicId, partitions }) => ({
    topicId,
    partitions: Array.from(new Set(partitions), (partitionIndex) => ({
      partitionIndex,
      acknowledgementBatches: batchesOf(
        acknowledgements.filter((one) => one.topicId === topicId && one.partition === partitionIndex),
      ),
    })),
  }));
}

interface Batch {
  readonly firstOffset: number;
  lastOffset: number;
  readonly acknowledgeTypes: number[];
}

function batchesOf(acknowledgements: readonly Acknowledgement[]): Batch[] {
  const batches: Batch[] = [];
  for (const { offset, type } of acknowledgements.toSorted((a, b) => a.offset - b.offset)) {
    const last = batches.at(-1);
    if (last?.lastOffset === offset - 1) {
      last.lastOffset = offset;
      last.acknowledgeTypes.push(type);
    } else batches.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] });
  }
  for (const { acknowledgeTypes: types } of batches) if (new Set(types).size === 1) types.length = 1;
  return batches;
}
