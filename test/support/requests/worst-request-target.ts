import type { Host } from "../../../src/host/host.ts";
import { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { must } from "../../../src/lib/assert.ts";
import { frameOf } from "./worst-requests.ts";

/** The broker that gets the requests of worst-requests.ts, simulated or real. */

/** `denied` has no ACL, and `allowed` has every one, without being a super user. */
export type Sender = "unauthenticated" | "denied" | "allowed";

export const TARGET_SETTINGS: Readonly<Record<string, string>> = {
  "security.inter.broker.protocol": "SASL_PLAINTEXT",
  "sasl.enabled.mechanisms": "PLAIN",
  "sasl.mechanism.inter.broker.protocol": "PLAIN",
  "listener.name.sasl_plaintext.plain.sasl.jaas.config":
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin" ' +
    'user_admin="admin" user_denied="denied" user_allowed="allowed";',
  "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
  "super.users": "User:admin",
  "group.initial.rebalance.delay.ms": "0",
  "log.retention.ms": "-1",
  "offsets.topic.num.partitions": "1",
  "offsets.topic.replication.factor": "1",
  "transaction.state.log.num.partitions": "1",
  "transaction.state.log.replication.factor": "1",
  "transaction.state.log.min.isr": "1",
};

const tokenOf = (user: string): Buffer => Buffer.from(`\0${user}\0${user}`);

export class Target {
  readonly #host: Host;
  readonly #address: { readonly host: string; readonly port: number };

  constructor(host: Host, address: { readonly host: string; readonly port: number }) {
    this.#host = host;
    this.#address = address;
  }

  async connect(user = "admin"): Promise<BrokerConnection> {
    const options = { ...this.#address, clientId: "test", connectTimeoutMs: 5000, requestTimeoutMs: 120_000 };
    const connection = await BrokerConnection.connect(this.#host, options);
    await connection.send(apis.saslHandshake, 1, { mechanism: "PLAIN" });
    await connection.send(apis.saslAuthenticate, 1, { authBytes: tokenOf(user) });
    return connection;
  }

  /** Creates what the rows expect, and returns the id of the topic. */
  async prepare(numPartitions: number): Promise<string> {
    const admin = await this.connect();
    const entry = { principal: "User:allowed", host: "*", operation: 2, permissionType: 3 };
    const creations = [2, 3, 4, 5].map((resourceType) => ({
      ...entry,
      resourceType,
      resourceName: resourceType === 4 ? "kafka-cluster" : "*",
    }));
    await admin.send(apis.createAcls, 2, { creations });
    const topics = [{ name: "t", numPartitions, replicationFactor: 1, assignments: [], configs: [] }];
    const offsets = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: "" }] }];
    for (;;) {
      await admin.send(apis.createTopics, 5, { topics });
      await admin.send(apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] });
      await admin.send(apis.findCoordinator, 3, { key: "x", keyType: 1, coordinatorKeys: [] });
      const committed = await admin.send(apis.offsetCommit, 8, { groupId: "g", topics: offsets });
      const producer = await admin.send(apis.initProducerId, 4, { transactionalId: "x", transactionTimeoutMs: 60_000 });
      if (committed.topics[0]?.partitions[0]?.errorCode === 0 && producer.errorCode === 0) break;
      await new Promise<void>((resolve) => void this.#host.timers.after(100, resolve));
    }
    const flags = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
    const described = await admin.send(apis.metadata, 12, { topics: [{ name: "t" }], ...flags });
    admin.close();
    return must(described.topics[0], "the topic").topicId;
  }

  /**
   * Sends one frame over a new connection, and resolves with the size of its response. An unauthenticated sender stops
   * after SaslHandshake. `onSending` is called once the login is over.
   */
  async exchange(sender: Sender, chunks: readonly Buffer[], onSending?: () => void): Promise<number | "closed"> {
    const connection = await this.#host.net.connect({ ...this.#address, timeoutMs: 5000 });
    let settle: (outcome: number | "closed") => void = () => undefined;
    let [head, received] = [Buffer.alloc(0), 0];
    connection.start({
      data: (chunk) => {
        if (head.length < 4) head = Buffer.concat([head, chunk.subarray(0, 4)]);
        received += chunk.length;
        if (head.length >= 4 && received === 4 + head.readInt32BE()) settle(received);
      },
      close: () => settle("closed"),
    });
    const send = (frame: readonly Buffer[]): Promise<number | "closed"> =>
      new Promise((resolve) => {
        [settle, head, received] = [resolve, Buffer.alloc(0), 0];
        for (const chunk of frame) connection.write(chunk);
      });
    await send(frameOf(apis.saslHandshake, 1, { mechanism: "PLAIN" }));
    if (sender !== "unauthenticated") await send(frameOf(apis.saslAuthenticate, 1, { authBytes: tokenOf(sender) }));
    onSending?.();
    const outcome = await send(chunks);
    connection.destroy();
    return outcome;
  }
}
