// @tier release
import { expect, test } from "vitest";
import { recordCommands as setUp } from "../../../test/support/commands/record-commands.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { sleep } from "../../host/wait.ts";
import { ClusterAdmin } from "../../kafka/client/admin/cluster-admin.ts";
import { Consumer } from "../../kafka/client/consumer/consumer.ts";
import { fetchOnce } from "../../kafka/client/fetch/fetch-once.ts";
import { buildProduce } from "../../kafka/client/producer/produce-request.ts";
import { produce } from "../../kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { OutputError } from "../io/output.ts";
import { consoleConsumer } from "../kafka/console-consumer.ts";

const numbers = (from, to) => Array.from({ length: to - from }, (_, index) => String(from + index));
const sorted = (values) => values.toSorted((a, b) => a - b);
/** Record n is written at second n, and every third one is in partition 1. */
const timed = (from, to) =>
  numbers(from, to).map((n) => ({ value: n, timestamp: n * 1000, partition: n % 3 === 0 ? 1 : 0 }));
const second = (n) => new Date(n * 1000).toISOString();
const ADVICE = "(?:(?:To see|Check the address|Log in as).*\\n)?";
const failure = (cause) => ({ code: 1, stderr: expect.stringMatching(new RegExp(`(?:${cause}).*\\n${ADVICE}$`)) });

test("selects the last records, a range of times, and matches, across partitions and topics", async () => {
  const { create, put, lines } = await setUp(2);
  await create("t", 3);
  for (const option of ["--last 5", "-e", "--timeout 1"]) expect(await lines(`consume t ${option}`)).toEqual([]);
  await put("t", timed(0, 100));
  await put("u", timed(100, 102));
  expect(await lines("consume t --last 10")).toEqual(numbers(90, 100));
  expect(await lines("consume t --last 1000")).toEqual(numbers(0, 100));
  expect(await lines("consume t u t --last 4")).toEqual(numbers(98, 102));
  expect(await lines("consume t --last 2 -p 1")).toEqual(["96", "99"]);
  expect(await lines("consume t --last 3 --filter value<20 --filter value!=18")).toEqual(["16", "17", "19"]);
  expect(await lines(`consume t --last 2 --until ${second(50)}`)).toEqual(["48", "49"]);
  expect(sorted(await lines("consume t u --to-end"))).toEqual(numbers(0, 102));
  expect(sorted(await lines(`consume t --since ${second(20)} --until ${second(30)}`))).toEqual(numbers(20, 30));
  expect(await lines("consume t -p 1 -o 32 -e")).toEqual(["96", "99"]);
  expect(await lines("consume t -p 1 -e -n 2 --filter value>50")).toEqual(["51", "54"]);
  expect(await lines("consume t --since 10m -e")).toEqual([]);
  await put("t", timed(0, 3));
  expect(await lines(`consume t --since ${second(99)} --timeout 1s`)).toEqual(["99"]);
});

test("--follow misses nothing after the last records, and --to-end leaves out what arrives later", async () => {
  const { put, lines, start } = await setUp();
  await put("t", timed(0, 3));
  const beforeWrite = () => start("produce t -p 0", { input: "new" });
  expect(await lines("consume t --last 1 --follow -n 2", { beforeWrite })).toEqual(["2", "new"]);
  expect(await lines("consume t -p 0 -e", { beforeWrite })).toEqual(["1", "2", "new", "new"]);
});

test("transaction markers and aborted records are not counted, and do not hide the end", async () => {
  const { create, odradek, lines, committed, world } = await setUp();
  await create("t", 1);
  for (const input of numbers(0, 6)) await lines("produce t --transactional-id x", { input });
  await odradek("produce t --transactional-id x --sync --key-separator :", { input: `${"k:aborted\n".repeat(9)}bad` });
  await world.run({ forMs: 500 });
  expect(await lines("consume t --last 1 --isolation read_uncommitted")).toEqual(["[aborted] aborted"]);
  expect(await lines("consume t --last 5")).toEqual(numbers(1, 6));
  expect(await lines("consume t -e -g g")).toEqual(numbers(0, 6));
  expect(await committed("g")).toEqual([22]);
});

