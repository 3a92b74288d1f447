// @tier release
import { expect, test } from "vitest";
import { IS_FULL } from "../../../test/support/harness/iterations.ts";
import { queueCommands } from "../../../test/support/commands/queue-commands.ts";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { sleep } from "../../host/wait.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { decodeOffsetsRecord } from "../dump/decoders.ts";
import { OutputError } from "../io/output.ts";
import { INTERNAL_FORMATTERS } from "../print/internal-records.ts";

const TAKE = "consume t --share-group q --from-beginning";

/** The topic t has the jobs 0, 1, 2 and so on. */
async function setUp({ count = 1, partitions = count, jobs = 6, offsetsReplicas = 1 } = {}) {
  const brokers = await SimulatedBrokers.start(count, [
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
    `offsets.topic.replication.factor=${offsetsReplicas}`,
  ]);
  const { world } = brokers;
  const { host } = brokers.clientNode;

  const { start, run, output } = queueCommands(brokers);
  /** Takes all available jobs, and returns each as `job#delivery`. */
  async function drain() {
    const records = jsonLines(await output(`${TAKE} --timeout 1s --json`));
    return records.map(({ value, deliveryCount }) => `${value}#${deliveryCount}`).join(" ");
  }

  // The controller may not know the last broker yet, and would then give it no partition.
  const placed = Array.from({ length: partitions }, (_, partition) => 1 + (partition % count));
  await output(`topics create t --replica-assignment ${placed.join()}`);
  const lines = Array.from({ length: jobs }, (_, job) =>
    JSON.stringify({ value: String(job), partition: job % partitions }),
  );
  await output("produce t --json", { input: lines.join("\n") });
  return { brokers, world, host, start, run, output, drain };
}

const jsonLines = (text) =>
  text
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line));
const failure = (code, text) => ({ code, stderr: expect.stringMatching(text) });

test("--max takes no more than it prints, from any number of leaders", async () => {
  const { output } = await setUp({ count: 3, jobs: 30 });
  const runs = [];
  for (const limit of ["--max 1", "--max 1", "--max 9", "--max 0", "--timeout 1ms"])
    runs.push(jsonLines(await output(`${TAKE} ${limit} --json`)));
  expect(runs.map((records) => records.length)).toEqual([1, 1, 9, 0, 19]);
  expect(new Set(runs.flat().map(({ value }) => value)).size).toBe(30);
  expect(runs.flat().filter(({ deliveryCount }) => deliveryCount !== 1)).toEqual([]);
});

test.runIf(IS_FULL)("runs that take one job each do not starve a partition", async () => {
  const { output } = await setUp({ count: 2, partitions: 4, jobs: 400 });
  const seen = new Set();
  for (let run = 0; run < 50 && seen.size < 4; run++) seen.add(await output(`${TAKE} --max 1 --print partition`));
  expect(seen.size).toBe(4);
});

test("workers that start together share the jobs", async () => {
  const { world, start } = await setUp({ jobs: 50 });
  const runs = await world.settle(Promise.all([1, 2, 3].map(() => start(`${TAKE} --timeout 2s --json`))));
  expect(runs).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }]);
  expect(runs.flatMap(({ stdout }) => jsonLines(stdout))).toHaveLength(50);
});

test("a new group starts at the end, and --from-beginning does not move it back", async () => {
  const { run, output, drain } = await setUp();
  expect(await run("consume t --share-group q --timeout 1s")).toEqual({
    code: 0,
    stdout: "",
    stderr: "no records received for 1000 ms\n",
  });
  await output("produce t --json", { input: '{"value":"new","deliveryCount":3}' });
  expect(await drain()).toBe("new#1");
});

const interrupt = (io) => io.controller.abort("SIGINT");

// The second write has the jobs 1 and 2.
test.each([
  ["a closed output", () => false, 0, "1#2 2#2 3#1"],
  ["a write that fails halfway", () => Promise.reject(new OutputError(new Error("full"), 3)), 1, "2#2 3#1"],
  ["an interrupt", interrupt, 130, "3#1"],
  ["an interrupt while the output is blocked", (io) => new Promise(() => interrupt(io)), 130, "1#2 2#2 3#1"],
])("%s loses no job", async (_, fault, code, left) => {
  const { run, drain } = await setUp({ jobs: 4 });
  expect(await run(TAKE, { beforeWrite: (number, io) => (number === 2 ? fault(io) : true) })).toMatchObject({ code });
  expect(await drain()).toBe(left);
});

