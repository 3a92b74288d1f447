import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { hasRoom } from "../files/disk-room.ts";
import { defaultLogConfig } from "../log-config.ts";
import { LogManager } from "../manager/log-manager.ts";
import { logManagerDefaults } from "../manager/options.ts";
import { offsetsIn, testBatch } from "../testing.ts";
import { createEntry, listEntries } from "./entry.ts";

const IDENTITY = { cluster: "1@1", topic: "5@2" };
const ALL = Array.from({ length: 10 }, (_, offset) => offset);

/** A broker's logs with `t-0`: offsets 0 to 9 in segments of three, committed below 7. */
async function machine(seed = 1, setAsideBytesMax?: number) {
  const world = new World({ seed, expected: () => true });
  const node = world.addNode("broker");
  const settle = (promise) => world.settle(promise, 600_000);
  const open = () =>
    settle(
      LogManager.open({
        ...logManagerDefaults,
        host: node.host,
        directories: ["/d"],
        failed: new Map(),
        setAsideBytesMax,
        awaitsAssignments: true,
        configOf: () => ({ ...defaultLogConfig, segmentBytes: 3 * testBatch().length }),
        onDirectoryFailed: () => undefined,
      }),
    );
  const logs = await open();
  const log = await settle(logs.getOrCreate("t", 0));
  await settle(logs.assignments.confirm(log, IDENTITY));
  for (const _ of ALL) log.appendAsLeader(testBatch(), { leaderEpoch: 0, origin: "client" }, () => undefined);
  log.setHighWatermark(7);
  await settle(log.flush());
  const offsetsAt = (directory) =>
    [...node.disk.files.directory(directory).entries.keys()]
      .filter((name) => name.endsWith(".log"))
      .toSorted()
      .flatMap((name) => offsetsIn(node.disk.peek(`${directory}/${name}`)).map(([first]) => first));
  const entries = () => settle(listEntries(node.host.disk, "/d"));
  return { world, node, settle, open, logs, log, offsetsAt, entries };
}

test.each([
  [1, "truncated"],
  [6, "truncated"],
  [7, "uncommitted"],
])("a truncation to %i keeps the records as %s", async (offset, reason) => {
  const { settle, logs, log, offsetsAt, entries } = await machine();
  await settle(log.truncateTo(offset, { setsAside: true }));
  const [entry, ...others] = await entries();
  expect([entry, others]).toMatchObject([{ reason, startOffset: offset, endOffset: 10 }, []]);
  expect([offsetsAt("/d/t-0"), offsetsAt(entry.directory)]).toEqual([ALL.slice(0, offset), ALL.slice(offset)]);
  expect(logs.setAside).toHaveLength(reason === "truncated" ? 1 : 0);
});

test.each([
  ["a truncation", ({ log }) => log.truncateTo(4, { setsAside: true })],
  ["setting a log aside", ({ logs }) => logs.assignments.setAside("t-0", "unknown")],
])("a kill at any disk operation of %s loses no record", async (_, change) => {
  for (let fatal = 0; ; fatal++) {
    let done = false;
    const made = await machine(fatal);
    const { node, world, open, offsetsAt, entries } = made;
    let left = fatal;
    node.disk.inject = () => (left-- === 0 ? (node.kill(), "ESHUTDOWN") : undefined);
    void change(made).then(
      () => (done = node.up),
      () => undefined,
    );
    await world.run({ until: () => done || !node.up, withinMs: 60_000 });
    node.disk.inject = undefined;
    if (node.up) node.kill();
    node.start();
    const log = (await open()).get("t", 0);
    const directories = [...(log ? [log] : []), ...(await entries())].map(({ directory }) => directory);
    expect([fatal, new Set(directories.flatMap(offsetsAt))]).toEqual([fatal, new Set(ALL)]);
    if (done) break;
  }
});

test.each([
  [8, "flushed"],
  [4, "committed"],
])("a power cut after a truncation to %i loses no %s record", async (offset) => {
  for (let seed = 0; seed < 5; seed++) {
    const { node, settle, log, open, offsetsAt, entries } = await machine(seed);
    await settle(log.truncateTo(9, { setsAside: true }));
    await settle(log.truncateTo(offset, { setsAside: true }));
    node.powerLoss();
    node.start();
    await open();
    expect(new Set((await entries()).flatMap(({ directory }) => offsetsAt(directory)))).toEqual(
      new Set(ALL.slice(offset)),
    );
  }
});

test("an unflushed end is kept across a kill, and its entry is removed if a power cut took the note", async () => {
  const { node, settle, log, open, offsetsAt, entries } = await machine();
  const restart = () => {
    node.kill();
    node.start();
    return open();
  };
  log.appendAsLeader(testBatch(), { leaderEpoch: 0, origin: "client" }, () => undefined);
  await settle(log.truncateTo(10, { setsAside: true }));
  await restart();
  const [{ path, directory }] = await entries();
  expect(offsetsAt(directory)).toEqual([10]);
  node.disk.files.file(`${path}/note.json`).content.resize(0);
  await restart();
  expect(node.host.disk.statSync(path)).toBeUndefined();
});

test("a log comes back after a restart only for its own topic", async () => {
  const { settle, logs, open, entries } = await machine();
  await settle(logs.assignments.setAside("t-0", "unknown"));
  await settle(logs.close());
  const again = await open();
  await settle(again.assignments.restore("t", 0, { ...IDENTITY, topic: "9@3" }));
  expect([again.get("t", 0), again.setAside.length]).toEqual([undefined, 1]);
  await settle(again.assignments.restore("t", 0, IDENTITY));
  expect(again.get("t", 0)).toMatchObject({ endOffset: 10, highWatermark: 7 });
  expect([again.setAside, await entries()]).toEqual([[], []]);
});

