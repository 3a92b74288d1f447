// @tier gate
import * as fc from "fast-check";
import { beforeAll, describe, expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { TestAuthority } from "../../../test/support/security/certificates.ts";
import { produceBatch } from "../../../test/support/requests/produce-batch.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { ownClientProperties } from "../../run/node/installed/client.ts";
import { kafkaConfigs } from "../../cli/kafka/configs.ts";
import { withZooKeeper } from "../../cli/kafka/with-zookeeper.ts";
import { deleteCommand, listCommand, passwordCommand } from "../../cli/odradek/access/users.ts";
import { FrameDecoder } from "../../lib/bytes/frames.ts";
import { parseJaasFile } from "../../lib/java/jaas.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { BrokerConnection } from "../client/connection/broker-connection.ts";
import { clientSecurityOf } from "../client/connection/security-properties.ts";
import { readBrokerConfig } from "../config/broker-config.ts";
import { unsignedTokensLine } from "../security/sasl/token-checks.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { encodeFrame } from "../protocol/frame.ts";
import { requestHeader } from "../protocol/header.ts";
import { buildBatch } from "../records/build.ts";
import { handlerClasses } from "../security/sasl/login-keys.ts";
import { MODULE_CLASSES } from "../security/sasl/login-modules.ts";
import { changeUser } from "../znodes/users.ts";
import { ZooKeeperSession } from "../znodes/zookeeper-session.ts";
import { Broker } from "./broker.ts";

const SESSION_MS = 2000;
const JAAS = `
KafkaServer { ${MODULE_CLASSES["SCRAM-SHA-512"]} required username="broker" password="broker-hunter2"; };
users.KafkaServer { ${MODULE_CLASSES.PLAIN} required user_pat="pat-hunter2" user_sam="sam-hunter2"; };`;
const SETTINGS = [
  "listeners=BROKERS://:9091,USERS://:9092",
  "listener.security.protocol.map=BROKERS:SASL_PLAINTEXT,USERS:SASL_PLAINTEXT",
  "inter.broker.listener.name=BROKERS",
  "sasl.enabled.mechanisms=SCRAM-SHA-512",
  "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
  "listener.name.users.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
  `listener.name.users.oauthbearer.sasl.jaas.config=${MODULE_CLASSES.OAUTHBEARER} required;`,
  unsignedTokensLine("USERS"),
  `connections.max.reauth.ms=${SESSION_MS}`,
  "zookeeper.connect=zookeeper:2181/secure",
  "min.insync.replicas=2",
];
const METADATA = {
  topics: [],
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
};

/** The principal of each request that was authorized. */
const principals: string[] = [];
const authorizer = { isSuperUser: ({ name }) => principals.push(name) > 0, authorize: () => true };
const brokers = new SimulatedBrokers(2, {
  settings: SETTINGS,
  logLinesMax: 10_000,
  startBroker: (host, { config, static: properties }) =>
    Broker.start({
      host,
      config,
      layers: { static: properties, clusterDefault: new Map(), perBroker: new Map() },
      jaasFile: { path: "jaas.conf", sections: parseJaasFile(JAAS, "jaas.conf") },
      authorizer,
    }),
});
const { world } = brokers;
const { host } = brokers.clientNode;
const settle = (promise) => world.settle(promise);
const log = () => world.report();

const password = (mechanism, user, secret = `${user}-hunter2`) => ({
  "sasl.mechanism": mechanism,
  "sasl.username": user,
  "sasl.password": secret,
});
const token = (options) => ({
  "sasl.mechanism": "OAUTHBEARER",
  "sasl.jaas.config": `${MODULE_CLASSES.OAUTHBEARER} required unsecuredLoginStringClaim_sub=tom ${options};`,
});
const securityOf = (properties) =>
  clientSecurityOf(host, new Map(Object.entries({ "security.protocol": "SASL_PLAINTEXT", ...properties })));
const connectWith = (security, id = 1) =>
  BrokerConnection.connect(host, {
    host: `kafka${id}`,
    port: 9092,
    clientId: "test",
    connectTimeoutMs: 1000,
    requestTimeoutMs: 60_000,
    security,
  });
const login = (properties, id = 1) => settle(securityOf(properties).then((security) => connectWith(security, id)));

async function write(path, text) {
  const file = await settle(host.disk.open(path, "truncate"));
  await settle(file.write([Buffer.from(text)], 0));
  await settle(file.close());
}

async function printed(command) {
  const io = new PrintedIo(host);
  const code = await settle(command(io));
  await world.run({ forMs: 200 });
  return [code, io.stdout + io.stderr];
}

const configs = (...argv) => printed((io) => kafkaConfigs(argv, io));
const IN_ZOOKEEPER = ["--zookeeper", "zookeeper:2181/secure"];
const AT_BROKER = ["--bootstrap-server", "kafka1:9092", "--command-config", "/admin.properties"];

beforeAll(async () => {
  const add = [
    "--alter",
    "--add-config",
    "SCRAM-SHA-256=[iterations=4097,password=broker-hunter2],SCRAM-SHA-512=[password=broker-hunter2]",
  ];
  expect(await configs(...IN_ZOOKEEPER, ...add, "--entity-type", "users", "--entity-name", "broker")).toEqual([
    0,
    "Completed updating config for entity: user-principal 'broker'.\n",
  ]);
  for (const id of brokers.ids) await brokers.start(id);
  const lines = Object.entries({ "security.protocol": "SASL_PLAINTEXT", ...password("PLAIN", "pat") });
  await write("/admin.properties", lines.map((line) => line.join("=")).join("\n"));
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
  const topics = [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  const admin = await login(password("PLAIN", "pat"));
  await settle(admin.send(apis.createTopics, 5, { topics, timeoutMs: 10_000, validateOnly: false }));
});

describe("a login", () => {
  test.each([
    ["pat", password("PLAIN", "pat")],
    ["broker", password("SCRAM-SHA-256", "broker")],
    ["broker", password("SCRAM-SHA-512", "broker")],
    ["tom", token("")],
  ])("as %s makes that the principal of a record that both brokers acknowledge (%#)", async (user, properties) => {
    const connection = await login(properties);
    principals.length = 0;
    expect(
      await settle(produceBatch(connection, "t", [{ key: null, value: Buffer.alloc(100_000), timestamp: 1 }])),
    ).toBe(0);
    expect(new Set(principals)).toEqual(new Set([user, "broker"]));
  });

  test.each([
    [password("PLAIN", "pat", "not-hunter2"), "Authentication failed: Invalid username or password"],
    [password("PLAIN", "misplaced-hunter2", "pat"), "Authentication failed: Invalid username or password"],
    [
      password("SCRAM-SHA-256", "broker", "not-hunter2"),
      "due to invalid credentials with SASL mechanism SCRAM-SHA-256",
    ],
    [token("unsecuredLoginLifetimeSeconds=0"), '{"status":"invalid_token"}'],
  ])("fails after a delay, and logs no secret (%#)", async (properties, message) => {
    const sinceMs = host.clock.monotonicMs();
    await expect(login(properties)).rejects.toMatchObject({
      code: "SASL_AUTHENTICATION_FAILED",
      message: expect.stringContaining(message),
    });
    expect(host.clock.monotonicMs() - sinceMs).toBeGreaterThan(99);
    expect(log()).toContain("Failed authentication");
    expect(log()).not.toContain("hunter2");
  });

  test.each([
    [{}, "sasl.mechanism: Kerberos (GSSAPI) is the default"],
    [{ "sasl.mechanism": "PLAIN" }, "with the options username and password"],
    [{ ...token(""), "sasl.login.callback.handler.class": "a.B" }, "Java classes can't be loaded"],
    [{ "sasl.mechanism": "PLAIN", "sasl.jaas.config": "com.sun.Krb5LoginModule required;" }, "Java classes"],
    [token("tokenauth=true"), "delegation tokens are not supported"],
  ])("is refused by name for %j", async (properties, problem) => {
    await expect(securityOf(properties)).rejects.toThrow(problem);
  });

  test("comes from KafkaClient in the file that KAFKA_OPTS names", async () => {
    await write("/client.conf", `KafkaClient { ${MODULE_CLASSES.PLAIN} required username=sam password=sam-hunter2; };`);
    const environment = { KAFKA_OPTS: "-Djava.security.auth.login.config=/client.conf" };
    const properties = new Map(Object.entries({ "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN" }));
    const security = await settle(clientSecurityOf({ ...host, environment }, properties));
    expect((await settle(connectWith(security))).closed).toBe(false);
  });
});

describe("before authentication", () => {
  /** Sends the frames at once, and returns the frames that come back until the broker closes the connection. */
  async function answersTo(...chunks) {
    const connection = await settle(host.net.connect({ host: "kafka1", port: 9092, timeoutMs: 1000 }));
    const frames = [];
    const decoder = new FrameDecoder({ frameBytesMax: 1e6 });
    connection.start({ data: (chunk) => decoder.push(chunk, (frame) => frames.push(frame)), close: () => undefined });
    connection.write(Buffer.concat(chunks.flat()));
    await world.run({ until: () => connection.closed, withinMs: 1000 });
    return frames;
  }
  const request = (api, version, value) =>
    encodeFrame(
      {
        schema: requestHeader,
        version: 1,
        value: { requestApiKey: api.key, requestApiVersion: version, correlationId: 1, clientId: "" },
      },
      { schema: api.request, version, value },
    );
  const length = (bytes) => Buffer.from(bytes.toString(16).padStart(8, "0"), "hex");
  const bare = (text) => [length(text.length), Buffer.from(text)];

  test("a request, a large frame or repeated ApiVersions close the connection", async () => {
    expect(await answersTo(request(apis.metadata, 1, METADATA))).toEqual([]);
    expect(await answersTo(length(65_537))).toEqual([]);
    expect(await answersTo(length(0))).toEqual([]);
    expect(
      await answersTo(
        ...Array(9).fill(request(apis.apiVersions, 0, { clientSoftwareName: "", clientSoftwareVersion: "" })),
      ),
    ).toHaveLength(4);
  });

  test("after SaslHandshake version 0 the messages are bare, and requests behind them wait for the verdict", async () => {
    const handshake = request(apis.saslHandshake, 0, { mechanism: "PLAIN" });
    const large = request(apis.metadata, 4, {
      ...METADATA,
      topics: ["a", "b", "c"].map((name) => ({ name: name.repeat(30_000) })),
    });
    const accepted = await answersTo(handshake, bare("\0pat\0pat-hunter2"), large, bare("\u007f\u007f\0\0"));
    expect(accepted.map((frame) => Math.min(frame.length, 1))).toEqual([1, 0, 1]);
    expect(await answersTo(handshake, bare("\0pat\0wrong"), bare("\0pat\0pat-hunter2"), large)).toHaveLength(1);
  });

  test("a mechanism that is not enabled, and a request in the middle of the exchange, get Kafka's errors", async () => {
    let connection = await settle(brokers.connect(1));
    expect(await settle(connection.send(apis.saslHandshake, 1, { mechanism: "GSSAPI" }))).toEqual({
      errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
      mechanisms: ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"],
    });
    connection = await settle(brokers.connect(1));
    await settle(connection.send(apis.saslHandshake, 1, { mechanism: "PLAIN" }));
    expect(await settle(produceBatch(connection, "t", [{ key: null, value: null, timestamp: 1 }]))).toBe(
      ErrorCode.ILLEGAL_SASL_STATE,
    );
    await world.run({ until: () => connection.closed, withinMs: 1000 });
  });

  test("damaged frames never stop the broker", async () => {
    const frames = [
      request(apis.saslHandshake, 1, { mechanism: "SCRAM-SHA-256" }),
      request(apis.saslAuthenticate, 1, { authBytes: Buffer.from("n,,n=broker,r=nonce") }),
      request(apis.produce, 3, produceRequest()),
    ].map((chunks) => Buffer.concat(chunks));
    const damage = fc.array(fc.tuple(fc.nat(2), fc.nat(), fc.nat(255)), { maxLength: 3 });
    principals.length = 0;
    await fc.assert(
      fc.property(damage, async (changes) => {
        const sent = frames.map((frame) => Buffer.from(frame));
        for (const [which, at, byte] of changes) sent[which][4 + (at % (sent[which].length - 4))] = byte;
        await answersTo(sent, length(0), length(0));
      }),
      { numRuns: 40 },
    );
    expect(principals.filter((name) => name !== "broker" && name !== "ANONYMOUS")).toEqual([]);
    expect((await login(password("PLAIN", "pat"))).closed).toBe(false);
  });

  test("a client without a login is told what it may lack", async () => {
    await expect(settle(brokers.client().metadata([]))).rejects.toThrow("if it requires SASL, set security.protocol");
  });

  test("a connection has 30 seconds", async () => {
    const connection = await settle(brokers.connect(1));
    await world.run({ forMs: 29_000 });
    expect(connection.closed).toBe(false);
    await world.run({ until: () => connection.closed, withinMs: 2000 });
  });
});

describe("a session", () => {
  test("is renewed under pipelined produce, which keeps its order", async () => {
    const { sasl } = await settle(securityOf(password("SCRAM-SHA-256", "broker")));
    let logins = 0;
    const connection = await settle(
      connectWith({ sasl: { authenticate: (send, at) => (logins++, sasl.authenticate(send, at)) } }),
    );
    const offsets = [];
    for (let round = 0; round < 12; round++) {
      for (let count = 0; count < 5; count++)
        offsets.push(
          connection
            .send(apis.produce, 8, produceRequest())
            .then((response) => response.responses[0].partitionResponses[0].baseOffset),
        );
      // The next round begins while these are in flight, just when a renewal is due.
      await world.run({ forMs: round % 2 === 0 ? SESSION_MS * 0.85 : 0.05 });
    }
    const written = await settle(Promise.all(offsets));
    expect(written).toEqual(written.map((_, index) => written[0] + index));
    expect(written[0]).toBeGreaterThanOrEqual(0);
    expect(logins).toBeGreaterThan(3);
    expect(log()).not.toContain("session has expired");
  });

  async function unrenewed(properties) {
    const connection = await settle(brokers.connect(1));
    const authenticate = async (own) => {
      const { sasl } = await settle(securityOf(own));
      return settle(sasl.authenticate(connection.send.bind(connection), { host: "kafka1", port: 9092 }));
    };
    return { connection, authenticate, lifetimeMs: await authenticate(properties) };
  }

  test("that is not renewed ends with its token, or with connections.max.reauth.ms", async () => {
    expect((await unrenewed(token("unsecuredLoginLifetimeSeconds=1"))).lifetimeMs).toBeLessThanOrEqual(1000);
    const { connection, lifetimeMs } = await unrenewed(password("PLAIN", "pat"));
    expect(lifetimeMs).toBe(SESSION_MS);
    await settle(connection.send(apis.metadata, 1, METADATA));
    await world.run({ forMs: SESSION_MS });
    await expect(settle(connection.send(apis.metadata, 1, METADATA))).rejects.toThrow("closed the connection");
  });

  test("that is renewed goes on with its remembered fetch, and one that has expired is not served from it", async () => {
    const { connection, authenticate } = await unrenewed(password("PLAIN", "pat"));
    const fetchAt = async (fetchOffset) => {
      const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }] }];
      const { responses } = await settle(
        connection.send(apis.fetch, 11, { maxWaitMs: 0, minBytes: 1, topics, forgottenTopicsData: [] }),
      );
      return responses[0].partitions[0];
    };
    const produceOne = async () =>
      (await settle(connection.send(apis.produce, 8, produceRequest()))).responses[0].partitionResponses[0].baseOffset;
    const end = (await produceOne()) + 1;
    expect(await fetchAt(end)).toMatchObject({ highWatermark: end, records: [Buffer.alloc(0)] });
    await authenticate(password("PLAIN", "pat"));
    await produceOne();
    const renewed = await fetchAt(end);
    expect([renewed.highWatermark, renewed.records[0].readBigInt64BE(0)]).toEqual([end + 1, BigInt(end)]);
    await world.run({ forMs: SESSION_MS });
    await expect(fetchAt(end + 1)).rejects.toThrow("closed the connection");
  });

  test.each([
    [password("PLAIN", "sam"), "Cannot change principals"],
    [token(""), "Cannot change the SASL mechanism"],
  ])("keeps its user and mechanism (%#)", async (properties, problem) => {
    const { authenticate } = await unrenewed(password("PLAIN", "pat"));
    await expect(authenticate(properties)).rejects.toThrow(problem);
  });
});