test("finds the last records of a compacted topic", async () => {
  const { create, put, lines, world } = await setUp(1, ["log.cleaner.backoff.ms=1000"]);
  await create("t", 1, { "cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0" });
  await put(
    "t",
    numbers(0, 500).map((value) => ({ key: value < 3 ? value : "same", value })),
  );
  await world.run({ forMs: 2000 });
  await put("t", [{ key: "other", value: "500" }]);
  await world.run({ forMs: 60_000 });
  expect(await lines("consume t --last 4")).toEqual(["1", "2", "499", "500"]);
});

test("the last ten records cost the same in a larger topic, and a filter reads only one fetch ahead", async () => {
  const { create, lines, odradek, host } = await setUp();
  const MIB = 1 << 20;
  const mebibyte = `hit\n${`${"x".repeat(8191)}\n`.repeat(128)}`;
  await create("t", 1);
  await lines("produce t", { input: mebibyte });
  const small = await odradek("consume t --last 10");
  for (let count = 1; count < 10; count++) await lines("produce t", { input: mebibyte });
  const large = await odradek("consume t --last 10");
  expect([large.stdout.length, large.received]).toEqual([81_920, small.received]);
  expect(large.received).toBeGreaterThan(81_920);
  expect(large.received).toBeLessThan(MIB);

  const ahead = [];
  let hits = 0;
  const beforeWrite = async (bytes, run) => {
    await sleep(host.timers, 2000);
    ahead.push(run.received - hits * MIB);
    hits += bytes.length / "hit\n".length;
  };
  expect(await lines("consume t -e --filter value=hit", { beforeWrite })).toHaveLength(10);
  // The fetch that is being printed, and the next one.
  expect(Math.max(...ahead)).toBeLessThan(3 * MIB);
});

test("a group commits up to --until, past what a filter skipped, and not past --max", async () => {
  const { create, put, lines, committed } = await setUp();
  await create("t", 1);
  await put("t -p 0", timed(0, 10));
  expect(await lines(`consume t -g g --until ${second(3)}`)).toEqual(numbers(0, 3));
  expect(await lines(`consume t -g g --until ${second(1)}`)).toEqual([]);
  expect(await committed("g")).toEqual([3]);
  expect(await lines("consume t -g g --filter value=5 -n 1")).toEqual(["5"]);
  expect(await committed("g")).toEqual([6]);
  expect(await lines("consume t -g g --filter value=7 -e")).toEqual(["7"]);
  expect(await committed("g")).toEqual([10]);
});

test("a filter fails on a record that it cannot decode, and a group stops there", async () => {
  const { create, put, odradek, lines, committed } = await setUp();
  await create("t", 1);
  await put("t", [{ value: "plain" }, { value: { base64: "AAAAAAEC" } }, { value: '{"a":1}' }]);
  const search = "consume t -e --filter value.a=1";
  expect(await odradek(search)).toMatchObject({ ...failure("offset 1 of t-0.*--registry"), stdout: '{"a":1}\n' });
  expect(await odradek(`${search} -g g`)).toMatchObject({ ...failure("offset 1 of t-0"), stdout: "" });
  expect(await committed("g")).toEqual([1]);
  expect(await odradek(`${search} --raw`)).toMatchObject(failure("offset 1 of t-0"));
  expect(await odradek("consume t -e -g h --filter value~failed")).toMatchObject(failure("offset 1 of t-0"));
  expect(await committed("h")).toEqual([1]);
  await lines("produce t", { input: '{"a":NaN}\n{"a":\n{"a":1}' });
  for (const mode of ["-e", "--last 9"])
    expect(await odradek(`consume t ${mode} --filter value.a=1`)).toMatchObject(failure("3 records were not searched"));
});

test("a range of times has all its records, even if their timestamps are not in order", async () => {
  const { put, lines } = await setUp();
  await put("t -p 0", [...timed(5, 10), ...timed(0, 5)]);
  const range = `consume t --since ${second(3)} --until ${second(7)}`;
  expect(await lines(range)).toEqual(["5", "6", "3", "4"]);
  expect(sorted(await lines(`${range} --last 9`))).toEqual(numbers(3, 7));
});

