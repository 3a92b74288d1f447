import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { StoreFactory } from "../support/security/tutorial-stores.ts";
import { Client, takeFromQueue } from "./clients.ts";
import { Engine } from "./engine.ts";
import { engineWithImage } from "./fixture.ts";

const ENVIRONMENTS = join(import.meta.dirname, "environments");

describe.runIf(await Engine.isAvailable("compose files for other images"))("a compose file for another image", () => {
  const engine = engineWithImage();
  const secrets = (): string => engine.path("secrets");
  const login = (mechanism: string, password = "alice-secret"): string[] => [
    `sasl.mechanisms=${mechanism}`,
    "sasl.username=alice",
    `sasl.password=${password}`,
  ];
  const trust = (): string => `ssl.ca.location=${secrets()}/ca.pem`;

  beforeAll(async () => {
    mkdirSync(secrets());
    const stores = new StoreFactory(secrets());
    await stores.run(`
        for key in ca own; do openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $key.key; done
        ca && leaf subjectAltName=DNS:localhost
        openssl pkcs12 -export -in own.pem -out own.p12 -passout pass:hunter2
        keytool -importkeystore -srckeystore own.p12 -srcstorepass hunter2 -destkeystore kafka.keystore.jks -deststoretype JKS
        keytool -importcert -noprompt -file ca.pem -keystore kafka.truststore.jks -storetype JKS
        echo hunter2 > store-password
        echo 'org.apache.kafka.common.security.plain.PlainLoginModule required' \\
          'username="alice" password="alice-secret" user_alice="alice-secret";' > jaas
        chmod -R a+rX .`);
  });

  interface Expected {
    readonly client: () => Client;
    /** A client without the right credentials. */
    readonly refused?: () => Client;
    /** The address for other containers. */
    readonly inside?: string;
    readonly logged?: RegExp;
    readonly declaresTopic?: true;
    readonly configuresShareGroups?: true;
  }
  const expectations: Readonly<Record<string, Expected>> = {
    "apache-kraft": {
      client: () => Client.onHost(engine, "localhost:9092"),
      inside: "kafka:19092",
      logged: /Set aside KAFKA_PROCESS_ROLES, KAFKA_CONTROLLER_QUORUM_VOTERS, .*CLUSTER_ID/,
      configuresShareGroups: true,
    },
    "apache-mapped-port": { client: () => Client.onHost(engine, "localhost:39092") },
    "apache-three-nodes": { client: () => Client.onHost(engine, "localhost:29092"), inside: "kafka3:9094" },
    "apache-tls": {
      client: () =>
        Client.onHost(
          engine,
          "localhost:9093",
          "security.protocol=ssl",
          trust(),
          `ssl.certificate.location=${secrets()}/own.crt`,
          `ssl.key.location=${secrets()}/own.key`,
        ),
      refused: () => Client.onHost(engine, "localhost:9093", "security.protocol=ssl", trust()),
    },
    "bitnami-kraft": { client: () => Client.onHost(engine, "localhost:9094"), inside: "kafka:9092" },
    "bitnami-scram": {
      client: () =>
        Client.onHost(engine, "localhost:9092", "security.protocol=sasl_ssl", trust(), ...login("SCRAM-SHA-256")),
      refused: () =>
        Client.onHost(engine, "localhost:9092", "security.protocol=sasl_ssl", trust(), ...login("PLAIN", "bitnami")),
    },
    "bitnami-zookeeper": { client: () => Client.onHost(engine, "localhost:9093"), inside: "kafka:9092" },
    "confluent-sasl": {
      client: () => Client.onHost(engine, "localhost:9092", "security.protocol=sasl_plaintext", ...login("PLAIN")),
      refused: () => Client.onHost(engine, "localhost:9092"),
    },
    "confluent-zookeeper": {
      client: () => Client.onHost(engine, "localhost:9092"),
      inside: "kafka:29092",
      logged: /Set aside KAFKA_JMX_PORT[^]*KAFKA_METRIC_REPORTERS: /,
      declaresTopic: true,
    },
    wurstmeister: { client: () => Client.onHost(engine, "localhost:9092"), declaresTopic: true },
    "zookeeper-ensemble": { client: () => Client.onHost(engine, "localhost:9094"), inside: "kafka:9092" },
  };

  test("each has its expectations", () => {
    expect(readdirSync(ENVIRONMENTS).toSorted()).toEqual(Object.keys(expectations).map((name) => `${name}.yaml`));
  });

  test.for(Object.entries(expectations))("%s starts and serves", async ([name, expected]) => {
    await engine.up(join(ENVIRONMENTS, `${name}.yaml`), { SECRETS: secrets() });
    const client = expected.client();
    await client.produce("orders", name);
    expect(await client.consume("orders")).toEqual([name]);
    if (expected.inside !== undefined)
      expect(await Client.inContainer(engine, expected.inside).consume("orders")).toEqual([name]);
    if (expected.declaresTopic) expect(await client.metadata()).toContain('"declared" with 4 partitions');
    if (expected.configuresShareGroups) {
      expect(await takeFromQueue(engine, "test-kafka-1", "orders", 1)).toEqual([name]);
      const options = "--bootstrap-server kafka:19092 --describe --all --entity-type groups --entity-name workers";
      const configs = await engine.docker("exec", "test-kafka-1", "kafka-configs.sh", ...options.split(" "));
      expect(configs).toContain(" share.delivery.count.limit=3 ");
    }
    if (expected.logged !== undefined) expect(await engine.logs("test-kafka-1")).toMatch(expected.logged);
    if (expected.refused !== undefined) expect(await expected.refused().isServed()).toBe(false);
    expect(await engine.logs("test-kafka-1")).not.toMatch(/-secret|hunter2/);
  });
});
