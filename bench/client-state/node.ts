import { join } from "node:path";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { eventually, freePort, temporaryDirectory } from "../../test/support/harness/processes.ts";
import { commit, createTopic, initProducer, PARTITIONS, TOPIC, type Clients } from "./kinds.ts";
import { ProbedServer, WAIT_MS_MAX, type Engine } from "./probed-server.ts";

const LOOPBACK = "127.0.0.1";
const host = realHost({ logLevel: "silent" });

export interface Node extends Clients {
  readonly broker: ProbedServer;
  readonly member: ProbedServer;
  /** What our server takes all its client state to cost. */
  readonly estimatedBytes: (server: ProbedServer) => Promise<number>;
}

/** Runs `use` on a new broker and member, which have one topic and both internal topics. */
export async function withNode<T>(engine: Engine, use: (node: Node) => Promise<T>): Promise<T> {
  const directory = temporaryDirectory();
  const [clientPort, port] = [await freePort(), await freePort()];
  const [brokerMetrics, memberMetrics] = [await freePort(), await freePort()];
  const member = new ProbedServer("zookeeper", directory.path, engine, {
    dataDir: join(directory.path, "zookeeper"),
    clientPort,
    clientPortAddress: LOOPBACK,
    maxClientCnxns: 0,
    "admin.enableServer": "false",
    "metricsProvider.className": "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    "metricsProvider.httpHost": LOOPBACK,
    "metricsProvider.httpPort": memberMetrics,
  });
  const broker = new ProbedServer("kafka", directory.path, engine, {
    "broker.id": 1,
    listeners: `PLAINTEXT://${LOOPBACK}:${port}`,
    "log.dirs": join(directory.path, "logs"),
    "zookeeper.connect": `${LOOPBACK}:${clientPort}`,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "group.initial.rebalance.delay.ms": 0,
    "group.consumer.session.timeout.ms": 900_000,
    "group.consumer.max.session.timeout.ms": 900_000,
    "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
    "super.users": "User:ANONYMOUS",
    "odradek.metrics.host": LOOPBACK,
    "odradek.metrics.port": brokerMetrics,
  });
  const sessions: ZooKeeperClient[] = [];
  const openSession = (): ZooKeeperClient => {
    const session = new ZooKeeperClient(host, { connect: `${LOOPBACK}:${clientPort}`, sessionTimeoutMs: 30_000 });
    sessions.push(session);
    session.start();
    return session;
  };
  const opened: BrokerConnection[] = [];
  const connect = async (): Promise<BrokerConnection> => {
    const connection = await BrokerConnection.connect(host, {
      host: LOOPBACK,
      port,
      clientId: "bench",
      connectTimeoutMs: WAIT_MS_MAX,
      requestTimeoutMs: WAIT_MS_MAX,
    });
    opened.push(connection);
    return connection;
  };
  const estimatedBytes = async (server: ProbedServer): Promise<number> => {
    const response = await fetch(`http://${LOOPBACK}:${server === broker ? brokerMetrics : memberMetrics}/metrics`);
    const kinds = [...(await response.text()).matchAll(/^odradek_state_bytes\{.*\} (\S+)$/gm)];
    return kinds.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  };
  try {
    await member.start();
    await broker.start();
    const kafka = await connect();
    await eventually("the topic is created", () => createTopic(kafka, TOPIC, PARTITIONS.length));
    for (const keyType of [0, 1])
      await kafka.send(apis.findCoordinator, 2, { key: "existing", keyType, coordinatorKeys: [] });
    await eventually("the coordinators serve", () => servesExistingClient(kafka), WAIT_MS_MAX);
    return await use({ broker, member, kafka, zookeeper: openSession(), connect, openSession, estimatedBytes });
  } catch (error) {
    const logs = [member, broker].map(({ output }) => output.slice(-3000));
    throw new Error(`The ends of the servers' logs:\n${logs.join("\n\n")}`, { cause: error });
  } finally {
    for (const connection of opened) connection.close();
    await Promise.all([broker.kill(), member.kill(), ...sessions.map((session) => session.abandon())]);
    directory.remove();
  }
}

export async function servesExistingClient(kafka: BrokerConnection): Promise<boolean> {
  return (await commit(kafka, "existing")) && (await initProducer(kafka, "existing")).errorCode === 0;
}
