import type { Decoded, Input } from "../../../codec/schema.ts";
import { WAITING_ITEMS_MAX } from "../../../host/scheduler/pace.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import type { VerifyRequest } from "../../coordinators/transaction/types.ts";
import { onCluster, onTopic, onTransactionalId, permits, type Action } from "../../network/authorizer.ts";
import { route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import { addPartitionsToTxn, LAST_CLIENT_VERSION } from "../../protocol/messages/add-partitions-to-txn.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { abortableFor, fencedFor } from "../producers/old-clients.ts";

type Request = Decoded<typeof addPartitionsToTxn.request>;
type Topic = Request["transactions"][number]["topics"][number];
type Transaction = Omit<Request["transactions"][number], "topics"> & {
  readonly topics: readonly (Omit<Topic, "begins"> & Partial<Topic>)[];
};
type TopicResults = Input<typeof addPartitionsToTxn.response>["resultsByTopicV3AndBelow"];

const PRODUCER_FENCED_FROM = 2;
const ABORTABLE_FROM = 5;

/**
 * AddPartitionsToTxn, versions 0 to 5. Adds all partitions or none: if one is unknown, internal or denied, the others
 * get OPERATION_NOT_ATTEMPTED. From version 4 on a broker sends several transactions, usually to verify them.
 * Source: KafkaApis.handleAddPartitionsToTxnRequest (2.7.1 and 3.8.0).
 */
export function addPartitionsToTxnRoute(transactions: TransactionCoordinator, metadata: MetadataCache): Route {
  return route(addPartitionsToTxn, requiredActions, async (request, context) => {
    const empty = { errorCode: ErrorCode.NONE, resultsByTransaction: [], resultsByTopicV3AndBelow: [] };
    if (context.apiVersion <= LAST_CLIENT_VERSION)
      return { ...empty, resultsByTopicV3AndBelow: await resultsOf(onlyTransaction(request), context) };
    const resultOf = async (transaction: Transaction) => ({
      transactionalId: transaction.transactionalId,
      topicResults: await resultsOf(transaction, context),
    });
    const results = await context.pace.map(request.transactions, resultOf, WAITING_ITEMS_MAX);
    return { ...empty, resultsByTransaction: results };
  });

  async function resultsOf(transaction: Transaction, context: RequestContext): Promise<TopicResults> {
    const { apiVersion, pace } = context;
    const { topics, verifyOnly } = transaction;
    const partitions = await pace.flatMap(topics, (topic) =>
      topic.partitions.map((partition, at) => ({ topic: topic.name, partition, begin: topic.begins?.[at] })),
    );
    const request = { ...transaction, partitions };
    const errors = verifyOnly ? transactions.verify(request) : await add(request, context);
    let next = 0;
    return pace.map(topics, async (topic) => {
      const first = next;
      next += topic.partitions.length;
      const resultsByPartition = await pace.map(topic.partitions, (partitionIndex, at) => {
        const error = abortableFor(apiVersion >= ABORTABLE_FROM, errors[first + at] ?? ErrorCode.UNKNOWN_SERVER_ERROR);
        return { partitionIndex, partitionErrorCode: fencedFor(apiVersion >= PRODUCER_FENCED_FROM, error) };
      });
      return { name: topic.name, resultsByPartition };
    });
  }

  async function add(request: VerifyRequest, context: RequestContext): Promise<ErrorCode[]> {
    const errors = await context.pace.map(request.partitions, ({ topic, partition }): ErrorCode => {
      if (
        context.apiVersion <= LAST_CLIENT_VERSION &&
        (isInternalTopic(topic) || !permits(context, addPartitionsToTxn, onTopic("Write", topic)))
      )
        return ErrorCode.TOPIC_AUTHORIZATION_FAILED;
      return metadata.partition(topic, partition) === undefined
        ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        : ErrorCode.OPERATION_NOT_ATTEMPTED;
    });
    if (errors.some((error) => error !== ErrorCode.OPERATION_NOT_ATTEMPTED)) return errors;
    return errors.fill(await transactions.addPartitions(request, context));
  }
}

export function onlyTransaction(request: Request): Transaction {
  return {
    transactionalId: request.v3AndBelowTransactionalId,
    producerId: request.v3AndBelowProducerId,
    producerEpoch: request.v3AndBelowProducerEpoch,
    verifyOnly: false,
    topics: request.v3AndBelowTopics,
  };
}

/** The handler checks the topics, because one denial decides the outcome of all. */
function requiredActions(request: Request, apiVersion: number): Action[] {
  if (apiVersion > LAST_CLIENT_VERSION) return [onCluster("ClusterAction")];
  return [onTransactionalId("Write", request.v3AndBelowTransactionalId)];
}
