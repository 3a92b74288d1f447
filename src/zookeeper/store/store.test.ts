// @tier gate
import * as fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { dump, newTree, SESSIONS, Workload } from "../../../test/support/zookeeper/zookeeper-tree.ts";
import type { SimNode } from "../../host/sim/node.ts";
import { World } from "../../host/sim/world.ts";
import { must } from "../../lib/assert.ts";
import { juteLimits } from "../jute/limits.ts";
import { makeZxid, sessionId, zxid, type Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { encodeTransaction, type Transaction } from "../protocol/transactions.ts";
import { OPEN_ACL } from "../tree/acl.ts";
import { applyTransaction } from "../tree/apply.ts";
import type { DataTree } from "../tree/tree.ts";
import { Database, type DatabaseOptions } from "./database.ts";
import { discardedBySnapshot } from "./discarded.ts";
import { EpochFiles } from "./epochs.ts";
import { LogFileReader } from "./log-format.ts";
import { readHistory } from "./read-history.ts";
import { TreeReader, TreeWriter } from "./snapshot-format.ts";

function serialize(writer: TreeWriter, chunkBytes: number, between: () => void = () => undefined): Buffer {
  const chunks: Buffer[] = [];
  for (let more = writer.next(chunkBytes); more !== undefined; more = writer.next(chunkBytes)) {
    chunks.push(...more.map((chunk) => Buffer.from(chunk)));
    between();
  }
  writer.close();
  return Buffer.concat(chunks);
}

function deserialize(bytes: Buffer, last: Zxid, chunkBytes = 1000): DataTree {
  const tree = newTree();
  const reader = new TreeReader(tree, 100_000);
  for (let at = 0; at < bytes.length && !reader.done; at += chunkBytes)
    reader.push(bytes.subarray(at, at + chunkBytes));
  expect([reader.problem, reader.unknownAcls]).toEqual([undefined, 0]);
  reader.finish(last);
  return tree;
}

describe("tree serialization", () => {
  test("an empty tree has the expected bytes", () => {
    const text = serialize(new TreeWriter(newTree()), 1000).toString("hex");
    const zeros = (count: number) => "00".repeat(count);
    const path = (name: string) => `${name.length.toString(16).padStart(8, "0")}${Buffer.from(name).toString("hex")}`;
    const open = "ffffffffffffffff";
    const plain = `00000000${open}${zeros(60)}`;
    const acl = `0000000000000001 00000001 00000001 ${path("world")} ${path("anyone")}`;
    const config = `00000000 0000000000000001 ${zeros(32)} 00000000 00000000 ffffffff ${zeros(16)}`;
    const nodes =
      `${path("")} ${plain} ${path("/zookeeper")} ${plain} ` +
      `${path("/zookeeper/quota")} ${plain} ${path("/zookeeper/config")} ${config}`;
    expect(text).toBe(`00000000 00000001 ${acl} ${nodes} ${path("/")}`.replaceAll(" ", ""));
  });

  test("any tree round-trips however the bytes are split", async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: 300 }), (seed, steps, cut) => {
        const { tree } = new Workload(seed).run(steps);
        const again = deserialize(serialize(new TreeWriter(tree), cut), tree.lastZxid, cut);
        expect(dump(again)).toEqual(dump(tree));
        expect(again.acls.size).toBe(tree.acls.size);
      }),
      { numRuns: shortOrFull(15, 100) },
    );
  });

  test("a tree that changes during serialization is restored by replaying the log", async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1, max: 150 }), fc.integer({ min: 1, max: 60 }), (seed, steps, cut) => {
        const workload = new Workload(seed).run(steps);
        const writer = new TreeWriter(workload.tree);
        const bytes = serialize(writer, cut, () => workload.run(seed % 4));
        const again = deserialize(bytes, writer.zxid);
        for (const txn of workload.transactions) if (txn.header.zxid > writer.zxid) applyTransaction(again, txn);
        expect(dump(again)).toEqual(dump(workload.tree));
        expect(workload.tree.snapshotTrackers.size).toBe(0);
      }),
      { numRuns: shortOrFull(25, 200) },
    );
  });

  test("a directory that is sharded during serialization round-trips", () => {
    const tree = newTree();
    const log: Transaction[] = [];
    const header = (id: number) => ({ clientId: must(SESSIONS[0], "session"), cxid: 0, zxid: zxid(id), time: id });
    const apply = (body: Parameters<typeof encodeTransaction>[1]): void => {
      const txn = encodeTransaction(header(log.length + 1), body);
      log.push(txn);
      applyTransaction(tree, txn);
    };
    const create = (name: string, ephemeral = false) =>
      apply({
        type: OpCode.create,
        record: { path: `/${name}`, data: null, acl: null, ephemeral, parentCVersion: -1 },
      });
    for (let n = 0; n < 32_000; n++) create(`n${n}`, n % 10 === 0);
    const writer = new TreeWriter(tree);
    let turn = 0;
    const bytes = serialize(writer, 50_000, () => {
      for (let n = 0; n < 60; n++) create(`late${turn}-${n}`);
      for (let n = 0; n < 20; n++) apply({ type: OpCode.delete, record: { path: `/n${(turn * 20 + n) * 37 + 1}` } });
      turn += 1;
      if (turn === 30) apply({ type: OpCode.closeSession, record: {} });
    });
    expect(tree.root.childCount).toBeGreaterThan(32_768 - 3200);
    const again = deserialize(bytes, writer.zxid, 100_000);
    for (const txn of log) if (txn.header.zxid > writer.zxid) applyTransaction(again, txn);
    expect(dump(again)).toEqual(dump(tree));
  });

  test("leaves the bytes after the tree unread", () => {
    const bytes = Buffer.concat([serialize(new TreeWriter(newTree()), 1000), Buffer.from("BenWasHere")]);
    const reader = new TreeReader(newTree(), 1000);
    const used = reader.push(bytes);
    expect([reader.done, reader.rest().toString(), used.length]).toEqual([true, "BenWasHere", bytes.length - 10]);
  });

  test("corrupt input never crashes the reader", async () => {
    const bytes = serialize(new TreeWriter(new Workload(5).run(100).tree), 1000);
    await fc.assert(
      fc.property(fc.nat(bytes.length - 1), fc.nat(255), (at, byte) => {
        const damaged = Buffer.from(bytes);
        damaged[at] = byte;
        const reader = new TreeReader(newTree(), 1000);
        reader.push(damaged);
        reader.push(Buffer.alloc(8000, 1));
      }),
      { numRuns: shortOrFull(200, 2000) },
    );
  });
});

