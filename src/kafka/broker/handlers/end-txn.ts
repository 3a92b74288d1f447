import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import { onTransactionalId } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { endTxn } from "../../protocol/messages/end-txn.ts";
import { fencedFor } from "../producers/old-clients.ts";

const PRODUCER_FENCED_FROM = 2;

/** EndTxn, versions 0 to 4. Responds once the outcome is replicated. Source: KafkaApis.handleEndTxnRequest. */
export function endTxnRoute(transactions: TransactionCoordinator): Route {
  return route(
    endTxn,
    ({ transactionalId }) => [onTransactionalId("Write", transactionalId)],
    async (request, { apiVersion }) => ({
      errorCode: fencedFor(apiVersion >= PRODUCER_FENCED_FROM, await transactions.endTransaction(request)),
    }),
  );
}
