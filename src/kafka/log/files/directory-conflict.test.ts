import { expect, test } from "vitest";
import { moveEntryBack } from "../../../cli/set-aside/restore.ts";
import { World } from "../../../host/sim/world.ts";
import { defaultLogConfig } from "../log-config.ts";
import { LogManager } from "../manager/log-manager.ts";
import { logManagerDefaults } from "../manager/options.ts";
import { testBatch } from "../testing.ts";

/** Broker logs in /a and /b. The first looks names up without regard to case, as a Mac's disk does. */
async function machine() {
  const world = new World({ seed: 1 });
  const node = world.addNode("broker");
  const settle = (promise) => world.settle(promise);
  const logs = await settle(
    LogManager.open({
      ...logManagerDefaults,
      host: node.host,
      directories: ["/a", "/b"],
      failed: new Map(),
      configOf: () => defaultLogConfig,
      onDirectoryFailed: (_, error) => expect.unreachable(error.message),
    }),
  );
  const { entries } = node.disk.files.directory("/a");
  entries.get = (name) => [...entries].find(([one]) => one.toLowerCase() === name.toLowerCase())?.[1];
  const create = (topic, path) => {
    logs.prefer(`${topic}-0`, path);
    return settle(logs.getOrCreate(topic, 0));
  };
  return { node, settle, logs, create };
}

test("names that differ by case are refused only on a disk that ignores case", async () => {
  const { node, settle, logs, create } = await machine();
  await settle((await create("orders", "/a")).truncateFullyAndStartAt(5));
  await expect(create("Orders", "/a")).rejects.toThrow(/Orders-0 would share the directory of orders-0.*ignores case/);
  await settle(logs.delete("Orders", 0));
  expect(node.disk.peek("/a/orders-0/00000000000000000005.log")).toBeDefined();
  for (const topic of ["Orders", "ORDERS"]) expect((await create(topic, "/b")).directory).toBe(`/b/${topic}-0`);
});

test("a move into another log's directory is cancelled or refused", async () => {
  const { settle, logs, create } = await machine();
  const source = await create("Orders", "/b");
  expect(await settle(logs.futures.create("Orders", 0, "/a"))).toBe(true);
  await create("orders", "/a");
  expect(await settle(logs.futures.promote(source, logs.futures.get("Orders", 0), () => undefined))).toBe(false);
  expect(await settle(logs.futures.create("Orders", 0, "/a"))).toBe(false);
  expect([[...logs.futureLogs], logs.get("Orders", 0).directory]).toEqual([[], "/b/Orders-0"]);
});

test("a log that was set aside does not return into another log's directory", async () => {
  const { node, settle, logs, create } = await machine();
  (await create("Orders", "/a")).appendAsLeader(testBatch(), { leaderEpoch: 0, origin: "client" }, () => undefined);
  await settle(logs.assignments.setAside("Orders-0", "unassigned"));
  await create("orders", "/a");
  await settle(logs.assignments.restore("Orders", 0, undefined));
  expect(logs.get("Orders", 0)).toBeUndefined();
  await settle(logs.close());
  await expect(settle(moveEntryBack(node.host.disk, logs.setAside[0]))).rejects.toThrow("ignores case");
});
