// @tier gate
import { describe, expect, test } from "vitest";
import { copyDisk, restoreDisk } from "../../../sim/operators/disk-copy.ts";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { withMistakes } from "../../../test/support/simulated/mistakes.ts";
import { adminOf } from "../../admin/admin.ts";
import { TOOL_CLIENT_IDS } from "../../kafka/protocol/tool-client-ids.ts";
import { changeMark, deleteMarked } from "./execute/ownership.ts";
import { carryOut, restore, surveyAndPlan } from "./restore.ts";

const RESTORE = "restore /b --topic t";
const unread = (partitions: string[][]) => partitions.map((values) => values.slice(1));
const OPTIONS = {
  directory: "/b",
  topics: ["t"],
  timeoutMs: 5000,
  replacing: { workingDirectory: "/", confirm: async () => {} },
};

function adminOn({ brokers }, host) {
  return adminOf(brokers.client({ host, random: host.random, clientId: TOOL_CLIENT_IDS.backup }), 5000);
}

/** A run that waits at its question. */
const plannedOn = (clusters) =>
  clusters.world.settle(surveyAndPlan(adminOn(clusters, clusters.operator.host), OPTIONS));

test.each(["recreated", "emptied", "junk"])("undoes the mistake, and then undoes that: %s", async (kind) => {
  const { source, mistakes, read, ends } = await withMistakes();
  const { options, expected } = await mistakes[kind]();
  const state = async () => [
    await read(),
    await read({ group: "g" }),
    await source.configs("t"),
    await source.topics(),
  ];
  const [before, endsBefore] = [await state(), await ends()];

  const asked = await source.odradek(RESTORE + options);
  expect(asked).toMatchObject({
    code: "ERR_USAGE",
    stderr: expect.stringMatching(/^This restore replaces topic t.*--yes/ms),
  });
  expect(await state()).toEqual(before);

  const { stderr } = await source.succeed(`${RESTORE}${options} --yes`);
  expect(await state()).toEqual([
    expected,
    kind === "junk" ? before[1] : unread(expected),
    { "flush.ms": "9999" },
    ["t"],
  ]);
  expect(stderr).not.toContain("margin");
  if (kind !== "recreated") expect(await ends()).toEqual(endsBefore);

  const [, undo, saved] = /To put it back, run odradek (restore (\S+) .*)/.exec(stderr);
  expect(stderr).toContain(`save it in ${saved}.`);
  await source.succeed(`${undo} --yes`);
  expect(await state()).toEqual(before.with(2, { "flush.ms": "9999" }));
});

describe("one run owns a replacement", () => {
  /** The first run has closed the topic, and waits for a transaction. The second machine has its own copy of the backup. */
  async function withFirstRun() {
    const clusters = await withMistakes();
    const { source, world, operator, mistakes } = clusters;
    const mistake = await mistakes.emptied();
    const expected = mistake.expected.with(0, [...mistake.expected[0], "open"]);
    const producer = await source.openTransaction("t", "open");
    const other = world.addNode("other");
    restoreDisk(other, copyDisk(operator));
    const admin = adminOn(clusters, other.start());
    const second = () => world.settle(restore(admin, OPTIONS));
    const first = source.begin(`${RESTORE} --yes --timeout 30000`);
    await world.run({ forMs: 2000 });
    expect(await source.configs("t")).toHaveProperty(["odradek.standby"]);
    return { ...clusters, expected, first, second, commit: () => world.settle(producer.commit()) };
  }

  test("a second run refuses while the first lives", async () => {
    const { world, first, second, commit, read, expected } = await withFirstRun();
    await expect(second()).rejects.toThrow("another restore is replacing topic t right now");
    await commit();
    expect([(await world.settle(first)).code, await read()]).toEqual([0, expected]);
  });

  test("another machine takes over from a paused run, which changes nothing when it wakes", async () => {
    const { source, world, operator, first, second, commit, read, write, expected } = await withFirstRun();
    operator.pause();
    await commit();
    expect((await second()).problems).toEqual([]);
    operator.resume();
    const { code, stderr } = await world.settle(first, 300_000);
    expect([code, stderr]).toEqual(["ERR_RESTORE", expect.not.stringContaining("as it was")]);
    expect([await read(), await source.topics()]).toEqual([expected, ["t"]]);
    await write("later", 9);
  });

  test("a plan that another run has overtaken closes nothing", async () => {
    const clusters = await withMistakes();
    const { source, world, mistakes, read, write } = clusters;
    const { expected } = await mistakes.emptied();
    const late = await plannedOn(clusters);
    await source.succeed(`${RESTORE} --yes`);
    await expect(world.settle(carryOut(late))).rejects.toThrow("since this run made its plan");
    expect([await read(), await source.topics()]).toEqual([expected, ["t"]]);
    await write("later", 9);
  });

  test("brokers refuse to open or delete a topic that has another mark", async () => {
    const { source, world } = await withMistakes();
    const writing = { admin: source.admin, timeoutMs: 5000 };
    const [{ id: topicId }] = await world.settle(source.admin.cluster.topics({ internal: false }));
    expect(await world.settle(changeMark(writing, "t", { topicId, mark: "" }, "second"))).toBe(true);
    const first = { topicId, mark: "first" };
    expect(
      await world.settle(Promise.all([changeMark(writing, "t", first, ""), deleteMarked(writing, "t", first)])),
    ).toEqual([false, false]);
    expect(await source.configs("t")).toMatchObject({ "odradek.standby": "second" });
  });
});

