import { ignoreOperational } from "../../../lib/error.ts";
import { partitionForKey } from "../../protocol/internal-topics.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import { onGroup, onTransactionalId } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { addOffsetsToTxn } from "../../protocol/messages/add-offsets-to-txn.ts";
import { fencedFor } from "../producers/old-clients.ts";
import type { CoordinatorTopic } from "../topics/coordinator-topic.ts";

const PRODUCER_FENCED_FROM = 2;

/**
 * AddOffsetsToTxn, versions 0 to 4: adds the group's partition of the offsets topic to the transaction.
 * Source: KafkaApis.handleAddOffsetsToTxnRequest.
 */
export function addOffsetsToTxnRoute(transactions: TransactionCoordinator, offsetsTopic: CoordinatorTopic): Route {
  return route(
    addOffsetsToTxn,
    ({ transactionalId, groupId }) => [onTransactionalId("Write", transactionalId), onGroup("Read", groupId)],
    async (request, { apiVersion }) => {
      // A count from incomplete metadata would add the wrong partition, so there is no fallback on it here.
      const count = await offsetsTopic.partitionCount({ unlessStalled: true }).catch(ignoreOperational);
      if (count === undefined) return { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS };
      const partitions = [{ topic: offsetsTopic.name, partition: partitionForKey(request.groupId, count) }];
      const error = await transactions.addPartitions({ ...request, partitions });
      return { errorCode: fencedFor(apiVersion >= PRODUCER_FENCED_FROM, error) };
    },
  );
}
