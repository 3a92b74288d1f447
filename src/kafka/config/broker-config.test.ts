import { describe, expect, test } from "vitest";
import { longMax } from "../../lib/config/key.ts";
import { ConfigError } from "../../lib/config/read.ts";
import { mergeProperties, parseProperties } from "../../lib/java/properties.ts";
import { formatEndpoint } from "../protocol/endpoint.ts";
import { readBrokerConfig, type BrokerConfig } from "./broker-config.ts";
import { parseOverrides } from "./load.ts";

function config(text: string, ...args: string[]): BrokerConfig {
  return readBrokerConfig(
    mergeProperties(parseProperties(`zookeeper.connect=z:2181\n${text}`, "server.properties"), parseOverrides(args)),
    "server.properties",
  ).config;
}

function problems(text: string, ...args: string[]): string[] {
  try {
    config(text, ...args);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map((problem) => problem.message);
  }
}

/** The server.properties from the cluster guide, with the guide's addresses. */
const guide = `# With the same id
broker.id=1
# Change the IP address to your own
listeners=PLAINTEXT://172.31.57.62:9092
# logs dir
log.dirs=/opt/kafka/logs

zookeeper.connect=172.31.57.62:2181,172.31.57.63:2181,172.31.57.64:2181
`;

describe("the guide's server.properties", () => {
  const reading = readBrokerConfig(parseProperties(guide, "config/server.properties"), "config/server.properties");

  test("is accepted unchanged, without warnings", () => {
    expect(reading.warnings).toEqual([]);
    expect(reading.config).toMatchObject({
      brokerId: 1,
      listeners: [{ listenerName: "PLAINTEXT", host: "172.31.57.62", port: 9092, securityProtocol: "PLAINTEXT" }],
      advertisedListeners: [{ host: "172.31.57.62", port: 9092 }],
      interBrokerListenerName: "PLAINTEXT",
      logDirs: ["/opt/kafka/logs"],
      zookeeperConnect: "172.31.57.62:2181,172.31.57.63:2181,172.31.57.64:2181",
    });
  });

  test("leaves the defaults for the rest", () => {
    expect(reading.config).toMatchObject({
      zookeeperSessionTimeoutMs: 6000,
      zookeeperConnectionTimeoutMs: 6000,
      defaultReplicationFactor: 1,
      minInsyncReplicas: 1,
      offsetsTopicReplicationFactor: 3,
      replicaLagTimeMaxMs: 30_000,
      interBrokerProtocolVersion: "2.7-IV2",
    });
    expect(reading.config.topicDefaults).toMatchObject({
      segmentBytes: 1_073_741_824,
      segmentMs: 604_800_000,
      retentionMs: 604_800_000,
      flushMessages: longMax,
      flushMs: longMax,
      cleanupPolicy: ["delete"],
      compressionType: "producer",
      messageFormatVersion: "2.7-IV2",
    });
  });
});

describe("precedence", () => {
  test("log.retention.ms wins over minutes, minutes over hours", () => {
    expect(config("log.retention.hours=1").topicDefaults.retentionMs).toBe(3_600_000);
    expect(config("log.retention.hours=1\nlog.retention.minutes=2").topicDefaults.retentionMs).toBe(120_000);
    expect(config("log.retention.minutes=2\nlog.retention.ms=7").topicDefaults.retentionMs).toBe(7);
  });

  test("a negative retention means forever, and zero is rejected", () => {
    expect(config("log.retention.ms=-5").topicDefaults.retentionMs).toBe(-1);
    expect(config("log.retention.hours=-1").topicDefaults.retentionMs).toBe(-1);
    expect(problems("log.retention.minutes=0")).toEqual([
      "server.properties:2: log.retention.minutes=0: expected at least 1, or -1 to keep records forever",
    ]);
  });

  test("log.roll.ms, log.roll.jitter.ms and log.flush.interval.ms win over their fallbacks", () => {
    expect(
      config("log.roll.hours=2\nlog.roll.jitter.hours=1\nlog.flush.scheduler.interval.ms=9").topicDefaults,
    ).toMatchObject({ segmentMs: 7_200_000, segmentJitterMs: 3_600_000, flushMs: 9 });
    expect(
      config("log.roll.hours=2\nlog.roll.ms=5\nlog.roll.jitter.ms=3\nlog.flush.interval.ms=4").topicDefaults,
    ).toMatchObject({ segmentMs: 5, segmentJitterMs: 3, flushMs: 4 });
  });

  test("log.dirs wins over log.dir, and the connection timeout follows the session's unless it is set", () => {
    expect(config("log.dir=/a").logDirs).toEqual(["/a"]);
    expect(config("log.dir=/a\nlog.dirs= /b , /c").logDirs).toEqual(["/b", "/c"]);
    expect(config("zookeeper.session.timeout.ms=9").zookeeperConnectionTimeoutMs).toBe(9);
    expect(
      config("zookeeper.session.timeout.ms=9\nzookeeper.connection.timeout.ms=8").zookeeperConnectionTimeoutMs,
    ).toBe(8);
  });

  test("--override wins over the file and is named in errors", () => {
    expect(config("broker.id=1", "--override", "broker.id=2", "--override=broker.rack=a=b").brokerId).toBe(2);
    expect(config("", "--override=broker.rack=a=b").brokerRack).toBe("a=b");
    expect(problems("broker.id=1", "--override", "broker.id=x")).toEqual([
      "--override: broker.id=x: expected a whole number from -2147483648 to 2147483647",
    ]);
    expect(() => config("", "--replace", "a=b")).toThrow("--replace: expected --override key=value");
  });
});

