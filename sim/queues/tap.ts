import type { Decoded } from "../../src/codec/schema.ts";
import type { Host } from "../../src/host/host.ts";
import type { Connection } from "../../src/host/net.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { requestHeader, responseHeader } from "../../src/kafka/protocol/header.ts";
import { must } from "../../src/lib/assert.ts";
import { FrameDecoder } from "../../src/lib/bytes/frames.ts";
import { Reader } from "../../src/codec/reader.ts";
import { keyOf } from "../kafka/consumer-protocol-member.ts";
import { TappedConnection, type Listener } from "../zookeeper/tapped-connection.ts";
import { deliveriesOf, type Acknowledgement, type Delivery } from "./session.ts";

/** A ShareFetch or ShareAcknowledge that has reached a broker. */
export interface ShareRequest {
  readonly broker: number;
  readonly connection: Pick<Connection, "closed">;
  readonly groupId: string;
  readonly memberId: string;
  readonly sessionEpoch: number;
  readonly acknowledgements: readonly Acknowledgement[];
}

/** What the broker has sent, whether or not it arrives. */
export interface ShareResponse {
  readonly errorCode: number;
  /** By `keyOf` a partition. */
  readonly acknowledgeCodes: ReadonlyMap<string, number>;
  readonly fetchCodes: readonly number[];
  readonly deliveries: readonly Delivery[];
}

export type ShareObserver = (request: ShareRequest) => (response: ShareResponse) => void;

const FRAMES = { frameBytesMax: 100_000_000 };

/** Returns a host whose accepted connections report their share requests. They do not use sendfile. */
export function tapShareRequests(host: Host, broker: number, observer: ShareObserver): Host {
  const { net } = host;
  const tapped = (connection: Connection): Connection =>
    new TappedConnection(connection, listenerOf({ broker, connection }, observer));
  return {
    ...host,
    net: {
      connect: (options) => net.connect(options),
      listen: (options, onConnection) => net.listen(options, (connection) => onConnection(tapped(connection))),
    },
  };
}

function listenerOf(place: Pick<ShareRequest, "broker" | "connection">, observer: ShareObserver): Listener {
  const [requests, responses] = [new FrameDecoder(FRAMES), new FrameDecoder(FRAMES)];
  /** By correlation id. */
  const pending = new Map<number, (body: Reader) => void>();
  const onRequest = (frame: Buffer): void => {
    const api = [apis.shareFetch, apis.shareAcknowledge].find(({ key }) => key === frame.readInt16BE(0));
    if (api === undefined) return;
    const reader = new Reader(frame);
    const { correlationId, requestApiVersion: version } = requestHeader.read(reader, 2);
    const { groupId, memberId, shareSessionEpoch, topics } = api.request.read(reader, version);
    const onResponse = observer({
      ...place,
      groupId: must(groupId, "group id"),
      memberId: must(memberId, "member id"),
      sessionEpoch: shareSessionEpoch,
      acknowledgements: acknowledgementsIn(topics),
    });
    const read = api === apis.shareFetch ? readFetchResponse : readAcknowledgeResponse;
    pending.set(correlationId, (body) => onResponse(read(body, version)));
  };
  const onResponse = (frame: Buffer): void => {
    if (pending.size === 0) return;
    const reader = new Reader(frame);
    const { correlationId } = responseHeader.read(reader, 1);
    pending.get(correlationId)?.(reader);
    pending.delete(correlationId);
  };
  return {
    received: (bytes) => void requests.push(bytes, onRequest),
    sent: (bytes) => void responses.push(bytes, onResponse),
  };
}

function acknowledgementsIn(topics: Decoded<typeof apis.shareAcknowledge.request>["topics"]): Acknowledgement[] {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, acknowledgementBatches }) =>
      acknowledgementBatches.flatMap(({ firstOffset, lastOffset, acknowledgeTypes: types }) =>
        Array.from({ length: lastOffset - firstOffset + 1 }, (_, index) => ({
          topicId,
          partition,
          offset: firstOffset + index,
          type: must(types[index] ?? types[0], "acknowledge type"),
        })),
      ),
    ),
  );
}

function readFetchResponse(body: Reader, version: number): ShareResponse {
  const response = apis.shareFetch.response.read(body, version);
  const partitions = keyed(response.responses);
  return {
    errorCode: response.errorCode,
    acknowledgeCodes: new Map(partitions.map(([key, { acknowledgeErrorCode }]) => [key, acknowledgeErrorCode])),
    fetchCodes: partitions.map(([, { errorCode }]) => errorCode).filter((code) => code !== ErrorCode.NONE),
    deliveries: deliveriesOf(response),
  };
}

function readAcknowledgeResponse(body: Reader, version: number): ShareResponse {
  const { errorCode, responses } = apis.shareAcknowledge.response.read(body, version);
  const acknowledgeCodes = new Map(keyed(responses).map(([key, result]) => [key, result.errorCode]));
  return { errorCode, acknowledgeCodes, fetchCodes: [], deliveries: [] };
}

function keyed<P extends { readonly partitionIndex: number }>(
  topics: readonly { readonly topicId: string; readonly partitions: readonly P[] }[],
): (readonly [string, P])[] {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map((one) => [keyOf({ topicId, partition: one.partitionIndex }), one] as const),
  );
}
