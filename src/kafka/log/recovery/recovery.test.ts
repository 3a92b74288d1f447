// @tier gate
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { SMALL_FILE_BYTES_MAX } from "../../../host/disk.ts";
import { Prng } from "../../../lib/prng.ts";
import { BATCH_HEADER_BYTES } from "../../records/batch.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { OPEN_END } from "../files/damage.ts";
import type { LogConfig } from "../log-config.ts";
import type { PartitionLog } from "../log.ts";
import { LogFixture, offsetsIn, testBatch, type TestBatch } from "../testing.ts";
import { SEED_OFFSET } from "../../../../test/support/harness/seed.ts";

const name = (offset: number, kind: string): string => `${String(offset).padStart(20, "0")}.${kind}`;

/** Everything about a log that a consumer, follower or producer could observe. */
async function observableState(fixture: LogFixture): Promise<object> {
  const { log } = fixture;
  const times = [];
  for (let timestamp = 900; timestamp < 1400; timestamp += 50)
    times.push(await fixture.settle(log.offsetForTimestamp(timestamp)));
  return {
    batches: await fixture.readAll(),
    end: log.endOffset,
    epochs: Array.from({ length: 8 }, (_, epoch) => log.endOffsetForEpoch(epoch)),
    aborted: await fixture.settle(log.readAbortedTransactions(0, log.endOffset)),
    producers: [...log.producers.values()]
      .map(({ batches, ...entry }) => ({
        ...entry,
        newest: batches.map((batch) => [batch.lastSequence, batch.lastOffset, batch.offsetDelta]).at(-1),
      }))
      .toSorted((a, b) => a.producerId - b.producerId),
    times,
  };
}

/** A log of several segments with epochs, idempotent producers, and transactions. */
function filled(config: Partial<LogConfig> = {}): LogFixture {
  const fixture = new LogFixture({ segmentBytes: 1500, indexIntervalBytes: 200, ...config });
  for (let index = 0; index < 60; index++) {
    const producerId = index % 3;
    const options: TestBatch = {
      bytes: 60,
      timestamp: 1000 + ((index * 7) % 40) + 5 * index,
      producerId,
      producerEpoch: 0,
      baseSequence: Math.floor(index / 3),
      transactional: producerId === 2,
    };
    fixture.append({ ...options, leaderEpoch: Math.floor(index / 15) });
    if (index % 10 === 9)
      fixture.appendBytes(
        buildEndTxnMarker(2, 0, { committed: index % 20 === 9, coordinatorEpoch: 1, timestamp: 1000 + index }),
        Math.floor(index / 15),
        "coordinator",
      );
  }
  return fixture;
}

