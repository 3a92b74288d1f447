import { expect, test } from "vitest";
import { errorCode } from "../lib/error.ts";
import type { Disk, File } from "./disk.ts";
import { replaceFile } from "./durable-file.ts";
import { FileCache } from "./file-cache.ts";
import { Loan } from "./loan.ts";
import { World } from "./sim/world.ts";

const DESCRIPTORS_MAX = 8;

function setUp(seed = 1, wrap = (disk: Disk) => disk) {
  const world = new World({ seed });
  const node = world.addNode("machine");
  const disk = new FileCache(DESCRIPTORS_MAX).over(wrap(node.host.disk));
  node.afterEvent.push(() => expect(node.resources.files.length).toBeLessThanOrEqual(DESCRIPTORS_MAX));
  for (const directory of ["/a", "/other"]) disk.makeDirectorySync(directory);
  const others = Array.from({ length: DESCRIPTORS_MAX }, (_, index) => disk.openSync(`/other/${index}`, "write"));
  const evictAll = (): void => {
    for (const other of others) other.sizeSync();
    expect(node.resources.files.length).toBeLessThanOrEqual(DESCRIPTORS_MAX);
  };
  const create = (path: string, text: string): File => {
    const file = disk.openSync(path, "truncate");
    file.writeSync([Buffer.from(text)], 0);
    return file;
  };
  return { world, node, disk, evictAll, create };
}

function textOf(file: File): string {
  const bytes = Buffer.alloc(file.sizeSync());
  file.readSync(bytes, 0);
  return bytes.toString();
}

test("an evicted file keeps its content and follows renames of itself and its directory", async () => {
  const { world, node, disk, evictAll, create } = setUp();
  const file = create("/a/x", "one");
  disk.makeDirectorySync("/ab");
  const neighbour = create("/ab/x", "neighbour");
  evictAll();
  expect(node.resources.files).not.toContain("/a/x");
  disk.renameSync("/a/x", "/a/y");
  const renaming = disk.rename("/a/", "/b");
  file.writeSync([Buffer.from("two")], 3);
  await world.settle(renaming);
  disk.makeDirectorySync("/a");
  create("/a/y", "successor");
  evictAll();
  expect([textOf(file), textOf(neighbour)]).toEqual(["onetwo", "neighbour"]);
  expect(String(node.disk.peek("/b/y"))).toBe("onetwo");
});

test.each<[string, (disk: Disk) => Promise<void> | void]>([
  ["removeSync", (disk) => disk.removeSync("/a/x")],
  ["remove", (disk) => disk.remove("/a/x")],
  ["removeDirectory", (disk) => disk.removeDirectory("/a")],
  ["a rename over it", (disk) => replaceFile(disk, "/a", "x", [Buffer.from("replacement")])],
])("an open file stays usable after %s, and does not touch its successor", async (_how, remove) => {
  const { world, node, disk, evictAll, create } = setUp();
  const file = create("/a/x", "old");
  evictAll();
  await world.settle(Promise.resolve(remove(disk)));
  disk.makeDirectorySync("/a");
  const successor = create("/a/x", "new");
  evictAll();
  await world.settle(file.write([Buffer.from("er")], 3));
  expect([textOf(file), textOf(successor)]).toEqual(["older", "new"]);
  await world.settle(Promise.all([file.close(), successor.close()]));
  expect(node.resources.files).not.toContain("/a/x");
});

test("removed files beyond a quarter of the cache fail with ENOENT instead of using up descriptors", async () => {
  const { world, disk, evictAll, create } = setUp();
  const files = Array.from({ length: 20 }, (_, index) => create(`/a/${index}`, "old"));
  await world.settle(disk.removeDirectory("/a"));
  evictAll();
  const reads = await world.settle(Promise.all(files.map((file) => file.read(Buffer.alloc(3), 0).catch(errorCode))));
  expect(reads).toEqual([3, 3, ...Array.from({ length: 18 }, () => "ENOENT")]);
  await world.settle(Promise.all(files.map((file) => file.close())));
});

