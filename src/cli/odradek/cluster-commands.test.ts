import { Command, CommanderError } from "commander";
import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { GroupAdmin } from "../../kafka/client/admin/group-admin.ts";
import { errorCode } from "../../lib/error.ts";
import { addGroups } from "./data/groups.ts";
import { addTopics } from "./data/topics.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { produceTo } from "../../kafka/replication/produce.ts";

/** Runs `odradek topics …` and `odradek groups …` from their command lines. */
async function setUp(count = 2) {
  const brokers = await SimulatedBrokers.start(count);
  const { host } = brokers.clientNode;
  const odradek = async (line: string): Promise<readonly [number | string | undefined, string, string]> => {
    const io = new PrintedIo(host);
    let code: number | string | undefined;
    const program = new Command("odradek").exitOverride().configureOutput({ writeOut: io.out, writeErr: io.err });
    const run = async (command: (io: PrintedIo) => Promise<number>): Promise<void> => {
      code = await command(io);
    };
    addTopics(program, "/nowhere", run);
    addGroups(program, "/nowhere", run);
    const words = line.split(" ");
    try {
      await brokers.world.settle(
        program.parseAsync([...words.slice(0, 2), "--bootstrap", "kafka1,kafka2:9092", ...words.slice(2)], {
          from: "user",
        }),
      );
    } catch (error) {
      code = error instanceof CommanderError ? "usage" : errorCode(error);
    }
    return [code, io.stdout, io.stderr];
  };
  return { brokers, host, odradek };
}

test("creates, lists, describes, alters and deletes topics, and exits with 1 for a missing one", async () => {
  const { brokers, odradek } = await setUp();
  expect(await odradek("topics list")).toEqual([0, "", ""]);
  expect(await odradek("topics create t --partitions 1 --replication-factor 2 --config retention.ms=1000")).toEqual([
    0,
    "created topic t\n",
    "",
  ]);
  expect(await odradek("topics create t.a --replica-assignment 2:1,1:2 --json")).toEqual([
    0,
    '{"name":"t.a","created":true}\n',
    "",
  ]);
  expect(await odradek("topics create t --if-not-exists")).toEqual([0, "topic t already exists\n", ""]);
  expect((await odradek("topics create t"))[0]).toBe("TOPIC_ALREADY_EXISTS");
  await brokers.world.run({ forMs: 1000 });
  expect(await odradek("topics list")).toEqual([0, "t\nt.a\n", ""]);
  expect(await odradek("topics list --json")).toEqual([0, '["t","t.a"]\n', ""]);
  const replicas = /Leader: (\d)\tReplicas: (\d,\d)/;
  const [code, text, stderr] = await odradek("topics describe t none");
  expect([code, text.replace(replicas, "Leader: 1\tReplicas: 1,2").replace(/Isr: \d,\d/, "Isr: 1,2"), stderr]).toEqual([
    1,
    "Topic: t\tPartitionCount: 1\tReplicationFactor: 2\tConfigs: retention.ms=1000\n" +
      "\tTopic: t\tPartition: 0\tLeader: 1\tReplicas: 1,2\tIsr: 1,2\n",
    "topic none does not exist: see odradek topics list\n",
  ]);
  const [described] = JSON.parse((await odradek("topics describe t.a --json"))[1]) as unknown[];
  expect(described).toMatchObject({
    name: "t.a",
    internal: false,
    configs: {},
    partitions: [
      { index: 0, leader: 2, replicas: [2, 1], isr: [2, 1] },
      { index: 1, leader: 1, replicas: [1, 2] },
    ],
  });
  expect(await odradek("topics describe --under-replicated")).toEqual([0, "", ""]);
  expect(await odradek("topics alter t --partitions 3 --set segment.bytes=100000 --unset retention.ms")).toEqual([
    0,
    "changed topic t\n",
    "",
  ]);
  await brokers.world.run({ forMs: 1000 });
  expect((await odradek("topics describe t"))[1].split("\n")).toMatchObject({
    0: "Topic: t\tPartitionCount: 3\tReplicationFactor: 2\tConfigs: segment.bytes=100000",
    length: 5,
  });
  expect((await odradek("topics alter t --unset retention.ms"))[0]).toBe("INVALID_CONFIG");
  expect(await odradek("topics alter none --partitions 3")).toEqual([
    1,
    "",
    "topic none does not exist: see odradek topics list\n",
  ]);
  expect(await odradek("topics delete t none")).toEqual([
    1,
    "deleted topic t\n",
    "topic none does not exist: see odradek topics list\n",
  ]);
  await brokers.world.run({ forMs: 1000 });
  expect(await odradek("topics delete none --if-exists")).toEqual([0, "", ""]);
  // Without --regex, a name is not a pattern.
  expect(await odradek("topics delete t.*")).toEqual([1, "", "topic t.* does not exist: see odradek topics list\n"]);
  expect(await odradek("topics delete t.* --regex")).toEqual([0, "deleted topic t.a\n", ""]);
  await odradek("topics create _schemas");
  await brokers.world.run({ forMs: 1000 });
  expect(await odradek("topics delete _schemas --json")).toEqual([
    0,
    '[{"name":"_schemas"}]\n',
    expect.stringContaining("Restore it before anything is registered"),
  ]);
});