describe("a log that was closed cleanly", () => {
  async function reopened(fixture: LogFixture): Promise<LogFixture> {
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true, recoveryPoint: fixture.log.endOffset });
    return fixture;
  }

  test("is loaded without a write, and its indexes are preallocated for their next entry", async () => {
    const fixture = filled({ segmentBytes: 100_000, segmentIndexBytes: 1200 });
    const before = await observableState(fixture);
    await reopened(fixture);
    const operations = new Set<string>();
    fixture.node.disk.inject = ({ operation }) => void operations.add(operation);
    await reopened(fixture);
    expect([...operations].toSorted()).toEqual(["list", "open", "read", "stat", "sync", "syncDirectory"]);
    expect(await observableState(fixture)).toEqual(before);
    expect(fixture.log.segments[0]?.firstTimestamp).toBe(1000);
    fixture.append({ leaderEpoch: 3, bytes: 200 });
    fixture.append({ leaderEpoch: 3 });
    expect([name(0, "index"), name(0, "timeindex")].map((file) => fixture.content(file).length)).toEqual([1200, 1200]);
  });

  test("is loaded without a write if it was elected while its epochs waited to be written", async () => {
    const fixture = filled({ segmentBytes: 100_000 });
    fixture.append({ leaderEpoch: 4 });
    fixture.log.assignEpoch(5, fixture.log.endOffset);
    await fixture.settle(fixture.log.close());
    const operations = new Set<string>();
    fixture.node.disk.inject = ({ operation }) => void operations.add(operation);
    await fixture.reopen({ clean: true, recoveryPoint: fixture.log.endOffset });
    expect([...operations].toSorted()).toEqual(["list", "open", "read", "stat"]);
    expect(fixture.log.latestEpoch).toBe(4);
  });

  test.each([true, false])(
    "needs no index file for a small append, and finds it by time (clean stop: %s)",
    async (clean) => {
      const fixture = await reopened(filled({ segmentBytes: 100_000, indexIntervalBytes: 4096 }));
      const paths: string[] = [];
      fixture.node.disk.inject = ({ path }) => void paths.push(path);
      const offset = fixture.append({ leaderEpoch: 4, timestamp: 9000 });
      await fixture.settle(fixture.log.flush());
      expect([paths.length > 0, paths.filter((path) => path.endsWith("index") && !path.endsWith(".txnindex"))]).toEqual(
        [true, []],
      );
      await fixture.settle(clean ? fixture.log.close() : fixture.log.abandon());
      await fixture.reopen({ clean, recoveryPoint: offset + 1 });
      expect(await fixture.settle(fixture.log.offsetForTimestamp(9000))).toMatchObject({ offset, leaderEpoch: 4 });
    },
  );

  test("fails the append that needs an entry, and writes nothing, if its indexes cannot be opened", async () => {
    const fixture = await reopened(filled({ segmentBytes: 100_000 }));
    fixture.append({ leaderEpoch: 3, bytes: 200 });
    const files = fixture.files();
    fixture.node.disk.inject = ({ path }) => (path.endsWith(".timeindex") ? "EACCES" : undefined);
    expect(() => fixture.append({ leaderEpoch: 3 })).toThrow("Disk error");
    expect(fixture.context.ioErrors).toMatchObject([{ code: "EACCES" }]);
    expect(fixture.files()).toEqual(files);
  });

  test("is loaded with indexes that are too large to read synchronously", async () => {
    const fixture = new LogFixture({ indexIntervalBytes: 0 });
    for (let index = 0; index < 6000; index++) fixture.append({ timestamp: 1000 + index });
    await reopened(fixture);
    expect(fixture.content(name(0, "timeindex")).length).toBeGreaterThan(SMALL_FILE_BYTES_MAX);
    expect(fixture.log.endOffset).toBe(6000);
    expect(await fixture.settle(fixture.log.offsetForTimestamp(6990))).toMatchObject({ offset: 5990 });
  });
});

