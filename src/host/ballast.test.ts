import { expect, test } from "vitest";
import { Ballast, BALLAST_FILE } from "./ballast.ts";
import { World } from "./sim/world.ts";

const MIB = 1024 ** 2;

async function started(capacityBytes: number, logsIn = () => 0) {
  const world = new World({ seed: 1 });
  const node = world.addNode("a");
  node.disk.options.capacityBytes = capacityBytes;
  node.host.disk.makeDirectorySync("/d");
  node.host.disk.syncDirectorySync("/");
  const ballast = new Ballast(node.host, ["/d"]);
  ballast.start(undefined, logsIn);
  await world.run({ forMs: 1000 });
  const file = ballast.disk.openSync("/d/f", "write");
  ballast.disk.syncDirectorySync("/d");
  const size = () => node.host.disk.statSync(`/d/${BALLAST_FILE}`)?.size;
  return { world, node, file, size, fill: () => (node.disk.files.usedBytes = capacityBytes) };
}

test("a repeated write keeps its place before later writes and syncs", async () => {
  const { world, node, file, size, fill } = await started(64 * MIB);
  fill();
  const writes = [file.write([Buffer.from("aaaa")], 0), file.write([Buffer.from("bb")], 0)];
  await world.settle(Promise.all([...writes, file.sync()]));
  expect(size()).toBe(MIB / 2);
  node.powerLoss();
  expect(String(node.disk.peek("/d/f"))).toBe("bbaa");
});

test("a write fails once the ballast is used up, and the ballast returns with the space", async () => {
  const { world, node, file, size, fill } = await started(64 * MIB);
  fill();
  expect(() => file.writeSync([Buffer.alloc(2 * MIB, 1)], 0)).toThrow(expect.objectContaining({ code: "ENOSPC" }));
  await world.run({ forMs: 20_000 });
  expect(size()).toBeUndefined();
  node.disk.files.usedBytes -= 10 * MIB;
  await world.run({ forMs: 20_000 });
  expect(size()).toBe(MIB);
});

test("the ballast grows with the logs, as far as the disk allows", async () => {
  let logs = 130;
  const { world, node, size } = await started(64 * MIB, () => logs);
  expect(size()).toBe(3.5 * MIB);
  logs = 5000;
  node.disk.files.usedBytes += 30 * MIB;
  await world.run({ forMs: 20_000 });
  expect(size()).toBe(5 * MIB);
  node.disk.files.usedBytes -= 30 * MIB;
  await world.run({ forMs: 20_000 });
  expect(size()).toBe(9 * MIB);
});

test("a sync that finds no space is not repeated", async () => {
  const { world, node, file, size } = await started(64 * MIB);
  node.disk.inject = ({ operation }) => (operation === "sync" ? "ENOSPC" : undefined);
  await expect(world.settle(file.sync())).rejects.toMatchObject({ code: "ENOSPC" });
  expect(size()).toBe(MIB);
});

test("with ample space there is no ballast in the first minute", async () => {
  const { world, size } = await started(10_000 * MIB);
  await world.run({ forMs: 50_000 });
  expect(size()).toBeUndefined();
  await world.run({ forMs: 20_000 });
  expect(size()).toBe(16 * MIB);
});

test("the ballast is small on a large disk that is nearly full", async () => {
  const { world, node, size } = await started(10_000 * MIB);
  node.disk.files.usedBytes = (10_000 - 192) * MIB;
  await world.run({ forMs: 70_000 });
  expect(size()).toBe(3 * MIB);
});
