import type { Decoded } from "../../../codec/schema.ts";
import type { Host } from "../../../host/host.ts";
import type { ClaimedProducer } from "../../coordinators/transaction/types.ts";
import { errorReply } from "../../network/error-response.ts";
import { closeConnection, type Reply, type RequestContext, type Route } from "../../network/request.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { addOffsetsToTxn } from "../../protocol/messages/add-offsets-to-txn.ts";
import { addPartitionsToTxn, LAST_CLIENT_VERSION } from "../../protocol/messages/add-partitions-to-txn.ts";
import { endTxn } from "../../protocol/messages/end-txn.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import { produce } from "../../protocol/messages/produce.ts";
import { txnOffsetCommit } from "../../protocol/messages/txn-offset-commit.ts";
import { ProducerConnections } from "../producers/producer-connections.ts";
import { onlyTransaction } from "./add-partitions-to-txn.ts";
import { transactionalProducerOf } from "./produce.ts";

interface Sender extends ClaimedProducer {
  readonly transactionalId: string | null;
}

/** The route must have authorized the sender's transactional id, or anyone could make its requests look late. */
type SenderOf<A extends Api> = (request: Decoded<A["request"]>, apiVersion: number) => Sender | undefined;

const HEAP_SHARE = 0.01;
const LOGGED_ID_CHARS_MAX = 200;

const SENDERS = new Map([
  senderEntry(initProducerId, (request) => request),
  // Later versions come from brokers, each on a connection of its own.
  senderEntry(addPartitionsToTxn, (request, version) =>
    version <= LAST_CLIENT_VERSION ? onlyTransaction(request) : undefined,
  ),
  senderEntry(addOffsetsToTxn, (request) => request),
  senderEntry(txnOffsetCommit, (request) => request),
  senderEntry(produce, transactionalProducerOf),
  senderEntry(endTxn, (request) => request),
]);

function senderEntry<A extends Api>(api: A, senderOf: SenderOf<A>): [number, SenderOf<Api>] {
  return [api.key, senderOf];
}

/**
 * Refuses a transactional producer's request if that producer has already sent the same kind of request on a newer
 * connection. It may be a delayed copy, which would act on a later transaction (docs/internals/transactions.md).
 */
export function refuseLateRequests(host: Pick<Host, "log" | "memory">, routes: readonly Route[]): Route[] {
  const log = host.log.child("transactions");
  const connections = new ProducerConnections(host.memory.heapBytes * HEAP_SHARE);
  return routes.map((route): Route => {
    const { api, handle } = route;
    const senderOf = SENDERS.get(api.key);
    if (senderOf === undefined) return route;
    return {
      ...route,
      handle: (request, context) => {
        const sender = senderOf(request, context.apiVersion);
        if (sender === undefined || !isLate(api, sender, context)) return handle(request, context);
        log.info("Refused a transactional request because its producer has since used a newer connection", {
          api: api.name,
          transactionalId: sender.transactionalId?.slice(0, LOGGED_ID_CHARS_MAX),
          connection: context.connectionId,
        });
        return refusalOf(api, request, context);
      },
    };
  });

  function isLate(api: Api, sender: Sender, { connectionNumber }: RequestContext): boolean {
    const { transactionalId, producerId, producerEpoch } = sender;
    if (transactionalId === null) return false;
    const key = `${api.key}/${producerId}/${producerEpoch}/${transactionalId}`;
    if (connectionNumber >= (connections.record(key, connectionNumber) ?? -1)) return false;
    if (api.key !== initProducerId.key) return true;
    // A new instance that connected early looks like a delayed copy, until it retries on the same connection.
    const isRetry = connections.record(`refused/${connectionNumber}/${key}`, connectionNumber) !== undefined;
    return !isRetry;
  }
}

/**
 * Closing the connection drops the requests behind this one, and makes a live client retry on a newer connection.
 * InitProducerId gets an error instead, because KafkaJS does not retry it after a disconnect.
 */
function refusalOf(api: Api, request: Decoded<Api["request"]>, { apiVersion }: RequestContext): Reply<Api> {
  return api.key === initProducerId.key
    ? errorReply(api, request, apiVersion, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    : closeConnection;
}
