import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { clientSecurityOf } from "../../src/kafka/client/connection/security-properties.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../../src/zookeeper/protocol/errors.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import {
  metadataOf,
  outcomeOf,
  ROWS,
  runUnauthenticated,
  unauthenticatedOutcomes,
} from "../support/requests/authorization-table.ts";
import { TestAuthority } from "../support/security/certificates.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, temporaryDirectory } from "../support/harness/processes.ts";
import { withClient } from "../support/zookeeper/zookeeper-clients.ts";
import { ZooKeeperEnsemble } from "../support/zookeeper/zookeeper-ensemble.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const host = realHost({ logLevel: "silent" });
const [APACHE, OURS] = [1, 2];
const MODULES = "org.apache.kafka.common.security";

describe.runIf(classPath !== undefined)(
  "Apache's broker and ours, on a mixed ensemble, with everything secured",
  () => {
    const directory = temporaryDirectory();
    const file = (name, text) => {
      writeFileSync(join(directory.path, name), text);
      return join(directory.path, name);
    };
    let ca, ensemble, cluster, adminFile;

    const properties = (mechanism, username, password) => ({
      ...ca.properties(),
      "security.protocol": "SASL_SSL",
      "sasl.mechanism": mechanism,
      "sasl.username": username,
      "sasl.password": password,
    });

    async function connect(id, given) {
      const security = await clientSecurityOf(host, new Map(Object.entries(given)));
      const options = { host: "127.0.0.1", clientId: "test", connectTimeoutMs: 20_000, requestTimeoutMs: 20_000 };
      return BrokerConnection.connect(host, { ...options, port: cluster.broker(id).port, security });
    }

    async function odradek(args, input = "") {
      const target = ["--bootstrap", cluster.broker(OURS).bootstrap, "--command-config", adminFile];
      const finished = await run(join(packageRoot, "bin/odradek"), [...args.split(" "), ...target], { input });
      expect({ args, ...finished }).toMatchObject({ code: 0 });
      return finished.stdout;
    }

    beforeAll(async () => {
      ca = await TestAuthority.create();
      // Apache Kafka 2.7.1 checks the name that an address resolves to.
      const node = await ca.issue("CN=node", ["127.0.0.1", "localhost"]);
      const [keyStore, trustStore] = [
        file("node.pem", node.key + node.certificate),
        file("ca.pem", ca.root.certificate),
      ];
      ensemble = await ZooKeeperEnsemble.plan(["odradek", "apache-3.5.9", "odradek"], {
        serverCnxnFactory: "org.apache.zookeeper.server.NettyServerCnxnFactory",
        // Lets the test read the znodes without authenticating.
        "client.portUnification": "true",
        "authProvider.1": "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
        "ssl.keyStore.location": keyStore,
        "ssl.trustStore.location": trustStore,
        sslQuorum: "true",
        "ssl.quorum.keyStore.location": keyStore,
        "ssl.quorum.trustStore.location": trustStore,
      });
      await ensemble.start();
      const listener = "listener.name.sasl_ssl";
      cluster = await KafkaCluster.plan(["apache", "odradek"], classPath ?? "", {
        zookeeper: { connect: ensemble.connect(), stop: () => ensemble.close() },
        settings: {
          ...ca.properties(node),
          "security.inter.broker.protocol": "SASL_SSL",
          "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
          "sasl.mechanism.inter.broker.protocol": "PLAIN",
          [`${listener}.plain.sasl.jaas.config`]: `${MODULES}.plain.PlainLoginModule required username="b" password="p" user_b="p";`,
          [`${listener}.scram-sha-512.sasl.jaas.config`]: `${MODULES}.scram.ScramLoginModule required;`,
          "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
          "super.users": "User:b",
          "zookeeper.set.acl": true,
          "zookeeper.ssl.client.enable": true,
          "zookeeper.clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
          "zookeeper.ssl.keystore.location": keyStore,
          "zookeeper.ssl.truststore.location": trustStore,
        },
      });
      for (const id of [APACHE, OURS]) await cluster.broker(id).start();
      const lines = Object.entries(properties("PLAIN", "b", "p")).map((pair) => pair.join("="));
      adminFile = file("admin.properties", lines.join("\n"));
    });

    afterAll(async () => {
      await (cluster ?? ensemble)?.close();
      directory.remove();
    });

    test.each([APACHE, OURS])("before a login, broker %i gives the outcomes of the authorization table", async (id) => {
      const stranger = { ...ca.properties(), "security.protocol": "SSL" };
      // Each refusal is delayed, so several are asked for at a time.
      const rows = ROWS.values();
      const ask = async () => {
        for (const row of rows)
          expect
            .soft(await runUnauthenticated(row, () => connect(id, stranger)), row.title)
            .toEqual(unauthenticatedOutcomes(row));
      };
      await Promise.all([ask(), ask(), ask(), ask()]);
    });

    test.each(["apache", "odradek"])(
      "a user created under the controller %s writes to both brokers, and sees only its topic",
      async (kind) => {
        if (kind === "odradek") {
          await cluster.broker(APACHE).stop();
          await cluster.broker(APACHE).start();
        }
        expect(cluster.broker(await eventually("a controller", () => cluster.controller())).kind).toBe(kind);
        await odradek(`topics create ${kind} --partitions 2 --replication-factor 2`);
        await odradek(`users create ${kind}`, "secret\n");
        await odradek(`acls add --principal ${kind} --producer --topic ${kind}`);
        for (const id of [APACHE, OURS])
          await eventually(`broker ${id} knows the user and its ACL`, async () => {
            const connection = await connect(id, properties("SCRAM-SHA-512", kind, "secret")).catch(() => undefined);
            const seen = await connection?.send(apis.metadata, 9, metadataOf(null)).finally(() => connection.close());
            return seen !== undefined && outcomeOf(seen) === kind;
          });

        const producer = new Kafka({
          brokers: [cluster.broker(OURS).bootstrap],
          ssl: { ca: [ca.root.certificate] },
          sasl: { mechanism: "scram-sha-512", username: kind, password: "secret" },
          logLevel: logLevel.NOTHING,
        }).producer({ createPartitioner: Partitioners.DefaultPartitioner });
        await producer.connect();
        try {
          // Each broker leads one partition, and min.insync.replicas is 2.
          await producer.send({
            topic: kind,
            acks: -1,
            messages: [0, 1].map((partition) => ({ partition, value: "v" })),
          });
          const elsewhere = producer.send({ topic: "other", messages: [{ value: "v" }] });
          await expect(elsewhere).rejects.toThrow("Not authorized to access topics");
        } finally {
          await producer.disconnect();
        }
        expect(await odradek(`consume ${kind} --from-beginning --max 2`)).toBe("v\nv\n");
      },
    );

    test("an unauthenticated client can neither change either broker's znodes nor read a credential", async () => {
      await withClient(cluster.zookeeper, async (client) => {
        for (const name of ["apache", "odradek"]) {
          const paths = [
            `/brokers/topics/${name}`,
            `/kafka-acl/Topic/${name}`,
            `/brokers/topics/${name}/partitions/0/state`,
          ];
          for (const path of paths)
            expect([path, (await client.setData(path, null)).code]).toEqual([path, ErrorCode.noAuth]);
          expect((await client.getData(`/config/users/${name}`)).code).toBe(ErrorCode.noAuth);
        }
      });
    });
  },
);