describe("after an unclean shutdown, recovery", () => {
  test("restores the log and its indexes", async () => {
    const fixture = filled();
    const before = await observableState(fixture);
    fixture.node.kill();
    fixture.node.start();
    await fixture.reopen({ clean: false });
    expect(await observableState(fixture)).toEqual(before);
  });

  test("leaves the same files as a clean close, once the log is closed", async () => {
    const clean = filled();
    await clean.settle(clean.log.close());
    const crashed = filled();
    crashed.node.kill();
    crashed.node.start();
    await crashed.reopen({ clean: false });
    await crashed.settle(crashed.log.close());
    const files = clean.files();
    expect(crashed.files()).toEqual(files);
    for (const file of files.keys()) expect(crashed.content(file).equals(clean.content(file)) ? "" : file).toBe("");
  });

  test("drops only the torn batch, wherever it is torn", async () => {
    const whole = filled({ segmentBytes: 1e6 });
    const before = await whole.readAll();
    const bytes = whole.content(name(0, "log"));
    const lastBatch = bytes.length - testBatch({ bytes: 60, producerId: 2 }).length;
    for (let cut = bytes.length - 1; cut > lastBatch; cut -= 3) {
      const fixture = filled({ segmentBytes: 1e6 });
      fixture.node.kill();
      fixture.node.start();
      fixture.write(name(0, "log"), bytes.subarray(0, cut));
      await fixture.reopen({ clean: false });
      const after = await fixture.readAll();
      expect(after).toEqual(before.slice(0, after.length));
      expect(before.length - after.length).toBe(offsetsIn(bytes).length - offsetsIn(bytes.subarray(0, cut)).length);
    }
  });

  test.each([0, 3, -1])("cuts only batch %i if one of its bits has flipped, and keeps it aside", async (index) => {
    // Every byte of the length, then the magic byte, the checksum, the header and the records. Nothing confirms the
    // base offset of the last batch, so that one cannot be corrected.
    for (const byte of [...(index < 0 ? [0, 3] : []), 8, 9, 10, 11, 16, 18, 26, 80]) {
      const fixture = new LogFixture();
      for (let count = 0; count < 6; count++) fixture.append({ bytes: 60 });
      const before = await fixture.readAll();
      const [lost] = before.splice(index, 1)[0] ?? [0];
      const bytes = Buffer.from(fixture.content(name(0, "log")));
      const size = bytes.length / 6;
      bytes.writeUInt8(bytes.readUInt8(lost * size + byte) ^ 2, lost * size + byte);
      fixture.write(name(0, "log"), bytes);
      for (let life = 0; life < 2; life++) {
        fixture.node.kill();
        fixture.node.start();
        await fixture.reopen({});
        expect([byte, await fixture.salvage()]).toEqual([byte, [[lost, index < 0 ? OPEN_END : lost + 1]]]);
        expect(await fixture.readAll()).toEqual(before);
      }
      const aside = [...fixture.files().keys()].filter((file) => file.endsWith(".damaged"));
      expect(aside.map((file) => fixture.content(file))).toEqual([bytes.subarray(lost * size, (lost + 1) * size)]);
    }
  });

  test("asks other replicas for an incomplete last batch only if it was known to be committed", async () => {
    for (const [highWatermark, expected] of [
      [1, undefined],
      [2, { isUnflushed: true, isCorrupt: false, holes: [{ from: 1, to: OPEN_END }] }],
    ] as const) {
      const fixture = new LogFixture();
      for (let count = 0; count < 2; count++) fixture.append();
      fixture.node.kill();
      fixture.node.start();
      fixture.write(name(0, "log"), fixture.content(name(0, "log")).subarray(0, -5));
      await fixture.reopen({ highWatermark });
      expect([fixture.log.endOffset, fixture.log.damage]).toMatchObject([1, expected]);
    }
  });

  test("reads only from the recovery point on", async () => {
    const fixture = filled();
    await fixture.settle(fixture.log.flush());
    const recoveryPoint = fixture.log.segments.at(-2)?.baseOffset ?? 0;
    const before = await observableState(fixture);
    fixture.node.kill();
    fixture.node.start();
    const read = new Set<string>();
    fixture.node.disk.inject = (call) => {
      if (call.operation === "read") read.add(call.path);
      return undefined;
    };
    await fixture.reopen({ clean: false, recoveryPoint });
    // The segment before the recovery point is checked too, because it may have rolled after the last flush.
    const older = fixture.log.segments
      .slice(0, -3)
      .map((segment) => `${fixture.directory}/${name(segment.baseOffset, "log")}`);
    expect(older.filter((path) => read.has(path))).toEqual([]);
    fixture.node.disk.inject = undefined;
    expect(await observableState(fixture)).toEqual(before);
  });

  test("does not truncate at a corrupt batch below the recovery point while rebuilding that segment's indexes", async () => {
    const fixture = filled();
    await fixture.settle(fixture.log.flush());
    const [previous = 0, recoveryPoint = 0] = fixture.log.segments.slice(-2).map((segment) => segment.baseOffset);
    const { endOffset } = fixture.log;
    fixture.node.kill();
    fixture.node.start();
    fixture.write(name(previous, "timeindex"), Buffer.alloc(0));
    fixture.node.disk.corrupt(`${fixture.directory}/${name(previous, "log")}`, BATCH_HEADER_BYTES);
    await fixture.reopen({ clean: false, recoveryPoint });
    expect(fixture.log.endOffset).toBe(endOffset);
    expect(fixture.log.damage).toMatchObject({ from: previous, isCorrupt: true, isUnflushed: false });
  });

  test("trims preallocated zeros", async () => {
    const fixture = new LogFixture({ preallocate: true, segmentBytes: 1e6 });
    fixture.append({ count: 3 });
    const size = fixture.log.sizeBytes;
    fixture.node.kill();
    fixture.node.start();
    await fixture.reopen({ clean: false });
    expect([fixture.log.endOffset, fixture.log.sizeBytes, fixture.files().get(name(0, "log"))]).toEqual([
      3,
      size,
      size,
    ]);
  });

  test("handles v0 and v1 messages", async () => {
    const v0 = Buffer.from(
      "0000000000000014000000162356c1370000000000036b65790000000576616c7565" +
        "000000000000001500000014a6f2489d0000ffffffff000000067365636f6e64",
      "hex",
    );
    const v1 = Buffer.from(
      "00000000000000160000001efa8f80f5010000000174876e8000000000036b65790000000576616c7565",
      "hex",
    );
    for (const [bytes, expected] of [
      [Buffer.concat([v0, v1]), [20, 21, 22]],
      [Buffer.concat([v0, v1.subarray(0, -1), Buffer.from([0])]), [20, 21]],
    ] as const) {
      const fixture = new LogFixture();
      fixture.node.kill();
      fixture.node.start();
      fixture.write(name(0, "log"), bytes);
      await fixture.reopen({ clean: false });
      expect((await fixture.readAll()).map(([, last]) => last)).toEqual(expected);
      expect(await fixture.settle(fixture.log.offsetForTimestamp(1))).toEqual(
        expected.length === 3 ? { offset: 22, timestamp: 1_600_000_000_000, leaderEpoch: undefined } : undefined,
      );
    }
  });
});