describe("a database", () => {
  let world: World;
  let node: SimNode;
  let workload: Workload;
  let durable: Zxid;

  const settings: Omit<DatabaseOptions, "newTree"> = {
    dataDir: "/data/zk",
    dataLogDir: "/data/zk",
    autocreate: true,
    trustEmptySnapshot: false,
    limits: juteLimits(100_000),
    preallocateBytes: 65_536,
    snapCount: 100_000,
    forceSync: true,
    syncWarningMs: 1000,
  };

  beforeEach(() => {
    world = new World({ seed: 11 });
    node = world.addNode("a");
    workload = new Workload(1);
    durable = zxid(0);
  });

  async function open(options: Partial<DatabaseOptions> = {}): Promise<Database> {
    const database = await Database.open(node.host, { ...settings, newTree, ...options });
    database.listen({ durable: (id) => (durable = id) });
    return database;
  }

  /** Logs this many transactions and applies each once it is durable. */
  async function write(database: Database, count: number): Promise<void> {
    for (let n = 0; n < count; n++) {
      const txn = workload.step();
      database.append(txn);
      await world.run({ until: () => durable >= txn.header.zxid, withinMs: 1000 });
      database.apply(txn);
    }
  }

  const names = async (directory = "/data/zk/version-2") =>
    (await node.host.disk.readDirectory(directory)).map((entry) => entry.name).toSorted();
  const settle = <T>(promise: Promise<T>) => world.settle(promise);
  const put = async (path: string, content: Buffer) => {
    const file = await node.host.disk.open(path, "truncate");
    await file.write([content], 0);
    await file.close();
  };
  const damage = async (path: string, at: number) => {
    const file = await node.host.disk.open(path, "write");
    await file.write([Buffer.from("damage")], at);
    await file.close();
  };

  test("starts with only snapshot.0", async () => {
    const database = await settle(open());
    expect(await settle(names())).toEqual(["snapshot.0"]);
    expect(dump(database.tree)).toEqual(dump(newTree()));
    await settle(database.close());
    const again = await settle(open());
    expect(again.tree.lastZxid).toBe(0);
    expect(node.resources.files).toEqual([]);
  });

  test("restores its tree and committed window on restart, and continues in a new log file", async () => {
    let database = await settle(open());
    await write(database, 60);
    await settle(database.close());
    database = await settle(open());
    expect(dump(database.tree)).toEqual(dump(workload.tree));
    expect([database.window.min, database.window.max]).toEqual([1, 60]);
    await write(database, 10);
    await settle(database.close());
    expect(await settle(names())).toEqual(["log.1", "log.3d", "snapshot.0"]);
    expect(dump((await settle(open())).tree)).toEqual(dump(workload.tree));
  });

  test("loads the newest snapshot and replays only what follows", async () => {
    let database = await settle(open());
    await write(database, 30);
    expect(await settle(database.takeSnapshot())).toBe(30);
    await write(database, 5);
    await settle(database.close());
    database = await settle(open());
    expect(dump(database.tree)).toEqual(dump(workload.tree));
    expect(database.window.min).toBe(31);
    expect(await settle(database.newestSnapshotBytes())).toBeGreaterThan(100);
  });

  test("writes a last snapshot when it closes with a long log, unless that may end in uncommitted transactions", async () => {
    const snapshots = async () => (await settle(names())).filter((name) => name.startsWith("snapshot."));
    let database = await settle(open({ snapCount: 2000 }));
    await write(database, 300);
    const uncommitted = workload.step();
    database.append(uncommitted);
    database.applyTentatively(uncommitted);
    await settle(database.close());
    await settle((await settle(open({ snapCount: 2000 }))).close());
    expect(await snapshots()).toEqual(["snapshot.0"]);
    database = await settle(open({ snapCount: 2000 }));
    await write(database, 1);
    await settle(database.close());
    expect(await snapshots()).toEqual(["snapshot.0", "snapshot.12e"]);
    expect(dump((await settle(open())).tree)).toEqual(dump(workload.tree));
  });

  test("takes a snapshot at every log roll while writes continue, and loads from it", async () => {
    let database = await settle(open({ snapCount: 20 }));
    await write(database, 100);
    await settle(database.close());
    const files = await settle(names());
    expect(files.filter((name) => name.startsWith("log.")).length).toBeGreaterThan(4);
    expect(files.filter((name) => name.startsWith("snapshot.")).length).toBeGreaterThan(4);
    expect(files.some((name) => name.endsWith(".tmp"))).toBe(false);
    database = await settle(open());
    expect(dump(database.tree)).toEqual(dump(workload.tree));
    const gone = await settle(database.purge(3));
    const left = await settle(names());
    expect(left.filter((name) => name.startsWith("snapshot."))).toHaveLength(3);
    expect([...gone, ...left].toSorted()).toEqual(files);
    for (const name of left.filter((file) => file.startsWith("snapshot.")).slice(0, 2))
      await settle(node.host.disk.remove(`/data/zk/version-2/${name}`));
    expect(dump((await settle(open())).tree)).toEqual(dump(workload.tree));
  });

  test("falls back to an older snapshot if the newest is corrupt or incomplete", async () => {
    const database = await settle(open());
    await write(database, 10);
    await settle(database.takeSnapshot());
    await write(database, 10);
    await settle(database.takeSnapshot());
    await settle(database.close());
    const newest = "/data/zk/version-2/snapshot.14";
    await settle(damage(newest, 100));
    expect(dump((await settle(open())).tree)).toEqual(dump(workload.tree));
    const bytes = await settle(node.host.disk.readFile(newest));
    await settle(put(newest, bytes.subarray(0, -1)));
    expect(dump((await settle(open())).tree)).toEqual(dump(workload.tree));
    for (const name of ["snapshot.0", "snapshot.a", "snapshot.14"])
      await settle(damage(`/data/zk/version-2/${name}`, 20));
    await settle(put(newest, bytes.subarray(0, -1)));
    await expect(settle(open())).rejects.toMatchObject({ code: "ZK_SNAPSHOT" });
  });

  test("takes a compressed snapshot for an unreadable one, which only an unbroken log can replace", async () => {
    const database = await settle(open());
    await write(database, 10);
    await settle(database.close());
    await settle(put("/data/zk/version-2/snapshot.a.gz", Buffer.of(1)));
    expect(dump((await settle(open())).tree)).toEqual(dump(workload.tree));
    await settle(put("/data/zk/version-2/snapshot.100000000.snappy", Buffer.of(1)));
    await expect(settle(open())).rejects.toThrow("snapshot.100000000 is corrupt or compressed");
    await settle(node.host.disk.remove("/data/zk/version-2/snapshot.0"));
    await expect(settle(open())).rejects.toThrow("decompress the newest");
  });

  test("does not fall back past a snapshot that came from a leader", async () => {
    const database = await settle(open());
    await write(database, 10);
    // The leader's history has no 9 and 10, but an epoch of its own that begins after 8.
    const other = workload.at(zxid(8));
    other.lastZxid = makeZxid(1, 0);
    await settle(database.adopt(other));
    const next = encodeTransaction(
      { clientId: sessionId(1n), cxid: 1, zxid: makeZxid(1, 1), time: 1 },
      { type: OpCode.createSession, record: { timeOut: 5000 } },
    );
    database.append(next);
    database.apply(next);
    await settle(database.close());
    expect(dump((await settle(open())).tree)).toEqual(dump(other));
    await settle(damage("/data/zk/version-2/snapshot.100000000", 60));
    await expect(settle(open())).rejects.toMatchObject({
      code: "ZK_LOG",
      message: expect.stringContaining("snapshot.100000000") as unknown,
    });
  });

  test("rejects a log without a snapshot unless snapshot.trust.empty is set", async () => {
    const database = await settle(open());
    await write(database, 10);
    await settle(database.close());
    await settle(node.host.disk.remove("/data/zk/version-2/snapshot.0"));
    await expect(settle(open())).rejects.toMatchObject({ code: "ZK_SNAPSHOT" });
    expect(dump((await settle(open({ trustEmptySnapshot: true }))).tree)).toEqual(dump(workload.tree));
  });

  test("rejects a missing directory without autocreate, and swapped directories", async () => {
    await expect(settle(open({ autocreate: false }))).rejects.toMatchObject({ code: "ZK_DATA_DIRECTORY" });
    const apart = { dataLogDir: "/data/log" };
    const database = await settle(open(apart));
    await write(database, 3);
    await settle(database.close());
    expect([await settle(names()), await settle(names("/data/log/version-2"))]).toEqual([["snapshot.0"], ["log.1"]]);
    await expect(settle(open({ dataDir: "/data/log", dataLogDir: "/data/zk" }))).rejects.toMatchObject({
      code: "ZK_DATA_DIRECTORY",
    });
  });

  test("rejects an intact but oversized transaction, even at the end of the log", async () => {
    const database = await settle(open());
    await write(database, 40);
    await settle(database.close());
    await expect(settle(open({ limits: { ...settings.limits, transactionBytesMax: 20 } }))).rejects.toMatchObject({
      code: "ZK_LOG",
      message: expect.stringContaining("jute.maxbuffer") as unknown,
    });
    expect((await settle(open())).tree.lastZxid).toBe(40);
  });

  test("truncates a torn write at the end of the last log, and rejects corruption elsewhere", async () => {
    let database = await settle(open({ snapCount: 20 }));
    await write(database, 40);
    node.kill();
    node.start();
    const logs = (await settle(names()))
      .filter((name) => name.startsWith("log."))
      .toSorted((a, b) => Number.parseInt(a.slice(4), 16) - Number.parseInt(b.slice(4), 16));
    const last = `/data/zk/version-2/${logs.at(-1)}`;
    const whole = await settle(node.host.disk.readFile(last));
    const end = whole.findLastIndex((byte) => byte !== 0) + 1;
    await settle(damage(last, end - 10));
    database = await settle(open());
    expect(dump(database.tree)).toEqual(dump(workload.at(zxid(39))));
    expect(node.log.lines().join("\n")).toContain("torn write");
    await settle(database.close());
    // The truncated bytes are gone from the file, so Apache's server would not see them, and the next log continues.
    expect((await settle(node.host.disk.stat(last)))?.size).toBeLessThan(end - 10);
    expect((await settle(open())).tree.lastZxid).toBe(39);

    const far = Buffer.concat([whole.subarray(0, end - 10), Buffer.alloc(4_000_000, 7)]);
    await settle(put(last, far));
    await expect(settle(open())).rejects.toMatchObject({
      code: "ZK_LOG",
      message: expect.stringContaining(last) as unknown,
    });
    await settle(put(last, whole));
    await settle(damage(`/data/zk/version-2/${logs.at(-2)}`, 100));
    for (const name of (await settle(names())).filter((file) => file.startsWith("snapshot.") && file !== "snapshot.0"))
      await settle(node.host.disk.remove(`/data/zk/version-2/${name}`));
    await expect(settle(open())).rejects.toMatchObject({ code: "ZK_LOG" });
  });

  test("deletes a last log without a header, but treats an earlier one as corrupt", async () => {
    const database = await settle(open());
    await write(database, 10);
    await settle(database.close());
    await settle(put("/data/zk/version-2/log.b", Buffer.from("ZKLG")));
    expect((await settle(open())).tree.lastZxid).toBe(10);
    expect(await settle(names())).toEqual(["log.1", "snapshot.0"]);
    await settle(put("/data/zk/version-2/log.b", Buffer.alloc(0)));
    await settle(put("/data/zk/version-2/log.c", Buffer.from("5a4b4c47000000020000000000000000", "hex")));
    await expect(settle(open())).rejects.toMatchObject({ code: "ZK_LOG" });
  });

  test("truncates to an earlier transaction, across files and past a newer snapshot", async () => {
    let database = await settle(open({ snapCount: 20 }));
    await write(database, 30);
    await settle(database.close());
    database = await settle(open({ snapCount: 20 }));
    await write(database, 20);
    await settle(database.takeSnapshot());
    await settle(database.truncate(zxid(17)));
    expect(dump(database.tree)).toEqual(dump(workload.at(zxid(17))));
    expect(database.window.max).toBe(17);
    expect((await settle(names())).every((name) => Number.parseInt(name.split(".")[1] ?? "", 16) <= 17)).toBe(true);
    // Another leader's history continues from there.
    const other = new Workload(2, makeZxid(1, 1));
    for (let n = 0; n < 10; n++) {
      const txn = other.step();
      database.append(txn);
      await world.run({ until: () => durable >= txn.header.zxid, withinMs: 1000 });
      database.apply(txn);
    }
    const expected = workload.at(zxid(17));
    for (const txn of other.transactions) applyTransaction(expected, txn);
    await settle(database.close());
    expect(dump((await settle(open())).tree)).toEqual(dump(expected));
  });

  test("adopts a leader's snapshot and discards all later local state", async () => {
    const database = await settle(open({ snapCount: 20 }));
    await write(database, 30);
    await settle(database.takeSnapshot());
    await settle(database.adopt(workload.at(zxid(17))));
    expect([database.logStart, database.window.size]).toEqual([17, 0]);
    expect((await settle(names())).every((name) => Number.parseInt(name.split(".")[1] ?? "", 16) <= 17)).toBe(true);
    const next = workload.transactions[17];
    if (next === undefined) throw new Error("the workload has too few transactions");
    database.append(next);
    await settle(database.flushed());
    expect(durable).toBe(18);
    await settle(database.close());
    expect(dump((await settle(open())).tree)).toEqual(dump(workload.at(zxid(18))));
  });

  test("a member that is merely behind discards nothing", () => {
    for (let seed = 0; seed < 20; seed++) {
      const history = new Workload(seed).run(80);
      for (const { header } of history.transactions.filter((_, index) => index % 10 === 0)) {
        const [behind, ahead] = [history.at(header.zxid), history.tree];
        for (const tree of [behind, ahead])
          tree.create({ path: "/lasting", data: null, acl: null, owner: 0n, parentCVersion: 0 }, zxid(0), 1);
        expect(discardedBySnapshot(behind, ahead)).toBe(0);
      }
    }
  });

  test("keeps what a truncation discards, and later small losses do not displace that copy", async () => {
    const database = await settle(open());
    const create = (id: number): void => {
      const record = { path: `/n${id}`, data: null, acl: null, ephemeral: false, parentCVersion: -1 };
      const txn = encodeTransaction(
        { clientId: sessionId(1n), cxid: id, zxid: zxid(id), time: id },
        { type: OpCode.create, record },
      );
      database.append(txn);
      database.apply(txn);
    };
    for (let id = 1; id <= 20; id++) create(id);
    const whole = dump(database.tree);
    for (let round = 0; round < 5; round++) {
      await settle(database.truncate(zxid(1)));
      create(2);
    }
    const copies = (await settle(node.host.disk.readDirectory("/data/zk"))).filter(({ name }) =>
      name.includes("discarded"),
    );
    expect(copies).toHaveLength(3);
    const path = `/data/zk/${copies.find(({ name }) => name.endsWith("-19"))?.name}`;
    const options = { limits: juteLimits(100_000, 1024), newTree };
    expect(dump((await settle(readHistory(node.host, { snapshots: path, logs: path }, options))).tree)).toEqual(whole);
  });

  test("refuses to truncate to a zxid that is in no snapshot or log", async () => {
    const database = await settle(open());
    await write(database, 10);
    await settle(database.takeSnapshot());
    await expect(settle(database.truncate(makeZxid(1, 0)))).rejects.toMatchObject({ code: "ZK_TRUNCATE" });
    await settle(node.host.disk.remove("/data/zk/version-2/snapshot.0"));
    const again = await settle(open());
    await expect(settle(again.truncate(zxid(5)))).rejects.toMatchObject({ code: "ZK_TRUNCATE" });
  });

  test("reads its log from a given transaction and reports the size", async () => {
    const database = await settle(open({ snapCount: 20 }));
    await write(database, 50);
    const read = async (from: number, until: number) => {
      const seen: number[] = [];
      for await (const batch of database.readLog(zxid(from), zxid(until)))
        seen.push(...batch.map((txn) => txn.header.zxid));
      return seen;
    };
    const seen = await settle(read(40, 45));
    expect(seen[0]).toBeLessThan(40);
    expect(seen.slice(seen.indexOf(40))).toEqual([40, 41, 42, 43, 44, 45]);
    expect(await settle(database.logBytesFrom(zxid(40), 100))).toBeLessThan(
      await settle(database.logBytesFrom(zxid(1), 100)),
    );
    expect(await settle(database.logBytesFrom(zxid(1), 1))).toBe(Infinity);
    // Opening the later files would keep a learner waiting without a packet.
    const paths = new Set<string>();
    node.disk.inject = ({ path }) => void paths.add(path);
    await settle(read(1, 2));
    expect([...paths].filter((path) => /\/log\.\w+$/.test(path))).toHaveLength(1);
  });

  test("stops the member if the log cannot be written", async () => {
    world = new World({ seed: 1, expected: ({ reason }) => reason.message.includes("transaction log") });
    node = world.addNode("a");
    const database = await settle(open());
    node.disk.options.syncErrorsPerMillion = 1_000_000;
    database.append(workload.step());
    await world.run({ until: () => !node.up, withinMs: 1000 });
    expect(durable).toBe(0);
    expect(world.failures[0]?.reason).toMatchObject({ code: "ZK_LOG" });
  });

  async function lastZxidIn(name: string): Promise<number> {
    const reader = await LogFileReader.open(node.host.disk, `/data/zk/version-2/${name}`, {
      payloadBytesMax: 1_000_000,
    });
    let last = 0;
    for (let batch = await reader.next(); batch !== undefined; batch = await reader.next())
      last = batch.at(-1)?.header.zxid ?? last;
    await reader.close();
    return last;
  }

  test("rewrites the log's tail at each start, and keeps everything it read if that is interrupted", async () => {
    for (let seed = 0; seed < 15; seed++) {
      world = new World({ seed, expected: () => true });
      node = world.addNode("a");
      const draws = world.prng("faults");
      const created = (id: number): Transaction =>
        encodeTransaction(
          { clientId: sessionId(1n), cxid: 1, zxid: zxid(id), time: 1 },
          {
            type: OpCode.create,
            record: {
              path: `/${id}`,
              data: Buffer.alloc(90_000, id),
              acl: OPEN_ACL,
              ephemeral: false,
              parentCVersion: -1,
            },
          },
        );
      let database = await settle(open());
      for (let id = 1; id <= 30; id++) database.append(created(id));
      await settle(database.flushed());
      // More than one batch, so that the start of the log is not rewritten.
      node.disk.options.syncErrorsPerMillion = 1_000_000;
      database.append(created(31));
      await world.run({ until: () => !node.up, withinMs: 1000 });
      node.disk.options.syncErrorsPerMillion = 0;
      let read = 30;
      for (let life = 0; life < 5; life++) {
        node.start();
        const opened = open();
        if (draws.chance(1, 2)) await world.run({ forMs: draws.below(20) });
        else {
          database = await settle(opened);
          expect(database.tree.lastZxid, `seed ${seed} life ${life}`).toBeGreaterThanOrEqual(read);
          expect(database.tree.find(`/${read}`)?.data).toHaveLength(90_000);
          read = database.tree.lastZxid;
          const logs = (await settle(names()))
            .filter((name) => name.startsWith("log."))
            .toSorted((a, b) => Number.parseInt(a.slice(4), 16) - Number.parseInt(b.slice(4), 16));
          expect(logs).toHaveLength(2);
          // Apache's server, which reads each file to its end, must not find duplicates either.
          expect(await settle(lastZxidIn(must(logs[0], "the first log")))).toBeLessThan(
            Number.parseInt(must(logs[1], "the second log").slice(4), 16),
          );
          const logged: number[] = [];
          await settle(
            (async () => {
              for await (const batch of database.readLog(zxid(1), zxid(read)))
                logged.push(...batch.map(({ header }) => header.zxid));
            })(),
          );
          expect(logged).toEqual(Array.from({ length: read }, (_, index) => index + 1));
        }
        if (draws.chance(1, 2)) node.kill();
        else node.powerLoss();
      }
    }
  });

  describe("after another member's files were copied over its own", () => {
    /** Logs the transactions in a new file of the directory. */
    async function log(dataDir: string, transactions: readonly Transaction[]): Promise<void> {
      const database = await open({ dataDir, dataLogDir: dataDir });
      for (const transaction of transactions) database.append(transaction);
      await database.close();
    }

    test.each([
      { own: [10, 20, 30], donor: [40], aside: ["superseded.log.15", "superseded.log.b"] },
      { own: [10, 20], donor: [30, 40], aside: ["superseded.log.b"] },
      { own: [10, 40], donor: [30], aside: [] },
      { own: [10, 40], donor: [40], aside: [] },
    ])("loses no transaction if its logs end at $own and the other's at $donor", async ({ own, donor, aside }) => {
      const { transactions, tree } = workload.run(40);
      for (const [dataDir, ends] of Object.entries({ "/data/zk": own, "/data/donor": donor }))
        for (const [at, end] of ends.entries()) await settle(log(dataDir, transactions.slice(ends[at - 1], end)));
      for (const name of await settle(names("/data/donor/version-2"))) {
        const content = await settle(node.host.disk.readFile(`/data/donor/version-2/${name}`));
        await settle(put(`/data/zk/version-2/${name}`, content));
      }
      for (let start = 0; start < 2; start++) {
        const database = await settle(open());
        expect(dump(database.tree)).toEqual(dump(tree));
        expect([database.window.min, database.window.max]).toEqual([1, 40]);
        await settle(database.close());
      }
      expect((await settle(names())).filter((name) => name.startsWith("superseded"))).toEqual(aside);
    });
  });

  test("rejects a log with a gap within an epoch", async () => {
    const database = await settle(open({ snapCount: 20 }));
    await write(database, 60);
    await settle(database.close());
    const files = await settle(names());
    const logs = files
      .filter((name) => name.startsWith("log."))
      .toSorted((a, b) => Number.parseInt(a.slice(4), 16) - Number.parseInt(b.slice(4), 16));
    for (const name of [...files.filter((file) => file.startsWith("snapshot.") && file !== "snapshot.0"), logs[1]])
      await settle(node.host.disk.remove(`/data/zk/version-2/${name}`));
    await expect(settle(open())).rejects.toMatchObject({
      code: "ZK_LOG",
      message: expect.stringContaining("missing") as unknown,
    });
  });

  describe("after a crash, has every durable or previously loaded transaction in order, and no invented ones", () => {
    test.each([
      ["power loss", Array.from({ length: shortOrFull(6, 40) }, (_, seed) => seed)],
      ["kill", Array.from({ length: shortOrFull(3, 10) }, (_, seed) => seed)],
      ["kill or power loss", Array.from({ length: shortOrFull(6, 40) }, (_, seed) => seed)],
      ["failed sync, then power loss", Array.from({ length: shortOrFull(4, 20) }, (_, seed) => seed)],
    ] as const)("%s", async (how, seeds) => {
      let torn = 0;
      for (const seed of seeds) {
        world = new World({
          seed,
          disk: { spikesPerMille: 50, spikeMs: 20, syncMs: how === "kill or power loss" ? [1, 20] : [0.1, 2] },
          expected: () => how === "failed sync, then power loss",
        });
        node = world.addNode("a");
        const { options } = node.disk;
        workload = new Workload(seed);
        const draws = world.prng("faults");
        let acknowledged = zxid(0);
        for (let life = 0; life < 6; life++) {
          if (!node.up) node.start();
          durable = zxid(0);
          const database = await world.settle(
            open({ snapCount: 2 + draws.below(60), preallocateBytes: draws.pick([0, 4096, 65_536]) }),
          );
          const last = database.tree.lastZxid;
          expect(last, `seed ${seed} life ${life}`).toBeGreaterThanOrEqual(acknowledged);
          expect(last).toBeLessThanOrEqual(workload.tree.lastZxid);
          expect(dump(database.tree), `seed ${seed} life ${life}`).toEqual(dump(workload.at(last)));
          acknowledged = last;
          // The lost transactions were never acknowledged, so the history forks here.
          const fork = new Workload(seed * 100 + life, zxid(last + 1));
          for (const txn of workload.transactions.slice(0, last)) applyTransaction(fork.tree, txn);
          fork.transactions.push(...workload.transactions.slice(0, last));
          workload = fork;
          const end = world.nowMs + 5 + draws.below(200);
          const applied = (upTo: Zxid): void => {
            for (const txn of fork.transactions)
              if (txn.header.zxid > database.tree.lastZxid && txn.header.zxid <= upTo) database.apply(txn);
          };
          database.listen({
            durable: (id) => {
              acknowledged = id;
              applied(id);
            },
          });
          while (world.nowMs < end) {
            for (let n = draws.below(8); n > 0; n--) database.append(fork.step());
            await world.run({ forMs: draws.below(10) + 0.5 });
          }
          if (how === "kill" || (how === "kill or power loss" && draws.chance(1, 2))) node.kill();
          else {
            if (how === "failed sync, then power loss") {
              options.syncErrorsPerMillion = 1_000_000;
              database.append(fork.step());
              await world.run({ until: () => !node.up, withinMs: 1000 });
              node.start();
              // Sometimes the next process also fails during startup.
              if (draws.chance(1, 2)) await expect(world.settle(open())).rejects.toMatchObject({ code: "EIO" });
              options.syncErrorsPerMillion = 0;
              node.kill();
              node.start();
              acknowledged = (await world.settle(open())).tree.lastZxid;
            }
            node.powerLoss();
          }
        }
        torn += node.log.lines().filter((line) => line.includes("torn write")).length;
      }
      if (how !== "failed sync, then power loss") expect(torn).toBeGreaterThan(0);
    });
  });
});