test("lists, describes, resets and deletes groups, and exits with 1 for a missing one", async () => {
  const { brokers, odradek } = await setUp(1);
  await odradek("topics create t --partitions 1");
  const groups = new GroupAdmin(brokers.client());
  await brokers.world.settle(groups.resetOffsets("g", [{ topic: "t", partition: 0, offset: 3 }]));
  expect(await odradek("groups list")).toEqual([0, "g\n", ""]);
  expect(await odradek("groups list --state")).toEqual([0, "GROUP           STATE\ng               Empty\n", ""]);
  expect(await odradek("groups list --json")).toEqual([0, '[{"group":"g","state":"Empty"}]\n', ""]);
  expect(await odradek("groups describe g none")).toEqual([
    1,
    "\nGROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             " +
      "CONSUMER-ID     HOST            CLIENT-ID\n" +
      "g               t               0          3               0               0               " +
      "-               -               -\n",
    "group g has no members\ngroup none does not exist\nTo see the groups: odradek groups list\n",
  ]);
  expect(JSON.parse((await odradek("groups describe g --json"))[1])).toEqual([
    {
      group: "g",
      coordinator: "kafka1:9092 (1)",
      strategy: "",
      state: "Empty",
      members: [],
      offsets: [{ topic: "t", partition: 0, committed: 3, end: 0, lag: 0, lagMax: 0 }],
    },
  ]);
  const row =
    "\nGROUP TOPIC PARTITION NEW-OFFSET OLD-OFFSET OLD-LAG NEW-LAG\ng     t     0         0          3          0       0\n";
  expect(await odradek("groups reset g --topic t --to-earliest")).toEqual([
    0,
    row,
    "dry run: add --execute to commit these offsets\n",
  ]);
  expect((await brokers.world.settle(groups.offsets("g"))).map(({ offset }) => offset)).toEqual([3]);
  expect(await odradek("groups reset g --all-topics --shift-by -1 --execute --json")).toEqual([
    0,
    '{"group":"g","executed":true,"offsets":[{"topic":"t","partition":0,"offset":0,"lag":0,"old":{"offset":3,"lag":0,"lagMax":0}}]}\n',
    "New offset (2) is higher than latest offset for topic partition t-0. Value will be set to 0\n",
  ]);
  expect((await brokers.world.settle(groups.offsets("g"))).map(({ offset }) => offset)).toEqual([0]);
  expect(await odradek("groups delete g --offsets --topic t:0 --json")).toEqual([
    0,
    '[{"topic":"t","partition":0}]\n',
    "",
  ]);
  expect(await odradek("groups delete none")).toEqual([
    1,
    "",
    "group none can't be deleted: GROUP_ID_NOT_FOUND\nTo see the groups: odradek groups list\n",
  ]);
});

test("rejects invalid usage before sending any request", async () => {
  const { odradek } = await setUp(1);
  for (const line of [
    "topics create t --partitions 0",
    "topics create",
    "topics nosuch",
    "topics create t --bogus",
    "topics create t --config a",
    "topics create t --replica-assignment 1 --partitions 1",
    "topics alter t",
    "topics describe --unavailable --at-min-isr",
    "groups reset g --to-earliest",
    "groups reset g --topic t",
    "groups reset g --topic t --to-earliest --to-latest",
    "groups reset g --topic t --to-offset x",
    "groups reset g --topic t --to-datetime yesterday",
    "groups reset g --topic t --to-datetime 2026-25-01T00:00:00.000",
    "groups reset g --topic t --by-duration 10",
    "groups reset g --topic t --from-file /f",
    "groups delete g --offsets",
    "groups delete g h --offsets --topic t",
    "groups describe",
    "groups describe g --members --state",
    "groups reset g --from-file /nosuch",
  ]) {
    const [code, out] = await odradek(line);
    expect([line, code === "usage" || code === "ERR_USAGE", out]).toEqual([line, true, ""]);
  }
});