test.each([
  [true, 0, "1#1"],
  [false, 1, "0#2 1#1"],
])("a blocked output keeps its locks if the group allows renewals: %s", async (mayRenew, code, left) => {
  const { host, run, output, drain } = await setUp({ jobs: 2 });
  await output(`configs --alter --group q --add-config share.renew.acknowledge.enable=${mayRenew}`);
  const result = await run(`${TAKE} --max 1`, { beforeWrite: () => sleep(host.timers, 45_000) });
  expect(result).toMatchObject(failure(code, mayRenew ? /^$/ : "1 printed record of t-0 may be delivered again"));
  expect(await drain()).toBe(left);
});

test("--timeout fails if a partition is offline", async () => {
  const { brokers, run, drain } = await setUp({ count: 2 });
  await drain();
  brokers.kill(2);
  expect(await run("consume t --share-group q --timeout 1s")).toMatchObject(failure(1, /_NOT_AVAILABLE|ECONNREFUSED/));
});

test("--timeout fails if the group's state cannot be stored", async () => {
  const { brokers, world, host, start, output, drain } = await setUp({ count: 3, partitions: 1, offsetsReplicas: 3 });
  await drain();
  await output("topics alter __consumer_offsets --set min.insync.replicas=3");
  const leaderOf = async (topic) => Number(/Leader: (\d)/.exec(await output(`topics describe ${topic}`))[1]);
  const needed = [1, await leaderOf("t"), await leaderOf("__consumer_offsets")];
  const running = start("consume t --share-group q --timeout 20s");
  await world.settle(sleep(host.timers, 3000));
  await brokers.stop(brokers.ids.find((id) => !needed.includes(id)));
  await output("produce t --acks 1", { input: "job" });
  expect(await world.settle(running)).toMatchObject(failure(1, "__consumer_offsets takes writes"));
});

test.runIf(IS_FULL).each([
  [2000, 1],
  [20_000, 1],
  [10_000, 3],
])("--timeout waits for a quota, with jobs of %i bytes and %i leaders", async (bytes, count) => {
  const { world, start, output } = await setUp({ count, jobs: 0 });
  const jobs = 15;
  for (let job = 0; job < jobs; job++) await output("produce t --partition 0", { input: "x".repeat(bytes) });
  await output("configs --alter --entity-type users --entity-default --add-config consumer_byte_rate=1000");
  const workers = ["a", "b", "c"].map((group) =>
    start(`consume t --share-group ${group} --from-beginning --timeout 1s --json`),
  );
  const runs = await world.settle(Promise.all(workers), 3_600_000);
  expect(runs.map(({ code, stdout, stderr }) => ({ code, stderr, jobs: jsonLines(stdout).length }))).toEqual(
    workers.map(() => ({ code: 0, stderr: "no records received for 1000 ms\n", jobs })),
  );
});

test.runIf(IS_FULL).each([1, 3])(
  "--timeout ends under a quota that even empty fetches exceed, with %i leaders",
  async (count) => {
    const { world, start, output } = await setUp({ count });
    await output("configs --alter --entity-type users --entity-default --add-config consumer_byte_rate=10");
    const { code, stdout } = await world.settle(start(`${TAKE} --timeout 10s --json`), 300_000);
    expect({ code, jobs: jsonLines(stdout).length }).toEqual({ code: 0, jobs: 6 });
  },
);

test.runIf(IS_FULL)("--timeout ends although transactions without records go on", async () => {
  const { brokers, world, start, drain } = await setUp();
  await drain();
  const producer = new TransactionalProducer(brokers.client(), PRODUCER);
  await world.settle(producer.init());
  let result;
  void start(`${TAKE} --timeout 5s`).then((ended) => (result = ended));
  for (let marker = 0; marker < 5; marker++) {
    await world.settle(producer.begin());
    await world.settle(producer.addPartitions([{ topic: "t", partition: 0 }]));
    await world.settle(producer.commit());
    await world.run({ forMs: 2000 });
  }
  expect(result).toEqual({ code: 0, stdout: "", stderr: "no records received for 5000 ms\n" });
});

