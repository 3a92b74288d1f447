import type { Input } from "../../../codec/schema.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import { isAuthorized, onTopic, onTransactionalId } from "../../network/authorizer.ts";
import { eachItem, route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeTransactions } from "../../protocol/messages/describe-transactions.ts";

type Described = Input<typeof describeTransactions.response>["transactionStates"][number];

const NOTHING = {
  transactionState: "",
  transactionTimeoutMs: 0,
  transactionStartTimeMs: 0,
  producerId: 0,
  producerEpoch: 0,
  topics: [],
};

/**
 * DescribeTransactions, version 0 (KIP-664). Omits the topics that the client may not describe. An id that is named
 * more than once is described once. Source: KafkaApis.handleDescribeTransactionsRequest at 3.8.0.
 */
export function describeTransactionsRoute(transactions: TransactionCoordinator): Route {
  return route(
    describeTransactions,
    eachItem(describeTransactions, {
      items: "transactionalIds",
      results: "transactionStates",
      actionOf: (id) => onTransactionalId("Describe", id),
    }),
    async ({ transactionalIds }, context) => ({
      transactionStates: await context.pace.map(transactionalIds, (id) => describe(id, context)),
    }),
  );

  function describe(transactionalId: string, context: RequestContext): Described {
    const found = transactions.view.describe(transactionalId);
    if (typeof found === "number") return { ...NOTHING, transactionalId, errorCode: found };
    context.pace.spend(found.partitions.size);
    return {
      transactionalId,
      errorCode: ErrorCode.NONE,
      transactionState: found.state,
      transactionTimeoutMs: found.timeoutMs,
      transactionStartTimeMs: found.startWallMs,
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      topics: Array.from(found.partitions, ([topic, partitions]) => ({ topic, partitions: [...partitions] })).filter(
        ({ topic }) => isAuthorized(context, onTopic("Describe", topic)),
      ),
    };
  }
}
