// @tier gate
import { expect, test } from "vitest";
import { SEED_OFFSET } from "../../../../test/support/harness/seed.ts";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { Prng } from "../../../lib/prng.ts";
import { Codec, setBatchOffsetAndEpoch } from "../../records/batch.ts";
import { buildBatch, type RecordToWrite } from "../../records/build.ts";
import { compress } from "../../records/compression.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { legacyMessage } from "../../records/legacy.ts";
import { LogFixture } from "../testing.ts";
import { CleanerFixture, lastValuesOf, packed, storedRecords, type Stored } from "./testing.ts";

const SEEDS = Array.from({ length: shortOrFull(5, 40) }, (_, seed) => seed);
const STEPS = 90;
const TRANSACTIONAL = [1, 2];
const IDEMPOTENT = 3;

/**
 * A log that is compacted, killed and loses power, compared with a reference log that is never compacted. It is flushed
 * before each power loss, because recovery cannot tell records lost between segments from compacted ones.
 */
class History {
  readonly prng: Prng;
  readonly fixture: CleanerFixture;
  readonly all = new LogFixture({ segmentBytes: 1e8, cleanupPolicy: ["compact"] }, { tailBytesMax: 1e8 });
  #records = 0;
  /** The tail cache returns batches as they were appended, without compaction. */
  readonly #tailBytesMax: number;
  readonly seen = new Set<string>();

  constructor(seed: number) {
    this.prng = new Prng(SEED_OFFSET + seed).fork("plan");
    const { prng } = this;
    this.#tailBytesMax = prng.pick([0, 0, 3000]);
    this.fixture = new CleanerFixture(
      {
        segmentBytes: prng.between(600, 4000),
        indexIntervalBytes: prng.pick([0, 200, 4096]),
        deleteRetentionMs: prng.pick([0, 0, 30]),
        preallocate: prng.chance(1, 4),
        fileDeleteDelayMs: prng.pick([0, 50]),
      },
      {
        seed,
        cleanerConfig: {
          ioBufferBytes: prng.pick([0, 4096, 65_536]),
          dedupeBufferBytes: prng.pick([24 * 24, 24 * 60, 65_536]),
        },
        tailBytesMax: this.#tailBytesMax,
        cacheBytesMax: prng.pick([0, 100_000]),
      },
    );
  }

  async live(): Promise<void> {
    const { fixture, prng } = this;
    for (const path of ["/", fixture.logDirectory, fixture.directory])
      await fixture.settle(fixture.node.host.disk.syncDirectory(path));
    for (let step = 0; step < STEPS; step++) {
      const draw = prng.below(20);
      if (draw < 13) this.#append();
      else if (draw < 15) await fixture.ready();
      else if (draw < 16) await fixture.run(prng.below(40));
      else if (draw < 18) await this.#pass(prng.chance(1, 2) ? prng.pick(["kill", "powerLoss"]) : undefined);
      else if (draw < 19 && prng.chance(1, 3)) await this.#crash(prng.pick(["kill", "powerLoss"]));
    }
    // End all open transactions and compact everything.
    for (const producerId of TRANSACTIONAL) this.#endTxn(producerId);
    for (let count = fixture.log.segments.length; fixture.log.segments.length === count;) this.#append();
    for (const producerId of TRANSACTIONAL) this.#endTxn(producerId);
    await fixture.ready();
    while (await fixture.clean()) await this.#check("passes at the end");
    await fixture.run(200);
    await fixture.settle(fixture.log.close());
    expect(fixture.node.resources.files).toEqual([]);
    await fixture.reopen({ clean: true });
    await this.#check("a clean shutdown");
  }