describe("after a clean shutdown, loading", () => {
  test("restores the log unchanged", async () => {
    const fixture = filled();
    const before = await observableState(fixture);
    await fixture.settle(fixture.log.close());
    expect(fixture.node.resources.files).toEqual([]);
    await fixture.reopen({ clean: true });
    expect(await observableState(fixture)).toEqual(before);
  });

  test("rebuilds missing or invalid indexes", async () => {
    for (const damage of [
      (fixture: LogFixture, base: number) =>
        fixture.node.host.disk.removeSync(`${fixture.directory}/${name(base, "index")}`),
      (fixture: LogFixture, base: number) => fixture.write(name(base, "txnindex"), Buffer.alloc(34, 1)),
    ]) {
      const fixture = filled();
      const before = await observableState(fixture);
      await fixture.settle(fixture.log.close());
      const files = new Map([...fixture.files().keys()].map((file) => [file, fixture.content(file)]));
      for (const segment of fixture.log.segments) damage(fixture, segment.baseOffset);
      await fixture.reopen({ clean: true });
      expect(await observableState(fixture)).toEqual(before);
      await fixture.settle(fixture.log.close());
      for (const [file, content] of files) expect(fixture.content(file).equals(content) ? "" : file).toBe("");
    }
  });

  test("removes orphaned indexes and leftover files of deletions and compactions", async () => {
    const fixture = filled();
    const before = await observableState(fixture);
    await fixture.settle(fixture.log.close());
    const files = [...fixture.files().keys()];
    for (const file of [
      name(7, "index"),
      name(7, "timeindex"),
      name(0, "log.deleted"),
      name(0, "log.cleaned"),
      name(0, "index.cleaned"),
      name(5, "log.swap"),
    ])
      fixture.write(file, Buffer.alloc(20));
    await fixture.reopen({ clean: true });
    expect([...fixture.files().keys()]).toEqual(files);
    expect(await observableState(fixture)).toEqual(before);
  });

  test("completes an interrupted swap, replacing the segments that the new one covers", async () => {
    const fixture = filled();
    const before = await fixture.readAll();
    await fixture.settle(fixture.log.close());
    const [first, second, third] = fixture.log.segments;
    const merged = Buffer.concat([
      fixture.content(name(0, "log")),
      fixture.content(name(second?.baseOffset ?? 0, "log")),
    ]);
    expect(first?.baseOffset).toBe(0);
    fixture.write(name(0, "log.swap"), merged);
    fixture.write(name(0, "index.swap"), Buffer.alloc(8));
    await fixture.reopen({ clean: true });
    expect(fixture.log.segments.slice(0, 2).map((segment) => segment.baseOffset)).toEqual([0, third?.baseOffset]);
    expect(await fixture.readAll()).toEqual(before);
  });

  test("completes a swap that had only indexes left to rename, rebuilding all of them", async () => {
    for (const left of [["txnindex"], ["timeindex", "txnindex"], ["index", "timeindex", "txnindex"]]) {
      const fixture = filled();
      const before = await observableState(fixture);
      await fixture.settle(fixture.log.close());
      const files = new Map([...fixture.files().keys()].map((file) => [file, fixture.content(file)]));
      const base = fixture.log.segments.find((segment) => segment.txns.table.count > 0)?.baseOffset ?? -1;
      for (const kind of left)
        fixture.node.host.disk.renameSync(
          `${fixture.directory}/${name(base, kind)}`,
          `${fixture.directory}/${name(base, kind)}.swap`,
        );
      await fixture.reopen({ clean: true });
      expect(await observableState(fixture)).toEqual(before);
      await fixture.settle(fixture.log.close());
      for (const [file, content] of files) expect([file, fixture.content(file).equals(content)]).toEqual([file, true]);
      expect([...fixture.files().keys()]).toEqual([...files.keys()]);
    }
  });

  test("rolls back a swap if any file is still .cleaned, and otherwise completes it", async () => {
    for (const [stage, old, completed] of [
      ["cleaned", "", false],
      ["mixed", "", false],
      ["swap", "", true],
      ["swap", ".deleted", true],
    ] as const) {
      const fixture = filled();
      const before = await fixture.readAll();
      await fixture.settle(fixture.log.close());
      const [, second] = fixture.log.segments;
      const base = second?.baseOffset ?? 0;
      const merged = Buffer.concat([fixture.content(name(0, "log")), fixture.content(name(base, "log"))]);
      fixture.write(`${name(0, "log")}.${stage === "cleaned" ? "cleaned" : "swap"}`, merged);
      fixture.write(`${name(0, "index")}.${stage === "swap" ? "swap" : "cleaned"}`, Buffer.alloc(8));
      if (old !== "")
        for (const kind of ["log", "index", "timeindex"])
          fixture.node.host.disk.renameSync(
            `${fixture.directory}/${name(0, kind)}`,
            `${fixture.directory}/${name(0, kind)}${old}`,
          );
      await fixture.reopen({ clean: true });
      expect([stage, old, fixture.log.segments[0]?.sizeBytes === merged.length]).toEqual([stage, old, completed]);
      expect(await fixture.readAll()).toEqual(before);
      expect([...fixture.files().keys()].filter((file) => /\.(cleaned|swap|deleted)$/.test(file))).toEqual([]);
    }
  });

  test.each([".snapshot", ".timeindex", ".txnindex", "leader-epoch-checkpoint"])(
    "rebuilds a missing %s",
    async (suffix) => {
      const fixture = filled();
      const before = await observableState(fixture);
      await fixture.settle(fixture.log.close());
      for (const file of fixture.files().keys())
        if (file.endsWith(suffix)) fixture.node.host.disk.removeSync(`${fixture.directory}/${file}`);
      await fixture.reopen({ clean: true, recoveryPoint: fixture.log.endOffset });
      expect(await observableState(fixture)).toEqual(before);
    },
  );

  test("writes empty snapshots instead of scanning a log that predates leader epochs and producer state", async () => {
    const fixture = filled();
    await fixture.settle(fixture.log.close());
    fixture.write("leader-epoch-checkpoint", Buffer.alloc(0));
    for (const file of fixture.files().keys())
      if (file.endsWith(".snapshot")) fixture.node.host.disk.removeSync(`${fixture.directory}/${file}`);
    await fixture.reopen({ clean: true });
    expect(fixture.log.producers.size).toBe(0);
    expect([...fixture.files().keys()].filter((file) => file.endsWith(".snapshot"))).toHaveLength(3);
  });

  test("empties a log that ends below its start offset", async () => {
    const fixture = filled();
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true, startOffset: 500 });
    expect([fixture.log.startOffset, fixture.log.endOffset, await fixture.readAll()]).toEqual([500, 500, []]);
  });

  test("skips a corrupt snapshot and replays from the previous one", async () => {
    const fixture = filled();
    const before = await observableState(fixture);
    await fixture.settle(fixture.log.close());
    const newest = [...fixture.files().keys()].findLast((file) => file.endsWith(".snapshot")) ?? "";
    fixture.write(newest, Buffer.alloc(50));
    await fixture.reopen({ clean: true });
    expect(await observableState(fixture)).toEqual(before);
  });
});

