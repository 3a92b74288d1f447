import type { Decoded, Input } from "../../../src/codec/schema.ts";
import { readFetched } from "../../../src/kafka/client/fetch/fetched-batches.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { errorName } from "../../../src/kafka/protocol/error-codes.ts";
import { inclusiveRange, outcome, sortedList, type Conversation } from "./conversation.ts";
import { Group, type Configs } from "./group.ts";
import { Topic } from "./topic.ts";

export type FetchFields = Partial<Input<typeof apis.shareFetch.request>>;
type AcknowledgeFields = Partial<Input<typeof apis.shareAcknowledge.request>>;
type FetchedPartition = Decoded<typeof apis.shareFetch.response>["responses"][number]["partitions"][number];

export type Acknowledgement = readonly [firstOffset: number, lastOffset: number, ...types: number[]];

export interface Delivery {
  readonly offset: number;
  readonly count: number;
  /** False for a transaction's marker. */
  readonly hasRecord: boolean;
}

/** A fetch waits long by default. This is for one that should find nothing. */
export const BRIEFLY = { maxWaitMs: 100 };
/** The fields of a fetch that only acknowledges. */
export const NO_RECORDS = { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0 };

/** One member's share session, by default for partition 0. */
export class Session {
  readonly #talk: Conversation;
  readonly #topic: Topic;
  readonly memberId: string;
  version = 2;
  epoch = 0;
  /** What the last fetch acquired. */
  delivered: Delivery[] = [];

  constructor(talk: Conversation, topic: Topic, memberId: string) {
    this.#talk = talk;
    this.#topic = topic;
    this.memberId = memberId;
  }

  topics(acknowledgements: readonly Acknowledgement[], partitionIndex = 0, topicId = this.#topic.id) {
    const acknowledgementBatches = acknowledgements.map(([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
      firstOffset,
      lastOffset,
      acknowledgeTypes,
    }));
    return [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }];
  }

  async fetch(fields: FetchFields = {}, acknowledgements: readonly Acknowledgement[] = []): Promise<string> {
    const limits = { maxWaitMs: 10_000, minBytes: 1, maxBytes: 1_000_000, maxRecords: 500, batchSize: 500 };
    const request = { ...this.#common(acknowledgements), ...limits, forgottenTopicsData: [], ...fields };
    const response = await this.#talk.send(apis.shareFetch, this.version, request, this.memberId);
    if (response.errorCode === 0) this.epoch = request.shareSessionEpoch + 1;
    const partitions = response.responses.flatMap((topic) => topic.partitions);
    this.delivered = partitions.flatMap(deliveries);
    const rows = partitions.flatMap((partition) => {
      const facts = joinedRanges(partition).map(
        (range) => `${range.firstOffset}-${range.lastOffset} #${range.deliveryCount}`,
      );
      if (facts.length > 0) facts.push(`locked ${response.acquisitionLockTimeoutMs} ms`);
      for (const { offset, hasRecord } of deliveries(partition)) if (!hasRecord) facts.push(`no record at ${offset}`);
      if (partition.errorCode !== 0) facts.push(outcome(partition));
      if (acknowledgements.length > 0 || partition.acknowledgeErrorCode !== 0)
        facts.push(`acknowledged with ${errorName(partition.acknowledgeErrorCode)}`);
      return facts.length === 0 ? [] : [`${partition.partitionIndex}: ${facts.join(", ")}`];
    });
    return outcome(response, sortedList(rows));
  }

  async acknowledge(acknowledgements: readonly Acknowledgement[], fields: AcknowledgeFields = {}): Promise<string> {
    const request = { ...this.#common(acknowledgements), ...fields };
    const response = await this.#talk.send(apis.shareAcknowledge, this.version, request, this.memberId);
    if (response.errorCode === 0) this.epoch = request.shareSessionEpoch + 1;
    const rows = response.responses.flatMap((topic) =>
      topic.partitions.map((row) => `${row.partitionIndex}: ${outcome(row)}`),
    );
    const lock = fields.isRenewAck === true ? ` locked ${response.acquisitionLockTimeoutMs} ms` : "";
    return outcome(response, sortedList(rows) + lock);
  }

  close(): Promise<string> {
    return this.acknowledge([], { shareSessionEpoch: -1, topics: [] });
  }

  disconnect(): void {
    this.#talk.disconnect(this.memberId);
    this.epoch = 0;
  }

  #common(acknowledgements: readonly Acknowledgement[]) {
    return {
      groupId: this.#talk.name,
      memberId: this.memberId,
      shareSessionEpoch: this.epoch,
      topics: this.topics(acknowledgements),
    };
  }
}

function joinedRanges({ acquiredRecords }: FetchedPartition) {
  const joined: { firstOffset: number; lastOffset: number; deliveryCount: number }[] = [];
  for (const range of acquiredRecords) {
    const previous = joined.at(-1);
    const continues = previous?.lastOffset === range.firstOffset - 1 && previous.deliveryCount === range.deliveryCount;
    if (continues) previous.lastOffset = range.lastOffset;
    else joined.push({ ...range });
  }
  return joined;
}

function deliveries({ records, acquiredRecords }: FetchedPartition): Delivery[] {
  const read = readFetched({ topic: "", partition: 0, bytes: Buffer.concat(records), from: 0, aborted: undefined });
  const present = new Set(read.records.map(({ offset }) => offset));
  return acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
    inclusiveRange(firstOffset, lastOffset).map((offset) => ({
      offset,
      count: deliveryCount,
      hasRecord: present.has(offset),
    })),
  );
}

/** An empty topic, and a group that reads it from the start. The members a and b have yet to open their sessions. */
export async function openQueue(talk: Conversation, configs: Configs = {}, partitions = 1) {
  const group = await Group.prepare(talk, { "share.auto.offset.reset": "earliest", ...configs });
  const topic = await Topic.create(talk, partitions);
  for (const memberId of ["a", "b"]) await group.join(memberId, [topic.name]);
  await group.untilAssigned([topic]);
  return { group, topic, a: new Session(talk, topic, "a"), b: new Session(talk, topic, "b") };
}
