// @tier release
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join, resolve } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { commandLineOf } from "../../src/host/real/process/command-line.ts";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { clientSecurityOf } from "../../src/kafka/client/connection/security-properties.ts";
import { formatLoginModule } from "../../src/lib/java/jaas.ts";
import { MODULE_CLASSES } from "../../src/kafka/security/sasl/login-modules.ts";
import { unsecuredToken } from "../../src/kafka/security/sasl/unsecured-token.ts";
import { apacheKafkaClassPath, mavenClassPath } from "../support/apache/apache-kafka.ts";
import { startIdentityProvider } from "../support/security/identity-provider.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { hasConfluentKafka } from "../support/clusters/producer-history.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

/** Third-party clients against our broker and Apache's, which use SCRAM between them. */

const [serverClassPath, clientClassPath] = [
  await apacheKafkaClassPath("2.7.1"),
  await mavenClassPath("kafka-tools-4.3.1", ["org.apache.kafka:kafka-tools:4.3.1"]),
];
const ROOT = resolve(import.meta.dirname, "../..");
const INVALID = {
  PLAIN: "Authentication failed: Invalid username or password",
  "SCRAM-SHA-256":
    "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256",
  "SCRAM-SHA-512":
    "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-512",
  OAUTHBEARER: '{"status":"invalid_token"}',
};

interface Login {
  readonly port: number;
  readonly mechanism: keyof typeof INVALID;
  readonly password?: string;
  readonly token?: string;
  /** "ok", or the broker's error message. */
  readonly outcome: string;
}