test.each(["--to-end", "--last 500", "--from-beginning"])("%s stops in a topic that is created again", async (mode) => {
  const { lines, odradek, start, brokers, host } = await setUp();
  const input = (letter: string) => `${letter.repeat(8000)}\n`.repeat(500);
  await lines("produce t -p 0", { input: input("a") });
  const admin = new ClusterAdmin(brokers.client());
  let writes = 0;
  const beforeWrite = async () => {
    if (writes++ > 0) return;
    await sleep(host.timers, 500);
    await admin.deleteTopics(["t"]);
    await sleep(host.timers, 2000);
    expect((await start("produce t -p 0", { input: input("b") })).code).toBe(0);
  };
  const result = await odradek(`consume t ${mode} --timeout 5s`, { beforeWrite });
  expect(result).toMatchObject(failure("topic t was deleted and created again"));
  expect([result.stdout.includes("a"), result.stdout.includes("b")]).toEqual([true, false]);
});

test.each(["--to-end", "--last 500"])("%s fails if its records are removed meanwhile", async (mode) => {
  const { lines, odradek, brokers } = await setUp();
  await lines("produce t -p 0", { input: `${"x".repeat(8000)}\n`.repeat(500) });
  expect(await odradek("consume t -p 0 -o 501 -e")).toMatchObject(failure("t-0 ends at 500"));
  let writes = 0;
  const beforeWrite = async () => {
    if (writes++ === 0)
      await deletePartitionRecords(brokers.client(), [{ topic: "t", partition: 0, offset: 499 }], 5000);
  };
  expect(await odradek(`consume t ${mode} --timeout 1s`, { beforeWrite })).toMatchObject(
    failure("t-0: records were removed"),
  );
});

test("a compressed topic is unpacked a part at a time", async () => {
  const { lines, brokers, world } = await setUp();
  const input = numbers(0, 40)
    .map((n) => `${n}:${"x".repeat(1 << 18)}`)
    .join("\n");
  await lines("produce t -p 0 -z gzip --sync --key-separator :", { input });
  for (const mode of ["-e", "--last 40"]) expect(await lines(`consume t ${mode} --print key`)).toEqual(numbers(0, 40));

  const client = brokers.client();
  const bytesMax = 1 << 20;
  const consumer = new Consumer(client, {
    source: { kind: "topics", topics: ["t"] },
    reset: "earliest",
    readCommitted: false,
    fetchBytesMin: 1,
    fetchBytesMax: bytesMax,
    fetchWaitMs: 10,
    partitionBytesMax: bytesMax,
    metadataMaxAgeMs: 60_000,
  });
  expect(await world.settle(consumer.poll(1000))).toHaveLength(4);
  const events = [];
  const polling = consumer.poll(1000).then(({ length }) => events.push(`${length} buffered records`));
  // Promises alone must not complete a poll, or a loop of polls would hold up the event loop.
  await new Promise((resolve) => setImmediate(resolve));
  events.push("promises settled");
  await world.settle(polling);
  expect(events).toEqual(["promises settled", "4 buffered records"]);
  const wanted = [{ topic: "t", partition: 0, offset: 0, bytesMax }];
  const [result] = await world.settle(fetchOnce(client, wanted, { readCommitted: false, responseBytesMax: bytesMax }));
  expect(result.records).toHaveLength(16);
});

test.each([
  [0, 0],
  [5, 2],
  [6, 3],
])("after a write that fails at byte %i, a group commits %i", async (bytesWritten, offset) => {
  const { lines, odradek, committed } = await setUp();
  await lines("produce t -p 0", { input: "a\nb\nc\nd" });
  const beforeWrite = () => Promise.reject(new OutputError(new Error("ENOSPC"), bytesWritten));
  expect(await odradek("consume t -g g --from-beginning", { beforeWrite })).toMatchObject(failure("ENOSPC"));
  expect(await committed("g")).toEqual([offset, 0]);
});