/** The appended batches as stored. The log must be a prefix of them. */
interface Model {
  batches: { readonly first: number; readonly last: number; readonly bytes: Buffer }[];
  /** Everything below this offset survives a power loss. */
  durable: number;
}

function appendRandom(fixture: LogFixture, model: Model, prng: Prng, sequences: Map<number, number>): void {
  const producerId = prng.pick([-1, 1, 2]);
  const large = prng.chance(1, 8);
  const count = large ? 1 : prng.between(1, 4);
  const bytes = large ? prng.between(60_000, 90_000) : prng.between(1, 300);
  const baseSequence = sequences.get(producerId) ?? 0;
  const options: TestBatch = {
    count,
    bytes,
    timestamp: prng.between(1000, 1400),
    leaderEpoch: prng.below(3),
    ...(producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence, transactional: producerId === 2 }),
  };
  if (producerId >= 0) sequences.set(producerId, baseSequence + count);
  const batch = testBatch(options);
  const first = fixture.appendBytes(batch, fixture.log.latestEpoch ?? 0);
  model.batches.push({ first, last: first + count - 1, bytes: batch });
  if (!prng.chance(1, 10)) return;
  const marker = buildEndTxnMarker(2, 0, { committed: prng.chance(1, 2), coordinatorEpoch: 0, timestamp: 1000 });
  const at = fixture.appendBytes(marker, fixture.log.latestEpoch ?? 0, "coordinator");
  model.batches.push({ first: at, last: at, bytes: marker });
}

