// @tier release
import { expect, test } from "vitest";
import type { Host } from "../../host/host.ts";
import { World } from "../../host/sim/world.ts";
import { ClusterAdmin } from "../../kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../kafka/client/admin/group-admin.ts";
import { fetchOffsets } from "../../kafka/client/group-offsets.ts";
import { produce as produceApi } from "../../kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { consoleConsumer } from "../kafka/console-consumer.ts";
import { consoleProducer } from "../kafka/console-producer.ts";
import { consumeCommand, type ConsumeOptions } from "../odradek/data/consume.ts";
import { produceCommand, type ProduceOptions } from "../odradek/data/produce.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";

/** One command's streams. `type` appends to the input, which stays open until `end`. */
class Terminal {
  readonly io: ToolIo;
  printed = "";
  readonly stderr: string[] = [];
  /** Number of writes that succeed before the reader closes the output. */
  writesMax = Infinity;
  readonly #interrupt = new AbortController();
  readonly #chunks: Buffer[] = [];
  #ended = false;
  #wake: (() => void) | undefined;

  constructor(host: Host, interactive = false) {
    this.io = {
      host,
      input: this.#input(),
      output: {
        write: (bytes) => {
          if (this.writesMax-- <= 0) return Promise.resolve(false);
          this.printed += bytes.toString("latin1");
          return Promise.resolve(true);
        },
      },
      err: (line) => void this.stderr.push(String(line)),
      interrupt: this.#interrupt.signal,
      interactive,
    };
  }

  type(text: string | Buffer): this {
    this.#chunks.push(Buffer.from(text));
    this.#wake?.();
    return this;
  }

  end(): this {
    this.#ended = true;
    this.#wake?.();
    return this;
  }

  interrupt(signal: "SIGINT" | "SIGTERM" = "SIGINT"): void {
    this.#interrupt.abort(signal);
  }