test("both consumers commit their position in idle partitions, but not past records that they only fetched", async () => {
  const { create, put, lines, committed, world, host } = await setUp();
  await create("t", 3);
  await put("t", timed(0, 3));
  const argv = "--bootstrap-server kafka1:9092 --topic t --group script --from-beginning --max-messages 1";
  await world.settle(consoleConsumer(argv.split(" "), new PrintedToolIo(host)));
  expect(await committed("script")).toEqual([1, 0, 0]);
  expect(await lines("consume t -g g --timeout 1s")).toEqual([]);
  expect(await committed("g")).toEqual([2, 1, 0]);
});

test("--timeout outlasts a slow join, and a failed commit fails the command", async () => {
  const { put, lines, odradek, brokers } = await setUp(1, ["group.initial.rebalance.delay.ms=3000"]);
  await put("t", timed(0, 1));
  expect(await lines("consume t -g g --from-beginning --timeout 100")).toEqual(["0"]);
  const beforeWrite = () => brokers.kill(1);
  expect(await odradek("consume t -g h -e -n 1", { beforeWrite })).toMatchObject(failure("were not committed"));
});

test("fails with the cause for a missing topic, an offline partition, and a cluster that is down", async () => {
  const { create, put, lines, odradek, brokers, world } = await setUp(2);
  await create("t", 2);
  await put("t", timed(0, 3));
  await lines("consume t -g g -e");
  const expectFailures = async (topics, cause) => {
    for (const mode of ["--from-beginning", "-g g", "--to-end", "--last 1", "--since 1h"])
      expect({ mode, ...(await odradek(`consume ${topics} ${mode} --timeout 3s`)) }).toMatchObject(failure(cause));
  };
  await expectFailures("t tt", "topic tt does not exist");
  brokers.kill(2);
  await world.run({ forMs: 10_000 });
  await expectFailures("t", "t-\\d.*LEADER_NOT_AVAILABLE|COORDINATOR_NOT_AVAILABLE");
  brokers.kill(1);
  await expectFailures("t", "no broker reachable at kafka1:9092");
});

test.each(["--to-end", "--last 400"])("%s outlasts a restart, and fails if the broker stays away", async (mode) => {
  const { lines, odradek, brokers } = await setUp();
  const values = numbers(0, 400).map((n) => n.padEnd(8000));
  await lines("produce t -p 0", { input: values.join("\n") });
  let writes = 0;
  const restart = () => {
    if (writes++ > 0) return;
    brokers.kill(1);
    brokers.launch(1);
  };
  const { code, stdout } = await odradek(`consume t ${mode}`, { beforeWrite: restart });
  expect([code, stdout.trim().split(/\s+/)]).toEqual([0, numbers(0, 400)]);
  const kill = () => brokers.runningIds.length > 0 && brokers.kill(1);
  expect(await odradek(`consume t ${mode} --timeout 2s`, { beforeWrite: kill })).toMatchObject(
    failure("connection refused"),
  );
});

test("a pipe copies records exactly", async () => {
  const { put, lines, odradek, create } = await setUp();
  const binary = { base64: Buffer.from(numbers(0, 256)).toString("base64") };
  const headers = [binary, null, "", "x"].map((value) => ({ key: "h", value }));
  const records = [
    { partition: 1, timestamp: 0, key: binary, value: binary, headers },
    { partition: 1, timestamp: null, key: null, value: "", headers: [] },
    { partition: 1, timestamp: 5, key: "", value: null, headers: [] },
  ];
  await put("t", records);
  await lines("produce t --json -p 1", {
    input: '{"timestamp":9223372036854775807,"value":"\\ufeff\\u2028\\r\\n\\u0000"}',
  });
  const dump = await lines("consume t -e --json --raw");
  expect(dump.slice(0, 3).map((line) => JSON.parse(line))).toMatchObject(records);
  expect(dump[3]).toContain(":9223372036854775807,");
  const input = dump.join("\n");
  await lines("produce copy --json", { input });
  expect(await lines("consume copy -e --json --raw")).toEqual(dump.map((line) => line.replace('"t"', '"copy"')));

  await create("one", 1);
  expect(await odradek("produce one --json", { input })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("--repartition"),
  });
  await lines("produce one --json --repartition -k k -H a:1=2 -H b=", { input });
  expect(await lines("consume one --last 1 --print offset,headers,key")).toEqual(["Offset:3\ta:1=2,b:\tk"]);
});