test.each([false, true])("a log comes back with its start offset (killed on its arrival: %s)", async (isKilled) => {
  const { world, node, settle, logs, log, open } = await machine();
  log.advanceStartOffset(4);
  await settle(logs.assignments.setAside("t-0", "unknown"));
  const restoring = logs.assignments.restore("t", 0, IDENTITY);
  if (isKilled) await world.run({ until: () => node.disk.files.find("/d/t-0") !== undefined, withinMs: 1000 });
  else await settle(restoring);
  node.kill();
  node.start();
  expect((await open()).get("t", 0).startOffset).toBe(4);
});

test("no two log directories use the same name for entries, which Apache Kafka would refuse", async () => {
  const { node, settle, logs, open } = await machine();
  const note = {
    topic: "t",
    partition: 0,
    reason: "unknown",
    startOffset: 0,
    endOffset: 0,
    highWatermark: 0,
    setAsideMs: 0,
  };
  const [one, other] = await settle(
    Promise.all(["/d", "/e"].map((path) => createEntry(node.host.disk, path, "id", note))),
  );
  expect(one).toMatch(/^\/d\/@set-aside-\d+\/id$/);
  expect(one.split("/")[2]).not.toBe(other.split("/")[2]);
  await settle(logs.close());
  await open();
  expect(node.host.disk.readDirectorySync("/d").filter(({ name }) => name.startsWith("@"))).toEqual([]);
});

test("uncommitted and damaged records expire after a day, and committed ones do not", async () => {
  const { world, node, settle, logs, log, entries } = await machine();
  await settle(log.truncateTo(8, { setsAside: true }));
  await settle(log.truncateTo(5, { setsAside: true }));
  await settle(log.truncateTo(3, { setsAside: true, label: "damaged" }));
  expect([(await entries()).at(-1).reason, logs.setAside.length]).toEqual(["damaged", 1]);
  logs.maintenance.start();
  node.clock.step(25 * 3_600_000);
  await world.run({ forMs: 11_000 });
  const left = await entries();
  expect(left).toMatchObject([{ reason: "truncated" }]);
  await settle(node.host.disk.removeDirectory(left[0].path));
  await world.run({ forMs: 11_000 });
  expect(logs.setAside).toEqual([]);
});

test("retention leaves a loaded log alone until the controller has assigned it", async () => {
  const { settle, logs, open } = await machine();
  await settle(logs.close());
  const again = await open();
  expect(await settle(again.maintenance.deleteOldSegments())).toBe(0);
  await settle(again.assignments.confirm(again.get("t", 0), IDENTITY));
  expect(await settle(again.maintenance.deleteOldSegments())).toBe(2);
});

test("over the budget, uncommitted records go first, then the oldest committed ones", async () => {
  const { settle, log, entries } = await machine(1, 2 * testBatch().length);
  const keptAfter = async (offset, label?: "damaged") => {
    await settle(log.truncateTo(offset, { setsAside: true, label }));
    return (await entries()).map(({ startOffset }) => startOffset);
  };
  for (const offset of [9, 8]) await keptAfter(offset);
  expect(await keptAfter(7)).toEqual([8, 7]);
  expect(await keptAfter(6)).toEqual([7, 6]);
  expect(await keptAfter(5)).toEqual([6, 5]);
  expect(await keptAfter(4, "damaged")).toEqual([6, 5]);
  expect(await keptAfter(3)).toEqual([5, 3]);
  expect(await keptAfter(0)).toEqual([5, 3]);
});

test.each([
  ["the disk is nearly full", (disk) => (disk.options.capacityBytes = (disk.files.usedBytes += 64e6) + 1e6)],
  [
    "the copy runs out of space",
    (disk) => (disk.inject = ({ path }) => (/@.*\.log$/.test(path) ? "ENOSPC" : undefined)),
  ],
])("a truncation deletes its records at once if %s", async (_, limit) => {
  const { world, node, settle, log, entries } = await machine(1, Infinity);
  limit(node.disk);
  await settle(log.truncateTo(0, { setsAside: true }));
  expect([log.isOpen, log.endOffset, await entries()]).toEqual([true, 0, []]);
  expect(node.log.lines().join()).toContain("Truncated a log without setting its records aside");
  const names = () => [...node.disk.files.directory("/d/t-0").entries.keys()];
  await world.run({ until: () => !names().some((name) => name.endsWith(".deleted")), withinMs: 1000 });
});

test("a disk that fills up later loses truncated records, and never a whole log", async () => {
  const { world, node, settle, logs, log, entries } = await machine(1, Infinity);
  await settle(log.truncateTo(5, { setsAside: true }));
  await settle(logs.assignments.setAside("t-0", "unknown"));
  node.disk.options.capacityBytes = node.disk.files.usedBytes;
  logs.maintenance.start();
  await world.run({ forMs: 11_000 });
  expect(await entries()).toMatchObject([{ reason: "unknown" }]);
});

test.each([
  [64e6, 30e6, 20e6, true],
  [64e6, 30e6, 28e6, false],
  [4e12, 50e9, 30e9, true],
  [4e12, 50e9, 45e9, false],
  [0, 0, 1, true],
])("a disk of %d bytes with %d free has room for %d more: %s", async (totalBytes, usableBytes, bytes, fits) => {
  expect(await hasRoom({ space: () => Promise.resolve({ totalBytes, usableBytes }) }, "/d", bytes)).toBe(fits);
});