test("jobs that a second unclean election brings back are delivered", async () => {
  const { brokers, world, host, output } = await setUp({ count: 3, offsetsReplicas: 3 });
  const take = async () =>
    (await output("consume u --share-group u --from-beginning --timeout 5s")).split("\n").join("");
  const produce = (jobs) => output("produce u", { input: jobs.split("").join("\n") });
  const replaceLeader = async (from, to) => {
    await brokers.stop(from);
    await brokers.start(to);
    await world.settle(sleep(host.timers, 20_000));
  };
  await output(
    "topics create u --replica-assignment 2:3 -c min.insync.replicas=1 -c unclean.leader.election.enable=true",
  );
  await produce("12");
  expect(await take()).toBe("12");
  await brokers.stop(3);
  await produce("abcdef");
  await replaceLeader(2, 3);
  await produce("WX");
  await replaceLeader(3, 3);
  await produce("YZ");
  expect(await take()).toBe("WXYZ");
  await replaceLeader(3, 2);
  expect(await take()).toBe("abcdef");
});

test("options that a queue cannot honour are refused", async () => {
  const { run } = await setUp();
  const options =
    "--group g,--partition 0,--offset 0,--last 1,--since 1h,--until 1h,--to-end,--filter key=a,--isolation read_uncommitted";
  for (const option of options.split(","))
    expect(await run(`consume t --share-group q ${option}`)).toMatchObject(
      failure(2, `${option.split(" ")[0]} can't be used with --share-group: `),
    );
  expect(await run("consume t --print delivery")).toMatchObject(failure(2, "requires --share-group"));
  expect(await run("console-share-consumer --topic t --command-property auto.offset.reset=earliest")).toMatchObject(
    failure(1, "--add-config share.auto.offset.reset=earliest"),
  );
});

test("the script releases and rejects records, and stops at one that it cannot format", async () => {
  const { run, output, drain } = await setUp({ jobs: 4 });
  const one = "console-share-consumer --topic t --group q --max-messages 1";
  const asLong = `${one} --value-deserializer org.apache.kafka.common.serialization.LongDeserializer`;
  await output("configs --alter --entity-type groups --entity-name q --add-config share.auto.offset.reset=earliest");
  expect(await output(`${one} --release`)).toBe("0\n");
  expect(await output(`${one} --reject --property print.delivery=true`)).toBe("Delivery:2\t0\n");
  expect(await output(`${asLong} --release --reject-message-on-error`)).toBe("");
  expect(await run(asLong)).toMatchObject({ code: 1 });
  expect(await drain()).toBe("2#2 3#1");
});

test("odradek groups lists, describes, resets and deletes a share group", async () => {
  const { world, start, run, output, drain } = await setUp();
  await output(TAKE, { beforeWrite: () => false });
  await output(`${TAKE} --max 2`);
  await output("groups reset g --topic t --to-latest --execute");
  expect(await output("groups list --type")).toMatch(/\ng +Classic\nq +Share\n/);
  expect(await output("groups describe q")).toMatch(/REDELIVERIES\nq +t +0 +2 +6 +4 +1\n/);
  expect(JSON.parse(await output("groups describe q g --json"))).toMatchObject([
    { group: "g", offsets: [{ committed: 6 }] },
    {
      group: "q",
      type: "share",
      state: "Empty",
      members: [],
      offsets: [{ start: 2, end: 6, lag: 4, redeliveries: 1 }],
    },
  ]);

  await output("topics create other -p 1 -r 1");
  const worker = start(`${TAKE} --timeout 5s`);
  await world.run({ forMs: 1000 });
  expect(await output("groups describe q --members")).toMatch(/odradek-consume +1 +t:0\n/);
  expect(await output("groups describe q --state")).toMatch(/Stable +Share/);
  expect(await run("groups reset q --all-topics --to-earliest")).toMatchObject(failure(1, "has active members"));
  for (const line of [
    "groups delete q",
    "groups delete q --dry-run",
    "groups delete q --offsets --topic t",
    "consume other --share-group q --from-beginning",
  ])
    expect(await run(line)).toMatchObject(failure(1, "Stop the group's consumers first"));
  await world.settle(worker);

  await output("groups reset q --all-topics --shift-by -2 --execute");
  expect(await drain()).toBe("4#1 5#1");
  expect(await run("groups delete q --offsets --topic t:0")).toMatchObject(failure(2, "a whole topic"));
  expect(await output("groups delete q --offsets --topic t")).toContain("Successful");
  expect(await output("groups describe q")).toBe("");
  expect(await output("groups delete --regex q")).toBe("deleted group q\n");
});