describe("users", () => {
  const options = { bootstrap: "kafka2:9092", commandConfig: "/admin.properties", dir: "", timeout: 5000 };
  const USER = "ann@example.com/é";

  test("are created, changed and deleted by odradek users, for every broker", async () => {
    const setting = async (action, secret, more = {}) => {
      await write(`/${secret}`, `${secret}\n`);
      return printed((io) => passwordCommand(action, USER, { ...options, passwordFile: `/${secret}`, ...more }, io));
    };
    await expect(setting("set-password", "p0")).rejects.toThrow("does not exist");
    expect(await setting("create", "p1")).toEqual([0, `created user ${USER} for SCRAM-SHA-256 and SCRAM-SHA-512\n`]);
    await expect(setting("create", "p2")).rejects.toThrow("already exists");
    await login(password("SCRAM-SHA-512", USER, "p1"), 2);
    await setting("set-password", "p3", { mechanism: ["SCRAM-SHA-256"] });
    await expect(login(password("SCRAM-SHA-512", USER, "p1"))).rejects.toThrow("invalid credentials");
    const connection = await login(password("SCRAM-SHA-256", USER, "p3"));
    expect(
      (await printed((io) => listCommand(options, io)))[1].split("\n").map((line) => line.split(/ +/).join(" ")),
    ).toEqual([
      "USER MECHANISM ITERATIONS",
      `${USER} SCRAM-SHA-256 4096`,
      "broker SCRAM-SHA-256 4097",
      "broker SCRAM-SHA-512 4096",
      "",
    ]);
    expect(await printed((io) => deleteCommand(USER, options, io))).toEqual([
      0,
      expect.stringContaining(`deleted user ${USER}\nwarning: user ${USER} is in use by 1 client`),
    ]);
    expect(connection.closed).toBe(true);
  });

  test("keep their other configs when kafka-configs.sh changes their credentials", async () => {
    const quota = (client) =>
      new ZooKeeperSession(client).run(changeUser("bo", new Map([["producer_byte_rate", "9"]]), []));
    await settle(withZooKeeper(IN_ZOOKEEPER[1], 5000, host, quota));
    const alter = (...argv) => configs(...AT_BROKER, "--alter", "--user", "bo", ...argv);
    expect(await alter("--add-config", "SCRAM-SHA-256=[password=a,b]")).toEqual([
      0,
      "Completed updating config for user bo.\n",
    ]);
    await login(password("SCRAM-SHA-256", "bo", "a,b"));
    expect(await configs(...AT_BROKER, "--describe", "--user", "bo")).toEqual([
      0,
      "Quota configs for user-principal 'bo' are producer_byte_rate=9.0\n" +
        "SCRAM credential configs for user-principal 'bo' are SCRAM-SHA-256=iterations=4096\n",
    ]);
    expect(await alter("--delete-config", "SCRAM-SHA-512")).toEqual([1, expect.stringContaining("RESOURCE_NOT_FOUND")]);
    for (const mistake of [
      "SCRAM-SHA-256=password=hunter2",
      "SCRAM-SHA-256=[hunter2]",
      "SCRAM-SHA-256=hunter2,hunter2",
      "SCRAM=[password=hunter2]",
    ])
      expect(await alter("--add-config", mistake)).toEqual([1, expect.not.stringContaining("hunter2")]);
    await alter("--delete-config", "SCRAM-SHA-256");
    expect(await configs(...IN_ZOOKEEPER, "--describe", "--user", "bo")).toEqual([
      0,
      "Configs for user-principal 'bo' are producer_byte_rate=9\n",
    ]);
  });

  test("get Kafka's error codes for invalid changes and descriptions", async () => {
    const upsertion = (name, mechanism, iterations = 4096) => ({
      name,
      mechanism,
      iterations,
      salt: Buffer.from("s"),
      saltedPassword: Buffer.from("p"),
    });
    const request = {
      deletions: [
        { name: "twice", mechanism: 1 },
        { name: "absent", mechanism: 1 },
      ],
      upsertions: [
        upsertion("twice", 1),
        upsertion("absent", 2),
        upsertion("", 1),
        upsertion("..", 1),
        upsertion("odd", 3),
        upsertion("few", 1, 4095),
        upsertion("many", 1, 16_385),
        upsertion("fine", 2),
      ],
    };
    const codes = async (id, api, body) => {
      const { results } = await settle((await login(password("PLAIN", "pat"), id)).send(api, 0, body));
      return Object.fromEntries(results.map(({ user, errorCode }) => [user, errorCode]));
    };
    expect(await codes(1, apis.alterUserScramCredentials, request)).toEqual({
      twice: 92,
      absent: 91,
      "": 93,
      "..": 93,
      odd: 33,
      few: 93,
      many: 93,
      fine: 0,
    });
    expect(new Set(Object.values(await codes(2, apis.alterUserScramCredentials, request)))).toEqual(
      new Set([ErrorCode.NOT_CONTROLLER]),
    );
    const users = ["fine", "absent", "", "broker", "broker"].map((name) => ({ name }));
    expect(await codes(2, apis.describeUserScramCredentials, { users })).toEqual({
      fine: 0,
      absent: 91,
      "": 91,
      broker: 92,
    });
  });
});