describe("listeners", () => {
  const endpoint = (text: string): string[] =>
    config(text).listeners.map(
      (listener) => `${listener.listenerName} ${listener.host} ${listener.port} ${listener.securityProtocol}`,
    );

  test("default to PLAINTEXT on every address, or on host.name and port", () => {
    expect(endpoint("")).toEqual(["PLAINTEXT  9092 PLAINTEXT"]);
    expect(endpoint("host.name=h\nport=1")).toEqual(["PLAINTEXT h 1 PLAINTEXT"]);
    expect(endpoint("host.name=h\nport=1\nlisteners=plaintext://i:2")).toEqual(["PLAINTEXT i 2 PLAINTEXT"]);
  });

  test("may have custom names, IPv6 addresses and port 0", () => {
    const text =
      "listeners=inside://[::1]:0,OUTSIDE://:0\nlistener.security.protocol.map=Inside:PLAINTEXT,outside:PLAINTEXT\n" +
      "inter.broker.listener.name=inside";
    expect(endpoint(text)).toEqual(["INSIDE ::1 0 PLAINTEXT", "OUTSIDE  0 PLAINTEXT"]);
    expect(config(text).interBrokerListenerName).toBe("INSIDE");
    expect(config(text).listeners.map(formatEndpoint)).toEqual(["INSIDE://[::1]:0", "OUTSIDE://:0"]);
  });

  test("are rejected for duplicate names or ports, an unmapped name or invalid syntax", () => {
    expect(problems("listeners=PLAINTEXT://a:1,PLAINTEXT://b:1")).toEqual([
      "server.properties:2: listeners=PLAINTEXT://a:1,PLAINTEXT://b:1: more than one listener is named " +
        "PLAINTEXT; more than one listener uses port 1",
    ]);
    expect(problems("listeners=PLAINTEXT://a:1,CLIENT://b:2,c:3,PLAINTEXT://d:70000")).toEqual([
      "server.properties:2: listeners=PLAINTEXT://a:1,CLIENT://b:2,c:3,PLAINTEXT://d:70000: " +
        "listener.security.protocol.map has no security protocol for CLIENT; c:3 is not NAME://host:port; " +
        "PLAINTEXT://d:70000 is not NAME://host:port",
    ]);
    expect(problems("listeners=")).toEqual([
      "server.properties:2: listeners=: at least one listener is required, such as PLAINTEXT://:9092",
    ]);
  });

  test("are advertised unchanged, unless advertised.listeners or the legacy keys are set", () => {
    const advertised = (text: string): string[] =>
      config(text).advertisedListeners.map((listener) => `${listener.host}:${listener.port}`);
    expect(advertised("listeners=PLAINTEXT://a:1")).toEqual(["a:1"]);
    expect(advertised("listeners=PLAINTEXT://0.0.0.0:1\nadvertised.listeners=PLAINTEXT://b:2")).toEqual(["b:2"]);
    expect(advertised("host.name=h\nport=1\nadvertised.port=3")).toEqual(["h:3"]);
    expect(advertised("port=1\nadvertised.host.name=i")).toEqual(["i:1"]);
  });

  test("must be advertised under an address and a name that exist", () => {
    expect(problems("listeners=PLAINTEXT://0.0.0.0:1")[0]).toContain("clients can't connect to 0.0.0.0");
    const map = "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT\ninter.broker.listener.name=A";
    expect(problems(`${map}\nlisteners=A://a:1,B://a:2\nadvertised.listeners=A://a:1,C://a:1`)).toEqual([
      "server.properties:5: advertised.listeners=A://a:1,C://a:1: the broker has no listener C, only A, B",
    ]);
    expect(problems(`${map}\nlisteners=A://a:1,B://a:2\nadvertised.listeners=B://a:1`)).toEqual([
      "server.properties:3: inter.broker.listener.name=A: the inter-broker listener A must be one of the advertised listeners: B",
    ]);
  });

  test("for the control plane must be advertised and differ from the inter-broker listener", () => {
    const text =
      "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT\ninter.broker.listener.name=A\n" +
      "listeners=A://a:1,B://a:2\ncontrol.plane.listener.name=";
    expect(config(`${text}b`).controlPlaneListenerName).toBe("B");
    expect(problems(`${text}A`)[0]).toContain("must differ from the inter-broker listener");
    expect(problems(`${text}C`)[0]).toContain("must be one of the advertised listeners: A, B");
  });

  test("take prefixed configs, which are validated like the unprefixed key", () => {
    expect([...config("listener.name.plaintext.max.connections=5").listenerConnectionsMax]).toEqual([["PLAINTEXT", 5]]);
    expect(problems("listener.name.plaintext.max.connections=-1")).toEqual([
      "server.properties:2: listener.name.plaintext.max.connections=-1: expected a whole number from 0 to 2147483647",
    ]);
    const rest = ["nonsense=1", "max.connection.creation.rate=9", "plain.sasl.jaas.config=x", "num.partitions=2"].map(
      (line) => `listener.name.plaintext.${line}`,
    );
    const { warnings } = readBrokerConfig(parseProperties(["zookeeper.connect=z", ...rest].join("\n"), "f"), "f");
    expect(warnings.toSorted()).toEqual([
      "f:2: unknown key listener.name.plaintext.nonsense: it is ignored",
      "f:4: listener.name.plaintext.plain.sasl.jaas.config=[hidden]: has no effect: no listener named PLAINTEXT uses SASL",
      "f:5: listener.name.plaintext.num.partitions=2: has no effect: this config is not supported per listener",
    ]);
  });

  test("between brokers are selected by only one of the two keys", () => {
    expect(problems("inter.broker.listener.name=PLAINTEXT\nsecurity.inter.broker.protocol=PLAINTEXT")).toEqual([
      "server.properties:2: inter.broker.listener.name=PLAINTEXT, server.properties:3: " +
        "security.inter.broker.protocol=PLAINTEXT: only one of the two may be set",
    ]);
  });
});