test("resets a group to an ordinary time, or to some time ago", async () => {
  const { brokers, host, odradek } = await setUp(1);
  await odradek("topics create t --partitions 1");
  const second = Math.floor(host.clock.wallMs() / 1000) * 1000 - 3_600_000;
  const producer = { acks: 1, timeoutMs: 1000, origin: "client" } as const;
  const batch = buildBatch([0, 100, 3_500_000].map((ms) => ({ key: null, value: null, timestamp: second + ms })));
  await brokers.world.run({ forMs: 1000 });
  const produced = produceTo(brokers.broker(1).partitions[0], batch, producer, () => 1, brokers.node(1).host.timers);
  await brokers.world.settle(Promise.resolve(produced));
  const time = new Date(second).toISOString().slice(0, 19);
  for (const [option, offset] of [
    [`--to-datetime ${time}+00:00`, 0],
    [`--to-datetime ${time}.005`, 1],
    [`--to-datetime ${time}.5`, 2],
    [`--to-datetime ${time}.500`, 2],
    ["--to-datetime 1969-12-31T23:59:59.999", 0],
    ["--by-duration 10m", 2],
    ["--by-duration PT2H", 0],
  ]) {
    const [, json] = await odradek(`groups reset g --topic t ${option} --json`);
    expect([option, JSON.parse(json).offsets[0].offset]).toEqual([option, offset]);
  }
});

test("prints every digit of a 64-bit committed offset in JSON", async () => {
  const { brokers, odradek } = await setUp(1);
  await odradek("topics create t --partitions 1");
  const groups = new GroupAdmin(brokers.client());
  await brokers.world.settle(groups.resetOffsets("g", [{ topic: "t", partition: 0, offset: 2n ** 53n + 1n }]));
  expect((await odradek("groups describe g --json"))[1]).toContain(
    '"offsets":[{"topic":"t","partition":0,"committed":9007199254740993,"end":0,"lag":0,"lagMax":0}]',
  );
  expect((await odradek("groups reset g --all-topics --to-current --json"))[1]).toBe(
    '{"group":"g","executed":false,"offsets":[{"topic":"t","partition":0,"offset":9007199254740993,"lag":0,' +
      '"old":{"offset":9007199254740993,"lag":0,"lagMax":0}}]}\n',
  );
});

test("deletes groups by pattern only with --regex, and nothing in a dry run", async () => {
  const { brokers, odradek } = await setUp();
  await odradek("topics create t --partitions 1");
  const groups = new GroupAdmin(brokers.client());
  for (const id of ["job.*", "job-1", "job-22", "job-333", "my-job-1"])
    await brokers.world.settle(groups.resetOffsets(id, [{ topic: "t", partition: 0, offset: 0 }]));
  expect(await odradek("groups delete job.* none --dry-run")).toEqual([
    1,
    "would delete group job.*\n",
    "group none can't be deleted: GROUP_ID_NOT_FOUND\nTo see the groups: odradek groups list\nwould delete 1 of 2 groups\n",
  ]);
  expect(await odradek("groups delete job.*")).toEqual([0, "deleted group job.*\n", ""]);
  const line = "groups delete --regex job-[0-9]{1,2}";
  expect(await odradek(`${line} --dry-run --json`)).toEqual([
    0,
    '[{"group":"job-1"},{"group":"job-22"}]\n',
    "would delete 2 of 2 groups\n",
  ]);
  expect(await odradek(line)).toEqual([0, "deleted group job-1\ndeleted group job-22\n", "deleted 2 of 2 groups\n"]);
  expect(await odradek(line)).toEqual([1, "", "no group matches job-[0-9]{1,2}\n"]);
  for (const wrong of ["--regex *", "--regex a)|(.*", "job-333 --offsets --topic t --regex"])
    expect((await odradek(`groups delete ${wrong}`))[0]).toBe("ERR_USAGE");
  expect(await odradek("groups list")).toEqual([0, "job-333\nmy-job-1\n", ""]);
});

test("listing and deleting by pattern fail if some groups cannot be listed", async () => {
  const { brokers, odradek } = await setUp();
  expect((await odradek("topics create __consumer_offsets --partitions 2 --replication-factor 1"))[0]).toBe(0);
  await brokers.stop(2);
  await brokers.world.run({ forMs: 1000 });
  const [code, , error] = await odradek("groups delete --regex job-.*");
  expect([code, error]).toEqual([1, expect.stringContaining("more groups may match, in 1 partition")]);
  expect(await odradek("groups list")).toEqual([1, "", expect.stringContaining("more groups, in 1 partition")]);
});

test("listing groups does not create the offsets topic", async () => {
  const { brokers, odradek } = await setUp();
  expect(await odradek("groups list")).toEqual([0, "", ""]);
  await brokers.world.run({ forMs: 2000 });
  expect(await odradek("topics list --internal")).toEqual([0, "", ""]);
});