test.each([
  [
    ["sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER", unsignedTokensLine("BROKERS")],
    "KafkaServer in jaas.conf: OAUTHBEARER needs the login module",
  ],
  [
    [unsignedTokensLine("USERS").replace(/=.*/, `=${handlerClasses.signedValidator[0]}`)],
    "listener USERS needs sasl.oauthbearer.jwks.endpoint.url",
  ],
  [
    [
      "listener.name.brokers.sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
      `listener.name.brokers.oauthbearer.sasl.jaas.config=${token("")["sasl.jaas.config"]}`,
    ],
    `add ${unsignedTokensLine("BROKERS")}`,
  ],
  [
    ["listener.name.users.plain.sasl.jaas.config=com.example.Ldap required;"],
    "com.example.Ldap: Java classes can't be loaded",
  ],
])("%s stops the start", async (settings, problem) => {
  const node = world.addNode(`refused${problem.length}`);
  await expect(settle(brokers.startOn(node.host, 9, settings))).rejects.toThrow(problem);
});

test("a listener whose section has no Kerberos module serves its other mechanisms, unless it has none", async () => {
  const mechanisms = "listener.name.users.sasl.enabled.mechanisms";
  await expect(settle(brokers.startOn(world.addNode("only").host, 8, [`${mechanisms}=GSSAPI`]))).rejects.toThrow(
    "needs the login module com.sun",
  );
  const broker = await settle(brokers.startOn(world.addNode("kafka8").host, 8, [`${mechanisms}=GSSAPI,PLAIN`]));
  (await login(password("PLAIN", "pat"), 8)).close();
  await expect(login(password("SCRAM-SHA-512", "broker"), 8)).rejects.not.toThrow("GSSAPI");
  await settle(broker.stop());
});

