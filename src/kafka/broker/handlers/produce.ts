import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Timers } from "../../../host/clock.ts";
import { onCluster, onTopic, onTransactionalId, type Action } from "../../network/authorizer.ts";
import { closeConnection, noResponse, route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import { produce, type produceResponse } from "../../protocol/messages/produce.ts";
import {
  BATCH_HEADER_BYTES,
  batchIsTransactional,
  batchMagic,
  batchProducerId,
  NO_PRODUCER_ID,
  wholeBatchSize,
} from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../records/compression.ts";
import { upConvert } from "../../records/conversion.ts";
import { checkProduceFormat } from "../../records/validate.ts";
import type { Partition } from "../../replication/partition.ts";
import {
  failedProduce,
  produceTo,
  type InSyncMin,
  type Produced,
  type ProduceOptions,
} from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { Conversions } from "../fetch/conversions.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

export interface ProduceServices {
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
  readonly inSyncMin: InSyncMin;
  readonly timers: Timers;
  readonly conversions: Conversions;
}

type PartitionResponse = Input<typeof produceResponse>["responses"][number]["partitionResponses"][number];

/**
 * The client id of Apache's tools, the only one that may write to internal topics.
 * Source: AdminUtils.AdminClientId.
 */
const ADMIN_CLIENT = "__admin_client";

/** From this version on a request holds one v2 batch per partition; before, any number of messages in any format. */
const BATCHES_FROM = 3;

/**
 * Produce, versions 0 to 11. From version 3 on every append happens before the first await, so a connection's requests
 * can be pipelined (docs/design/pipelined-produce.md). Earlier versions may need up-conversion first, so the
 * connection's next request waits.
 * Not implemented: transactional batches, since there is no transaction coordinator.
 * Source: KafkaApis.handleProduceRequest, ReplicaManager.appendRecords.
 */
export function produceRoute(services: ProduceServices): Route {
  return route(
    produce,
    requiredActions,
    async (request, context) => {
      const pending = begin(services, request, context);
      const responses = await Promise.all(
        pending.map(async ({ name, partitions }) => ({
          name,
          partitionResponses: await Promise.all(
            partitions.map(async ({ index, outcome }) => describe(index, await outcome)),
          ),
        })),
      );
      if (request.acks !== 0) return { responses };
      // With acks=0 there is no response, so closing the connection is the only way to report an error.
      return responses.some((topic) =>
        topic.partitionResponses.some((partition) => partition.errorCode !== ErrorCode.NONE),
      )
        ? closeConnection
        : noResponse;
    },
    // The log's tail retains the appended bytes until they are written, so the frame can be released.
    { pipelinedFrom: BATCHES_FROM, releasesFrame: true },
  );
}

/** Runs one request's conversions one after the other, because the limit on decompressed bytes is per conversion. */
interface ConversionQueue {
  converted: Promise<unknown>;
}

interface Pending {
  readonly name: string;
  readonly partitions: readonly { readonly index: number; readonly outcome: Produced | Promise<Produced> }[];
}

function begin(
  services: ProduceServices,
  request: Decoded<typeof produce.request>,
  context: RequestContext,
): Pending[] {
  const { acks, timeoutMs } = request;
  const options =
    acks === 0 || acks === 1 || acks === -1
      ? ({ acks, timeoutMs, origin: "client" } satisfies ProduceOptions)
      : undefined;
  const queue: ConversionQueue = { converted: Promise.resolve() };
  return request.topicData.map((topic) => ({
    name: topic.name,
    partitions: topic.partitionData.map(({ index, records }) => ({
      index,
      outcome: produceOne(
        services,
        {
          topic: topic.name,
          partition: index,
          records: records?.[0] ?? null,
          transactional: request.transactionalId !== null,
        },
        options,
        context,
        queue,
      ),
    })),
  }));
}

interface Target {
  readonly topic: string;
  readonly partition: number;
  readonly records: Buffer | null;
  readonly transactional: boolean;
}

function produceOne(
  services: ProduceServices,
  target: Target,
  options: ProduceOptions | undefined,
  context: RequestContext,
  queue: ConversionQueue,
): Produced | Promise<Produced> {
  const { topic, partition, records } = target;
  if (services.metadata.partition(topic, partition) === undefined)
    return failedProduce(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  if (target.transactional) return failedProduce(ErrorCode.INVALID_TXN_STATE, "Transactions are not supported yet.");
  if (records === null)
    return failedProduce(ErrorCode.INVALID_RECORD, "The request holds no records for the partition.");
  const malformed = checkProduceFormat(records, context.apiVersion);
  if (malformed !== undefined) return failedProduce(malformed.error, malformed.message);
  if (options === undefined) return failedProduce(ErrorCode.INVALID_REQUIRED_ACKS);
  if (isInternalTopic(topic) && context.clientId !== ADMIN_CLIENT)
    return failedProduce(ErrorCode.INVALID_TOPIC_EXCEPTION, `${topic} is an internal topic.`);
  const found = services.replicas.find(topic, partition);
  if (typeof found === "number") return failedProduce(found);
  if (
    context.apiVersion < BATCHES_FROM &&
    wholeBatchSize(records, 0, records.length) !== 0 &&
    batchMagic(records, 0) < 2
  ) {
    return produceMessages(services, found, records, options, queue);
  }
  return produceTo(found, records, options, services.inSyncMin, services.timers);
}

async function produceMessages(
  services: ProduceServices,
  partition: Partition,
  records: Buffer,
  options: ProduceOptions,
  queue: ConversionQueue,
): Promise<Produced> {
  const limits = { bytesMax: partition.log.config.maxMessageBytes, decompressedBytesMax: DECOMPRESSED_BYTES_MAX };
  const converting = queue.converted.then(() => services.conversions.run(upConvert(records, limits)));
  queue.converted = converting;
  const converted = await converting;
  if (converted.kind === "refused") return failedProduce(converted.error, converted.message);
  return produceTo(
    partition,
    converted.kind === "batch" ? converted.batch : NO_BATCH,
    options,
    services.inSyncMin,
    services.timers,
  );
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

/** As in Kafka, the first batch of each partition decides whether the request is transactional or idempotent. */
function requiredActions(request: Decoded<typeof produce.request>): Action[] {
  const writes = request.topicData.map(({ name }) => onTopic("Write", name));
  const batches = request.topicData
    .flatMap(({ partitionData }) => partitionData.map(({ records }) => records?.[0] ?? NO_BATCH))
    .filter((batch) => batch.length >= BATCH_HEADER_BYTES);
  if (batches.some((batch) => batchIsTransactional(batch, 0)))
    return [onTransactionalId("Write", request.transactionalId ?? ""), ...writes];
  if (batches.some((batch) => batchProducerId(batch, 0) !== NO_PRODUCER_ID))
    return [onCluster("IdempotentWrite"), ...writes];
  return writes;
}
