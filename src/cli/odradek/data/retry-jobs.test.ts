// @tier gate
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { transactionalProducer } from "../../../../sim/kafka/transaction-clients.ts";
import { expect, test } from "vitest";
import { queueCommands } from "../../../../test/support/commands/queue-commands.ts";
import { packageRoot } from "../../../../test/support/harness/package-root.ts";
import { aclOf } from "../../../../test/support/requests/authorization-table.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { aclsThroughBrokers } from "../../../admin/acls.ts";
import { deletePartitionRecords } from "../../../admin/partitions.ts";
import { GroupAdmin } from "../../../kafka/client/admin/group-admin.ts";

const MANUAL = readFileSync(`${packageRoot}/docs/develop/dead-letters.md`, "utf8");
const RETRY = "groups retry mailers --execute";
const BINARY = { base64: "AP8KgA==" };
const JOBS = [
  {
    key: "ann",
    value: BINARY,
    headers: [
      { key: "h", value: BINARY },
      { key: "h", value: null },
    ],
  },
  { key: BINARY, value: null, headers: [] },
  { key: null, value: "", headers: [{ key: "language", value: "en" }] },
];

async function setUp(...settings: string[]) {
  const brokers = await SimulatedBrokers.start(1, [
    ...settings,
    "offsets.topic.num.partitions=1",
    ...["num.partitions", "replication.factor", "min.isr"].map((key) => `transaction.state.log.${key}=1`),
  ]);
  const { world } = brokers;
  const { run, output } = queueCommands(brokers);
  /** Runs the admin commands of a section, and returns their outputs. */
  async function follow(heading) {
    const section = MANUAL.split(/^## /m).find((text) => text.startsWith(heading));
    const outputs = [];
    for (const [, line] of section.matchAll(/^odradek ((?:topics|groups) .*)$/gm)) outputs.push(await output(line));
    return outputs;
  }
  const produce = (topic, records) =>
    output(`produce ${topic} --json`, { input: records.map((one) => JSON.stringify(one)).join("\n") });
  async function fail(jobs) {
    await produce("mails", jobs);
    await output(`console-share-consumer --topic mails --group mailers --reject --max-messages ${jobs.length}`);
    await world.run({ forMs: 1000 });
  }
  async function take() {
    const lines = (await output("consume mails --share-group mailers --timeout 1s --json")).split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line)).map(({ key, value, headers }) => ({ key, value, headers }));
  }
  const deleteBefore = (offset) =>
    world.settle(deletePartitionRecords(brokers.client(), [{ topic: "mails", partition: 0, offset }], 5000));
  await follow("Set it up");
  return { brokers, run, output, follow, produce, fail, take, deleteBefore };
}

function letter(origin, value = null) {
  const fields = Object.entries({ topic: "mails", partition: 0, offset: 0, group: "mailers", ...origin });
  return {
    value,
    partition: 0,
    headers: fields.map(([name, text]) => ({ key: `__dlq.errors.${name}`, value: String(text) })),
  };
}

test.each([true, false])(
  "the manual's commands run each failed job again, whole and once (copies: %s)",
  async (copies) => {
    const { output, follow, fail, take } = await setUp();
    await output(`groups config mailers --set errors.deadletterqueue.copy.record.enable=${copies}`);
    await fail(JOBS);
    expect(await follow("Run failed jobs again")).toEqual([
      expect.stringContaining("offset 2 of mails-0\nwould queue 3 jobs again"),
      expect.stringContaining("queued 3 jobs again"),
    ]);
    expect(await take()).toEqual(JOBS);
    await fail(JOBS.slice(0, 1));
    expect(await output(`${RETRY} --dry-run`)).toContain("would queue 1 job");
    expect(JSON.parse(await output(`${RETRY} --json`))).toMatchObject({ jobs: 1, withoutHeaders: 0, skipped: 0 });
    expect(await take()).toEqual(JOBS.slice(0, 1));
  },
);

test("the position outlasts the retention of offsets", async () => {
  const { brokers, run, output, fail } = await setUp(
    "offsets.retention.minutes=1",
    "offsets.retention.check.interval.ms=1000",
  );
  await fail(JOBS.slice(0, 1));
  expect(await run(RETRY)).toMatchObject({ code: 0, stderr: expect.stringContaining("no earlier retry is recorded") });
  for (const group of ["ordinary", "moved.retry"])
    await output(`groups reset ${group} --topic mails --to-earliest --execute`);
  await brokers.world.run({ forMs: 65_000 });
  expect(await output("groups list")).not.toContain("ordinary");
  expect(await output("groups list")).toContain("moved.retry");
  expect(await run(RETRY)).toEqual({ code: 0, stdout: "queued 0 jobs again\n", stderr: "" });
});

