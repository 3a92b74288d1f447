import type { Decoded, Input } from "../../../codec/schema.ts";
import { isAuthorized, onTopic } from "../../network/authorizer.ts";
import type { Reply, RequestContext } from "../../network/request.ts";
import type { Api } from "../../protocol/api.ts";
import { apis } from "../../protocol/apis.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { COPY_ACKS, type RefusalStage } from "../../protocol/extensions.ts";
import { LAST_CLIENT_VERSION } from "../../protocol/messages/add-partitions-to-txn.ts";
import {
  BATCH_HEADER_BYTES,
  batchCodec,
  batchMagic,
  batchProducerEpoch,
  batchRecordCount,
} from "../../records/batch.ts";
import { Codec } from "../../records/batch.ts";

/** Finds the errors in a response that keep a producer from writing. Errors that a retry cures are left out. */

export interface RefusedItem {
  readonly stage: RefusalStage;
  readonly code: number;
  readonly topic?: string;
  readonly transactionalId?: string | null;
  readonly detail?: string | null | undefined;
  readonly producerEpoch?: number | undefined;
  readonly delayMs?: number;
}

/** Which batches a client splits and sends again when they are too large. */
export type Splitting = "none" | "compressed" | "all";

type RequestOf<Name extends keyof typeof apis> = Decoded<(typeof apis)[Name]["request"]>;
type ResponseOf<Name extends keyof typeof apis> = Input<(typeof apis)[Name]["response"]>;

const TRANSACTION_KEY = 1;
const DENIALS_CHECKED_MAX = 100;

const FENCED: ReadonlySet<number> = new Set([ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.PRODUCER_FENCED]);
const REFUSALS: ReadonlySet<number> = new Set([
  ...FENCED,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_ENOUGH_REPLICAS,
]);

export function refusalsIn(
  api: Api,
  request: unknown,
  reply: Reply<Api>,
  context: RequestContext,
  splitting: Splitting,
): Iterable<RefusedItem> {
  if (api.key === apis.produce.key) {
    const produced = request as RequestOf<"produce">;
    if (produced.acks === COPY_ACKS) return [];
    if (typeof reply === "symbol") return deniedWithoutResponse(produced, context);
    return refusedBatches(reply as ResponseOf<"produce">, produced, splitting);
  }
  if (typeof reply === "symbol") return [];
  switch (api.key) {
    case apis.metadata.key:
      return failedLookups(request as RequestOf<"metadata">, reply as ResponseOf<"metadata">, context);
    case apis.findCoordinator.key:
      return deniedCoordinators(request as RequestOf<"findCoordinator">, reply as ResponseOf<"findCoordinator">);
    case apis.addPartitionsToTxn.key:
      if (context.apiVersion > LAST_CLIENT_VERSION) return [];
      return refusedPartitions(request as RequestOf<"addPartitionsToTxn">, reply as ResponseOf<"addPartitionsToTxn">);
    case apis.initProducerId.key:
    case apis.addOffsetsToTxn.key:
    case apis.endTxn.key: {
      const { transactionalId, producerEpoch } = request as RequestOf<"initProducerId" | "addOffsetsToTxn" | "endTxn">;
      const { errorCode: code } = reply as ResponseOf<"initProducerId" | "addOffsetsToTxn" | "endTxn">;
      if (!REFUSALS.has(code)) return [];
      return [{ stage: "transaction", code, transactionalId, producerEpoch: ifFenced(code, producerEpoch) }];
    }
    default:
      return [];
  }
}