async function storedBatches(log: PartitionLog, fixture: LogFixture): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for (let offset = log.startOffset; offset < log.endOffset;) {
    const read = await fixture.settle(
      log.read({ offset, maxBytes: 1e6, maxOffset: log.endOffset, minOneMessage: true }),
    );
    if (read.kind === "refused" || read.bytes === 0) break;
    chunks.push(...read.chunks);
    offset = read.nextOffset;
  }
  return Buffer.concat(chunks);
}

/** Runs one log through several restarts, each after a crash at a random point. */
async function runCrashCycles(seed: number, crash: "kill" | "powerLoss"): Promise<void> {
  const prng = new Prng(seed).fork("plan");
  const fixture = new LogFixture(
    {
      segmentBytes: 100_000,
      indexIntervalBytes: prng.pick([0, 500, 4096]),
      preallocate: prng.chance(1, 4),
      fileDeleteDelayMs: 100,
    },
    { seed, tailBytesMax: prng.pick([0, 50_000]), cacheBytesMax: prng.pick([0, 100_000]) },
  );
  for (const path of ["/", fixture.logDirectory]) await fixture.settle(fixture.node.host.disk.syncDirectory(path));
  const model: Model = { batches: [], durable: 0 };
  for (let life = 0; life < 3; life++) {
    const sequences = new Map(
      [...fixture.log.producers.values()].map((entry) => [
        entry.producerId,
        (entry.batches.at(-1)?.lastSequence ?? -1) + 1,
      ]),
    );
    fixture.written.length = 0;
    fixture.context.saveCheckpoints = () => {
      model.durable = Math.min(fixture.log.recoveryPoint, fixture.log.checkpointMax);
      return Promise.resolve();
    };
    let truncating: { offset: number } | undefined;
    for (let step = prng.between(3, 60); step > 0; step--) {
      const draw = prng.below(20);
      if (draw < 14) {
        if (truncating === undefined) appendRandom(fixture, model, prng, sequences);
      } else if (draw < 16) {
        void fixture.log.flush();
      } else if (draw < 17) {
        if (truncating === undefined) model.durable = fixture.log.recoveryPoint;
      } else if (draw < 18 && truncating === undefined && prng.chance(1, 3)) {
        const offset = prng.below(fixture.log.endOffset + 1);
        truncating = { offset };
        // Until the truncation completes, the log may still have its old length.
        const { batches } = model;
        const truncate = async (): Promise<void> => {
          await fixture.log.truncateTo(offset);
          model.batches = batches.filter((batch) => batch.last < offset);
          fixture.written.splice(0, Infinity, ...fixture.written.filter((first) => first < fixture.log.endOffset));
          sequences.clear();
          for (const entry of fixture.log.producers.values())
            sequences.set(entry.producerId, (entry.batches.at(-1)?.lastSequence ?? -1) + 1);
          truncating = undefined;
        };
        // A crash in this turn leaves the truncation's microtasks to run without a disk.
        const { lives } = fixture.node;
        void truncate().catch((error: unknown) => {
          if (fixture.node.lives === lives) throw error;
        });
        model.durable = Math.min(model.durable, batches.findLast((batch) => batch.last < offset)?.last ?? 0);
      } else {
        await fixture.run(prng.below(5));
      }
    }
    const written = Math.max(
      0,
      ...fixture.written.map((first) => (model.batches.find((batch) => batch.first === first)?.last ?? -1) + 1),
    );
    const survives = crash === "kill" && truncating === undefined ? written : model.durable;
    fixture.node[crash]();
    fixture.node.start();
    if (fixture.node.disk.files.find(fixture.directory) === undefined) {
      expect(survives).toBe(0);
      return;
    }
    await fixture.reopen({ recoveryPoint: model.durable });
    const holes = await fixture.salvage();
    // A power loss may store writes out of order. The repair then truncates the log at the first hole.
    if (holes !== undefined) {
      expect(crash).toBe("powerLoss");
      await fixture.settle(fixture.log.truncateTo(holes[0]?.[0] ?? OPEN_END));
      await fixture.repair({ kind: "end" });
    }
    const stored = await storedBatches(fixture.log, fixture);
    const appended = Buffer.concat(model.batches.map((batch) => batch.bytes));
    expect(stored.equals(appended.subarray(0, stored.length))).toBe(true);
    const kept = offsetsIn(stored);
    expect(kept.length).toBeGreaterThanOrEqual(model.batches.filter((batch) => batch.last < survives).length);
    model.batches = model.batches.slice(0, kept.length);
    model.durable = fixture.log.recoveryPoint;
    // The recovered state must match what a fresh log derives from the same bytes.
    const reread = await observableState(fixture);
    await fixture.settle(fixture.log.close());
    const copy = new LogFixture({ segmentBytes: 1e8 });
    if (stored.length > 0) expect(copy.log.appendAsFollower(stored, () => undefined).kind).toBe("appended");
    const { end: copyEnd, ...expected } = (await observableState(copy)) as { end: number };
    const { end, ...found } = reread as { end: number };
    expect(end >= copyEnd).toBe(true);
    if (end === copyEnd) expect(found).toEqual(expected);
    await fixture.reopen({ clean: true, recoveryPoint: end });
    expect(await observableState(fixture)).toEqual(reread);
  }
}