test("a position outside the dead letters is reported, and repeats no job", async () => {
  const { brokers, run, output, produce } = await setUp();
  await produce("dlq.mails", [letter({}, "finished")]);
  const position = { topic: "dlq.mails", partition: 0, offset: 2 };
  await brokers.world.settle(new GroupAdmin(brokers.client()).resetOffsets("mailers.retry", [position]));
  const refused = await run(RETRY);
  expect(refused).toMatchObject({ code: 1, stdout: "" });
  await output(/groups reset .*--execute/.exec(refused.stderr)[0]);
  expect(await output(RETRY)).toBe("queued 0 jobs again\n");
  await produce("dlq.mails", [letter({}, "expired")]);
  await output("topics trim dlq.mails --all");
  expect((await run(RETRY)).stderr).toContain("before offset 2 of dlq.mails-0 were deleted without a retry");
});

test("a job whose record is gone comes from its copy, or is reported", async () => {
  const { run, output, fail, take, deleteBefore } = await setUp();
  await fail(JOBS.slice(0, 1));
  await output("groups config mailers --unset errors.deadletterqueue.copy.record.enable");
  await fail(JOBS.slice(1));
  await deleteBefore(2);
  expect(await run(RETRY)).toEqual({
    code: 1,
    stdout: expect.stringMatching(/offset 0 of mails-0 is gone.*unverified.*queued 2 jobs/s),
    stderr: expect.stringContaining("skipped the job at offset 1 of mails-0"),
  });
  expect(await take()).toEqual([{ ...JOBS[0], headers: [] }, JOBS[2]]);
});

test("repeated, foreign and malformed letters queue nothing, and an outdated one no other record", async () => {
  const { run, output, produce, take } = await setUp();
  await produce("mails", JOBS);
  await produce("payments", JOBS.slice(0, 1));
  await take();
  const ignored = [letter({}), letter({ offset: 1, group: "others" }), letter({ offset: "-1" }), { value: "plain" }];
  await produce("dlq.mails", [
    letter({}),
    ...ignored,
    letter({ topic: "payments" }, "x"),
    letter({ offset: 2 }, "older"),
  ]);
  expect(await run(RETRY)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("payments-0: the group does not read"),
  });
  expect(await take()).toEqual([JOBS[0], { key: null, value: "older", headers: [] }]);
  expect(await output("consume payments --to-end --print key")).toBe("ann\n");
});

test("jobs of many fetches are all queued, except one that the topic refuses", async () => {
  const { run, output, fail, take } = await setUp();
  const jobs = Array.from({ length: 12 }, (_, job) => ({
    key: String(job),
    value: job === 3 ? randomBytes(70_000).toString("base64") : "x".repeat(70_000),
  }));
  await fail(jobs);
  await output("topics alter mails --set max.message.bytes=60000");
  expect(await run(RETRY)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/offset 3 of mails-0.*MESSAGE_TOO_LARGE/),
  });
  expect((await take()).map(({ key }) => key).join(" ")).toBe("0 1 2 4 5 6 7 8 9 10 11");
  await output("topics alter mails --unset max.message.bytes");
  expect([await output(RETRY), await output(RETRY)]).toEqual([
    "offset 3 of mails-0\nqueued 1 job again\n",
    "queued 0 jobs again\n",
  ]);
});

test("describe counts the dropped jobs, with or without dead letters", async () => {
  const { run, output, fail } = await setUp();
  expect((await run("groups describe mailers")).stderr).toBe("group mailers has no members\n");
  await fail(JOBS.slice(0, 1));
  await output("groups config mailers --unset errors.deadletterqueue.topic.name");
  await fail(JOBS);
  expect((await run("groups describe mailers")).stderr).toMatch(/dropped 4 jobs of mails-0 .* 1 dead letter\n/);
  expect(JSON.parse(await output("groups describe mailers --json"))[0].offsets).toMatchObject([
    { lag: 0, dropped: 4, deadLetters: 1 },
  ]);
  expect(await run(RETRY)).toMatchObject({ code: 1, stderr: expect.stringContaining("has no dead-letter topic") });
});