/** One for each topic. Without the request, no batch counts as split. */
export function* refusedBatches(
  { responses }: ResponseOf<"produce">,
  request?: RequestOf<"produce">,
  splitting: Splitting = "none",
): Iterable<RefusedItem> {
  for (const { name: topic, partitionResponses } of responses) {
    const failed = partitionResponses.find(({ errorCode }) => REFUSALS.has(errorCode));
    if (failed === undefined) continue;
    const { errorCode: code, errorMessage: detail, index } = failed;
    const isTooLarge = code === ErrorCode.MESSAGE_TOO_LARGE;
    const batch =
      request !== undefined && (isTooLarge || FENCED.has(code)) ? batchOf(request, topic, index) : undefined;
    if (isTooLarge && batch !== undefined && isSplit(batch, splitting)) continue;
    const concernsId = FENCED.has(code) || code === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    const transactionalId = concernsId ? (request?.transactionalId ?? null) : null;
    const producerEpoch = batch && ifFenced(code, batchProducerEpoch(batch, 0));
    yield { stage: "write", code, topic, detail, transactionalId, producerEpoch };
  }
}

function batchOf({ topicData }: RequestOf<"produce">, topic: string, partition: number): Buffer | undefined {
  const partitions = topicData.find(({ name }) => name === topic)?.partitionData;
  const records = partitions?.find(({ index }) => index === partition)?.records?.[0];
  const isBatch = records !== undefined && records.length >= BATCH_HEADER_BYTES && batchMagic(records, 0) >= 2;
  return isBatch ? records : undefined;
}

function isSplit(batch: Buffer, splitting: Splitting): boolean {
  if (splitting === "none" || batchRecordCount(batch, 0) <= 1) return false;
  return splitting === "all" || batchCodec(batch, 0) !== Codec.none;
}

/** With acks=0 the connection is closed instead. The handler reports the other errors, but never sees a denied topic. */
function* deniedWithoutResponse({ topicData }: RequestOf<"produce">, context: RequestContext): Iterable<RefusedItem> {
  for (const { name: topic } of topicData.slice(0, DENIALS_CHECKED_MAX))
    if (!isAuthorized(context, onTopic("Write", topic)))
      yield { stage: "write", code: ErrorCode.TOPIC_AUTHORIZATION_FAILED, topic };
}

/** Producers allow the topic's creation, unless they are told otherwise. Admin clients and most consumers do not. */
function* failedLookups(
  { allowAutoTopicCreation }: RequestOf<"metadata">,
  { topics }: ResponseOf<"metadata">,
  context: RequestContext,
): Iterable<RefusedItem> {
  if (!allowAutoTopicCreation) return;
  for (const { name: topic, errorCode: code } of topics) {
    if (topic === null || !REFUSALS.has(code)) continue;
    const isCreationDenied =
      code === ErrorCode.TOPIC_AUTHORIZATION_FAILED && isAuthorized(context, onTopic("Describe", topic));
    if (isCreationDenied) {
      const detail = "The client's user may not create it.";
      yield { stage: "lookup", code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, topic, detail };
    } else yield { stage: "lookup", code, topic };
  }
}

function* deniedCoordinators(
  { keyType, key }: RequestOf<"findCoordinator">,
  { errorCode, coordinators }: ResponseOf<"findCoordinator">,
): Iterable<RefusedItem> {
  if (keyType !== TRANSACTION_KEY) return;
  for (const found of coordinators.length > 0 ? coordinators : [{ key, errorCode }])
    if (found.errorCode === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
      yield { stage: "transaction", code: found.errorCode, transactionalId: found.key };
}

function* refusedPartitions(
  { v3AndBelowTransactionalId: transactionalId, v3AndBelowProducerEpoch: epoch }: RequestOf<"addPartitionsToTxn">,
  { resultsByTopicV3AndBelow }: ResponseOf<"addPartitionsToTxn">,
): Iterable<RefusedItem> {
  for (const { name: topic, resultsByPartition } of resultsByTopicV3AndBelow) {
    const code = resultsByPartition.find((result) => REFUSALS.has(result.partitionErrorCode))?.partitionErrorCode;
    if (code !== undefined)
      yield { stage: "transaction", code, topic, transactionalId, producerEpoch: ifFenced(code, epoch) };
  }
}

function ifFenced(code: number, producerEpoch: number): number | undefined {
  return FENCED.has(code) ? producerEpoch : undefined;
}