describe("crashes", () => {
  const seeds = Array.from({ length: shortOrFull(8, 50) }, (_, at) => SEED_OFFSET + at);

  test("records below the recovery point survive a kill, a recovery and then a power loss", async () => {
    for (const seed of seeds) {
      const fixture = new LogFixture({}, { seed });
      for (const path of ["/", fixture.logDirectory]) await fixture.settle(fixture.node.host.disk.syncDirectory(path));
      fixture.append({ bytes: 300 });
      // The kill may land during the background I/O that the first record triggers.
      await fixture.run((seed - SEED_OFFSET) / 2);
      fixture.node.kill();
      fixture.node.start();
      await fixture.reopen({});
      const { recoveryPoint } = fixture.log;
      fixture.node.powerLoss();
      fixture.node.start();
      await fixture.reopen({ recoveryPoint });
      expect([seed, fixture.log.endOffset]).toEqual([seed, recoveryPoint]);
    }
  });

  test("a cleanly closed empty log accepts records after a power loss, preallocated or not", async () => {
    for (const preallocate of [false, true]) {
      for (const seed of seeds) {
        const fixture = new LogFixture({ preallocate, segmentBytes: 1000 }, { seed });
        for (const path of ["/", fixture.logDirectory])
          await fixture.settle(fixture.node.host.disk.syncDirectory(path));
        await fixture.settle(fixture.log.close());
        fixture.node.powerLoss();
        fixture.node.start();
        fixture.node.host.disk.makeDirectorySync(fixture.directory);
        await fixture.reopen({ clean: true });
        expect([seed, fixture.append({ bytes: 300 })]).toEqual([seed, 0]);
      }
    }
  });

  test("a power loss just after the first roll may lose the log's end, but never its start", async () => {
    for (const seed of seeds) {
      const fixture = new LogFixture({ segmentBytes: 1000 }, { seed });
      for (const path of ["/", fixture.logDirectory]) await fixture.settle(fixture.node.host.disk.syncDirectory(path));
      while (fixture.log.segments.length < 2) fixture.append({ bytes: 300 });
      fixture.node.powerLoss();
      fixture.node.start();
      await fixture.reopen({});
      expect([seed, fixture.log.startOffset]).toEqual([seed, 0]);
    }
  });

  test("after a kill, the log is a prefix of the appends and has every batch reported as written", async () => {
    for (const seed of seeds)
      await runCrashCycles(seed, "kill").catch((error: unknown) =>
        Promise.reject(new Error(`seed ${seed}`, { cause: error })),
      );
  });

  test("after a power loss, the log is a prefix of the appends and has every batch below its recovery point", async () => {
    for (const seed of seeds)
      await runCrashCycles(seed, "powerLoss").catch((error: unknown) =>
        Promise.reject(new Error(`seed ${seed}`, { cause: error })),
      );
  });
});

describe("records that a crash brings back after DeleteRecords", () => {
  async function crashed(startOffset: number, config: Partial<LogConfig> = {}): Promise<LogFixture> {
    const fixture = new LogFixture(config);
    for (const leaderEpoch of [1, 2, 2, 2]) fixture.append({ leaderEpoch, bytes: 200 });
    await fixture.settle(fixture.log.flush());
    fixture.log.assignEpoch(3, 4);
    fixture.log.setHighWatermark(4);
    expect(fixture.log.advanceStartOffset(startOffset)).toBeUndefined();
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: false, recoveryPoint: 4, startOffset: 0 });
    return fixture;
  }

  test.each([300, 100_000])("end with their own epoch (segments of %i bytes)", async (segmentBytes) => {
    const { log } = await crashed(4, { segmentBytes });
    expect([log.startOffset, log.endOffset, log.latestEpoch]).toEqual([0, 4, 2]);
  });

  test.each([
    [1, 1],
    [3, 2],
  ])("keep an epoch if the rest of the log is truncated (deleted below %i)", async (startOffset, epoch) => {
    const fixture = await crashed(startOffset);
    await fixture.settle(fixture.log.truncateTo(startOffset));
    expect(fixture.log.latestEpoch).toBe(epoch);
  });
});