test("a command on a node logs in as its broker does, from the JAAS file", async () => {
  const { config } = readBrokerConfig(parseProperties(SETTINGS.join("\n"), "f"), "f");
  const properties = ownClientProperties(config, { path: "jaas.conf", sections: parseJaasFile(JAAS, "jaas.conf") });
  expect((await login(Object.fromEntries(properties))).closed).toBe(false);
});

test("SASL_SSL serves clients and brokers, and a broker with a wrong password says why it gets nowhere", async () => {
  const authority = await TestAuthority.create();
  const ssl = authority.properties(await authority.issue("CN=kafka", ["kafka1", "kafka2"]));
  const jaas = (secret) =>
    `listener.name.sasl_ssl.plain.sasl.jaas.config=${MODULE_CLASSES.PLAIN} required username=pat password=${secret} user_pat=pat-hunter2;`;
  const settings = [
    "listeners=SASL_SSL://:9092",
    "security.inter.broker.protocol=SASL_SSL",
    "sasl.enabled.mechanisms=PLAIN",
    "sasl.mechanism.inter.broker.protocol=PLAIN",
    jaas("pat-hunter2"),
    ...Object.entries(ssl).map((pair) => pair.join("=")),
  ];
  const secured = new SimulatedBrokers(2, { settings });
  await secured.start(1);
  secured.launch(2, [jaas("wrong-hunter2")]);
  await secured.whenAllRunning();
  const properties = { "security.protocol": "SASL_SSL", ...password("PLAIN", "pat"), ...authority.properties() };
  const security = await clientSecurityOf(secured.clientNode.host, new Map(Object.entries(properties)));
  expect((await secured.world.settle(secured.client({ security }).metadata([]))).brokers).not.toEqual([]);
  await secured.stop(1);
  await secured.world.run({ forMs: 20_000 });
  expect(secured.world.report()).toMatch(/warn kafka2.*the PLAIN login at kafka2:9092 failed/);
  expect(secured.world.report()).not.toContain("hunter2");
});

function produceRequest() {
  const records = [buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }], {})];
  return {
    transactionalId: null,
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name: "t", partitionData: [{ index: 0, records }] }],
  };
}

test("counts a listener's failed logins", async () => {
  const family = brokers.broker(1).families.find(({ name }) => name.endsWith("_failed_authentication_total"));
  const failures = () => Number([...family.lines()].find((line) => line.includes('"USERS"')).split(" ")[1]);
  const before = failures();
  await login(password("PLAIN", "pat"));
  await expect(login(password("PLAIN", "pat", "wrong"))).rejects.toThrow(/password/);
  expect(failures()).toBe(before + 1);
});