test("config shows a group's settings, and warns of a topic that cannot be used", async () => {
  const { run, output } = await setUp();
  expect(await output("groups config mailers")).toMatch(
    /topic\.name +dlq\.mails +group\n.*count\.limit +5 +default\n/s,
  );
  const warningsFor = async (topic) =>
    (await run(`groups config mailers --set errors.deadletterqueue.topic.name=${topic}`)).stderr;
  expect(await warningsFor("mails")).toMatch(/must begin with "dlq\.".*odradek topics alter mails/s);
  expect(await warningsFor("dlq.a/b")).toContain("no topic can have this name");
  const [, advice] = /Run odradek (.*)/.exec(await warningsFor("dlq.new"));
  expect((await run("groups describe mailers")).stderr).toContain(advice);
  await output(advice);
  expect(await warningsFor("dlq.new")).toBe("");
  expect(await run("groups config mailers --set share.delivery.count.limit=1")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("share.delivery.count.limit"),
  });
});

test("no job is queued that could replace a newer value, or whose transaction was aborted", async () => {
  const { brokers, run, output, produce, fail } = await setUp();
  await fail(JOBS.slice(0, 1));
  const producer = transactionalProducer(brokers.client(), "id", 60_000);
  await brokers.world.settle(producer.init());
  await brokers.world.settle(producer.begin());
  await brokers.world.settle(producer.send({ topic: "mails", key: null, value: Buffer.from("job") }));
  await brokers.world.settle(producer.abort());
  await produce("dlq.mails", [letter({ offset: 1 })]);
  await output("topics alter mails --set cleanup.policy=compact");
  expect(await run(RETRY)).toMatchObject({ code: 1, stdout: "queued 0 jobs again\n" });
  await output("topics alter mails --unset cleanup.policy");
  expect(await run(RETRY)).toMatchObject({
    stdout: "offset 0 of mails-0\nqueued 1 job again\n",
    stderr: expect.stringContaining("offset 1 of mails-0: its transaction was aborted"),
  });
});

test("the jobs that a recreated topic has had at one offset are told apart", async () => {
  const { run, produce, take } = await setUp();
  await produce("mails", [{ value: "finished" }]);
  await take();
  await produce("dlq.mails", [letter({}, "first"), letter({}, "second"), { ...letter({}), timestamp: 1000 }]);
  expect((await run(RETRY)).stderr).toContain("newer than the dead letter");
  expect((await take()).map(({ value }) => value)).toEqual(["first", "second"]);
});

test("a compacted dead-letter topic gets a warning, and holds the jobs from the first without a key", async () => {
  const { run, output, fail } = await setUp();
  await output("topics alter dlq.mails --set cleanup.policy=compact");
  await fail([JOBS[0], JOBS[2], JOBS[1]]);
  expect((await run("groups describe mailers")).stderr).toMatch(/dropped 3 jobs.* 1 dead letter.*it is compacted/s);
});

test("the letters of a recreated topic are queued even if its new records have old timestamps", async () => {
  const { output, produce, take } = await setUp();
  await produce("dlq.mails", [letter({}, "first"), letter({ offset: 1 }, "second")]);
  await produce("mails", [{ value: "new", timestamp: 1000 }]);
  await take();
  expect(await output(RETRY)).toContain("offset 0 of mails-0 has another record: using the dead letter's copy");
  expect((await take()).map(({ value }) => value)).toEqual(["first", "second"]);
});

test("a copy that waited for another reason than the ACLs needs no option", async () => {
  const { run, output, fail, deleteBefore } = await setUp();
  await fail(JOBS.slice(0, 1));
  await deleteBefore(1);
  await output("topics alter mails --set cleanup.policy=compact");
  expect(await run(RETRY)).toMatchObject({ code: 1 });
  await output("topics alter mails --unset cleanup.policy");
  expect(await output(RETRY)).toContain("(unverified)\nqueued 1 job");
});

/** Two jobs have failed, and the record of the first is gone. */
async function withAcls() {
  const queue = await setUp(
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  );
  const { brokers } = queue;
  const grant = (user, ...grants) =>
    brokers.world.settle(
      aclsThroughBrokers(brokers.client()).add(grants.map((one) => aclOf(one, `User:${user}`, "*"))),
    );
  await grant("ANONYMOUS", "All Topic mails", "All Topic dlq.mails");
  await queue.fail(JOBS.slice(0, 2));
  await queue.deleteBefore(1);
  return { ...queue, grant };
}

