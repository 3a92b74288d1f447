import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Clock, Timers } from "../../../host/clock.ts";
import type { StateLimit } from "../../../host/state-limits.ts";
import { must } from "../../../lib/assert.ts";
import { andThen, type Eventually } from "../../../lib/async/eventually.ts";
import { produceRules } from "../../log/log-config.ts";
import { RETAINED_BATCHES } from "../../log/producers/producer-entry.ts";
import { ParallelValidation, type ProducedBatch } from "../../log/work/parallel-validation.ts";
import type { RecordWork } from "../../log/work/record-work.ts";
import { onCluster, onTopic, onTransactionalId, type Action } from "../../network/authorizer.ts";
import {
  closeConnection,
  eachItem,
  noResponse,
  route,
  type Reply,
  type RequestContext,
  type Route,
} from "../../network/request.ts";
import { PRODUCER_ENTRY_BYTES } from "../../log/producers/producer-entry.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import { produce, type produceResponse } from "../../protocol/messages/produce.ts";
import {
  BATCH_HEADER_BYTES,
  batchBaseSequence,
  batchIsTransactional,
  batchMagic,
  batchProducerEpoch,
  batchProducerId,
  NO_PRODUCER_ID,
} from "../../records/batch.ts";
import { checkProduceFormat, type Validated } from "../../records/validate.ts";
import type { Partition } from "../../replication/partition.ts";
import {
  failedProduce,
  Produces,
  type InSyncMin,
  type Produced,
  type ProduceOptions,
} from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { appendCopies, isCopy, replyToCopies } from "../producers/copied-produce.ts";
import type { PartitionVerifier, TransactionOwner } from "../producers/partition-verifier.ts";
import type { RefusedWrites } from "../producers/refused-writes.ts";
import { TransactionalProduce } from "../producers/transactional-produce.ts";

export interface ProduceServices {
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
  readonly inSyncMin: InSyncMin;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly work: RecordWork;
  readonly producerLimit: StateLimit;
  readonly parallel: ParallelValidation;
  readonly verifier: Pick<PartitionVerifier, "verify" | "keepsOrder">;
  readonly refusedWrites: Pick<RefusedWrites, "report">;
  readonly leadership: { readonly isIsolated: boolean };
}

type PartitionResponse = Input<typeof produceResponse>["responses"][number]["partitionResponses"][number];

/**
 * The client id of Apache's tools, the only one that may write to internal topics.
 * Source: AdminUtils.AdminClientId.
 */
const ADMIN_CLIENT = "__admin_client";

type Request = Decoded<typeof produce.request>;

/** From this version on a request holds one v2 batch per partition; before, any number of messages in any format. */
const BATCHES_FROM = 3;

/** An estimate for writing and replicating what a partition has received in one turn. */
const LATER_WORK_MS = 0.05;
/** The cost of a partition, without its records: RecordWork paces those. */
const PARTITION_ITEMS = 0.25;

export const produceRequirement = eachItem(produce, {
  items: "topicData",
  results: "responses",
  actionOf: ({ name }) => onTopic("Write", name),
  whole: (request) => (isCopy(request) ? [onCluster("ClusterAction")] : producerActions(request)),
});

/**
 * Produce, versions 0 to 11. From version 3 on a connection's requests are pipelined
 * (docs/internals/pipelined-produce.md). Its batches are appended one at a time, in the order of arrival: normally before
 * the handler returns, but when one has to wait for its validation on a thread or for the verification of its
 * transaction, all later ones wait behind it.
 * Source: KafkaApis.handleProduceRequest, ReplicaManager.appendRecords.
 */
