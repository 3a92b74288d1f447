import { isDeepStrictEqual } from "node:util";
import { formatAddress } from "../../../lib/network/address.ts";
import { OperationalError } from "../../../lib/error.ts";
import { decodeBrokerRegistration, encodeBrokerRegistration, type BrokerRegistration } from "../../znodes/broker.ts";
import { paths } from "../../znodes/paths.ts";
import {
  sendAll,
  sendOne,
  exists,
  expectCode,
  getData,
  listChildren,
  remove,
  setData,
  ZkCode,
  type Step,
} from "../../znodes/requests.ts";

/**
 * Throws ERR_ENDPOINT_IN_USE if another broker has registered one of these endpoints.
 * Source: KafkaServer.checkBrokerEndPoints (2.7.1: createBrokerInfo).
 */
export function* checkEndpointsUnused(registration: BrokerRegistration): Step<void> {
  const mine = new Set(registration.endpoints.map(formatAddress));
  const others = (yield* listChildren(paths.brokerIds)).map(Number).filter((id) => id !== registration.id);
  const replies = yield* sendAll(others.map((id) => getData(paths.broker(id))));
  for (const [index, reply] of replies.entries()) {
    if (reply.code !== ZkCode.OK) continue;
    const other = decodeBrokerRegistration(others[index] ?? -1, reply.data);
    const taken = other.endpoints.find((endpoint) => mine.has(formatAddress(endpoint)));
    if (taken === undefined) continue;
    throw new OperationalError(
      "ERR_ENDPOINT_IN_USE",
      `broker ${other.id} has already registered ${formatAddress(taken)}: ` +
        `change listeners or advertised.listeners of broker ${registration.id}`,
    );
  }
}

/**
 * Writes the current endpoints to the registration, if this session owns it. The broker epoch stays.
 * Source: KafkaZkClient.updateBrokerInfo.
 */
export function* updateRegistration(current: () => BrokerRegistration, sessionId: bigint, nowMs: number): Step<void> {
  const { id } = current();
  for (;;) {
    const read = getData(paths.broker(id));
    const { data, stat } = expectCode(read, yield* sendOne(read), ZkCode.NO_NODE);
    if (stat?.ephemeralOwner !== sessionId) return;
    if (isDeepStrictEqual(decodeBrokerRegistration(id, data).endpoints, current().endpoints)) return;
    const write = setData(paths.broker(id), encodeBrokerRegistration(current(), nowMs), stat.version);
    if (expectCode(write, yield* sendOne(write), ZkCode.NO_NODE, ZkCode.BAD_VERSION).code === ZkCode.OK) return;
  }
}

/** Deletes the registration if this session owns it, whereupon the broker registers again. */
export function* removeRegistration(brokerId: number, sessionId: bigint): Step<void> {
  const { stat } = yield* sendOne(exists(paths.broker(brokerId)));
  if (stat?.ephemeralOwner !== sessionId) return;
  // Fast failover relies on a probe znode not outliving its registration.
  yield* sendAll([remove(paths.probe(brokerId, stat.czxid)), remove(paths.broker(brokerId))]);
}