describe("cross-key checks", () => {
  test.each([
    [
      "broker.id=1001",
      "expected at most reserved.broker.max.id (1000): larger ids are reserved for generated broker ids",
    ],
    ["broker.id=-2", "expected at least -1"],
    ["broker.id.generation.enable=false", "expected at least 0"],
    ["log.cleaner.threads=128", "expected more than 1 MiB for each thread"],
    ["replica.fetch.wait.max.ms=30001\nreplica.lag.time.max.ms=40000", "must not exceed replica.socket.timeout.ms"],
    ["replica.lag.time.max.ms=499", "would drop out of the ISR"],
    ["offsets.commit.required.acks=2", "expected -1, 0 or 1: with any other number every commit would fail"],
    ["offsets.commit.required.acks=-2", "expected -1, 0 or 1"],
    ["queued.max.request.bytes=5", "must be at least socket.request.max.bytes"],
    ["max.connections.per.ip=0", "can only be 0 if max.connections.per.ip.overrides allows some address"],
    ["max.connections.per.ip.overrides=a:b", "a:b is not address:number"],
    ["connections.max.idle.ms=100", "must be shorter than the idle timeout"],
    ["log.message.format.version=2.0\ninter.broker.protocol.version=0.10.2", "message format is too new"],
    ["log.roll.ms=0", "expected at least 1"],
    ["log.dirs=,", "at least one log directory is required"],
  ])("%j is refused", (text, message) => {
    const found = problems(text);
    expect(found).toHaveLength(1);
    expect(found[0]).toContain(message);
  });

  test("broker.id may exceed reserved.broker.max.id if id generation is disabled", () => {
    expect(config("broker.id=5000\nbroker.id.generation.enable=false").brokerId).toBe(5000);
  });

  test("parses per-address connection limits", () => {
    expect(
      config("max.connections.per.ip=0\nmax.connections.per.ip.overrides=10.0.0.1:5, ::1:7")
        .maxConnectionsPerIpOverrides,
    ).toEqual(
      new Map([
        ["10.0.0.1", 5],
        ["::1", 7],
      ]),
    );
  });

  test("warns that protocol 2.7 is used even if a lower version is configured", () => {
    const warningsOf = (line: string): readonly string[] =>
      readBrokerConfig(parseProperties(`zookeeper.connect=z\n${line}`, "server.properties"), "server.properties")
        .warnings;
    expect(warningsOf("inter.broker.protocol.version=2.7")).toEqual([]);
    expect(warningsOf("inter.broker.protocol.version=2.6")).toEqual([
      expect.stringContaining("can't share a cluster with brokers older than Kafka 2.7"),
    ]);
  });

  test("a short version means the latest of its line, and a full one is exact", () => {
    expect(config("inter.broker.protocol.version=2.4").interBrokerProtocolVersion).toBe("2.4-IV1");
    expect(config("inter.broker.protocol.version=2.7.1").interBrokerProtocolVersion).toBe("2.7-IV2");
    expect(config("log.message.format.version=0.10.1-IV0").topicDefaults.messageFormatVersion).toBe("0.10.1-IV0");
    expect(problems("inter.broker.protocol.version=2.8")[0]).toContain(
      "expected a version such as 2.7 or 2.7-IV2, up to 2.7",
    );
  });
});

