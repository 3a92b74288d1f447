import { decodeBrokerRegistration, type BrokerRegistration } from "../../kafka/znodes/broker.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { expectCode, getData, listChildren, sendAll, ZkCode, type Step } from "../../kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import type { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { withZooKeeper } from "./with-zookeeper.ts";

/**
 * Returns the `protocol` endpoints of the brokers registered under `connect` (`host:port,…/chroot`). Throws ERR_USAGE
 * for an invalid connect string, ERR_UNREACHABLE if no member responds within `forMs`, and ERR_NO_BROKERS. Source of
 * the path: ZkData.scala, BrokerIdsZNode.
 */
export async function brokersInZooKeeper(
  connect: string,
  forMs: number,
  { host, err }: AdminIo,
  protocol: string,
  security: ZooKeeperSecurity,
): Promise<Address[]> {
  const brokers = await withZooKeeper(
    connect,
    forMs,
    host,
    (client) => registered(client, connect, protocol),
    security,
  );
  err(
    `--zookeeper is only used to find the brokers; continuing as with --bootstrap-server ${brokers.map(formatAddress).join(",")}`,
  );
  return brokers;
}

async function registered(client: ZooKeeperClient, connect: string, protocol: string): Promise<Address[]> {
  const found = await new ZooKeeperSession(client).run(readRegistrations());
  const brokers = found
    .flatMap(({ endpoints }) => endpoints.filter(({ securityProtocol }) => securityProtocol === protocol).slice(0, 1))
    .map(({ host, port }) => ({ host, port }));
  const offered = new Set(found.flatMap(({ endpoints }) => endpoints.map(({ securityProtocol }) => securityProtocol)));
  if (brokers.length === 0 && offered.size > 0)
    throw new OperationalError(
      "ERR_NO_BROKERS",
      `no broker with a ${protocol} listener is registered at ${connect}, only ${[...offered].join(" and ")}: ` +
        "use --bootstrap-server, with --command-config for security.protocol and the login",
    );
  if (brokers.length === 0)
    throw new OperationalError(
      "ERR_NO_BROKERS",
      `no broker with a ${protocol} listener is registered in ${paths.brokerIds} at ${connect}: use ` +
        "--bootstrap-server, or add the chroot path from the brokers' zookeeper.connect",
    );
  return brokers;
}

/** In ascending id order. */
export function* readRegistrations(): Step<BrokerRegistration[]> {
  const ids = (yield* listChildren(paths.brokerIds)).map(Number).toSorted((a, b) => a - b);
  const replies = yield* sendAll(ids.map((id) => getData(paths.broker(id))));
  return ids.flatMap((id, index) => {
    const { code, data } = expectCode(getData(paths.broker(id)), must(replies[index], "reply"), ZkCode.NO_NODE);
    return code === ZkCode.OK ? [decodeBrokerRegistration(id, data)] : [];
  });
}