test("an unverified copy waits for an option only if the ACLs let someone forge it", async () => {
  const { run, output, take, grant } = await withAcls();
  await grant("shop", "Write Topic dlq.mails", "Write Topic mails");
  expect(await output("groups retry mailers")).toMatch(/unverified.*would queue 2 jobs/s);
  await grant("audit", "Write Topic dlq.mails");
  expect(await run(RETRY)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/warning: User:audit may write dlq.mails but not mails.*--allow-unverified/),
  });
  expect(await take()).toEqual([JOBS[1]]);
  expect(await output(`${RETRY} --allow-unverified`)).toContain("(unverified)\nqueued 1 job");
  expect(await take()).toEqual([{ ...JOBS[0], headers: [] }]);
});

test("a dead-letter topic that is open for lack of ACLs is a risk too", async () => {
  const { brokers, run } = await withAcls();
  await brokers.world.settle(aclsThroughBrokers(brokers.client()).remove([{ name: "dlq.mails" }]));
  expect(await run(RETRY)).toMatchObject({ code: 1, stderr: expect.stringContaining("User:* may write dlq.mails") });
});

test.each([{}, { timestamp: 1000 }])(
  "forged letters still wait after their writer's ACL is removed (%o)",
  async (time) => {
    const { brokers, run, produce, take, grant } = await withAcls();
    await grant("audit", "Write Topic dlq.mails");
    await produce(
      "dlq.mails",
      [0, 1, 999].map((offset) => ({ ...letter({ offset }, "made up"), ...time })),
    );
    expect((await run(RETRY)).stderr).toMatch(
      /0 of mails-0.*is gone.*\n.*1 of mails-0.*another record.*\n.*999.*beyond the log's end/,
    );
    expect(await take()).toEqual([JOBS[1]]);
    await brokers.world.settle(aclsThroughBrokers(brokers.client()).remove([{ principal: "User:audit" }]));
    await produce("dlq.mails", [letter({}, "written since")]);
    expect(await run(RETRY)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/an earlier retry found.*--allow-unverified/),
    });
    expect((await take()).map(({ value }) => value)).toEqual(["written since"]);
    expect((await run(RETRY)).stdout).toBe("queued 0 jobs again\n");
    expect((await run(`${RETRY} --allow-unverified`)).stdout).toContain("queued 4 jobs");
  },
);

test.each([false, true])(
  "a run stops where its progress is full, and repeats no job (all waited before: %s)",
  async (haveWaited) => {
    const { run, output, produce, take, grant } = await withAcls();
    await output(RETRY);
    await grant("audit", "Write Topic dlq.mails");
    const values = Array.from({ length: 300 }, (_, job) => `job ${job}`);
    await produce(
      "mails",
      values.map((value) => ({ value })),
    );
    await take();
    await produce(
      "dlq.mails",
      values.map((value, job) => letter({ offset: job % 2 === 0 ? 0 : 4 + job }, value)),
    );
    if (haveWaited) {
      await output("topics alter mails --set cleanup.policy=compact");
      await run(RETRY);
      await output("topics alter mails --unset cleanup.policy");
    }
    for (const [command, jobs] of [
      ["groups retry mailers", haveWaited ? 127 : 128],
      [RETRY, haveWaited ? 127 : 128],
      [RETRY, 0],
    ]) {
      const { code, stdout, stderr } = await run(`${command} --json`);
      expect({ code, ...JSON.parse(stdout) }).toMatchObject({ code: 1, jobs, skipped: 128 });
      expect(stderr).toMatch(/--allow-unverified.*stopped before offset \d+ of dlq.mails-0/s);
    }
    await output(`${RETRY} --allow-unverified`);
    expect((await take()).map(({ value }) => String(value)).toSorted()).toEqual(values.toSorted());
    expect(await output(RETRY)).toBe("queued 0 jobs again\n");
  },
);

test("a user who may not read the ACLs is warned, and can still queue copies", async () => {
  const { run, grant } = await withAcls();
  await grant("ANONYMOUS", "ClusterAction Cluster");
  expect(await run(RETRY)).toEqual({
    code: 0,
    stdout: expect.stringContaining("queued 2 jobs"),
    stderr: expect.stringMatching(/warning: .* who may write dlq.mails: failed to list ACLs/),
  });
});