export function produceRoute(services: ProduceServices): Route {
  /** For each connection with batches that wait, a promise that resolves when the last of them has been appended. */
  const backlogs = new Map<string, Promise<void>>();
  const noteBacklog = (connectionId: string, waiting: Promise<unknown>): void => {
    const forget = (): void => {
      if (backlogs.get(connectionId) === backlog) backlogs.delete(connectionId);
    };
    const backlog = waiting.then(forget, forget);
    backlogs.set(connectionId, backlog);
  };
  return route(
    produce,
    produceRequirement,
    (request, context) => {
      const { connectionId } = context;
      const earlier = backlogs.size === 0 ? undefined : backlogs.get(connectionId);
      if (isCopy(request)) {
        const appending = appendCopies(services, request, context, earlier);
        noteBacklog(connectionId, appending);
        return appending.then((appended) => replyToCopies(appended, context));
      }
      const refusesReplicated = services.leadership.isIsolated;
      // After an error, the client might ask this broker for the leader again. After a disconnect it asks another.
      if (refusesReplicated && needsFollowers(request, services)) return closeConnection;
      for (const { partitionData } of request.topicData) context.pace.countWork(partitionData.length);
      const appends = new Appends(services, request, context);
      const turn = appends.validateAhead()?.then(() => earlier) ?? earlier;
      const waiting = turn === undefined ? appends.run() : turn.then(() => appends.run());
      if (waiting === undefined) return appends.reply();
      noteBacklog(connectionId, waiting);
      return waiting.then(() => appends.reply());
    },
    // The log's tail retains the appended bytes until they are written, so the frame can be released.
    {
      pipelinedFrom: BATCHES_FROM,
      retryWindowOf,
      isOneWay: ({ acks }) => acks === 0,
      bulkKind: "produce",
      releasesFrame: true,
    },
  );
}

function needsFollowers({ acks, topicData }: Request, { metadata }: ProduceServices): boolean {
  const isReplicated = (topic: string, index: number): boolean =>
    (metadata.partition(topic, index)?.isr.length ?? 0) > 1;
  return (
    acks === -1 &&
    topicData.some(({ name, partitionData }) => partitionData.some(({ index }) => isReplicated(name, index)))
  );
}

/** Some idempotent producers have more requests in flight than a partition remembers batches. */
function retryWindowOf({ acks, topicData }: Request): number {
  const batch = topicData[0]?.partitionData[0]?.records?.[0] ?? NO_BATCH;
  return acks !== 0 && hasBatchHeader(batch) && batchProducerId(batch, 0) !== NO_PRODUCER_ID
    ? RETAINED_BATCHES
    : Infinity;
}

function hasBatchHeader(records: Buffer): boolean {
  return records.length >= BATCH_HEADER_BYTES && batchMagic(records, 0) >= 2;
}

interface Target {
  readonly topic: string;
  readonly index: number;
  readonly records: Buffer | null;
  readonly isRepeated: boolean;
  /** Those of its topic. */
  readonly responses: PartitionResponse[];
}

/** The appends of one request. */
class Appends {
  readonly #services: ProduceServices;
  readonly #request: Request;
  readonly #context: RequestContext;
  readonly #targets: readonly Target[];
  readonly #responses: { readonly name: string; readonly partitionResponses: PartitionResponse[] }[] = [];
  /** Has one for each target that has been handled. */
  readonly #produces: Produces;
  /** Undefined if the request has no transactional batch. */
  readonly #transaction: TransactionalProduce | undefined;
  #validatedAhead: Map<Buffer, Validated> | undefined;

  constructor(services: ProduceServices, request: Request, context: RequestContext) {
    this.#services = services;
    this.#request = request;
    this.#context = context;
    const targets: Target[] = [];
    for (const { name, partitionData } of request.topicData) {
      const responses: PartitionResponse[] = [];
      this.#responses.push({ name, partitionResponses: responses });
      for (const data of partitionData)
        targets.push({
          topic: name,
          index: data.index,
          records: data.records?.[0] ?? null,
          isRepeated: context.repeated?.has(data) === true,
          responses,
        });
    }
    this.#targets = targets;
    const acks = request.acks as ProduceOptions["acks"];
    const options = { acks, timeoutMs: request.timeoutMs, origin: "client", gathers: true } as const;
    this.#produces = new Produces(options, services.inSyncMin, services.timers);
    this.#transaction = TransactionalProduce.of(services, request.transactionalId, context.apiVersion, targets);
  }