describe("epoch files", () => {
  const world = new World({ seed: 4 });
  const directory = "/epochs";
  const load = (last: Zxid) => world.settle(EpochFiles.load(must(world.nodes[0], "node").host.disk, directory, last));
  const write = async (name: string, text: string) => {
    const { disk } = must(world.nodes[0], "node").host;
    const file = await disk.open(`${directory}/${name}`, "truncate");
    await file.write([Buffer.from(text)], 0);
    await file.close();
  };

  test("start from the log's epoch, and survive a power loss once set", async () => {
    const node = world.addNode("a");
    await world.settle(node.host.disk.makeDirectory(directory));
    await world.settle(node.host.disk.syncDirectory("/"));
    const epochs = await load(makeZxid(3, 7));
    expect([epochs.accepted, epochs.current]).toEqual([3, 3]);
    await world.settle(epochs.setAccepted(5));
    await world.settle(epochs.setCurrent(4));
    node.powerLoss();
    node.start();
    const again = await load(makeZxid(3, 7));
    expect([again.accepted, again.current]).toEqual([5, 4]);
    expect((await world.settle(node.host.disk.readFile(`${directory}/acceptedEpoch`))).toString()).toBe("5");
  });

  test("catch up with a log from an accepted leader, and reject a log from an unknown epoch", async () => {
    const epochs = await load(makeZxid(5, 1));
    expect([epochs.accepted, epochs.current]).toEqual([5, 5]);
    await expect(load(makeZxid(6, 1))).rejects.toMatchObject({ code: "ZK_EPOCH" });
  });

  test("must be valid and consistent", async () => {
    await world.settle(write("currentEpoch", "7"));
    await expect(load(makeZxid(5, 1))).rejects.toMatchObject({ code: "ZK_EPOCH" });
    for (const text of ["", "x", " 5", "5.5"]) {
      await world.settle(write("currentEpoch", text));
      await expect(load(makeZxid(5, 1))).rejects.toMatchObject({ code: "ZK_EPOCH" });
    }
  });
});

test("writes a transaction one byte larger than the batch limit", async () => {
  const world = new World({ seed: 9 });
  const node = world.addNode("a");
  const options: DatabaseOptions = {
    dataDir: "/d",
    dataLogDir: "/d",
    autocreate: true,
    trustEmptySnapshot: false,
    limits: juteLimits(2_000_000),
    preallocateBytes: 65_536,
    snapCount: 10,
    forceSync: true,
    syncWarningMs: 1000,
    newTree,
  };
  let durable = 0;
  const database = await world.settle(Database.open(node.host, options));
  database.listen({ durable: (id) => (durable = id) });
  const large = encodeTransaction(
    { clientId: sessionId(1n), cxid: 1, zxid: zxid(1), time: 1 },
    {
      type: OpCode.create,
      record: { path: "/large", data: Buffer.alloc(1_500_000, 1), acl: OPEN_ACL, ephemeral: false, parentCVersion: -1 },
    },
  );
  database.append(large);
  await world.run({ until: () => durable === 1, withinMs: 1000 });
  database.apply(large);
  await world.settle(database.takeSnapshot());
  await world.settle(database.close());
  expect((await world.settle(Database.open(node.host, options))).tree.find("/large")?.data?.length).toBe(1_500_000);
});
