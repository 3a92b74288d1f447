import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { OperationalError } from "../../../lib/error.ts";
import { TaskGroup } from "../../../lib/task-group.ts";
import { ZooKeeperClient } from "../../../zookeeper/client/client.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { createPersistentPaths } from "../../znodes/operations.ts";
import { throwIfSessionLost, ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** Short enough to tell an operator soon why the broker is not serving, longer than a whole cluster takes to start. */
const SILENT_WAIT_MS = 2000;

export interface ZooKeeperConnection {
  readonly client: ZooKeeperClient;
  /** Background tasks that wait for ZooKeeper. Closing the client ends them. */
  readonly tasks: TaskGroup;
  /** From now on an outage fails all requests, so that no later shutdown step waits for ZooKeeper to return. */
  abandonWhenStalled(): void;
  close(): Promise<void>;
}

/** Starts connecting to ZooKeeper, without waiting. */
export function connectToZooKeeper(host: Host, config: BrokerConfig): ZooKeeperConnection {
  const client = new ZooKeeperClient(host, {
    connect: config.zookeeperConnect,
    sessionTimeoutMs: config.zookeeperSessionTimeoutMs,
    requestsInFlightMax: config.zookeeperMaxInFlightRequests,
  });
  const tasks = new TaskGroup((error) => host.fail(error));
  client.start();
  let cancelAbandon: (() => void) | undefined;
  return {
    client,
    tasks,
    abandonWhenStalled: () => {
      cancelAbandon = client.whenStalled(() => tasks.run(() => client.abandon()));
    },
    close: async () => {
      cancelAbandon?.();
      await client.close();
      await tasks.settled();
    },
  };
}

/** Waits for a session, then creates the chroot and Kafka's persistent paths if they are missing. */
export async function openSession(
  host: Host,
  config: BrokerConfig,
  client: ZooKeeperClient,
  log: Logger,
): Promise<ZooKeeperSession> {
  await waitUntilConnected(host, config, client, log);
  const chroot = await client.createChroot();
  if (!chroot.ok) {
    throwIfSessionLost(chroot.code);
    throw new OperationalError(
      "ERR_ZOOKEEPER",
      `failed to create the chroot path in zookeeper.connect=${config.zookeeperConnect}: ZooKeeper returned ${chroot.code}`,
    );
  }
  const zookeeper = new ZooKeeperSession(client);
  await zookeeper.run(createPersistentPaths());
  return zookeeper;
}

/** Logs one warning and keeps waiting, whereas Apache Kafka exits after zookeeper.connection.timeout.ms. */
async function waitUntilConnected(
  host: Host,
  config: BrokerConfig,
  client: ZooKeeperClient,
  log: Logger,
): Promise<void> {
  const warning = host.timers.after(Math.min(config.zookeeperConnectionTimeoutMs, SILENT_WAIT_MS), () => {
    log.warn("Waiting for ZooKeeper: no server in zookeeper.connect is serving yet", {
      connect: config.zookeeperConnect,
    });
  });
  const open = await client.whenConnected();
  warning.cancel();
  if (!open)
    throw new OperationalError(
      "ERR_ZOOKEEPER",
      `ZooKeeper at ${config.zookeeperConnect} refused the connection, or the broker was stopped while waiting for it`,
    );
}
