import type { Endpoint } from "../../kafka/client/kafka-client.ts";
import { decodeBrokerRegistration } from "../../kafka/znodes/broker.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { OperationalError } from "../../lib/error.ts";
import type { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { ErrorCode } from "../../zookeeper/protocol/errors.ts";
import type { AdminIo } from "../admin-session.ts";
import { endpointText } from "../bootstrap.ts";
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
): Promise<Endpoint[]> {
  const brokers = await withZooKeeper(
    connect,
    forMs,
    host,
    (client) => registered(client, connect, protocol),
    security,
  );
  err(
    `--zookeeper is only used to find the brokers; continuing as with --bootstrap-server ${brokers.map(endpointText).join(",")}`,
  );
  return brokers;
}

async function registered(client: ZooKeeperClient, connect: string, protocol: string): Promise<Endpoint[]> {
  const listed = await client.getChildren(paths.brokerIds);
  if (!listed.ok && listed.code !== ErrorCode.noNode)
    throw new OperationalError(
      "ERR_ZOOKEEPER",
      `${paths.brokerIds} can't be read at ${connect}: ZooKeeper error ${listed.code}`,
    );
  const ids = (listed.ok ? listed.value.children : []).map(Number).toSorted((a, b) => a - b);
  const found = await Promise.all(
    ids.map((id) =>
      client
        .getData(paths.broker(id))
        .then((node) => (node.ok ? decodeBrokerRegistration(id, node.value.data).endpoints : [])),
    ),
  );
  const brokers = found
    .flatMap((endpoints) => endpoints.filter(({ securityProtocol }) => securityProtocol === protocol).slice(0, 1))
    .map(({ host, port }) => ({ host, port }));
  if (brokers.length === 0)
    throw new OperationalError(
      "ERR_NO_BROKERS",
      `no broker with a ${protocol} listener is registered in ${paths.brokerIds} at ${connect}: use ` +
        "--bootstrap-server, or add the chroot path from the brokers' zookeeper.connect",
    );
  return brokers;
}