describe("a topic that exists gets only its records changed", () => {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];

  test("a revoked ACL, a longer retention and a group before the cut stay", async () => {
    const { source, mistakes } = await withMistakes({ settings });
    await source.succeed("acls add --principal intern --operation Write --topic t");
    await source.succeed("topics alter t --set retention.ms=3600000");
    await source.succeed("backup /b");
    await source.succeed("topics alter t --set retention.ms=-1 --set flush.ms=1234");
    const { options } = await mistakes.junk();
    await source.commit("g", "t", 2);
    await source.succeed("acls remove --principal intern --topic t --yes");
    for (let run = 0; run < 2; run++) await source.succeed(`${RESTORE}${options} --yes`);
    expect((await source.succeed("acls list")).stdout).not.toContain("intern");
    expect(await source.configs("t")).toEqual({ "retention.ms": "-1", "flush.ms": "1234" });
    expect(await source.offsets("g")).toContain("t-0@2");
  });

  test("a change during the question is not undone", async () => {
    const clusters = await withMistakes();
    const { source, world, mistakes } = clusters;
    await mistakes.emptied();
    const planned = await plannedOn(clusters);
    await source.succeed("topics alter t --partitions 4");
    await expect(world.settle(carryOut(planned))).rejects.toThrow("since this run made its plan");
    expect([await source.topics(), "odradek.standby" in (await source.configs("t"))]).toEqual([["t"], false]);
  });

  test.each(["", " --metadata-only"])("a plan names each principal that gets access:%s", async (option) => {
    const { source, target } = await withMistakes({ settings, target: 1 });
    const names = Array.from({ length: 12 }, (_, index) => `user${index}`);
    for (const name of names) await source.succeed(`acls add --principal ${name} --operation Read --topic t`);
    await source.succeed("backup /b");
    const { stderr } = await target.succeed(`restore /b --dry-run${option}`);
    expect(stderr.match(/(?<=Add 1 ACL for User:)\w+/g).toSorted()).toEqual(names.toSorted());
  });
});

describe("a mistaken compaction", () => {
  async function compacted(uncopied?: string) {
    const clusters = await backupClusters({ target: 0, settings: ["log.cleaner.backoff.ms=500"] });
    const { source, world } = clusters;
    await source.succeed("topics create t --partitions 1 --config segment.ms=1000");
    await source.write("t", "a1 a2 a3 b1");
    await source.succeed("backup /b");
    if (uncopied !== undefined) await source.write("t", uncopied);
    await source.succeed("topics alter t --set cleanup.policy=compact --yes");
    await world.run({ forMs: 2000 });
    await source.write("t", "c1");
    while ((await source.values("t")).includes("a1")) await world.run({ forMs: 1000 });
    return clusters;
  }

  test.each(["topics list", "backup /b", "topics alter t --unset cleanup.policy --yes"])(
    "is undone, also after %s",
    async (command) => {
      const { source } = await compacted();
      await source.succeed(command);
      await source.succeed(`${RESTORE} --yes`);
      expect([await source.values("t"), await source.configs("t")]).toEqual([
        "a1 a2 a3 b1 c1",
        { "segment.ms": "1000" },
      ]);
      expect((await source.succeed(RESTORE)).stderr).toContain("nothing to add");
    },
  );

  test("names the newer records that no backup had copied", async () => {
    const { source } = await compacted("d1 d2 d3");
    expect((await source.succeed(`${RESTORE} --yes`)).stderr).toContain("Compaction has removed 2 newer records");
    expect(await source.values("t")).toBe("a1 a2 a3 b1 d3 c1");
  });

  test("fails the command where no topic can be replaced", async () => {
    const { source } = await compacted();
    renumberRestores();
    expect(await source.odradek(`${RESTORE} --yes`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("Topic t lacks records"),
    });
  });
});

test("a topic that has always been compacted has lost nothing", async () => {
  const { source, world } = await backupClusters({ target: 0, settings: ["log.cleaner.backoff.ms=500"] });
  await source.succeed("topics create t --partitions 1 --config segment.ms=1000 --config cleanup.policy=compact");
  await source.write("t", "a1 a2");
  await source.succeed("backup /b");
  await world.run({ forMs: 2000 });
  await source.write("t", "b1");
  while ((await source.values("t")).includes("a1")) await world.run({ forMs: 1000 });
  expect((await source.succeed(RESTORE)).stderr).toContain("nothing to add");
});

