import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import { KDC_ACTION } from "../../../host/kerberos/errors.ts";
import { OperationalError } from "../../../lib/error.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { ZooKeeperClient } from "../../../zookeeper/client/client.ts";
import { hasIdentity, type ZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { createPersistentPaths } from "../../znodes/operations.ts";
import { secureAcl } from "../../znodes/security.ts";
import { throwIfSessionLost, ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { ZooKeeperStats } from "../zookeeper-metrics.ts";

/** Short enough to tell an operator soon why the broker is not serving, longer than a whole cluster takes to start. */
const SILENT_WAIT_MS = 2000;

export interface ZooKeeperConnection {
  readonly client: ZooKeeperClient;
  readonly stats: ZooKeeperStats;
  /** Background tasks that wait for ZooKeeper. Closing the client ends them. */
  readonly tasks: TaskGroup;
  /** From now on an outage fails all requests, so that no later shutdown step waits for ZooKeeper to return. */
  abandonWhenStalled(): void;
  close(): Promise<void>;
}

/** Starts connecting to ZooKeeper, without waiting. */
export function connectToZooKeeper(
  host: Host,
  config: BrokerConfig,
  security: ZooKeeperSecurity = {},
): ZooKeeperConnection {
  if (config.zookeeperSetAcl && !hasIdentity(security))
    throw new OperationalError(
      "ERR_CONFIG",
      "zookeeper.set.acl=true, but this broker does not authenticate to ZooKeeper: set zookeeper.ssl.client.enable " +
        "and zookeeper.ssl.keystore.location, or name a JAAS file with a Client section in KAFKA_OPTS",
    );
  const stats = new ZooKeeperStats();
  const client = new ZooKeeperClient(host, {
    heartbeat: true,
    onResponse: (ms) => stats.latencyMs.observe(ms),
    connect: config.zookeeperConnect,
    sessionTimeoutMs: config.zookeeperSessionTimeoutMs,
    requestsInFlightMax: config.zookeeperMaxInFlightRequests,
    security,
    mayLackTicket: !config.zookeeperSetAcl,
    aclFor: config.zookeeperSetAcl ? secureAcl : undefined,
  });
  const tasks = new TaskGroup((error) => host.fail(error));
  const outage = reportOutages(host, config, client);
  client.listen(stats);
  client.start();
  let cancelAbandon: (() => void) | undefined;
  return {
    client,
    stats,
    tasks,
    abandonWhenStalled: () => {
      cancelAbandon = client.whenStalled(() => tasks.run(() => client.abandon()));
    },
    close: async () => {
      cancelAbandon?.();
      outage.close();
      await client.close();
      await tasks.settled();
    },
  };
}

/** Waits for a session, then creates the chroot and Kafka's persistent paths if they are missing. */
export async function openSession(config: BrokerConfig, client: ZooKeeperClient): Promise<ZooKeeperSession> {
  try {
    return await prepareSession(config, client);
  } catch (cause) {
    if (client.state !== "authFailed") throw cause;
    const problem = client.lacksTicket ? "this broker cannot log in to ZooKeeper" : "ZooKeeper refused this broker";
    throw new OperationalError("ERR_AUTHENTICATION", `${problem}: ${client.failures}`, {
      cause,
    });
  }
}

async function prepareSession(config: BrokerConfig, client: ZooKeeperClient): Promise<ZooKeeperSession> {
  // Apache Kafka would exit after zookeeper.connection.timeout.ms.
  if (!(await client.whenConnected()))
    throw new OperationalError(
      "ERR_ZOOKEEPER",
      `ZooKeeper at ${config.zookeeperConnect} refused the connection, or the broker was stopped while waiting for it`,
    );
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

function reportOutages(host: Host, config: BrokerConfig, client: ZooKeeperClient): Condition {
  const graceMs = Math.min(config.zookeeperConnectionTimeoutMs, SILENT_WAIT_MS);
  const outage = new Condition(host, host.log.child("broker"), { graceMs });
  const begin = (message: string, action: string): void =>
    outage.holds(() => ({
      message,
      reason: client.failures,
      action: client.lacksKdc ? KDC_ACTION : action,
      fields: { connect: config.zookeeperConnect },
    }));
  begin(
    "Waiting for ZooKeeper: no server in zookeeper.connect is serving yet",
    "Start a majority of the ZooKeeper members. If they are running, see their logs, and check zookeeper.connect and the firewall. " +
      "If half or more are lost for good, run odradek recover",
  );
  client.listen({
    connected: () => outage.end("ZooKeeper is available"),
    disconnected: () =>
      begin(
        "Lost the connection to ZooKeeper; leaders, ISRs and topics cannot change until it is back",
        "Start a majority of the ZooKeeper members. If they are running, see their logs and check the network. " +
          "If they have lost their data, restore their dataDir or run odradek recover",
      ),
  });
  return outage;
}
