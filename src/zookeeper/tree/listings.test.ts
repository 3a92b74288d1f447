import { expect, test } from "vitest";
import { Writer } from "../../codec/writer.ts";
import { must } from "../../lib/assert.ts";
import { zxid } from "../protocol/ids.ts";
import { getChildrenResponse } from "../protocol/records.ts";
import { Listings } from "./listings.ts";
import { DataTree } from "./tree.ts";

function newTree(): DataTree {
  return new DataTree(
    { extendedTypes: false, emulate353Ttl: false },
    { watchEvent: () => undefined, quotaExceeded: () => undefined },
  );
}

function create(tree: DataTree, path: string): void {
  tree.create({ path, data: null, acl: null, owner: 0n, parentCVersion: -1 }, zxid(1), 0);
}

function fill(tree: DataTree, path: string, count: number): void {
  create(tree, path);
  for (let n = 0; n < count; n++) create(tree, `${path}/child-${n}`);
}

/** Checks the listing against the codec's encoding, and returns the chunks that hold its names. */
function list(tree: DataTree, path: string, listings = tree.listings): Buffer[] {
  const node = must(tree.find(path), path);
  const writer = new Writer();
  listings.write(writer, node.children);
  const chunks = writer.finish();
  expect(Buffer.concat(chunks).equals(getChildrenResponse.encode({ children: tree.childrenOf(node) }))).toBe(true);
  return chunks.slice(1);
}

test.each([0, 1, 999])("a directory of %i names is listed without the cache", (count) => {
  const tree = newTree();
  fill(tree, "/d", count);
  list(tree, "/d");
  expect(tree.listings.cachedBytes).toBe(0);
});

test.each([3, 1000])("names outside ASCII and long names are listed among %i others", (count) => {
  const tree = newTree();
  fill(tree, "/d", count);
  for (const name of ["x".repeat(70_000), "é", "日本語", "last"]) {
    create(tree, `/d/${name}`);
    expect(list(tree, "/d").some((chunk) => chunk.includes(name))).toBe(true);
  }
});

test("a large directory is encoded once for each change, and earlier responses keep their bytes", () => {
  const tree = newTree();
  fill(tree, "/d", 1000);
  const first = must(list(tree, "/d")[0], "names");
  const copy = Buffer.from(first);
  expect(list(tree, "/d")[0]).toBe(first);
  create(tree, "/d/new");
  expect(list(tree, "/d")[0]).not.toBe(first);
  tree.delete("/d/child-7", zxid(2));
  list(tree, "/d");
  expect(first.equals(copy)).toBe(true);
});

test("a change in a huge directory encodes one shard again, and deleting it empties the cache", () => {
  const tree = newTree();
  fill(tree, "/d", 32_767);
  expect(list(tree, "/d")).toHaveLength(1);
  for (let n = 0; n < 20_000; n++) create(tree, `/d/more-${n}`);
  expect(tree.listings.cachedBytes).toBe(0);
  const before = new Set(list(tree, "/d"));
  expect(before.size).toBe(256);
  create(tree, "/d/new");
  expect(list(tree, "/d").filter((chunk) => !before.has(chunk))).toHaveLength(1);
  tree.delete("/d/child-7", zxid(2));
  list(tree, "/d");
  tree.delete("/d", zxid(3));
  expect(tree.listings.cachedBytes).toBe(0);
});

test("a full cache drops the directory that was listed longest ago, and skips one that cannot fit", () => {
  const tree = newTree();
  for (const path of ["/a", "/b", "/c"]) fill(tree, path, 1000);
  fill(tree, "/oversized", 3000);
  const listings = new Listings(30_000);
  const [a] = list(tree, "/a", listings);
  const [b] = list(tree, "/b", listings);
  for (const path of ["/a", "/c", "/oversized"]) {
    list(tree, path, listings);
    expect(listings.cachedBytes).toBeLessThanOrEqual(30_000);
  }
  expect(list(tree, "/a", listings)[0]).toBe(a);
  expect(list(tree, "/b", listings)[0]).not.toBe(b);
});