  #append(): void {
    const { prng, fixture } = this;
    const draw = prng.below(10);
    if (draw === 0) {
      this.#endTxn(prng.pick(TRANSACTIONAL));
      return;
    }
    const base = fixture.log.endOffset + (prng.chance(1, 10) ? prng.between(1, 5) : 0);
    this.#take(
      draw < 3
        ? this.#legacy(base)
        : this.#batch(base, draw < 5 ? prng.pick(TRANSACTIONAL) : draw < 6 ? IDEMPOTENT : -1),
    );
  }

  #take(bytes: Buffer): void {
    for (const one of [this.fixture, this.all]) {
      const result = one.log.appendAsFollower(Buffer.from(bytes), () => undefined);
      if (result.kind !== "appended") throw new Error(JSON.stringify(result));
    }
  }

  #drawn(): RecordToWrite[] {
    const { prng } = this;
    return Array.from({ length: prng.between(1, 5) }, () => ({
      key: prng.chance(1, 20) ? null : Buffer.from(`k${prng.below(12)}`),
      value: prng.chance(1, 5) ? null : Buffer.from(`${this.#records++}-${"v".repeat(prng.below(80))}`),
      timestamp: prng.between(1000, 2000),
    }));
  }

  #batch(baseOffset: number, producerId: number): Buffer {
    const records = this.#drawn();
    const codec = this.prng.pick([Codec.none, Codec.none, Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd]);
    this.seen.add(`v2/${codec}`);
    const last = this.fixture.log.producers.get(producerId)?.batches.at(-1)?.lastSequence ?? -1;
    const producer =
      producerId < 0
        ? {}
        : { producerId, producerEpoch: 0, baseSequence: last + 1, transactional: producerId !== IDEMPOTENT };
    const timestampType = this.prng.chance(1, 5) ? "LogAppendTime" : "CreateTime";
    return packed(buildBatch(records, { baseOffset, timestampType, ...producer }), codec);
  }

  #legacy(base: number): Buffer {
    const magic = this.prng.chance(1, 2) ? 0 : 1;
    const codec = this.prng.pick([Codec.none, Codec.gzip, Codec.snappy, Codec.lz4]);
    const records = this.#drawn();
    this.seen.add(`v${magic}/${codec}`);
    const relative = codec !== Codec.none && magic === 1;
    const inner = records.map(({ key, value, timestamp }, index) =>
      legacyMessage({
        magic,
        offset: relative ? index : base + index,
        codec: 0,
        timestamp,
        appendTime: false,
        key,
        value,
      }),
    );
    if (codec === Codec.none) return Buffer.concat(inner);
    const timestamp = Math.max(...records.map((record) => Number(record.timestamp)));
    return legacyMessage({
      magic,
      offset: base + records.length - 1,
      codec,
      timestamp,
      appendTime: magic === 1 && this.prng.chance(1, 4),
      key: null,
      value: compress(codec, Buffer.concat(inner), magic),
    });
  }

  #endTxn(producerId: number): void {
    if ((this.fixture.log.producers.get(producerId)?.currentTxnFirstOffset ?? -1) < 0) return;
    const marker = buildEndTxnMarker(producerId, 0, {
      committed: this.prng.chance(1, 2),
      coordinatorEpoch: 0,
      timestamp: 1000,
    });
    setBatchOffsetAndEpoch(marker, 0, this.fixture.log.endOffset, 0);
    this.#take(marker);
  }

  /** Runs one pass, either to completion or until a crash. */
  async #pass(crash: "kill" | "powerLoss" | undefined): Promise<void> {
    const { fixture } = this;
    if (crash === undefined) {
      if (await fixture.clean()) this.seen.add("cleaned");
      await this.#check("a pass");
      return;
    }
    await this.#secureAppends(crash);
    const crashAt = fixture.node.disk.calls + this.prng.between(1, 150);
    let settled = false;
    const { recoveryPoint } = fixture.log;
    let triggered = false;
    fixture.node.disk.inject = (call) => {
      if (call.index !== crashAt) return undefined;
      triggered = true;
      fixture.node[crash]();
      return "ESHUTDOWN";
    };
    void fixture.cleaner.cleanOnce().then(() => (settled = true));
    await fixture.world.run({ until: () => settled || triggered, withinMs: 60_000 });
    fixture.node.disk.inject = undefined;
    if (triggered) await this.#restart(crash, recoveryPoint);
    else await this.#check("a pass that did not crash");
  }

  async #crash(crash: "kill" | "powerLoss"): Promise<void> {
    await this.#secureAppends(crash);
    const { recoveryPoint } = this.fixture.log;
    this.fixture.node[crash]();
    await this.#restart(crash, recoveryPoint);
  }

  /** The reference log has every append, and even a kill loses those that are still queued. */
  async #secureAppends(crash: "kill" | "powerLoss"): Promise<void> {
    const { log, world } = this.fixture;
    if (crash === "powerLoss") await this.fixture.settle(log.flush());
    else await world.run({ until: () => log.writtenOffset === log.endOffset, withinMs: 60_000 });
  }

  async #restart(crash: string, recoveryPoint: number): Promise<void> {
    const { fixture } = this;
    this.seen.add(crash);
    fixture.node.start();
    await fixture.reopen({ clean: false, recoveryPoint });
    fixture.cleaner = fixture.newCleaner();
    if (fixture.node.log.lines().some((line) => line.includes("Completing interrupted segment swap")))
      this.seen.add("completed");
    await this.#check(crash);
  }

  async #check(after: string): Promise<void> {
    const { fixture, all } = this;
    const stored = await this.#stored(fixture);
    const written = await this.#stored(all);
    expect([after, [...lastValuesOf(stored)]]).toEqual([after, [...lastValuesOf(written)]]);
    const known = new Map(written.map((one) => [one.offset, one]));
    expect([after, stored.filter((one) => !same(one, known.get(one.offset)))]).toEqual([after, []]);
    const clean = stored.filter((one) => one.offset < (fixture.firstDirty ?? 0)).map((one) => one.key);
    if (this.#tailBytesMax === 0) expect([after, clean.length]).toEqual([after, new Set(clean).size]);
    expect([after, fixture.log.endOffset, fixture.log.startOffset]).toEqual([after, all.log.endOffset, 0]);
    expect([after, producersOf(fixture)]).toEqual([after, producersOf(all)]);
  }

  async #stored(fixture: LogFixture): Promise<Stored[]> {
    const chunks: Buffer[] = [];
    for (let offset = 0; offset < fixture.log.endOffset;) {
      const read = await fixture.settle(
        fixture.log.read({ offset, maxBytes: 1e8, maxOffset: fixture.log.endOffset, minOneMessage: true }),
      );
      if (read.kind === "refused") throw new Error(read.message);
      if (read.bytes === 0) break;
      chunks.push(...read.chunks);
      offset = read.nextOffset;
    }
    return fixture.settle(storedRecords(Buffer.concat(chunks), fixture.log));
  }
}