  /** Returns undefined if no batch is worth validating before its turn. */
  validateAhead(): Promise<void> | undefined {
    const batches: ProducedBatch[] = [];
    for (const target of this.#targets) {
      const { records } = target;
      if (records === null || !ParallelValidation.suits(records)) continue;
      const partition = this.#partitionOf(target);
      if ("error" in partition || !partition.isLeader) continue;
      batches.push({ records, rules: produceRules(partition.log.config, "client") });
    }
    if (batches.length === 0) return undefined;
    return this.#services.parallel.start(batches)?.then((results) => void (this.#validatedAhead = results));
  }

  /** Appends every batch. Returns undefined if that is already done, without waiting. */
  run(): Promise<void> | undefined {
    const waiting = this.#advance();
    return waiting === undefined ? undefined : this.#finish(waiting);
  }

  /** Call when the batches are appended. Waits until `acks` is satisfied for every partition. */
  reply(): Eventually<Reply<typeof produce>> {
    return andThen(this.#produces.finish(), (results) => this.#describeFrom(0, results));
  }

  #describeFrom(first: number, results: readonly Produced[]): Eventually<Reply<typeof produce>> {
    const { pace } = this.#context;
    for (let at = first; at < results.length; at++) {
      if (pace.spend(PARTITION_ITEMS)) return pace.pause().then(this.#describeFrom.bind(this, at, results));
      const { index, responses } = must(this.#targets[at], "the target of an append");
      responses.push(describe(index, must(results[at], "the result of an append")));
    }
    const responses = this.#responses;
    if (this.#request.acks !== 0) return { responses };
    if (responses.every((topic) => topic.partitionResponses.every(({ errorCode }) => errorCode === ErrorCode.NONE)))
      return noResponse;
    this.#services.refusedWrites.report({ responses }, this.#context);
    // With acks=0 there is no response, so closing the connection is the only way to report an error. The promise delays
    // that until the requests that arrived with this one are appended, which the producer would not send again.
    return Promise.resolve(closeConnection);
  }

  async #finish(first: Promise<void>): Promise<void> {
    for (let waiting: Promise<void> | undefined = first; waiting !== undefined; waiting = this.#advance())
      await waiting;
  }

  /** Appends batches until one has to wait, and returns the promise of that one's append. */
  #advance(): Promise<void> | undefined {
    for (;;) {
      const target = this.#targets[this.#produces.count];
      if (target === undefined) return undefined;
      const { pace } = this.#context;
      if (pace.spend(PARTITION_ITEMS)) return pace.pause();
      const partition = this.#partitionOf(target);
      if ("error" in partition) {
        this.#produces.addResult(partition);
        continue;
      }
      pace.causesLaterWork(partition, LATER_WORK_MS);
      const { work, clock } = this.#services;
      const records = target.records ?? NO_BATCH;
      // A follower refuses the append whatever the records are.
      const validated = partition.isLeader
        ? (this.#validatedAhead?.get(records) ??
          work.run("produce", { records, rules: produceRules(partition.log.config, "client"), wallMs: clock.wallMs() }))
        : undefined;
      if (validated instanceof Promise)
        return validated.then((result) => this.#verifyAndAppend(partition, records, result));
      const verifying = this.#verifyAndAppend(partition, records, validated);
      if (verifying !== undefined) return verifying;
    }
  }

  /** Returns the failure instead if the batch is refused without looking at its records. */
  #partitionOf({ topic, index, records, isRepeated }: Target): Partition | Produced {
    const { metadata, replicas } = this.#services;
    const { acks } = this.#request;
    if (this.#transaction?.failure !== undefined) return this.#transaction.failure;
    if (metadata.partition(topic, index) === undefined) return failedProduce(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    if (isRepeated) return failedProduce(ErrorCode.INVALID_REQUEST, "The request names the partition more than once.");
    if (records === null)
      return failedProduce(ErrorCode.INVALID_RECORD, "The request holds no records for the partition.");
    const malformed = checkProduceFormat(records, this.#context.apiVersion);
    if (malformed !== undefined) return failedProduce(malformed.error, malformed.message);
    if (acks !== 0 && acks !== 1 && acks !== -1) return failedProduce(ErrorCode.INVALID_REQUIRED_ACKS);
    if (isInternalTopic(topic) && this.#context.clientId !== ADMIN_CLIENT)
      return failedProduce(ErrorCode.INVALID_TOPIC_EXCEPTION, `${topic} is an internal topic.`);
    const found = replicas.find(topic, index);
    return typeof found === "number" ? failedProduce(found) : found;
  }

  #verifyAndAppend(partition: Partition, records: Buffer, validated: Validated | undefined): Promise<void> | undefined {
    const verifying = validated?.kind === "batch" ? this.#transaction?.verify(partition, records) : undefined;
    if (verifying !== undefined) return verifying.then(() => this.#append(partition, records, validated));
    this.#append(partition, records, validated);
    return undefined;
  }

  /**
   * InitProducerId holds new producers back first, but they may get their id from a broker that has room. The error is
   * final, because a later batch could overtake one that is retried.
   */
  #refuseProducer({ log, topic, partition }: Partition, records: Buffer): Produced | undefined {
    const producerId = hasBatchHeader(records) ? batchProducerId(records, 0) : NO_PRODUCER_ID;
    if (producerId <= NO_PRODUCER_ID || log.producers.has(producerId)) return undefined;
    const { producerLimit, replicas } = this.#services;
    const exists = (): boolean => {
      const found = replicas.find(topic, partition);
      return typeof found !== "number" && found.log.producers.has(producerId);
    };
    const entry = { key: `${log.name} ${producerId}`, bytes: PRODUCER_ENTRY_BYTES, exists };
    const continuesAfterExpiry = batchBaseSequence(records, 0) > 0;
    return producerLimit.admits(this.#context, continuesAfterExpiry ? "ongoing" : "more", entry)
      ? undefined
      : failedProduce(ErrorCode.POLICY_VIOLATION, producerLimit.refusal);
  }

  #append(partition: Partition, records: Buffer, validated: Validated | undefined): void {
    const refusal =
      validated?.kind === "batch"
        ? (this.#transaction?.refusalOf(partition, records) ?? this.#refuseProducer(partition, records))
        : undefined;
    if (refusal === undefined) this.#produces.add(partition, records, validated);
    else this.#produces.addResult(refusal);
  }
}

const NO_BATCH = Buffer.alloc(0);

function describe(index: number, produced: Produced): PartitionResponse {
  return {
    index,
    errorCode: produced.error,
    baseOffset: produced.baseOffset,
    logAppendTimeMs: produced.logAppendTime,
    logStartOffset: produced.logStartOffset,
    recordErrors: produced.recordErrors.map((error) => ({
      batchIndex: error.batchIndex,
      batchIndexErrorMessage: error.message,
    })),
    errorMessage: produced.message,
  };
}

/** As in Kafka, the first batch of each partition decides whether the request is transactional. */
function producerActions({ transactionalId, topicData }: Request): Action[] {
  for (const { partitionData } of topicData) {
    for (const { records } of partitionData) {
      const batch = records?.[0] ?? NO_BATCH;
      if (!hasBatchHeader(batch)) continue;
      if (batchIsTransactional(batch, 0)) return [onTransactionalId("Write", transactionalId ?? "")];
    }
  }
  return [];
}

/** Undefined unless `producerActions` requires the right to write to the request's transactional id. */
export function transactionalProducerOf({ transactionalId, topicData }: Request): TransactionOwner | undefined {
  if (transactionalId === null) return undefined;
  for (const { partitionData } of topicData) {
    for (const { records } of partitionData) {
      const batch = records?.[0] ?? NO_BATCH;
      if (hasBatchHeader(batch) && batchIsTransactional(batch, 0))
        return { transactionalId, producerId: batchProducerId(batch, 0), producerEpoch: batchProducerEpoch(batch, 0) };
    }
  }
  return undefined;
}