  async *#input(): AsyncGenerator<Buffer> {
    for (;;) {
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) yield chunk;
      else if (this.#ended) return;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}

async function setUp(count = 1) {
  const brokers = await SimulatedBrokers.start(count, ["offsets.topic.replication.factor=1"]);
  const { world } = brokers;
  const { host } = brokers.clientNode;
  const bootstrap = "kafka1:9092";
  const client = brokers.client();
  const settle = <T>(promise: Promise<T>): Promise<T> => world.settle(promise);
  const produceOptions: ProduceOptions = { bootstrap, dir: "", timeout: 5000, compression: "none", acks: "all" };
  const consumeOptions: ConsumeOptions = {
    bootstrap,
    dir: "",
    print: ["value"],
    separator: "\t",
    fromBeginning: true,
    timeout: 2000,
  };
  return {
    host,
    world,
    client,
    settle,
    /** Runs the command to completion and returns its exit code and output. */
    produce: async (topic: string, text: string | Buffer, options: Partial<ProduceOptions> = {}) => {
      const terminal = new Terminal(host).type(text).end();
      return {
        code: await settle(produceCommand(topic, { ...produceOptions, ...options }, terminal.io)),
        stderr: terminal.stderr,
      };
    },
    consume: async (topics: readonly string[], options: Partial<ConsumeOptions> = {}) => {
      const terminal = new Terminal(host);
      return {
        code: await settle(consumeCommand(topics, { ...consumeOptions, ...options }, terminal.io)),
        printed: terminal.printed,
        stderr: terminal.stderr,
      };
    },
    producer: async (text: string | Buffer, ...argv: readonly string[]) => {
      const terminal = new Terminal(host).type(text).end();
      return {
        code: await settle(consoleProducer(["--bootstrap-server", bootstrap, ...argv], terminal.io)),
        printed: terminal.printed,
        stderr: terminal.stderr,
      };
    },
    consumer: async (...argv: readonly string[]) => {
      const terminal = new Terminal(host);
      return {
        code: await settle(consoleConsumer(["--bootstrap-server", bootstrap, ...argv], terminal.io)),
        printed: terminal.printed,
        stderr: terminal.stderr,
      };
    },
    produceOptions,
    consumeOptions,
    bootstrap,
  };
}

const sorted = (text: string): string[] => text.replace(/\n$/, "").split("\n").toSorted();
const counted = (count: number): string => `Processed a total of ${count} messages`;

test("odradek produce creates the topic and sends one record per line; odradek consume prints them until it times out", async () => {
  const { produce, consume } = await setUp();
  expect(await produce("t", "one\ntwo\r\n\nlast")).toMatchObject({ code: 0, stderr: [] });
  const { code, printed, stderr } = await consume(["t"]);
  expect([code, sorted(printed), stderr]).toEqual([0, ["", "last", "one", "two"], ["no records received for 2000 ms"]]);
});

test("round-trips keys, headers and nulls, prints every field, and stops at --max", async () => {
  const { produce, consume } = await setUp();
  await produce("t", "a:1,b:-\tk=v\n-\tk=-\n", {
    keySeparator: "=",
    headers: true,
    null: "-",
    compression: "gzip",
    sync: true,
  });
  const { printed } = await consume(["t"], {
    print: ["partition", "offset", "headers", "key", "value"],
    separator: "|",
    max: 2,
  });
  expect(printed.replaceAll(/Partition:\d/g, "P")).toBe("P|Offset:0|a:1,b:null|k|v\nP|Offset:1|NO_HEADERS|k|null\n");
  const { printed: json, code } = await consume(["t"], { json: true, max: 1 });
  expect(code).toBe(0);
  expect(JSON.parse(json)).toMatchObject({
    topic: "t",
    offset: 0,
    timestampType: "CreateTime",
    key: "k",
    value: "v",
    headers: [
      { key: "a", value: "1" },
      { key: "b", value: null },
    ],
  });
});

test("consumes one partition from an offset, and reports a missing partition", async () => {
  const { produce, consume, client, settle } = await setUp();
  await settle(new ClusterAdmin(client).createTopic({ name: "one", partitions: 1, replicationFactor: 1 }));
  await produce("one", "a\nb\nc\n");
  expect((await consume(["one"], { partition: 0, offset: 1, fromBeginning: false })).printed).toBe("b\nc\n");
  expect((await consume(["one"], { partition: 0 })).printed).toBe("a\nb\nc\n");
  const missing = "cannot read one-7: the broker returned UNKNOWN_TOPIC_OR_PARTITION";
  expect(await consume(["one"], { partition: 7, offset: 1, fromBeginning: false })).toEqual({
    code: 1,
    printed: "",
    stderr: [missing, "partition 7 of topic one does not exist", expect.stringContaining("odradek topics describe")],
  });
});

test("a group resumes after the last printed record, even if --max stopped it in the middle of a batch", async () => {
  const { produce, consume, client, settle } = await setUp();
  await settle(new ClusterAdmin(client).createTopic({ name: "one", partitions: 1, replicationFactor: 1 }));
  await produce("one", "a\nb\nc\n");
  expect(await consume(["one"], { group: "g", max: 2, timeout: 20_000 })).toMatchObject({ code: 0, printed: "a\nb\n" });
  expect((await settle(fetchOffsets(client, "g", null))).map(({ offset }) => offset)).toEqual([2]);
  expect(await consume(["one"], { group: "g", max: 1, timeout: 20_000 })).toMatchObject({ code: 0, printed: "c\n" });
});

test("an interrupted consumer commits what it printed, leaves the group and exits with the signal's code", async () => {
  const { host, world, produce, client, settle, consumeOptions } = await setUp();
  await produce("t", "a\nb\n");
  const terminal = new Terminal(host);
  const { timeout: _none, ...endless } = consumeOptions;
  const running = consumeCommand(["t"], { ...endless, group: "g" }, terminal.io);
  await world.run({ until: () => terminal.printed.length === 4, withinMs: 30_000 });
  terminal.interrupt("SIGTERM");
  expect(await settle(running)).toBe(143);
  expect(terminal.stderr).toEqual(["2 records"]);
  const [described] = await settle(new GroupAdmin(client).describe(["g"]));
  expect(described).toMatchObject({ groupState: "Empty" });
  expect((await settle(fetchOffsets(client, "g", null))).reduce((sum, { offset }) => sum + Number(offset), 0)).toBe(2);
});

test("exits with 0 when the output is closed, and does not commit unprinted records", async () => {
  const { host, produce, client, settle, consumeOptions } = await setUp();
  await produce("t", "a\n");
  const terminal = new Terminal(host);
  terminal.writesMax = 0;
  expect(await settle(consumeCommand(["t"], { ...consumeOptions, group: "g", timeout: 20_000 }, terminal.io))).toBe(0);
  expect(terminal.stderr).toEqual(["output closed by the reader"]);
  expect(await settle(fetchOffsets(client, "g", null))).toMatchObject([{ offset: 0 }, { offset: 0 }]);
});

test("an interactive producer prompts for each line, and on Ctrl-C sends the complete lines and exits with 130", async () => {
  const { host, world, settle, consume, produceOptions } = await setUp();
  const terminal = new Terminal(host, true);
  const running = produceCommand("t", produceOptions, terminal.io);
  await world.run({ until: () => terminal.printed === ">", withinMs: 10_000 });
  terminal.type("a\nb\nunfinished");
  await world.run({ until: () => terminal.printed === ">>>", withinMs: 10_000 });
  terminal.interrupt();
  expect(await settle(running)).toBe(130);
  expect(sorted((await consume(["t"])).printed)).toEqual(["a", "b"]);
});

test("a rejected record is reported: odradek exits with 1, the script with 0, or at once with 1 under --sync", async () => {
  const { produce, producer, consume, client, settle } = await setUp();
  await settle(
    new ClusterAdmin(client).createTopic({
      name: "small",
      partitions: 1,
      replicationFactor: 1,
      configs: new Map([["max.message.bytes", "200"]]),
    }),
  );
  const long = "x".repeat(300);
  const failure =
    /^Error when sending message to topic small with key: null, value: 300 bytes with error: .*MESSAGE_TOO_LARGE/;
  const refused = await produce("small", `${long}\na\n`, { sync: false });
  expect([refused.code, refused.stderr]).toEqual([1, [expect.stringMatching(failure)]]);
  expect(await producer(`${long}\nb\n`, "--topic", "small")).toMatchObject({
    code: 0,
    stderr: [expect.stringMatching(failure)],
  });
  expect(await producer(`${long}\nc\n`, "--topic", "small", "--sync")).toMatchObject({
    code: 1,
    stderr: [expect.stringMatching(failure)],
  });
  expect(sorted((await consume(["small"])).printed)).toEqual(["a", "b"]);
});

test("both producers stop at a line above the limit, after sending the earlier lines", async () => {
  const { produce, producer, consume } = await setUp();
  const long = "x".repeat(104_000_001);
  const refused = { code: 1, stderr: [expect.stringContaining("line 2: longer than the limit of 104,000,000 bytes")] };
  expect(await produce("t", `a\n${long}\nunsent\n`)).toMatchObject(refused);
  expect(await producer(`b\n${long}\nunsent\n`, "--topic", "t")).toMatchObject(refused);
  expect(sorted((await consume(["t"])).printed)).toEqual(["a", "b"]);
});

test("the producer script exits with 1 at a line without a key, after sending the earlier lines", async () => {
  const { producer, consume } = await setUp();
  const keyed = ["--topic", "t", "--property", "parse.key=true", "--property", "key.separator=:"];
  expect(await producer("k:a\nb\nk:c\n", ...keyed)).toMatchObject({
    code: 1,
    stderr: [expect.stringContaining("line 2 has no key")],
  });
  expect(await producer("b\n", ...keyed, "--property", "ignore.error=true")).toMatchObject({ code: 0, stderr: [] });
  expect(sorted((await consume(["t"], { print: ["key", "value"], separator: "=" })).printed)).toEqual([
    "k=a",
    "null=b",
  ]);
});

test("delivers records with every acks value and every codec", async () => {
  const { producer, consume } = await setUp();
  for (const acks of ["0", "1", "all"])
    expect((await producer(`acks ${acks}\n`, "--topic", "t", "--request-required-acks", acks)).code).toBe(0);
  for (const codec of ["gzip", "snappy", "lz4", "zstd"])
    expect((await producer(`${codec}\n`, "--topic", "t", "--compression-codec", codec)).code).toBe(0);
  expect((await producer("alone\n", "--compression-codec", "--topic", "t")).code).toBe(0);
  expect(sorted((await consume(["t"])).printed)).toEqual([
    "acks 0",
    "acks 1",
    "acks all",
    "alone",
    "gzip",
    "lz4",
    "snappy",
    "zstd",
  ]);
});

test("kafka-console-consumer.sh commits for a named group but not for a generated one, and prints the count last", async () => {
  const { producer, consumer, client, settle } = await setUp();
  await producer("a\nb\n", "--topic", "t.one");
  const first = await consumer("--topic", "t.one", "--from-beginning", "--timeout-ms", "15000");
  expect([first.code, sorted(first.printed), first.stderr]).toEqual([
    0,
    ["a", "b"],
    ["no records received for 15000 ms", counted(2)],
  ]);
  const groups = (await settle(new GroupAdmin(client).list())).map(({ groupId }) => groupId);
  expect(groups.filter((group) => !/^console-consumer-\d{1,5}$/.test(group))).toEqual([]);
  for (const group of groups) expect(await settle(fetchOffsets(client, group, null))).toEqual([]);
  const second = await consumer(
    "--include",
    "t\\..*",
    "--group",
    "named",
    "--consumer-property",
    "auto.offset.reset=earliest",
    "--max-messages",
    "2",
    "--timeout-ms",
    "15000",
    "--enable-systest-events",
  );
  expect([second.code, sorted(second.printed), second.stderr]).toEqual([
    0,
    ["a", "b", "shutdown_complete"],
    [counted(2)],
  ]);
  expect((await settle(fetchOffsets(client, "named", null))).reduce((sum, { offset }) => sum + Number(offset), 0)).toBe(
    2,
  );
});

test("kafka-console-consumer.sh applies formatter properties, and fails on or skips a record it can't format", async () => {
  const { producer, consumer } = await setUp();
  await producer("1234=a\n12345=b\n", "--topic", "t", "--property", "parse.key=true", "--property", "key.separator==");
  const options = [
    "--topic",
    "t",
    "--from-beginning",
    "--timeout-ms",
    "15000",
    "--property",
    "print.key=true",
    "--property",
    "key.separator= is ",
  ];
  expect(sorted((await consumer(...options)).printed)).toEqual(["1234 is a", "12345 is b"]);
  const integer = ["--key-deserializer", "org.apache.kafka.common.serialization.IntegerDeserializer"];
  expect(await consumer(...options, ...integer, "--skip-message-on-error")).toMatchObject({
    code: 0,
    printed: "825373492 is a\n",
    stderr: [expect.stringContaining("invalid integer: expected 4 bytes, got 5"), expect.anything(), counted(2)],
  });
  expect((await consumer(...options, ...integer)).code).toBe(1);
  expect(await consumer(...options, "--formatter", "kafka.tools.NoOpMessageFormatter")).toMatchObject({
    code: 0,
    printed: "",
    stderr: [expect.anything(), counted(2)],
  });
  expect(await consumer("--topic", "t", "--max-messages", "0")).toMatchObject({
    code: 0,
    printed: "",
    stderr: [counted(0)],
  });
});

test.each<
  [
    name: string,
    tool: (argv: readonly string[], io: ToolIo) => Promise<number>,
    argv: readonly string[],
    problem: RegExp,
  ]
>([
  ["producer: no topic", consoleProducer, ["--bootstrap-server", "a:1"], /--topic is required/],
  ["producer: no broker", consoleProducer, ["--topic", "t"], /--bootstrap-server or --broker-list is required/],
  [
    "producer: no port",
    consoleProducer,
    ["--topic", "t", "--broker-list", "a"],
    /^--broker-list a: expected a comma-separated list of host:port/,
  ],
  [
    "producer: codec",
    consoleProducer,
    ["--topic", "t", "--broker-list", "a:1", "--compression-codec", "zip"],
    /expected none, gzip/,
  ],
  [
    "producer: acks",
    consoleProducer,
    ["--topic", "t", "--broker-list", "a:1", "--request-required-acks", "2"],
    /expected all, -1, 0 or 1/,
  ],
  [
    "producer: acks of a property",
    consoleProducer,
    ["--topic", "t", "--broker-list", "a:1", "--producer-property", "acks=2"],
    /^--producer-property: acks=2: expected all/,
  ],
  [
    "producer: reader",
    consoleProducer,
    ["--topic", "t", "--broker-list", "a:1", "--line-reader", "com.example.R"],
    /Java classes/,
  ],
  [
    "producer: security protocol",
    consoleProducer,
    ["--topic", "t", "--broker-list", "a:1", "--producer-property", "security.protocol=TLS"],
    /expected PLAINTEXT or SSL/,
  ],
  [
    "producer: same separators",
    consoleProducer,
    ["--topic", "t", "--broker-list", "a:1", "--property", "null.marker=,"],
    /headers.separator and null.marker/,
  ],
  ["consumer: no topic", consoleConsumer, ["--bootstrap-server", "a:1"], /--topic or --include/],
  [
    "consumer: two topics",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--whitelist", "u"],
    /--whitelist can't be used with --topic/,
  ],
  [
    "consumer: partition of a pattern",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--include", "t", "--partition", "0"],
    /--partition can only be used with --topic/,
  ],
  [
    "consumer: partition in a group",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--partition", "0", "--group", "g"],
    /--partition can't be used with a group/,
  ],
  [
    "consumer: offset alone",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--offset", "0"],
    /--offset can only be used with --partition/,
  ],
  [
    "consumer: offset",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--partition", "0", "--offset", "-1"],
    /expected earliest, latest or an offset/,
  ],
  [
    "consumer: two groups",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--group", "g", "--consumer-property", "group.id=h"],
    /conflicting group ids/,
  ],
  [
    "consumer: beginning and latest",
    consoleConsumer,
    [
      "--bootstrap-server",
      "a:1",
      "--topic",
      "t",
      "--from-beginning",
      "--consumer-property",
      "auto.offset.reset=latest",
    ],
    /--from-beginning can't/,
  ],
  ["consumer: Java's pattern", consoleConsumer, ["--bootstrap-server", "a:1", "--include", "(?i)t"], /Java/],
  [
    "consumer: formatter",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--formatter", "kafka.tools.ChecksumMessageFormatter"],
    /Java classes/,
  ],
  [
    "consumer: deserializer",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--value-deserializer", "com.example.D"],
    /value.deserializer com.example.D/,
  ],
  [
    "consumer: isolation",
    consoleConsumer,
    ["--bootstrap-server", "a:1", "--topic", "t", "--isolation-level", "none"],
    /read_uncommitted or read_committed/,
  ],
])("reports a usage error: %s", async (_name, tool, argv, problem) => {
  const { host } = new World({ seed: 1 }).addNode("client");
  const terminal = new Terminal(host);
  expect(await tool(argv, terminal.io)).toBe(1);
  expect(terminal.stderr.at(-1)).toMatch(problem);
  expect(terminal.stderr.at(-1)).not.toContain("\n");
  expect(terminal.printed).toBe("");
});

test("reports an unreachable broker at once; the producer fails after --timeout, the consumer waits until interrupted", async () => {
  const { host, world, settle, produceOptions, consumeOptions } = await setUp();
  const terminal = new Terminal(host).type("a\n").end();
  const producing = produceCommand("t", { ...produceOptions, bootstrap: "kafka1:1" }, terminal.io);
  await expect(settle(producing)).rejects.toThrow(/no broker reachable at kafka1:1 within 5 s/);
  expect(terminal.stderr).toEqual([
    expect.stringMatching(/^no broker reachable at kafka1:1 yet, retrying for up to 5 s: /),
  ]);
  const second = new Terminal(host);
  const { timeout: _none, ...endless } = consumeOptions;
  const consuming = consumeCommand(["t"], { ...endless, bootstrap: "kafka1:1" }, second.io);
  await world.run({ forMs: 7000 });
  expect(second.stderr).toEqual([expect.stringMatching(/^no broker reachable at kafka1:1 yet: /), expect.anything()]);
  second.interrupt();
  expect(await settle(consuming)).toBe(130);
});

test("odradek consume --json prints every digit of a timestamp in nanoseconds", async () => {
  const { client, settle, consume } = await setUp();
  await settle(new ClusterAdmin(client).createTopic({ name: "t", partitions: 1, replicationFactor: 1 }));
  const timestamps = [1_700_000_000_123_456_789n, 1_700_000_000_123_456_790n, 2n ** 63n - 1n];
  const records = [buildBatch(timestamps.map((timestamp) => ({ key: null, value: null, timestamp })))];
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
  await settle(
    client.sendToLeader(
      { topic: "t", partition: 0 },
      produceApi,
      () => ({ transactionalId: null, acks: 1, timeoutMs: 1000, topicData }),
      ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode ?? -1,
    ),
  );
  const { printed } = await consume(["t"], { json: true });
  const rest = '"timestampType":"CreateTime","key":null,"value":null,"headers":[]';
  expect(printed).toBe(
    timestamps.map((time, at) => `{"topic":"t","partition":0,"offset":${at},"timestamp":${time},${rest}}\n`).join(""),
  );
});

test("keys, values and header values pass through all four commands unchanged, in any encoding", async () => {
  const { produce, consume, producer, consumer } = await setUp();
  const bytes = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte)).replace(/[\r\n]/g, "");
  const line = `h:\xb1\xe0\t\xef\xbb\xbf\xff\t${bytes}\n`;
  await produce("t", Buffer.from(line, "latin1"), { headers: true, keySeparator: "\t" });
  const properties = (...keys: string[]) => keys.flatMap((key) => ["--property", `${key}=true`]);
  await producer(Buffer.from(line, "latin1"), "--topic", "t", ...properties("parse.key", "parse.headers"));
  expect((await consume(["t"], { print: ["headers", "key", "value"] })).printed).toBe(line + line);
  const argv = ["--topic", "t", "--from-beginning", "--max-messages", "2", ...properties("print.key", "print.headers")];
  expect((await consumer(...argv)).printed).toBe(line + line);
  expect((await produce("t", Buffer.from("\ufeffa", "utf16le"))).stderr).toContainEqual(
    expect.stringContaining("UTF-16"),
  );
});
