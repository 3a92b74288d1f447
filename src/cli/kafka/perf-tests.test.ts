// @tier release
// @isolated
import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { ProduceStats } from "../perf/produce-stats.ts";
import { dateFormat } from "../print/date-format.ts";
import { consoleConsumer } from "./console-consumer.ts";
import { consumerPerfTest } from "./consumer-perf-test.ts";
import { kafkaGetOffsets } from "./get-offsets.ts";
import { producerPerfTest } from "./producer-perf-test.ts";

const SERVER = "--bootstrap-server kafka1:9092";
const PROPS = "--producer-props bootstrap.servers=kafka1:9092";

async function setUp(count = 2, settings: readonly string[] = []) {
  const brokers = await SimulatedBrokers.start(count, settings);
  // The tools create their topics through broker 1, which learns of the others a moment after their start.
  while ((await brokers.send(1, apis.metadata, 1, { topics: [] })).brokers.length < count)
    await brokers.world.run({ forMs: 10 });
  const { host } = brokers.clientNode;
  const run = async (tool: typeof producerPerfTest, line: string, io = new PrintedToolIo(host)) => {
    const code = await brokers.world.settle(tool(line.split(" "), io));
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  const endOffsets = async (topic: string): Promise<number[]> => {
    const io = new PrintedIo(host);
    await brokers.world.settle(kafkaGetOffsets(`${SERVER} --topic ${topic}`.split(" "), io));
    return [...io.stdout.matchAll(/\d+$/gm)].map(Number);
  };
  return { brokers, host, run, endOffsets };
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

test("writes every record once with each setting, and reads exactly as many as asked", async () => {
  const { run, endOffsets } = await setUp();
  const settings = ["acks=0", "batch.size=0 buffer.memory=1000", "compression.type=gzip linger.ms=5 batch.size=2000"];
  for (const more of settings) {
    const line = `--topic t --num-rec 1 --num-records=400 --record-size 100 --throughput -1 ${PROPS} ${more}`;
    expect(await run(producerPerfTest, line)).toEqual({
      code: 0,
      stdout: expect.stringMatching(/^400 records sent, \d+\.\d{6} records\/sec .* \d+ ms 99\.9th\.\n$/),
      stderr: "",
    });
  }
  const offsets = await endOffsets("t");
  expect([sum(offsets), offsets.every((offset) => offset > 0)]).toEqual([1200, true]);
  const consume = async (messages: number): Promise<string[]> => {
    const line = `${SERVER} --topic t --group g --hide-header --timeout 2000 --messages ${messages}`;
    return (await run(consumerPerfTest, line)).stdout.split(/, |\n/);
  };
  const first = await consume(1001);
  expect([first[2], first[4]]).toEqual(["0.0955", "1001"]);
  // The group goes on after the last record counted.
  const rest = await consume(500);
  expect([rest[0], rest[5]]).toEqual([expect.stringContaining("timeout (2000 ms) exceeded"), "199"]);
});

test("keeps to --throughput and reports progress; the consumer reports intervals", async () => {
  const { brokers, host, run } = await setUp(1);
  const consuming = new PrintedToolIo(host);
  const line = `${SERVER} --topic t --messages 60 --show-detailed-stats --reporting-interval 4000 --print-metrics`;
  const consumed = consumerPerfTest(line.split(" "), consuming);
  const { stdout } = await run(
    producerPerfTest,
    `--topic t --num-records 60 --record-size 1 --throughput 10 ${PROPS} --print-metrics`,
  );
  expect(stdout).toMatch(/^5\d records sent, 10\.\d records\/sec .* max latency\.\n60 records sent, 10\.\d{6} records/);
  expect(stdout).toMatch(/\nproducer-metrics:record-send-total:\{client-id=producer-1\} +: 60\.000\n/);
  expect(await brokers.world.settle(consumed)).toBe(0);
  expect(consuming.stdout).toMatch(/^time, threadId, .*\n.*, 0, .*\n.*, 0, 0\.0001, [\d.]+, 60, .*\n\nMetric Name /);
});

test("sends a file's payloads unchanged", async () => {
  const { host, run } = await setUp(1);
  const file = host.disk.openSync("/payloads", "truncate");
  file.writeSync([Buffer.from("\xc4\xe3;b;;", "latin1")], 0);
  const line = `--topic t --num-records 30 --payload-file /payloads --payload-delimiter (;) --throughput -1 ${PROPS}`;
  expect((await run(producerPerfTest, line)).stdout).toMatch(/^Reading .* \/payloads\nNumber of messages read: 2\n/);
  const { stdout } = await run(consoleConsumer, `${SERVER} --topic t --from-beginning --max-messages 30`);
  expect(new Set(stdout.split("\n"))).toEqual(new Set(["\xc4\xe3", "b", ""]));
});

test("an idempotent run writes every record once although a leader dies", async () => {
  const { brokers, host, run, endOffsets } = await setUp(2, ["default.replication.factor=2"]);
  host.timers.after(1000, () => brokers.kill(2));
  const line = `--topic t --num-records 600 --record-size 50 --throughput 300 ${PROPS} enable.idempotence=true batch.size=500`;
  const { code, stderr } = await run(producerPerfTest, line);
  expect([code, stderr === "", sum(await endOffsets("t"))]).toEqual([0, false, 600]);
});

test("commits transactions of the given duration", async () => {
  const settings = ["num.partitions=1", "replication.factor=1", "min.isr=1"].map(
    (line) => `transaction.state.log.${line}`,
  );
  const { run, endOffsets } = await setUp(1, settings);
  const line = `--topic t --num-records 40 --record-size 1 --throughput 20 --transaction-duration-ms 700 ${PROPS}`;
  expect(await run(producerPerfTest, line)).toMatchObject({ code: 0, stderr: "" });
  // Three transactions, each with a marker in both partitions.
  expect(sum(await endOffsets("t"))).toBe(46);
  const { stdout } = await run(
    consoleConsumer,
    `${SERVER} --topic t --from-beginning --timeout-ms 2000 --isolation-level read_committed`,
  );
  expect(stdout).toMatch(/^([A-Z]\n){40}$/);
});

const failure = (problem: string) => ({ code: 1, stdout: "", stderr: expect.stringContaining(problem) });

test("fails without a result if records can't be delivered, and stops when interrupted", async () => {
  const { brokers, host, run } = await setUp(1, ["message.max.bytes=1000"]);
  const line = (more: string): string => `--topic t --num-records 100 --throughput 10 ${more}`;
  expect(await run(producerPerfTest, line(`--record-size 2000 ${PROPS}`))).toMatchObject(failure("MESSAGE_TOO_LARGE"));
  for (const [more, problem] of [
    [`--record-size 2000000 ${PROPS}`, "max.request.size"],
    [PROPS, "exactly one of --record-size, --payload-file"],
    ["--record-size 1 --producer-props acks=1", "bootstrap.servers"],
    [`--record-size 1 ${PROPS} acks=1 enable.idempotence=true`, "requires acks=all"],
    [`--record-size 1 ${PROPS} --throughput 0`, "expected a positive number"],
  ] as const)
    expect(await run(producerPerfTest, line(more))).toMatchObject(failure(problem));
  const io = new PrintedToolIo(host);
  host.timers.after(500, () => io.controller.abort("SIGINT"));
  expect(await run(producerPerfTest, line(`--record-size 1 ${PROPS}`), io)).toMatchObject({ code: 130, stdout: "" });
  host.timers.after(500, () => brokers.kill(1));
  expect(await run(producerPerfTest, line(`--record-size 1 ${PROPS} delivery.timeout.ms=1000`))).toMatchObject(
    failure("not delivered within delivery.timeout.ms"),
  );
});

test("computes latencies and percentiles over all records", () => {
  const stats = new ProduceStats(0);
  const sentMs = Array.from({ length: 1000 }, (_, index) => index - (index % 2));
  stats.acknowledged({ values: sentMs.map(() => Buffer.alloc(1024)), sentMs }, 1000);
  expect(stats.summary(2000)).toBe(
    "1000 records sent, 500.000000 records/sec (0.49 MB/sec), 501.00 ms avg latency, 1000.00 ms max latency, " +
      "502 ms 50th, 952 ms 95th, 992 ms 99th, 1000 ms 99.9th.",
  );
});

test("formats dates as SimpleDateFormat does", () => {
  const wallMs = new Date(2021, 0, 5, 13, 4, 9, 7).getTime();
  expect(dateFormat("yyyy-MM-dd'T'HH:mm:ss:SSS", "-d")(wallMs)).toBe("2021-01-05T13:04:09:007");
  expect(dateFormat("EEE, d MMMM ''yy h 'o''clock' a", "-d")(wallMs)).toBe("Tue, 5 January '21 1 o'clock PM");
  for (const pattern of ["q", "'open"]) expect(() => dateFormat(pattern, "-d")).toThrow(`-d ${pattern}: `);
});