describe.runIf(serverClassPath !== undefined && clientClassPath !== undefined && hasConfluentKafka)("SASL", () => {
  const directory = temporaryDirectory();
  const cleanUp: (() => unknown)[] = [() => directory.remove()];
  const ports = { ours: 0, signed: 0, apache: 0 };
  let ours: ServerProcess;
  let startOurs: () => Promise<void>;
  let providerUrl = "";
  let logins: Login[] = [];

  function file(name: string, text: string): string {
    writeFileSync(join(directory.path, name), text);
    return join(directory.path, name);
  }
  const lines = (properties, separator = "\n") =>
    Object.entries(properties)
      .map((pair) => pair.join("="))
      .join(separator);
  const jaas = (mechanism, options) =>
    formatLoginModule({ className: MODULE_CLASSES[mechanism], options: new Map(Object.entries(options)) });
  const passwordProperties = (mechanism, username, password) => ({
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": mechanism,
    "sasl.jaas.config": jaas(mechanism, { username, password }),
  });

  async function odradek(args: string[], input = "", mustSucceed = true) {
    const config = file("admin.properties", lines(passwordProperties("SCRAM-SHA-512", "broker", "broker-hunter2")));
    const connection = ["--bootstrap", `127.0.0.1:${ports.ours}`, "--command-config", config];
    const finished = await run(join(ROOT, "bin/odradek"), [...args, ...connection], { input });
    if (mustSucceed) expect(finished).toMatchObject({ code: 0, stderr: "" });
    return finished.stdout;
  }

  async function serving(server: ServerProcess, line: string) {
    cleanUp.push(() => server.stop("SIGKILL"));
    const serves = () => {
      if (!server.running) throw new Error(server.output);
      return server.output.includes(line);
    };
    await eventually(line, serves, 60_000);
  }

  beforeAll(async () => {
    const [zookeeper, provider] = [await startOurZooKeeper(), await startIdentityProvider()];
    cleanUp.push(
      () => zookeeper.stop(),
      () => provider.close(),
    );
    providerUrl = provider.url;
    for (const name of Object.keys(ports)) ports[name] = await freePort();
    const connect = `127.0.0.1:${zookeeper.port}/kafka`;
    const add = ["--alter", "--user", "broker", "--add-config", "SCRAM-SHA-512=[password=broker-hunter2]"];
    expect(await run(join(ROOT, "bin/kafka-configs.sh"), ["--zookeeper", connect, ...add])).toMatchObject({ code: 0 });

    const modules = [
      jaas("SCRAM-SHA-512", { username: "broker", password: "broker-hunter2" }),
      jaas("PLAIN", { user_alice: "hunter2" }),
    ];
    const option = `-Djava.security.auth.login.config=${file("jaas.conf", `KafkaServer {\n${modules.join("\n")}\n};\n`)}`;
    const config = (id, more) =>
      file(
        `${id}.properties`,
        lines({
          "broker.id": id,
          "log.dirs": join(directory.path, `logs-${id}`),
          "zookeeper.connect": connect,
          "security.inter.broker.protocol": "SASL_PLAINTEXT",
          "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
          "sasl.enabled.mechanisms": Object.keys(INVALID).join(","),
          "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": jaas("OAUTHBEARER", {
            unsecuredLoginStringClaim_sub: "broker",
          }),
          "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class":
            "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
          "connections.max.reauth.ms": 2000,
          "min.insync.replicas": 2,
          ...more,
        }),
      );
    const ownConfig = config(1, {
      listeners: `SASL_PLAINTEXT://127.0.0.1:${ports.ours},SIGNED://127.0.0.1:${ports.signed}`,
      "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,SIGNED:SASL_PLAINTEXT",
      "listener.name.signed.sasl.enabled.mechanisms": "OAUTHBEARER",
      "listener.name.signed.oauthbearer.sasl.server.callback.handler.class":
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
      "listener.name.signed.oauthbearer.sasl.oauthbearer.jwks.endpoint.url": `${provider.url}/keys`,
      "listener.name.signed.sasl.oauthbearer.expected.audience": "kafka",
    });
    startOurs = () => {
      ours = new ServerProcess(join(ROOT, "bin/kafka-server-start.sh"), [ownConfig], { env: { KAFKA_OPTS: option } });
      return serving(ours, "Broker started");
    };
    // The first to start becomes the controller.
    await startOurs();
    const apacheConfig = config(2, { listeners: `SASL_PLAINTEXT://127.0.0.1:${ports.apache}` });
    const apache = new ServerProcess(JAVA, [
      ...jvm(serverClassPath ?? "", "kafka.Kafka", ["-Xmx512m", option]),
      apacheConfig,
    ]);
    await Promise.all([
      serving(apache, "[KafkaServer id=2] started"),
      odradek(["users", "create", "alice"], "hunter2\n"),
    ]);
    const admin = kafkajs({ port: ports.ours, mechanism: "PLAIN", password: "hunter2", outcome: "ok" }).admin();
    await admin.createTopics({
      topics: [{ topic: "logins", replicaAssignment: [{ partition: 0, replicas: [1, 2] }] }],
    });
    await admin.disconnect();

    const unsigned = (agoMs) => unsecuredToken(Date.now() - agoMs, { claims: { sub: "alice" }, lifetimeSeconds: 600 });
    const expired = await provider.sign({ sub: "alice", iat: 1_700_000_000, exp: 1_700_000_600 });
    const bearer = (port, token, outcome = INVALID.OAUTHBEARER): Login => ({
      port,
      mechanism: "OAUTHBEARER",
      token,
      outcome,
    });
    logins = [
      ...(["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] as const).flatMap((mechanism) => [
        { port: ports.ours, mechanism, password: "hunter2", outcome: "ok" },
        ...[ports.ours, ports.apache].map((port) => ({
          port,
          mechanism,
          password: "wrong-hunter2",
          outcome: INVALID[mechanism],
        })),
      ]),
      bearer(ports.ours, unsigned(0), "ok"),
      bearer(ports.ours, unsigned(700_000)),
      bearer(ports.apache, unsigned(700_000)),
      bearer(ports.signed, await provider.sign({ sub: "alice" }), "ok"),
      bearer(ports.signed, expired),
      bearer(ports.signed, unsigned(0)),
    ];
  }, 120_000);

  afterAll(async () => {
    for (const step of cleanUp.toReversed()) await step();
  });

  function kafkajs({ port, mechanism, password = "", token = "" }: Login) {
    const credentials = { username: "alice", password, oauthBearerProvider: async () => ({ value: token }) };
    return new Kafka({
      brokers: [`127.0.0.1:${port}`],
      sasl: { mechanism: mechanism.toLowerCase() as "plain", ...credentials },
      // Its default is longer than a session here.
      reauthenticationThreshold: 300,
      logLevel: logLevel.NOTHING,
    });
  }

  function librdkafka({ port, mechanism, password }: Login) {
    return {
      "bootstrap.servers": `127.0.0.1:${port}`,
      "security.protocol": "SASL_PLAINTEXT",
      "sasl.mechanism": mechanism,
      ...(password !== undefined && { "sasl.username": "alice", "sasl.password": password }),
    };
  }

  const outcomesOf = (some: readonly Login[]) =>
    some.map(({ outcome }) => (outcome === "ok" ? "ok" : expect.stringContaining(outcome)));

  test("the Java client logs in by each mechanism, re-authenticates, and is refused as by Apache", async () => {
    const base = { "security.protocol": "SASL_PLAINTEXT", retries: 0, records: 1 };
    const bearer = (options) => ({ "sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": jaas("OAUTHBEARER", options) });
    const producers = logins.map(({ port, mechanism, password, token }) => ({
      ...base,
      "bootstrap.servers": `127.0.0.1:${port}`,
      ...(token === undefined ? passwordProperties(mechanism, "alice", password) : bearer({ token })),
    }));
    const renewing = {
      ...base,
      "bootstrap.servers": `127.0.0.1:${ports.signed}`,
      ...bearer({ clientId: "alice", clientSecret: "secret" }),
      "sasl.login.callback.handler.class":
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
      "sasl.oauthbearer.token.endpoint.url": `${providerUrl}/token`,
      records: 7,
    };
    const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${providerUrl}/token`;
    const input = [...producers, renewing].map((properties) => lines(properties, "\t")).join("\n");
    const { stdout, stderr } = await run(
      JAVA,
      jvm(clientClassPath ?? "", join(ROOT, "test/support/sasl/Logins.java"), [allowed]),
      { input, timeoutMs: 60_000 },
    );
    expect(stdout.trim().split("\n"), `Java: ${stderr.slice(-3000)}`).toEqual([
      ...logins.map(({ outcome }) => (outcome === "ok" ? "ok" : `SaslAuthenticationException: ${outcome}`)),
      "ok",
    ]);
  });

  test("confluent-kafka logs in and is refused as by Apache", async () => {
    const input = logins.map((login) => JSON.stringify({ ...librdkafka(login), token: login.token })).join("\n");
    const { stdout, stderr } = await run("/usr/bin/python3", [join(ROOT, "test/support/sasl/logins.py")], { input });
    expect(stdout.trim().split("\n"), `Python: ${stderr}`).toEqual(outcomesOf(logins));
  });

  test("kcat logs in, with its own unsigned tokens, and is refused as by Apache", async () => {
    const kcat = async (config) => {
      const options = Object.entries(config).flatMap((pair) => ["-X", pair.join("=")]);
      const { code, stderr } = await run("kcat", [...options, "-P", "-t", "logins"], { input: "kcat\n" });
      return code === 0 ? "ok" : stderr;
    };
    const passwords = logins.filter(({ password }) => password !== undefined);
    expect(await Promise.all(passwords.map((login) => kcat(librdkafka(login))))).toEqual(outcomesOf(passwords));
    const unsigned = { "enable.sasl.oauthbearer.unsecure.jwt": true, "sasl.oauthbearer.config": "principal=alice" };
    const bearer = (port) => kcat({ ...librdkafka({ port, mechanism: "OAUTHBEARER", outcome: "" }), ...unsigned });
    expect([await bearer(ports.ours), await bearer(ports.signed)]).toEqual([
      "ok",
      expect.stringContaining(INVALID.OAUTHBEARER),
    ]);
  });

  test("kafkajs logs in and is refused as by Apache", async () => {
    const outcomes = logins.map(async (login) => {
      const producer = kafkajs(login).producer({ retry: { retries: 0 }, createPartitioner: () => () => 0 });
      try {
        await producer.connect();
        await producer.send({ topic: "logins", messages: [{ value: "kafkajs" }] });
        return "ok";
      } catch (error) {
        return String(error);
      } finally {
        await producer.disconnect();
      }
    });
    // kafkajs treats a rejected token as a success, and fails at its next request.
    const expected = logins.map((login) =>
      login.outcome === INVALID.OAUTHBEARER ? { ...login, outcome: "SASL state" } : login,
    );
    expect(await Promise.all(outcomes)).toEqual(outcomesOf(expected));
  });

  test("a user created under either controller can log in to both brokers", async () => {
    const host = realHost({ logLevel: "silent" });
    const holdsEverywhere = async (user, password) => {
      for (const mechanism of ["SCRAM-SHA-256", "SCRAM-SHA-512"]) {
        const security = await clientSecurityOf(
          host,
          new Map(Object.entries(passwordProperties(mechanism, user, password))),
        );
        for (const port of [ports.ours, ports.apache]) {
          const options = {
            host: "127.0.0.1",
            port,
            clientId: "test",
            connectTimeoutMs: 30_000,
            requestTimeoutMs: 30_000,
            security,
          };
          const connection = await eventually(`${user} logs in`, () =>
            BrokerConnection.connect(host, options).catch(() => undefined),
          );
          connection.close();
        }
      }
    };
    await holdsEverywhere("alice", "hunter2");
    expect(ours.output).toContain("Failed authentication");
    expect(ours.output).not.toMatch(/hunter2|eyJ|KAFKA_OPTS is set/);
    await ours.stop();
    await startOurs();
    const { brokers } = JSON.parse(await odradek(["status", "--json"], "", false));
    expect(brokers).toMatchObject([{ controller: false }, { controller: true }]);
    await odradek(["users", "create", "bob@example.com"], "pässword");
    await holdsEverywhere("bob@example.com", "pässword");
  });

  test("a user whom Apache's controller deletes loses the connection to our broker", async () => {
    const host = realHost({ logLevel: "silent" });
    const properties = passwordProperties("SCRAM-SHA-512", "bob@example.com", "pässword");
    const connection = await BrokerConnection.connect(host, {
      host: "127.0.0.1",
      port: ports.ours,
      clientId: "test",
      connectTimeoutMs: 30_000,
      requestTimeoutMs: 30_000,
      security: await clientSecurityOf(host, new Map(Object.entries(properties))),
    });
    expect(await odradek(["users", "delete", "bob@example.com"], "", false)).toBe("deleted user bob@example.com\n");
    await eventually("the connection closes", () => connection.closed);
    await eventually("the broker says why", () => ours.output.includes("Closing connection of a deleted user"));
  });
});

test("kafka-configs.sh takes a password out of the process list before it connects", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const add = ["--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[password=hunter2]"];
  const script = new ServerProcess(join(ROOT, "bin/kafka-configs.sh"), ["--bootstrap-server", address, ...add]);
  onTestFinished(async () => void (await script.stop("SIGKILL")));
  const [socket] = await once(server, "connection");
  socket.destroy();
  server.close();
  expect(commandLineOf(script.child.pid)).toBe("odradek configs");
});
