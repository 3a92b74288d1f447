import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { kafkaBrokerApiVersions } from "./broker-api-versions.ts";
import { kafkaDeleteRecords } from "./delete-records.ts";
import { getOffsetShell, kafkaGetOffsets } from "./get-offsets.ts";
import { kafkaLeaderElection } from "./leader-election.ts";
import { kafkaLogDirs } from "./log-dirs.ts";
import { producerPerfTest } from "./producer-perf-test.ts";
import { kafkaTopics } from "./topics.ts";

/** Topic `a.b` has 10 records on brokers 2 and 1. Topic `aab` is empty, with one partition on each broker. */
async function setUp() {
  const brokers = await SimulatedBrokers.start(2, ["auto.leader.rebalance.enable=false"]);
  const { host } = brokers.clientNode;
  const run = async (script: typeof kafkaTopics, line: string) => {
    const io = new PrintedIo(host);
    const code = await brokers.world.settle(script(`--bootstrap-server kafka1:9092 ${line}`.trim().split(" "), io));
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  const write = (path: string, text: string): void => {
    const file = host.disk.openSync(path, "truncate");
    file.writeSync([Buffer.from(text)], 0);
    file.closeSync();
  };
  await run(kafkaTopics, "--create --topic a.b --replica-assignment 2:1");
  await run(kafkaTopics, "--create --topic aab --replica-assignment 1,2");
  const load = "--topic a.b --num-records 10 --record-size 5 --throughput -1";
  const props = "--producer-props bootstrap.servers=kafka1:9092 acks=all";
  await brokers.world.settle(producerPerfTest(`${load} ${props}`.split(" "), new PrintedToolIo(host)));
  return { brokers, run, write };
}

test("prints offsets as each release does, and skips partitions without a leader", async () => {
  const { brokers, run } = await setUp();
  for (const [script, line, stdout] of [
    [kafkaGetOffsets, "--topic a.b", "a.b:0:10\naab:0:0\naab:1:0\n"],
    [getOffsetShell, "--topic a.b", "a.b:0:10\n"],
    [kafkaGetOffsets, "--time 1", "a.b:0:0\n"],
    [getOffsetShell, "--time 1", "a.b:0:0\naab:0:\naab:1:\n"],
    [kafkaGetOffsets, "--topic-partitions aab:1-,a\\.b:0 --time earliest", "a.b:0:0\naab:1:0\n"],
  ] as const)
    expect(await run(script, line)).toEqual({ code: 0, stdout, stderr: "" });
  for (const line of ["--time -4", "--partitions x", "--partitions 7", "--topic-partitions a:b", "--topic none"])
    expect(await run(kafkaGetOffsets, line)).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringMatching(/./),
    });
  await brokers.stop(2);
  expect(await run(kafkaGetOffsets, "--topic aab")).toEqual({
    code: 0,
    stdout: "aab:0:0\n",
    stderr: "Skip getting offsets for topic-partition aab-1 due to error: LEADER_NOT_AVAILABLE\n",
  });
});

test("deletes records, and nothing if the file has a mistake", async () => {
  const { run, write } = await setUp();
  const entry = '{"topic": "a.b", "partition": 0, "offset": 4}';
  for (const [text, problem] of [
    ["{", "/d.json is not valid JSON"],
    ["[]", "expected an object like"],
    [`{"version": 2, "partitions": [${entry}]}`, '"version" must be 1'],
    [`{"partitions": [${entry}, ${entry}]}`, "/d.json, partitions[1]: a.b-0 is listed twice"],
    [`{"partitions": [${entry}, null]}`, '"topic" must be a string'],
    ['{"partitions": [{"topic": "a.b", "partition": "0"}]}', '"partition" must be a 32-bit integer'],
    ['{"partitions": [{"topic": "a.b", "partition": 0}]}', '"offset" must be an integer'],
  ] as const) {
    write("/d.json", text);
    const result = await run(kafkaDeleteRecords, "--offset-json-file /d.json");
    expect(result).toEqual({ code: 1, stdout: "", stderr: expect.stringContaining(problem) });
  }
  expect((await run(kafkaDeleteRecords, "--offset-json-file /none")).stderr).toContain("/none does not exist");
  write("/d.json", `\uFEFF{"partitions": [${entry}, {"topic": "a.b", "partition": 1, "offset": -1}]}`);
  expect((await run(kafkaDeleteRecords, "--offset-json-file /d.json")).stdout.split("\n").slice(2)).toEqual([
    "partition: a.b-0\tlow_watermark: 4",
    expect.stringMatching(/^partition: a.b-1\terror: .*UnknownTopicOrPartitionException/),
    "",
  ]);
  expect((await run(getOffsetShell, "--topic a.b --time -2")).stdout).toBe("a.b:0:4\n");
});

test("elects the preferred leader once it is back", async () => {
  const { brokers, run } = await setUp();
  const line = "--election-type Preferred --topic a.b --partition 0";
  await brokers.stop(2);
  expect(await run(kafkaLeaderElection, line)).toMatchObject({
    code: 1,
    stderr: "1 replica(s) could not be elected\n",
  });
  await brokers.start(2);
  while ((await run(kafkaTopics, "--describe --under-replicated-partitions")).stdout !== "");
  expect((await run(kafkaLeaderElection, "--election-type preferred --all-topic-partitions")).stdout).toBe(
    "Successfully completed leader election (PREFERRED) for partitions a.b-0\n",
  );
  expect((await run(kafkaLeaderElection, line)).stdout).toBe("Valid replica already elected for partitions a.b-0\n");
  for (const wrong of [
    "--election-type preferred",
    "--election-type x --all-topic-partitions",
    `${line} --all-topic-partitions`,
  ])
    expect(await run(kafkaLeaderElection, wrong)).toMatchObject({ code: 1, stdout: "" });
});

test("describes log directories and API versions, and names a broker that is down", async () => {
  const { brokers, run } = await setUp();
  const [, received, json = ""] = (await run(kafkaLogDirs, "--describe --topic-list aab")).stdout.split("\n");
  expect(received).toBe("Received log directory information from brokers 1,2");
  expect(JSON.parse(json).brokers[1]).toEqual({
    broker: 2,
    logDirs: [
      { logDir: "/kafka", error: null, partitions: [{ partition: "aab-1", size: 0, offsetLag: 0, isFuture: false }] },
    ],
  });
  expect((await run(kafkaLogDirs, "--describe --broker-list 1,7")).stderr).toContain(
    '"7" is not the id of a live broker',
  );
  brokers.kill(2);
  const { stdout } = await run(kafkaBrokerApiVersions, "");
  expect(stdout).toMatch(/^kafka1:9092 \(id: 1 rack: null\) -> \(\n\tProduce\(0\): 0 to \d+ \[usable: 8\],\n/);
  expect(stdout).toContain("\n)\nkafka2:9092 (id: 2 rack: null) -> ERROR: ");
});