test("a command that is given the other kind of group names the right one", async () => {
  const { run, output } = await setUp();
  await output("groups reset q --share --topic t --to-earliest --execute");
  await output("groups reset g --topic t --to-earliest --execute");
  for (const action of [
    "--describe",
    "--reset-offsets --topic t --to-latest --execute",
    "--delete-offsets --topic t",
  ]) {
    expect((await run(`consumer-groups ${action} --group q`)).stderr).toContain("kafka-share-groups.sh");
    expect((await run(`share-groups ${action} --group g`)).stderr).toContain("kafka-consumer-groups.sh");
  }
  expect(await run("consume t --group q")).toMatchObject(failure(1, "--share-group"));
  expect(await run("consume t --share-group g --from-beginning")).toMatchObject(failure(1, "is not a share group"));
  expect(await output("share-groups --delete --group g")).toContain("is not a share group");
  expect(await output("consumer-groups --list")).toBe("g\n");
  expect(await output("share-groups --list")).toBe("q\n");
});

test("the decoders of __consumer_offsets read a share group's records", async () => {
  const { output, drain } = await setUp();
  await drain();
  const bytesOf = (part) => (typeof part === "string" ? Buffer.from(part) : Buffer.from(part.base64, "base64"));
  const stored = jsonLines(await output("consume __consumer_offsets --to-end --json")).map(({ key, value }) => [
    bytesOf(key),
    bytesOf(value),
  ]);
  const dumped = stored.map(([key, value]) => decodeOffsetsRecord(key, value).payload).join("\n");
  expect(dumped).toContain('offset=6,share={"startOffset":6,');
  expect(dumped).toContain('"clientId":"odradek-consume"');
  for (const [name, format] of [...INTERNAL_FORMATTERS].filter(([one]) => !one.includes("Transaction")))
    expect(stored.map(([key, value]) => format(key, value)).join(), `the output of ${name}`).toMatch(
      /offset(=|":)6|share/,
    );
});

test.runIf(IS_FULL).each(["uncompressed", "gzip"])(
  "does not crawl through the compacted offsets of %s batches",
  async (codec) => {
    const { world, host, output } = await setUp();
    const configs = ["cleanup.policy=compact", "segment.ms=1000", `compression.type=${codec}`];
    await output(`topics create c -p 1 -r 1 ${configs.map((config) => `--config ${config}`).join(" ")}`);
    const keys = Array.from({ length: 6000 }, (_, job) => (job % 2500 === 300 ? `kept${job}` : "replaced"));
    await output("produce c --json", { input: keys.map((key) => JSON.stringify({ key, value: "" })).join("\n") });
    await world.settle(sleep(host.timers, 2000));
    await output("produce c --key last", { input: "job" });
    const offsetsOf = async (options) =>
      jsonLines(await output(`consume c --from-beginning --json ${options}`)).map(({ offset }) => offset);
    while ((await offsetsOf("--to-end")).length > 5) await world.settle(sleep(host.timers, 15_000));

    expect(await offsetsOf("--share-group q --max 1")).toEqual([300]);
    const startMs = host.clock.monotonicMs();
    expect(await offsetsOf("--share-group q --timeout 1s")).toEqual([2800, 5300, 5999, 6000]);
    expect(host.clock.monotonicMs() - startMs).toBeLessThan(3000);
  },
);

test("no consumer waits for a topic with an illegal name", async () => {
  const { run } = await setUp();
  for (const options of ["--max 1", "--partition 0", "--group g", "--share-group q"])
    expect(await run(`consume a,b ${options}`)).toMatchObject(failure(1, "a,b.*INVALID_TOPIC_EXCEPTION"));
});
