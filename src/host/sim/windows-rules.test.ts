import { expect, test } from "vitest";
import { replaceTextFile } from "../durable-file.ts";
import { World } from "./world.ts";

function setUp() {
  const world = new World({ seed: 1, disk: { windows: true } });
  const node = world.addNode("laptop");
  const cached = node.host.disk;
  cached.makeDirectorySync("/logs/a");
  return { world, node, cached, disk: node.systemDisk };
}

const code = (name) => expect.objectContaining({ code: name });

test("an open file can be renamed, but not replaced, and neither can a directory above it be renamed", () => {
  const { disk } = setUp();
  const file = disk.openSync("/logs/a/x", "write");
  disk.openSync("/logs/other", "write").closeSync();
  disk.renameSync("/logs/a/x", "/logs/a/y");
  expect(() => disk.renameSync("/logs/other", "/logs/a/y")).toThrow(code("EPERM"));
  expect(() => disk.renameSync("/logs", "/moved")).toThrow(code("EPERM"));
  file.closeSync();
  disk.renameSync("/logs/other", "/logs/a/y");
  disk.makeDirectorySync("/empty");
  expect(() => disk.renameSync("/logs", "/empty")).toThrow(code("EPERM"));
  disk.renameSync("/logs", "/moved");
  expect(disk.statSync("/moved/a/y")?.kind).toBe("file");
});

test("a removed file keeps its name until it is closed", async () => {
  const { world, disk } = setUp();
  const file = disk.openSync("/logs/a/x", "write");
  disk.removeSync("/logs/a/x");
  expect(() => disk.openSync("/logs/a/X", "write")).toThrow(code("EPERM"));
  expect(disk.readDirectorySync("/logs/a")).toEqual([{ name: "x", kind: "file" }]);
  await expect(world.settle(disk.removeDirectory("/logs"))).rejects.toThrow(code("ENOTEMPTY"));
  file.closeSync();
  expect(disk.readDirectorySync("/logs/a")).toEqual([]);
  await world.settle(disk.removeDirectory("/logs"));
});

test("names keep their case but are found without it, and some characters are refused", () => {
  const { disk } = setUp();
  disk.makeDirectorySync("/LOGS/Orders-0");
  disk.makeDirectorySync("/logs/orders-0");
  expect(disk.readDirectorySync("/Logs").map(({ name }) => name)).toEqual(expect.arrayContaining(["Orders-0"]));
  expect(disk.readDirectorySync("/logs")).toHaveLength(2);
  expect(() => disk.makeDirectorySync("/logs/12:00")).toThrow(code("ENOENT"));
});

test("a file that is open only for reading cannot be synced", async () => {
  const { world, disk } = setUp();
  disk.openSync("/logs/x", "write").closeSync();
  await expect(world.settle(disk.openSync("/logs/x", "read").sync())).rejects.toThrow(code("EPERM"));
});

test("the file cache renames a directory while calls on its files are under way", async () => {
  const { world, node, cached } = setUp();
  const file = cached.openSync("/logs/a/x", "write");
  const calls = [file.write([Buffer.from("one")], 0), file.sync(), cached.open("/logs/a/y", "write")];
  cached.renameSync("/logs/a", "/logs/b");
  await world.settle(Promise.all([...calls, file.write([Buffer.from("two")], 3)]));
  expect(String(node.disk.peek("/logs/b/x"))).toBe("onetwo");
});

test.each([
  ["remove", (disk) => disk.remove("/logs/a/x")],
  ["removeDirectory", (disk) => disk.removeDirectory("/logs/a")],
  ["a rename over it", (disk) => replaceTextFile(disk, "/logs/a", "x", "replacement")],
])("the file cache frees an open file's name for %s, and the file never reaches its successor", async (_how, free) => {
  const { world, node, cached } = setUp();
  const file = cached.openSync("/logs/a/x", "write");
  await world.settle(free(cached));
  cached.makeDirectorySync("/logs/a");
  cached.openSync("/logs/a/x", "truncate").writeSync([Buffer.from("new")], 0);
  expect(() => file.writeSync([Buffer.from("old")], 0)).toThrow(code("ENOENT"));
  await world.settle(file.close());
  expect(String(node.disk.peek("/logs/a/x"))).toBe("new");
});
