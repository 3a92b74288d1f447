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
 * InitProducerId, 0 to 5, for idempotent producers: a new id with epoch 0, nothing kept.
 * Left out until there is a transaction coordinator: a transactional id is refused, for good where no other broker has
 * made `__transaction_state` either, since clients would ask again for ever.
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
      // Without ZooKeeper there are no new ids; the client tries again. After COORDINATOR_NOT_AVAILABLE Java's would first look for a coordinator, which it has none of.
      if (codeOf(error)?.startsWith("ERR_ZOOKEEPER") === true) return failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS);
      throw error;
    }
  });
}

function requiredActions(request: Decoded<typeof initProducerId.request>): Action[] {
  const { transactionalId } = request;
  return [transactionalId === null ? onCluster("IdempotentWrite") : onTransactionalId("Write", transactionalId)];
}
