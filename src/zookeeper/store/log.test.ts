import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import type { SimNode } from "../../host/sim/node.ts";
import { sessionId, zxid, type Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { encodeTransaction, type Transaction } from "../protocol/transactions.ts";
import { Adler32, adler32 } from "./adler32.ts";
import { CommittedWindow } from "./committed-window.ts";
import { fileName, filesFrom, listFiles } from "./file-names.ts";
import { LogFileReader, logHeader, putEntry } from "./log-format.ts";
import { TransactionLog, type TransactionLogOptions } from "./transaction-log.ts";

const hex = (spaced: string) => spaced.replaceAll(" ", "");

function setData(id: number, bytes = 10): Transaction {
  return encodeTransaction(
    { clientId: sessionId(7n), cxid: id, zxid: zxid(id), time: 1000 + id },
    { type: OpCode.setData, record: { path: "/a", data: Buffer.alloc(bytes, id), version: id } },
  );
}

function range(from: number, to: number, bytes?: number): Transaction[] {
  return Array.from({ length: to - from + 1 }, (_, index) => setData(from + index, bytes));
}

describe("Adler-32", () => {
  test("matches RFC 1950 however the bytes are split", () => {
    expect(adler32(Buffer.from("Wikipedia"))).toBe(0x11e60398);
    const bytes = Buffer.alloc(100_000, 0xff);
    let [a, b] = [1, 0];
    for (const byte of bytes) {
      a = (a + byte) % 65_521;
      b = (b + a) % 65_521;
    }
    expect(adler32(bytes)).toBe(b * 65_536 + a);
    expect(new Adler32().update(bytes, 0, 7).update(bytes, 7).value).toBe(b * 65_536 + a);
  });
});

test("file names are hexadecimal, and only Apache's naming pattern is listed", async () => {
  expect(fileName("log", zxid(0x1f00000001))).toBe("log.1f00000001");
  const world = new World({ seed: 2 });
  const node = world.addNode("a");
  const names = await world.settle(
    (async () => {
      await node.host.disk.makeDirectory("/d");
      for (const name of [
        "log.a",
        "log.10",
        "log.2",
        "snapshot.3",
        "log.",
        "log.x",
        "log.1.gz",
        "log.1.tmp",
        "alog.1",
        "log.fffffffffffff",
      ])
        (await node.host.disk.open(`/d/${name}`, "write")).closeSync();
      return [...(await listFiles(node.host.disk, "/d", "log")), ...(await listFiles(node.host.disk, "/none", "log"))];
    })(),
  );
  expect(names.map((file) => file.name)).toEqual(["log.2", "log.a", "log.10", "log.fffffffffffff"]);
  const from = (id: number) => filesFrom(names, zxid(id)).map((file) => file.name)[0];
  expect([from(1), from(2), from(3), from(0xa), from(0xb)]).toEqual(["log.2", "log.2", "log.2", "log.2", "log.a"]);
});

describe("reading a log file", () => {
  let world: World;
  let node: SimNode;
  beforeEach(() => {
    world = new World({ seed: 7 });
    node = world.addNode("a");
  });

  const entries = (transactions: readonly Transaction[]): Buffer => {
    const into = Buffer.alloc(transactions.reduce((sum, { payload }) => sum + payload.length + 13, 0));
    transactions.reduce((at, { payload }) => putEntry(into, at, payload), 0);
    return into;
  };

  async function read(content: Buffer, until?: Zxid) {
    const { disk } = node.host;
    const file = await disk.open("/log.1", "truncate");
    await file.write([content], 0);
    await file.close();
    const reader = await LogFileReader.open(disk, "/log.1", {
      payloadBytesMax: 1_000_000,
      ...(until === undefined ? {} : { until }),
    });
    const seen: Transaction[] = [];
    for (let batch = await reader.next(); batch !== undefined; batch = await reader.next()) seen.push(...batch);
    await reader.close();
    return { seen, end: reader.end, position: reader.position };
  }

  test("a file with one transaction has the expected bytes", () => {
    const { payload } = encodeTransaction(
      { clientId: sessionId(0x100000000000001n), cxid: 0, zxid: zxid(1), time: 0x18bcfe56800 },
      { type: OpCode.createSession, record: { timeOut: 30_000 } },
    );
    expect(Buffer.concat([logHeader(), entries([{ payload } as Transaction])]).toString("hex")).toBe(
      hex(`5a4b4c47 00000002 0000000000000000
        00000000 ${adler32(payload).toString(16).padStart(8, "0")} 00000024
        0100000000000001 00000000 0000000000000001 0000018bcfe56800 fffffff6 00007530 42`).replaceAll("\n", ""),
    );
  });

  test("returns every transaction, short and long, and the end position", async () => {
    const transactions = [...range(1, 300, 100), setData(301, 600_000), ...range(302, 900, 2000)];
    const content = Buffer.concat([logHeader(), entries(transactions)]);
    const { seen, end, position } = await world.settle(read(content));
    expect(seen.map(({ header }) => header.zxid)).toEqual(transactions.map(({ header }) => header.zxid));
    expect(seen.every(({ payload }, index) => transactions[index]?.payload.equals(payload))).toBe(true);
    expect([end, position]).toEqual([{ kind: "end" }, content.length]);
    const some = await world.settle(read(content, zxid(301)));
    expect(some.seen.at(-1)?.header.zxid).toBe(301);
    expect(some.position).toBe(16 + entries(transactions.slice(0, 301)).length);
  });

  const three = range(1, 3);
  const good = 16 + entries(three.slice(0, 2)).length;
  const whole = Buffer.concat([logHeader(), entries(three)]);
  const changed = (at: number, byte: number) => {
    const bytes = Buffer.from(whole);
    bytes[at] = byte;
    return bytes;
  };

  test.each<[string, Buffer, string, number, number]>([
    ["preallocated space", Buffer.concat([whole, Buffer.alloc(5000)]), "end", 3, whole.length],
    ["a few zeros at the end", Buffer.concat([whole, Buffer.alloc(3)]), "end", 3, whole.length],
    ["a header only", logHeader(), "end", 0, 16],
    ["an entry truncated in its header", whole.subarray(0, good + 8), "incomplete", 2, good],
    ["an entry truncated in its payload", whole.subarray(0, good + 20), "incomplete", 2, good],
    ["an entry without its end-of-record byte", changed(whole.length - 1, 0), "incomplete", 2, good],
    ["an entry with a changed payload", changed(good + 15, 0xee), "corrupt", 2, good],
    ["an entry with a changed checksum", changed(good, 1), "corrupt", 2, good],
    ["an entry with an absurd length", changed(good + 8, 0x7f), "corrupt", 2, good],
    ["an entry with a negative length", changed(good + 8, 0xff), "corrupt", 2, good],
    ["a wrong magic number", changed(0, 0), "corrupt", 0, 0],
    ["an incomplete header", whole.subarray(0, 10), "corrupt", 0, 0],
    ["no bytes", Buffer.alloc(0), "corrupt", 0, 0],
  ])("%s", async (_name, content, kind, count, position) => {
    const result = await world.settle(read(content));
    expect([result.end?.kind, result.seen.length, result.position]).toEqual([kind, count, position]);
  });

  test("treats an unknown type as corruption even if its checksum is valid", async () => {
    const payload = Buffer.from(setData(2).payload);
    payload.writeInt32BE(99, 28);
    const { end, seen } = await world.settle(
      read(Buffer.concat([logHeader(), entries([setData(1), { ...setData(2), payload }])])),
    );
    expect([end?.kind, seen.length]).toEqual(["corrupt", 1]);
  });
});

describe("appending", () => {
  let world: World;
  let node: SimNode;
  let log: TransactionLog;
  let durable: number[];
  let rolled: number;
  let failed: Error[];
  const defaults: TransactionLogOptions = {
    directory: "/log",
    preallocateBytes: 65_536,
    snapCount: 1000,
    forceSync: true,
    syncWarningMs: 1000,
  };

  function open(options: Partial<TransactionLogOptions> = {}): void {
    log = new TransactionLog(
      node.host,
      { ...defaults, ...options },
      { durable: (id) => durable.push(id), rolled: () => (rolled += 1), failed: (error) => failed.push(error) },
    );
  }

  async function contents(): Promise<{ name: string; zxids: number[] }[]> {
    const { disk } = node.host;
    const files = [];
    for (const { name } of await listFiles(disk, "/log", "log")) {
      const reader = await LogFileReader.open(disk, `/log/${name}`, { payloadBytesMax: 10_000_000 });
      const zxids: number[] = [];
      for (let batch = await reader.next(); batch !== undefined; batch = await reader.next())
        zxids.push(...batch.map(({ header }) => header.zxid));
      await reader.close();
      files.push({ name, zxids });
    }
    return files;
  }

  beforeEach(async () => {
    world = new World({ seed: 3, disk: { syncMs: [5, 5], latencyMs: [0.01, 0.01], spikesPerMille: 0 } });
    node = world.addNode("a");
    await world.settle(node.host.disk.makeDirectory("/log"));
    [durable, rolled, failed] = [[], 0, []];
    open();
  });

  afterEach(async () => {
    if (node.up) await world.settle(log.close());
  });

  test("appends in one turn, or during a sync, share one sync", async () => {
    for (const txn of range(1, 50)) log.append(txn);
    world.after(2, () => range(51, 60).forEach((txn) => log.append(txn)));
    world.after(4, () => range(61, 70).forEach((txn) => log.append(txn)));
    await world.run({ until: () => durable.length === 2, withinMs: 100 });
    expect(durable).toEqual([50, 70]);
    await world.run({ forMs: 50 });
    expect(durable).toEqual([50, 70]);
    expect(await world.settle(contents())).toEqual([
      { name: "log.1", zxids: range(1, 70).map(({ header }) => header.zxid) },
    ]);
  });

  test("a batch has at most a thousand transactions, or a mebibyte", async () => {
    open({ snapCount: 100_000, preallocateBytes: 0 });
    range(1, 2500).forEach((txn) => log.append(txn));
    range(2501, 2503, 700_000).forEach((txn) => log.append(txn));
    await world.run({ until: () => durable.at(-1) === 2503, withinMs: 1000 });
    expect(durable).toEqual([1000, 2000, 2501, 2502, 2503]);
  });

  test("preallocates like Apache ZooKeeper", async () => {
    const size = async () => (await node.host.disk.stat("/log/log.1"))?.size;
    log.append(setData(1));
    await world.run({ until: () => durable.length === 1, withinMs: 100 });
    expect(await world.settle(size())).toBe(16 + 65_536);
    log.append(setData(2, 61_000));
    await world.run({ until: () => durable.length === 2, withinMs: 100 });
    expect(await world.settle(size())).toBe(16 + 65_536);
    log.append(setData(3, 1000));
    await world.run({ until: () => durable.length === 3, withinMs: 100 });
    expect(await world.settle(size())).toBe(16 + 2 * 65_536);
  });

  test("rolls after a random count between half of snapCount and snapCount", async () => {
    open({ snapCount: 20 });
    for (let id = 1; id <= 100; id++) {
      log.append(setData(id));
      await world.run({ until: () => durable.at(-1) === id, withinMs: 100 });
    }
    const files = await world.settle(contents());
    expect(files.flatMap(({ zxids }) => zxids)).toEqual(range(1, 100).map(({ header }) => header.zxid));
    expect(files.map(({ name, zxids }) => name === `log.${zxids[0]?.toString(16)}`).every(Boolean)).toBe(true);
    const counts = files.slice(0, -1).map(({ zxids }) => zxids.length);
    expect(counts.every((count) => count >= 11 && count <= 20)).toBe(true);
    expect(new Set(counts).size).toBeGreaterThan(1);
    expect(rolled).toBe(counts.length);
  });

  test("each write of a multi counts towards snapCount, and its checks do not", async () => {
    open({ snapCount: 20 });
    const write = { type: OpCode.setData, record: { path: "/a", data: null, version: 1 } } as const;
    const check = { type: OpCode.check, record: { path: "/a", version: 1 } } as const;
    const txns = Array.from({ length: 10 }, () => [check, write]).flat();
    for (const { header } of range(1, 6))
      log.append(encodeTransaction(header, { type: OpCode.multi, record: { txns } }));
    await world.run({ until: () => durable.at(-1) === 6, withinMs: 1000 });
    expect((await world.settle(contents())).map(({ zxids }) => zxids)).toEqual([
      [1, 2],
      [3, 4],
      [5, 6],
    ]);
  });

  test("a reopened log starts a new file, and truncates an existing one of the same name", async () => {
    range(1, 5).forEach((txn) => log.append(txn));
    await world.settle(log.close());
    open();
    log.append(setData(6));
    await world.settle(log.close());
    open();
    log.append(setData(6, 20));
    await world.settle(log.close());
    expect(await world.settle(contents())).toEqual([
      { name: "log.1", zxids: [1, 2, 3, 4, 5] },
      { name: "log.6", zxids: [6] },
    ]);
  });

  test("close flushes pending transactions and closes the file", async () => {
    range(1, 5).forEach((txn) => log.append(txn));
    await world.settle(log.close());
    expect(durable).toEqual([5]);
    expect(node.resources.files).toEqual([]);
  });

  test("does not sync without forceSync", async () => {
    open({ forceSync: false });
    log.append(setData(1));
    await world.run({ until: () => durable.length === 1, withinMs: 1 });
    expect(durable).toEqual([1]);
  });

  test("counts and logs a slow sync", async () => {
    open({ syncWarningMs: 4 });
    log.append(setData(1));
    await world.run({ until: () => durable.length === 1, withinMs: 100 });
    expect(log.slowSyncs).toBe(1);
    expect(node.log.lines().join("\n")).toContain("Slow fsync");
  });

  test("reports a failed sync, and nothing is durable after it", async () => {
    log.append(setData(1));
    await world.run({ until: () => durable.length === 1, withinMs: 100 });
    node.disk.options.syncErrorsPerMillion = 1_000_000;
    log.append(setData(2));
    await world.run({ until: () => failed.length === 1, withinMs: 100 });
    expect(durable).toEqual([1]);
    expect(() => log.append(setData(3))).toThrow("the transaction log is closed");
  });

  test("transactions are appended in order", () => {
    log.append(setData(5));
    expect(() => log.append(setData(5))).toThrow("zxid order");
  });
});

describe("the committed window", () => {
  test("keeps the last 500", () => {
    const window = new CommittedWindow();
    expect([window.min, window.max, window.size]).toEqual([undefined, undefined, 0]);
    for (const txn of range(1, 1700)) window.add(txn);
    expect([window.min, window.max, window.size]).toEqual([1201, 1700, 500]);
    expect(window.from(zxid(1699)).map((entry) => entry.zxid)).toEqual([1699, 1700]);
    expect(window.from(zxid(1)).length).toBe(500);
    expect(window.from(zxid(1701))).toEqual([]);
    expect(window.from(zxid(1700))[0]?.payload.equals(setData(1700).payload)).toBe(true);
    expect(() => window.add(setData(1700))).toThrow("zxid order");
    window.clear();
    expect(window.size).toBe(0);
  });

  test("keeps fewer if they are large", () => {
    const window = new CommittedWindow();
    for (const txn of range(1, 80, 1024 * 1024)) window.add(txn);
    expect(window.size).toBe(63);
    expect(window.max).toBe(80);
  });
});