describe("a broker that is down", () => {
  test("costs no replica, unless the operator creates the topic", async () => {
    const { source, brokers, read, old } = await withMistakes({ source: 2 });
    await brokers.stop(2);
    const { code, stderr } = await source.odradek(`${RESTORE} --as copy`);
    expect([code, stderr]).toEqual(["ERR_RESTORE", expect.stringContaining("broker 2 is down")]);
    await source.succeed(/odradek (topics create .*)/.exec(stderr)[1].replace("TOPIC", "copy"));
    await source.succeed(`${RESTORE} --as copy`);
    expect(await read({ topic: "copy" })).toEqual(old);
  });

  test("does not fail a restore that begins while it is still listed", async () => {
    const { source, brokers } = await backupClusters({ source: 3, target: 0 });
    await source.succeed("topics create t --replica-assignment 1");
    await source.write("t", "a");
    await source.succeed("backup /b");
    brokers.node(3).kill();
    await source.succeed(`${RESTORE} --as copy`);
    expect(await source.values("copy")).toBe("a");
  });
});

test.each(["operator", "broker"])("a replacement does not begin if the %s's disk is too small", async (machine) => {
  const { source, operator, brokers, mistakes, read } = await withMistakes();
  await mistakes.emptied();
  const before = await read();
  const { disk } = machine === "operator" ? operator : brokers.node(1);
  disk.options.capacityBytes = disk.files.usedBytes + 100;
  const { code, stderr } = await source.odradek(`${RESTORE} --yes`);
  expect([code, stderr]).toEqual([
    "ERR_RESTORE",
    expect.stringMatching(machine === "operator" ? /Saving needs.*--save-to/ : /The brokers need/),
  ]);
  expect([await read(), await source.topics()]).toEqual([before, ["t"]]);
});

describe("a Kafka Streams application", () => {
  async function withApplication(target = 0) {
    const clusters = await withMistakes({ target });
    const { source } = clusters;
    for (const topic of ["g-sum-changelog", "g-key-repartition"])
      await source.succeed(`topics create ${topic} --partitions 1`);
    await source.write("g-sum-changelog", "a1");
    await source.write("g-key-repartition", "a1 a2");
    await source.succeed("backup /b");
    return clusters;
  }

  test.each(["no", "a"])(
    "is named, and its group and state return to the same run, with %s later backup",
    async (later) => {
      const { source, target, mistakes, read } = await withApplication(1);
      await source.write("g-sum-changelog", "a2");
      const junk = await mistakes.junk();
      await source.write("g-sum-changelog", "a3");
      if (later === "a") await source.succeed("backup /b");
      const { stderr } = await source.succeed(`${RESTORE} --topic g-sum-changelog${junk.options} --yes`);
      expect(stderr).toMatch(
        /Group g is a Kafka Streams application.*g-sum-changelog.*leaves out g-key-repartition.*delete its local state/,
      );
      expect([await read({ group: "g" }), await source.values("g-sum-changelog")]).toEqual([
        unread(junk.expected),
        "a1",
      ]);
      await target.succeed(`restore /b --topic t --topic g-sum-changelog${junk.options}`);
      expect([await target.offsets("g"), await target.values("g-sum-changelog")]).toEqual(["t-0@1 t-1@1 t-2@1", "a1"]);
    },
  );

  test("loses nothing when it purges a repartition topic", async () => {
    const { source } = await withApplication();
    await source.commit("g", "g-key-repartition", 2);
    await source.succeed("topics trim g-key-repartition --before-offset 2 --yes");
    expect((await source.succeed("restore /b --topic g-key-repartition --yes")).stderr).toContain("nothing to add");
    expect(await source.offsets("g")).toContain("g-key-repartition-0@2");
  });
});

test("a plan says where --until cuts, and counts the records that the run writes", async () => {
  const { source, mistakes, old, nowMs } = await withMistakes();
  const { options, expected } = await mistakes.junk();
  const planOf = (more: string) => source.succeed(`${RESTORE}${more} --dry-run`);
  const { stdout, stderr } = await planOf(options);
  expect(stderr).toContain(`Leave out t-0 from offset ${expected[0].length} to`);
  expect(stdout).toContain(`${expected.flat().length} records`);
  expect((await planOf(`${options} --until-offset t-0=${old[0].length}`)).stderr).toContain(
    `t-0 from offset ${old[0].length} to`,
  );
  expect((await planOf(` --until ${new Date(nowMs()).toISOString()}`)).stderr).toContain(
    "Leave out none of its records",
  );
});
