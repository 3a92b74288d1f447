import type { Decoded } from "../../../codec/schema.ts";
import { errorCode as codeOf } from "../../../lib/error.ts";
import { onCluster, onTransactionalId, type Action } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { ProducerIds } from "../producers/producer-ids.ts";

/**
 * InitProducerId, versions 0 to 5, for idempotent producers: returns a new id with epoch 0 and stores nothing.
 * Not implemented: transactional ids. They are rejected, with a fatal error unless another broker has created
 * `__transaction_state`, because clients would otherwise retry forever.
 * Source: TransactionCoordinator.handleInitProducerId.
 */
export function initProducerIdRoute(producerIds: ProducerIds, metadata: Pick<MetadataCache, "hasTopic">): Route {
  const failed = (errorCode: number) => ({ errorCode, producerId: -1, producerEpoch: -1 });
  return route(initProducerId, requiredActions, async (request) => {
    if (request.transactionalId === "") return failed(ErrorCode.INVALID_REQUEST);
    if ((request.producerId === -1) !== (request.producerEpoch === -1)) return failed(ErrorCode.INVALID_REQUEST);
    if (request.transactionalId !== null)
      return failed(
        metadata.hasTopic(TRANSACTION_STATE_TOPIC)
          ? ErrorCode.COORDINATOR_NOT_AVAILABLE
          : ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
      );
    try {
      return { errorCode: ErrorCode.NONE, producerId: await producerIds.next(), producerEpoch: 0 };
    } catch (error) {
      // New ids need ZooKeeper, so the client must retry. On COORDINATOR_NOT_AVAILABLE the Java client would first look
      // for a coordinator, which an idempotent producer does not have.
      if (codeOf(error)?.startsWith("ERR_ZOOKEEPER") === true) return failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS);
      throw error;
    }
  });
}

function requiredActions(request: Decoded<typeof initProducerId.request>): Action[] {
  const { transactionalId } = request;
  return [transactionalId === null ? onCluster("IdempotentWrite") : onTransactionalId("Write", transactionalId)];
}