test("warns about configs that have no effect", () => {
  const { warnings } = readBrokerConfig(
    parseProperties("zookeeper.connect=z\nnum.io.threads=16\nnum.network.threads=3\nlog.dir.=x", "f"),
    "f",
  );
  expect(warnings).toEqual([
    "f:2: num.io.threads=16: has no effect: a single event loop does this work",
    "f:4: unknown key log.dir.: it is ignored; did you mean log.dir?",
  ]);
});

test("zookeeper.connect takes members and an optional chroot path", () => {
  for (const text of ["a", "a:1,", "a:1, b:2 ,[::1]:3", "a:1,b:2/kafka/one"])
    expect(problems(`zookeeper.connect=${text}`)).toEqual([]);
  for (const text of ["", ",", "/kafka", "a:x", "a b:1", "a:123456"])
    expect(problems(`zookeeper.connect=${text}`)[0]).toContain(
      "expected host:port,host:port,… with an optional chroot path",
    );
});

test("a file without zookeeper.connect says what is missing", () => {
  expect(() => readBrokerConfig(parseProperties("", "server.properties"), "server.properties")).toThrow(
    /server\.properties: zookeeper\.connect is missing, expected host:port/,
  );
});

test("parses and validates Odradek's own configs", () => {
  expect(config("").metricsAddress).toBeUndefined();
  expect(config("odradek.metrics.port=9404").metricsAddress).toEqual({
    host: undefined,
    port: 9404,
    alsoOnLoopback: false,
  });
  expect(
    config("odradek.metrics.port=9404\nodradek.metrics.host=localhost\nodradek.metrics.loopback=true").metricsAddress,
  ).toEqual({
    alsoOnLoopback: true,
    host: "localhost",
    port: 9404,
  });
  expect(problems("odradek.metrics.port=x")).toEqual([
    expect.stringMatching(/:2: odradek\.metrics\.port=x: expected /),
  ]);
});

test.each([
  ["", 268_435_456],
  ["socket.request.max.bytes=300000000", 300_000_000],
  ["queued.max.request.bytes=-1", Infinity],
])("the request memory budget with %j is %d", (line, bytes) => {
  const reading = readBrokerConfig(parseProperties(`${guide}${line}`, "server.properties"), "server.properties");
  expect(reading.config.queuedMaxRequestBytes).toBe(bytes);
});

test("a replica selector that cannot be loaded gets a warning", () => {
  const text = "zookeeper.connect=z:2181\nreplica.selector.class=com.example.Mine";
  const { warnings } = readBrokerConfig(parseProperties(text, "server.properties"), "server.properties");
  expect(warnings).toEqual([expect.stringMatching(/^server.properties:2: .*consumers read from the leader/)]);
});

test.each([
  ["remote.log.storage.system.enable=true", "tiered storage is not implemented"],
  ["transaction.two.phase.commit.enable=true", "two-phase commit"],
  ["cordoned.log.dirs=/a", "cordoning is not implemented"],
  ["compression.gzip.level=0", "expected a whole number"],
  ["listener.name.plaintext.ssl.allow.dn.changes=perhaps", "expected true or false"],
  ["group.consumer.session.timeout.ms=10000", "group.consumer.min.session.timeout.ms (45000)"],
  ["group.consumer.assignors=com.example.Assignor", "uniform"],
  ["group.share.delivery.count.limit=50", "expected a whole number"],
  ["group.share.record.lock.duration.ms=5000", "group.share.min.record.lock.duration.ms (15000)"],
])("%s, which Apache Kafka 2.7.1 ignores, is named in a warning and does not stop the start", (line, reason) => {
  const read = readBrokerConfig(parseProperties(`zookeeper.connect=z:2181\n${line}`, "server.properties"), "it");
  expect(read.config).toEqual(config(""));
  expect(read.warnings).toHaveLength(1);
  for (const part of [line, reason, `the broker runs without ${line.split("=")[0]}`])
    expect(read.warnings[0]).toContain(part);
  expect(problems(`${line}\nnum.partitions=0`)).toEqual([expect.stringContaining("num.partitions=0")]);
});