function same(one: Stored, other: Stored | undefined): boolean {
  return other !== undefined && one.timestamp === other.timestamp && one.key === other.key && one.value === other.value;
}

function producersOf({ log }: LogFixture): unknown {
  return [...log.producers.values()]
    .map((entry) => [entry.producerId, entry.epoch, entry.batches.at(-1)?.lastSequence, entry.currentTxnFirstOffset])
    .toSorted((a, b) => Number(a[0]) - Number(b[0]));
}

test(
  "random compactions and crashes preserve values, offsets and producers, and leave unique keys in the clean section",
  { timeout: 300_000 },
  async () => {
    const seen = new Set<string>();
    for (const seed of SEEDS) {
      const history = new History(seed);
      await history
        .live()
        .catch((error: unknown) =>
          Promise.reject(
            new Error(`seed ${seed}: ${error instanceof Error ? error.message : String(error)}`, { cause: error }),
          ),
        );
      for (const one of history.seen) seen.add(one);
    }
    const formats = [
      "v0/0",
      "v0/1",
      "v0/2",
      "v0/3",
      "v1/0",
      "v1/1",
      "v1/2",
      "v1/3",
      "v2/0",
      "v2/1",
      "v2/2",
      "v2/3",
      "v2/4",
    ];
    expect([...seen]).toEqual(expect.arrayContaining([...formats, "cleaned", "kill", "powerLoss", "completed"]));
  },
);
