import type { Decoded } from "../../../codec/schema.ts";
import type { StateClient } from "../../../host/state-holders.ts";
import type { StateLimit } from "../../../host/state-limits.ts";
import { errorCode as codeOf } from "../../../lib/error.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import type { ProducerIdAndEpoch } from "../../coordinators/transaction/types.ts";
import { ANY_TOPIC, onCluster, onTransactionalId, type Action } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import { fencedFor } from "../producers/old-clients.ts";
import type { ProducerIds } from "../producers/producer-ids.ts";

type Request = Decoded<typeof initProducerId.request>;

const PRODUCER_FENCED_FROM = 4;

/**
 * InitProducerId, versions 0 to 5. An idempotent producer gets a new id with epoch 0, and nothing is stored. A
 * transactional one gets its id with a new epoch, once any transaction of its predecessor has been aborted.
 * Source: TransactionCoordinator.handleInitProducerId.
 */
export function initProducerIdRoute(
  producerIds: ProducerIds,
  transactions: TransactionCoordinator,
  producerLimit: StateLimit,
): Route {
  return route(initProducerId, requiredActions, async (request, context) => {
    const { apiVersion } = context;
    const result = await init(request, context).catch((error: unknown) => {
      // New ids need ZooKeeper, so the client must retry. On COORDINATOR_NOT_AVAILABLE the Java client would first look
      // for a coordinator, which an idempotent producer does not have.
      if (codeOf(error)?.startsWith("ERR_ZOOKEEPER") === true) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
      throw error;
    });
    return typeof result === "number"
      ? { errorCode: fencedFor(apiVersion >= PRODUCER_FENCED_FROM, result), producerId: -1, producerEpoch: -1 }
      : { errorCode: ErrorCode.NONE, producerId: result.producerId, producerEpoch: result.producerEpoch };
  });

  async function init(
    { transactionalId, transactionTimeoutMs, producerId, producerEpoch }: Request,
    client: StateClient,
  ): Promise<ProducerIdAndEpoch | ErrorCode> {
    if ((producerId === -1) !== (producerEpoch === -1)) return ErrorCode.INVALID_REQUEST;
    const isNew =
      producerId === -1 &&
      (transactionalId === null ||
        transactions.view.describe(transactionalId) === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND);
    // Every client retries this error, and there is room again once other producers are idle.
    if (isNew && !producerLimit.admits(client, "new")) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
    if (transactionalId === null) return { producerId: await producerIds.next(), producerEpoch: 0 };
    const current = producerId === -1 ? undefined : { producerId, producerEpoch };
    return transactions.initProducer({ transactionalId, timeoutMs: transactionTimeoutMs, current }, client);
  }
}

/** As in Kafka 2.8 and later (KIP-679), every client that may write to some topic gets an id. */
function requiredActions({ transactionalId }: Request): Action[] {
  if (transactionalId !== null) return [onTransactionalId("Write", transactionalId)];
  return [{ ...onCluster("IdempotentWrite"), impliedBy: { operation: "Write", resource: ANY_TOPIC } }];
}