test("a file that another program removed is not created again", () => {
  const { node, evictAll, create } = setUp();
  const file = create("/a/x", "data");
  evictAll();
  node.host.disk.removeSync("/a/x");
  expect(() => file.writeSync([Buffer.from("more")], 4)).toThrow(expect.objectContaining({ code: "ENOENT" }));
  expect(node.disk.peek("/a/x")).toBeUndefined();
});

test.each([1, 2, 3, 4, 5, 6])("an open that races with a rename or removal keeps one file, seed %i", async (seed) => {
  for (const openFirst of [true, false]) {
    const { world, node, disk, evictAll, create } = setUp(seed);
    create("/a/x", "").closeSync();
    const removing = openFirst ? undefined : disk.remove("/a/x");
    const opening = disk.open("/a/x", "write");
    if (openFirst) disk.renameSync("/a/x", "/a/y");
    const [file] = await world.settle(Promise.all([opening, removing]));
    file.writeSync([Buffer.from("mine")], 0);
    evictAll();
    expect(textOf(file)).toBe("mine");
    file.closeSync();
    expect(node.resources.files).not.toContain("/a/x");
  }
});

test("a sync makes durable what an evicted descriptor wrote", async () => {
  const { world, node, disk, evictAll, create } = setUp();
  const file = create("/a/x", "durable");
  evictAll();
  await world.settle(Promise.all([file.dataSync(), disk.syncDirectory("/a"), disk.syncDirectory("/")]));
  node.powerLoss();
  expect(String(node.disk.peek("/a/x"))).toBe("durable");
});

test("an error on closing an evicted descriptor fails the file's next sync", async () => {
  const { world, evictAll, create } = setUp(1, (disk) => {
    const openSync = disk.openSync.bind(disk);
    disk.openSync = (path, mode) => {
      const file = openSync(path, mode);
      const closeSync = file.closeSync.bind(file);
      file.closeSync = () => {
        closeSync();
        if (path === "/a/x") throw new Error("lost write");
      };
      return file;
    };
    return disk;
  });
  const file = create("/a/x", "data");
  evictAll();
  await expect(world.settle(file.sync())).rejects.toThrow("lost write");
});

test.each([1, 2, 3])("operations on many files at once keep their order and the bound, seed %i", async (seed) => {
  const { world, node, disk, evictAll } = setUp(seed);
  const paths = Array.from({ length: 50 }, (_, index) => `/a/${index}`);
  const files = await world.settle(Promise.all(paths.map((path) => disk.open(path, "truncate"))));
  const done = files.flatMap((file) => [
    file.write([Buffer.from("first")], 0),
    file.truncate(2),
    file.sync(),
    file.write([Buffer.from("nal")], 2),
    file.close(),
  ]);
  expect(() => files.at(-1)?.writeSync([Buffer.from("x")], 0)).toThrow("would overtake");
  await world.run({ forMs: 5 });
  evictAll();
  disk.renameSync("/a", "/b");
  await world.settle(Promise.all(done));
  expect(paths.map((_, index) => String(node.disk.peek(`/b/${index}`)))).toEqual(paths.map(() => "final"));
  expect(node.resources.files.filter((path) => !path.startsWith("/other/"))).toEqual([]);
  expect(() => files[0]?.sizeSync()).toThrow(expect.objectContaining({ code: "EBADF" }));
});

test("a lent file keeps its descriptor, and loans leave room for other operations", async () => {
  const { world, node, evictAll, create } = setUp();
  const files = ["/a/1", "/a/2", "/a/3"].map((path) => create(path, path));
  evictAll();
  const loan = new Loan();
  const lent = files.map((file) => file.lend(loan));
  evictAll();
  expect(lent.map((file) => file && textOf(file))).toEqual(["/a/1", "/a/2", undefined]);
  expect(await world.settle(files[2].read(Buffer.alloc(4), 0))).toBe(4);
  loan.end();
  evictAll();
  expect(node.resources.files).not.toContain("/a/1");
});
