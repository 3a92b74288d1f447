import { aclsThroughBrokers, type AclAdmin } from "../../../src/admin/acls.ts";
import { kafkaAcls } from "../../../src/cli/kafka/acls.ts";
import type { SimNode } from "../../../src/host/sim/node.ts";
import { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { PrintedIo } from "../commands/admin-io.ts";
import { aclOf, prepareTable } from "../requests/authorization-table.ts";
import { SimulatedBrokers } from "../simulated/simulated-brokers.ts";

export const ANONYMOUS_USER = "User:ANONYMOUS";

export const ACL_SETTINGS = {
  "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
  "auto.create.topics.enable": true,
  "log.retention.ms": -1,
  "min.insync.replicas": 1,
  "offsets.topic.num.partitions": 1,
  "offsets.topic.replication.factor": 1,
  "transaction.state.log.num.partitions": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
};

/** The kafka-acls.sh arguments that allow every operation from this host. */
export function allowEverythingFrom(host: string): string[] {
  const resources = "--cluster --topic * --group * --transactional-id *";
  return `--add --allow-principal ${ANONYMOUS_USER} --allow-host ${host} ${resources}`.split(" ");
}

/**
 * Simulated brokers with the ACL authorizer. They have only ClusterAction, the machine `adminNode` may do everything,
 * and the client machine nothing. Broker 1 is the controller.
 */
export class AclCluster extends SimulatedBrokers {
  readonly adminNode: SimNode = this.world.addNode("admin");
  readonly admin: AclAdmin = aclsThroughBrokers(this.client({ host: this.adminNode.host }));

  static async secured(count = 1, settings: readonly string[] = []): Promise<AclCluster> {
    const lines = Object.entries(ACL_SETTINGS).map(([key, value]) => `${key}=${value}`);
    const cluster = new AclCluster(count, { settings: [...lines, ...settings] });
    const hosts = cluster.ids.flatMap((id) => ["--allow-host", cluster.node(id).address]);
    await cluster.inZooKeeper(allowEverythingFrom(cluster.adminNode.address));
    await cluster.inZooKeeper([
      ...`--add --cluster --operation ClusterAction --allow-principal ${ANONYMOUS_USER}`.split(" "),
      ...hosts,
    ]);
    const isElected = (): boolean => cluster.node(1).log.lines().join().includes("Elected as controller");
    for (const id of cluster.ids) {
      await cluster.start(id);
      await cluster.world.run({ until: isElected, withinMs: 60_000 });
    }
    return cluster;
  }

  /** Runs kafka-acls.sh against ZooKeeper. */
  async inZooKeeper(args: readonly string[]): Promise<void> {
    const io = new PrintedIo(this.adminNode.host);
    const argv = ["--authorizer-properties", "zookeeper.connect=zookeeper:2181", ...args];
    if ((await this.world.settle(kafkaAcls(argv, io))) !== 0) throw new Error(io.stderr);
  }

  connectAsAdmin(id = 1): Promise<BrokerConnection> {
    const options = {
      host: `kafka${id}`,
      port: 9092,
      clientId: "admin",
      connectTimeoutMs: 1000,
      requestTimeoutMs: 60_000,
    };
    return this.world.settle(BrokerConnection.connect(this.adminNode.host, options));
  }

  /** Creates the topics and groups of the authorization table. */
  async prepare(): Promise<void> {
    const connection = await this.connectAsAdmin();
    while (!(await this.world.settle(prepareTable(connection)))) await this.world.run({ forMs: 100 });
  }

  /** Replaces the client machine's ACLs, which are written as in `aclOf`. */
  async grantOnly(...grants: readonly string[]): Promise<void> {
    const host = this.clientNode.address;
    await this.world.settle(this.admin.remove([{ host }]));
    await this.world.settle(this.admin.add(grants.map((grant) => aclOf(grant, ANONYMOUS_USER, host))));
    // The other brokers learn of the change through ZooKeeper.
    if (this.ids.length > 1) await this.world.run({ forMs: 500 });
  }
}