test("refuses invalid lines and options", async () => {
  const { odradek } = await setUp();
  for (const [input, cause] of [
    ["text", "invalid JSON"],
    ['{"id":1}', "leave out --json"],
    ['{"value":"","Key":""}', 'unknown field "Key"'],
    ['{"value":{"id":1}}', "must be a string"],
    ['{"value":{"base64":"a!"}}', "invalid base64"],
    ['{"value":{"schemaId":1,"json":null}}', "--raw"],
    ['{"value":"","headers":{"a":"b"}}', "must be a list"],
    ['{"value":"","timestamp":9223372036854775808}', "64-bit"],
  ])
    expect(await odradek("produce t --json", { input: `\n${input}` })).toMatchObject(failure(`line 2: .*${cause}`));
  for (const [line, cause] of [
    ["consume t -g g --last 1", "groups reset"],
    ["consume t -g g --since 1h", "groups reset"],
    ["consume t --since 1h --until 2h", "earlier than"],
    ["consume t -o -10", "--last"],
    ["produce t -H a", "NAME:VALUE"],
  ])
    expect(await odradek(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(cause) });
});

test("produce takes what the topic takes, and summarizes failures", async () => {
  const { create, lines, odradek } = await setUp();
  await create("big", 1, { "max.message.bytes": "3000000" });
  await lines("produce big", { input: "x".repeat(2_000_000) });
  expect((await lines("consume big --last 1"))[0]).toHaveLength(2_000_000);
  await create("small", 1, { "max.message.bytes": "200" });
  const { code, stderr } = await odradek("produce small", { input: `a\n${`${"x".repeat(300)}\n`.repeat(20)}` });
  expect([code, ...stderr.trimEnd().split("\n")]).toEqual([
    1,
    expect.stringContaining("value: 300 bytes"),
    "20 of 21 records failed, the first on line 2: 20 with MESSAGE_TOO_LARGE",
  ]);
});

test("produce explains a broker that refuses a record by closing the connection", async () => {
  const { create, odradek } = await setUp(1, ["socket.request.max.bytes=1500000"]);
  await create("t", 1, { "max.message.bytes": "200" });
  expect(await odradek("produce t --acks 0", { input: "x".repeat(300) })).toMatchObject(failure("--acks 1"));
  const { code, stderr } = await odradek("produce t --timeout 500", { input: "x".repeat(2_000_000) });
  expect([code, stderr]).toEqual([1, expect.stringContaining("socket.request.max.bytes")]);
});

test("--last waits out a quota, and does not fetch the same batch over and over", async () => {
  const { lines, odradek } = await setUp(1, ["quota.consumer.default=25000"]);
  await lines("produce t -p 0", { input: `${"x".repeat(8000)}\n`.repeat(60) });
  const { code, stdout, stderr, received } = await odradek("consume t --last 60 --timeout 2s");
  expect([code, stdout.length, stderr]).toEqual([0, 60 * 8001, ""]);
  expect(received).toBeLessThan(3.5 * stdout.length);
});

test("a backward search fetches each large batch about once", async () => {
  const { create, odradek, brokers, world } = await setUp();
  await create("t", 1);
  const client = brokers.client();
  await world.settle(client.metadata(["t"]));
  for (const key of numbers(0, 6)) {
    const record = { key: Buffer.from(key), value: Buffer.alloc(1000), timestamp: 1 };
    const batch = buildBatch(
      numbers(0, 900).map(() => record),
      {},
    );
    await world.settle(client.send(1, produce, () => buildProduce("t", [[0, batch]], { acks: 1, timeoutMs: 5000 })));
  }
  const { stdout, received } = await odradek("consume t --last 1 --filter key=0 --print offset");
  expect(stdout).toBe("Offset:899\n");
  expect(received).toBeLessThan(1.5 * 6 * 900_000);
});
