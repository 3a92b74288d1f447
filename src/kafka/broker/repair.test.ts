// @tier gate
import { describe, expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { damagedCluster } from "../../../test/support/simulated/damaged-cluster.ts";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";
import { decideCommand, findHangingCommand } from "../../cli/odradek/data/transactions.ts";
import { MARGIN_STEP } from "../loss/resume-offset.ts";
import { apis } from "../protocol/apis.ts";
import { buildBatch } from "../records/build.ts";

const REPAIRED = "Repaired a damaged replica";

/** Twelve transactions, each with a record that the next one supersedes. Every fourth is aborted. */
async function filled(count, configs = {}, settings = [], padding = "") {
  const c = await damagedCluster(count, configs, settings);
  const producer = await c.producer();
  for (let n = 0; n < 12; n++)
    await producer[n % 4 === 1 ? "abort" : "commit"](`a${n}=${padding}`, `total=${n}`, `b${n}`);
  await c.world.run({ forMs: 1500 });
  return { ...c, committed: await c.cluster.read("t") };
}

/** Returns the record's offset. */
async function write(c, value) {
  const records = [buildBatch([{ key: null, value: Buffer.from(value), timestamp: -1 }])];
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
  const request = { transactionalId: null, acks: -1, timeoutMs: 5000, topicData };
  const { responses } = await c.cluster.send("t", apis.produce, 9, request);
  return responses[0].partitionResponses[0].baseOffset;
}

describe("with a healthy leader", () => {
  test.each([
    ["a flipped bit", (c) => c.flip(2, 15)],
    ["a missing segment", (c) => c.remove(2, 1)],
  ])("a replica with %s replaces only that segment, and reads the log at most twice", async (what, harm) => {
    const c = await filled(2);
    const lastFile = () => c.brokers.node(2).disk.files.file(c.segments(2).at(-1));
    const before = lastFile();
    await c.whileStopped([2], () => harm(c));
    await c.settle();
    expect([c.stored(2), await c.cluster.read("t", 2)]).toEqual([c.stored(1), c.committed]);
    expect(lastFile()).toBe(before);
    if (what === "a missing segment")
      expect(c.said("Expanding ISR").filter((line) => line.includes("'t-0"))).toHaveLength(1);
    expect(Number(/bytesRead: (\d+)/.exec(c.said(REPAIRED).join())[1])).toBeLessThan(2 * (c.stored(1).length + 1000));
  });

  test("a formerly compacted replica ends equal to the leader", async () => {
    const c = await filled(2, { "cleanup.policy": "compact" });
    await c.setConfig("cleanup.policy", "delete");
    expect(c.committed).not.toContain("total=0");
    await c.whileStopped([2], () => c.remove(2, 1));
    await c.settle();
    expect([c.said(REPAIRED).length, c.stored(2), await c.cluster.read("t", 2)]).toEqual([1, c.stored(1), c.committed]);
  });

  test("a repair keeps to its rate, and reports its progress", async () => {
    const c = await filled(
      2,
      { "segment.bytes": "6000" },
      ["odradek.repair.io.max.bytes.per.second=1024"],
      "x".repeat(5000),
    );
    const beganMs = c.world.nowMs;
    c.flip(2, 0);
    await c.settle();
    const bytesRead = Number(/bytesRead: (\d+)/.exec(c.said(REPAIRED).join())[1]);
    // The limiter has been idle, so the first read, of one segment at most, does not wait.
    const limitedBytes = bytesRead - 6000;
    expect(c.world.nowMs - beganMs).toBeGreaterThan(Math.max(10_000, (1000 * limitedBytes) / 1024));
    expect(c.said("Repair in progress")).not.toEqual([]);
  });

  test("on a nearly full disk a damaged segment makes room for its copy, and a missing one waits for room", async () => {
    const c = await filled(2, { "segment.bytes": "1700000" }, [], "x".repeat(400_000));
    const { disk } = c.brokers.node(2);
    const fill = () => (disk.options.capacityBytes = disk.files.usedBytes + 1_200_000);
    fill();
    c.flip(2, 0);
    await c.settle();
    expect([c.said(REPAIRED).length, c.stored(2).equals(c.stored(1))]).toEqual([1, true]);
    await c.whileStopped([2], () => [c.remove(2, 1), fill()]);
    await c.world.run({ forMs: 5000 });
    expect(c.said("Free space on this disk")).not.toEqual([]);
    expect(c.names(2).filter((name) => name.endsWith(".cleaned"))).toEqual([]);
    disk.options.capacityBytes = Infinity;
    await c.settle();
    expect(c.stored(2).equals(c.stored(1))).toBe(true);
  });

  test.each([0, 1])(
    "a replica that has deleted segment %i to make room survives the loss of its leader",
    async (index) => {
      const c = await filled(2, { "segment.bytes": "1700000" }, [], "x".repeat(400_000));
      const { disk } = c.brokers.node(2);
      const path = c.segments(2)[index];
      const offsets = c.batches(2).flatMap((batch) => (batch.path === path ? batch.offset : []));
      disk.options.capacityBytes = disk.files.usedBytes + 1_200_000;
      c.flip(2, offsets[1]);
      await c.world.run({ until: () => !c.segments(2).includes(path), withinMs: 30_000 });
      c.brokers.kill(1);
      disk.options.capacityBytes = Infinity;
      await c.world.run({ forMs: 10_000 });
      expect(c.said("Damaged replica is waiting", 2).at(-1)).toContain(`'${offsets[0]}-${offsets.at(-1)}'`);
      await c.brokers.start(1);
      await c.settle();
      expect(c.stored(2).equals(c.stored(1))).toBe(true);
    },
  );
});

describe("the oldest segments of a leader", () => {
  test("stay away, and the follower keeps its own", async () => {
    const c = await filled(2);
    await c.whileStopped([2, 1], () => c.remove(1, 0));
    await c.settle();
    expect([c.cluster.leaderId("t"), c.said(REPAIRED), c.said("oldest segments").length]).toEqual([1, [], 1]);
    expect(c.cluster.leader("t").log.startOffset).toBeGreaterThan(0);
    expect(await c.cluster.read("t", 2)).toEqual(c.committed);
    c.flip(2, 1);
    await c.settle();
    expect(await c.cluster.read("t", 2)).toEqual(c.committed.filter((value) => value !== "total=0"));
  });

  test.each([[[2, 1]], [[1]]])("come back if the topic is compacted (stopped: %j)", async (stopped) => {
    const c = await filled(2, { "cleanup.policy": "compact" });
    await c.whileStopped(stopped, () => c.remove(1, 0));
    await c.settle();
    expect([await c.cluster.read("t", 1), c.said("Records are lost")]).toEqual([c.committed, []]);
  });
});

test.each([false, true])("a stale manifest starts a repair only if records are gone: %s", async (isGone) => {
  const c = await filled(2);
  const path = "/kafka/t-0/odradek-segments";
  const { disk } = c.brokers.node(1);
  const stale = Buffer.from(disk.peek(path));
  await c.brokers.stop(2);
  c.brokers.kill(2);
  await c.setConfig("cleanup.policy", "compact");
  await c.world.run({ forMs: 2000 });
  await c.setConfig("cleanup.policy", "delete");
  await c.whileStopped([1], () => {
    disk.files.file(path).content.resize(0);
    disk.files.file(path).content.write(stale, 0);
    if (isGone) c.remove(1, 1);
  });
  await c.settle();
  expect(c.cluster.leader("t").log.sideFiles.suspects).not.toEqual([]);
  await c.brokers.start(2);
  await c.settle();
  expect([c.said(REPAIRED).length, c.cluster.replica(1, "t").log.hasOpenGaps]).toEqual([Number(isGone), false]);
  expect(await c.cluster.read("t", 1)).toEqual(
    expect.arrayContaining(c.committed.filter((one) => !one.startsWith("total"))),
  );
});

describe("without a healthy copy", () => {
  async function run(c, command, options = {}) {
    const io = new PrintedIo(c.brokers.clientNode.host);
    const at = { bootstrap: "kafka1:9092", dir: "none", timeout: 5000, topic: "t", partition: 0 };
    const code = await c.world.settle(command({ ...at, ...options }, io));
    return { code, out: io.stdout.replaceAll(/ +/g, " ") };
  }

  test("a damaged data batch costs only its records", async () => {
    const c = await filled(1);
    c.flip(1, 8);
    await c.settle();
    expect(await c.cluster.read("t")).toEqual(c.committed.filter((value) => value !== "a2="));
    expect(c.said("Records are lost")).toEqual([expect.stringContaining("8-8")]);
  });

  test.each([
    ["a damaged last batch", 1, (c, id) => c.flip(id, 47)],
    ["a damaged last batch", 2, (c, id) => c.flip(id, 47)],
    ["a missing last segment", 1, (c, id) => c.remove(id, -1)],
    ["a missing last segment", 3, (c, id) => c.remove(id, -1)],
  ])("new records do not take the offsets of %s, with %i replicas", async (_, count, harm) => {
    const c = await damagedCluster(count);
    for (let n = 0; n < 48; n++) await write(c, `old${n}`);
    await c.settle();
    await c.whileStopped(c.brokers.ids, () => c.brokers.ids.forEach((id) => harm(c, id)));
    await c.settle();
    const offset = await write(c, "new");
    // A second replica's repair may give the same end up again, before the first one's gap has reached it.
    expect(offset).toBeOneOf(count === 1 ? [48 + MARGIN_STEP] : [48 + MARGIN_STEP, 48 + 2 * MARGIN_STEP]);
    await c.whileStopped(c.brokers.ids, () => undefined);
    await c.settle();
    expect(await write(c, "newer")).toBe(offset + 1);
    await c.settle();
    for (const id of c.brokers.ids) {
      expect((await c.cluster.read("t", id)).slice(-2)).toEqual(["new", "newer"]);
      expect(c.stored(id)).toEqual(c.stored(1));
    }
  });

  test("a replica that gets its last records back before the consent skips no offsets", async () => {
    const c = await damagedCluster(2);
    for (let n = 0; n < 20; n++) await write(c, `old${n}`);
    await c.settle();
    await c.brokers.stop(2);
    c.brokers.kill(2);
    c.flip(1, 19);
    await c.cluster.until(() => c.said("Damaged replica is waiting").length > 0);
    c.brokers.kill(1);
    for (const id of [2, 1]) await c.brokers.start(id);
    await c.settle();
    await c.whileStopped([2], () => undefined);
    await c.settle();
    expect([c.cluster.leaderId("t"), await write(c, "new")]).toEqual([1, 20]);
  });

  test.each([
    [1, 7, "aborted"],
    [2, 3, "committed"],
    [2, 47, "committed"],
  ])(
    "readers stop at a marker that %i replicas have lost at offset %i, until it is %s",
    async (count, offset, outcome) => {
      const c = await filled(count);
      const [startOffset, first] = [offset - 3, `a${(offset - 3) / 4}=`];
      for (const id of c.brokers.ids) c.flip(id, offset);
      await c.world.run({ forMs: 10_000 });
      await c.whileStopped([c.cluster.leaderId("t")], () => undefined);
      await c.world.run({ forMs: 2000 });
      expect(c.cluster.leader("t").log.lastStableOffset).toBe(startOffset);
      expect(await run(c, findHangingCommand)).toEqual({ code: 1, out: expect.stringContaining("x Undecided") });
      const listed = await run(c, decideCommand);
      expect(listed).toEqual({
        code: 1,
        out: expect.stringContaining(`3 records before the damage at offset ${offset}`),
      });
      expect([listed.out.includes(first), listed.out.includes("it was aborted")]).toEqual([
        true,
        outcome === "aborted",
      ]);
      await expect(run(c, decideCommand, { startOffset: 1, outcome })).rejects.toThrow(
        "no undecided transaction starts",
      );
      const leader = c.cluster.leaderId("t");
      expect((await run(c, decideCommand, { startOffset, outcome })).code).toBe(0);
      await c.settle();
      expect(c.cluster.leaderId("t")).toBe(leader);
      for (const id of c.brokers.ids)
        expect([await c.cluster.read("t", id), c.stored(id)]).toEqual([c.committed, c.stored(1)]);
    },
  );

  test("a transaction that spans the lost marker of another takes no offset from it", async () => {
    const c = await damagedCluster(2);
    const [x, y] = [await c.producer("x"), await c.producer("y")];
    await y.write("y1");
    await x.abort("x1");
    await y.commit("y2");
    await x.commit("x2");
    await c.settle();
    for (const id of [1, 2]) c.flip(id, 2);
    await c.settle();
    await run(c, decideCommand, { startOffset: 0, outcome: "committed" });
    await c.settle();
    expect(await c.cluster.read("t")).toEqual(["y1"]);
    await run(c, decideCommand, { startOffset: 1, outcome: "aborted" });
    await c.settle();
    for (const id of [1, 2]) expect(await c.cluster.read("t", id)).toEqual(["y1", "y2", "x2"]);
  });

  test.each([
    ["nothing follows", []],
    ["an open one follows", ["open"]],
  ])("another loss leaves an undecided transaction to the operator if %s", async (_, later) => {
    const c = await damagedCluster(1);
    const [x, y] = [await c.producer("x"), await c.producer("y")];
    await x.abort("aborted");
    await x.commit("undecided");
    await y.commit("other");
    if (later.length > 0) await x.write(...later);
    await c.settle();
    c.flip(1, 3);
    await c.settle();
    await c.consent();
    await c.whileStopped([1], () => undefined);
    await c.world.run({ forMs: 60_000 });
    expect(c.cluster.leader("t").log.lastStableOffset).toBe(2);
    expect(c.said("Aborted a transaction")).toHaveLength(later.length);
    expect((await run(c, decideCommand, { startOffset: 2, outcome: "committed" })).code).toBe(0);
    await c.settle();
    expect(await c.cluster.read("t")).toEqual(["undecided", "other"]);
  });

  test("readers go on once the undecided records are deleted", async () => {
    const c = await filled(1);
    await (await c.producer("y")).commit("later");
    c.flip(1, 47);
    await c.settle();
    expect(c.cluster.leader("t").log.lastStableOffset).toBe(44);
    c.cluster.leader("t").log.advanceStartOffset(48);
    await c.whileStopped([1], () => undefined);
    await c.settle();
    expect(await c.cluster.read("t")).toEqual(["later"]);
  });

  test("a fill from a lagging replica brings back nothing that the cleaner has removed", async () => {
    const c = await filled(2);
    await c.brokers.stop(2);
    c.brokers.kill(2);
    await (await c.producer("y")).commit("later");
    await c.setConfig("cleanup.policy", "compact");
    await c.settle();
    await c.setConfig("cleanup.policy", "delete");
    const before = c.stored(1);
    c.flip(1, 2);
    await c.world.run({ forMs: 5000 });
    await c.brokers.start(2);
    await c.settle();
    expect(c.stored(1).equals(before)).toBe(true);
  });

  test("a follower that has copied a gap gets its records when a third replica returns", async () => {
    const c = await damagedCluster(3);
    for (const id of [2, 3]) {
      await c.brokers.stop(id);
      c.brokers.kill(id);
      await c.cluster.ready();
      await (await c.producer()).commit(...Array.from({ length: 40 }, (_, n) => `k${id}.${n}`));
    }
    const before = c.stored(1);
    await c.whileStopped([1], () => c.remove(1, 1));
    for (const id of [2, 3, 0]) {
      if (id > 0) await c.brokers.start(id);
      await c.settle();
    }
    expect([1, 2, 3].map((id) => c.stored(id).equals(before))).toEqual([true, true, true]);
  });

  test("a replica that returns after the loss was accepted still supplies the marker", async () => {
    const c = await filled(2);
    await c.brokers.stop(2);
    c.brokers.kill(2);
    c.flip(1, 7);
    await c.cluster.until(() => c.said("Damaged replica is waiting").length > 0);
    await c.consent();
    await c.settle();
    expect(c.cluster.leader("t").log.lastStableOffset).toBe(4);
    await c.brokers.start(2);
    await c.settle();
    expect([await c.cluster.read("t", 1), c.stored(1)]).toEqual([c.committed, c.stored(2)]);
  });
});

test("a topic whose directory is in use gets no log there, and can be deleted", async () => {
  const { brokers, world, odradek } = await movingCluster(1);
  const { host, disk } = brokers.node(1);
  host.disk.makeDirectorySync("/kafka/u-0");
  host.disk.openSync("/kafka/u-0/00000000000000000007.log", "write").closeSync();
  await odradek("topics create u");
  await world.run({
    until: () => brokers.node(1).log.lines().join().includes("already contains a log"),
    withinMs: 5000,
  });
  expect(await odradek("topics delete u")).toMatchObject({ code: 0 });
  expect([...disk.files.directory("/kafka/u-0").entries.keys()]).toEqual(["00000000000000000007.log"]);
  await world.settle(host.disk.removeDirectory("/kafka/u-0"));
  expect(await odradek("topics create u")).toMatchObject({ code: 0 });
});
