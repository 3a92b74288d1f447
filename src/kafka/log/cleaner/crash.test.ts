// @tier gate
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { CleanerFixture, type Stored } from "./testing.ts";
import { SEED_OFFSET } from "../../../../test/support/harness/seed.ts";

/** File names that exist only during a segment swap. */
const SWAP_FILE = /\.(cleaned|swap)$/;

interface Filled {
  readonly fixture: CleanerFixture;
  readonly written: readonly Stored[];
  readonly fold: Map<string, string>;
  readonly producers: unknown;
  /** Disk operations before the pass. */
  readonly callsBefore: number;
}

/** Five inactive segments and the active one, with overwritten keys, tombstones and aborted transactions. */
async function filled(seed = 1): Promise<Filled> {
  const fixture = new CleanerFixture(
    { segmentBytes: 900, deleteRetentionMs: 0 },
    { seed, cleanerConfig: { ioBufferBytes: 1024 * 1024 } },
  );
  for (const path of ["/", fixture.logDirectory, fixture.directory])
    await fixture.settle(fixture.node.host.disk.syncDirectory(path));
  // Create a clean section, so that tombstones can be removed.
  fixture.put(["gone=1", "k0=old", "k1=old"]);
  await fixture.roll();
  expect(await fixture.clean()).toBe(true);
  await fixture.run(10);
  let sequence = 0;
  for (let index = 0; fixture.log.segments.length < 6; index++) {
    fixture.put([`k${index % 5}=${index}-${"x".repeat(40)}`, `k${(index + 1) % 7}=${index}`]);
    if (index % 4 === 1) {
      fixture.put([`k${index % 3}=aborted`, `t${index}=aborted`], {
        producerId: 7,
        producerEpoch: 0,
        baseSequence: sequence,
        transactional: true,
      });
      sequence += 2;
      fixture.appendBytes(
        buildEndTxnMarker(7, 0, { committed: false, coordinatorEpoch: 0, timestamp: 1 }),
        0,
        "coordinator",
      );
    }
    if (index % 6 === 2) fixture.put(["gone", `k${index % 5}`]);
  }
  await fixture.ready();
  // With this size, some of the five segments are merged and others are not.
  fixture.log.config = { ...fixture.log.config, segmentBytes: 1900 };
  return {
    fixture,
    written: await fixture.stored(),
    fold: await fixture.lastValues(),
    producers: producersOf(fixture),
    callsBefore: fixture.node.disk.calls,
  };
}

function producersOf(fixture: CleanerFixture): unknown {
  return [...fixture.log.producers.values()].map((entry) => [
    entry.producerId,
    entry.epoch,
    entry.batches.at(-1)?.lastSequence,
    entry.currentTxnFirstOffset,
  ]);
}

/** Checks that the log's logical content is unchanged after a crash during a pass and a restart. */
async function check({ fixture, written, fold, producers }: Filled, endOffset: number, why: string): Promise<void> {
  expect([why, await fixture.lastValues()]).toEqual([why, fold]);
  for (const [index, segment] of fixture.log.segments.entries()) {
    const overlap = await fixture.settle(
      segment.indexes.locate(fixture.log.segments[index + 1]?.baseOffset ?? Infinity),
    );
    expect([why, overlap]).toEqual([why, undefined]);
  }
  const stored = await fixture.stored();
  const known = new Map(written.map((one) => [one.offset, one]));
  for (const one of stored) expect([why, one]).toEqual([why, known.get(one.offset)]);
  expect([why, fixture.log.endOffset, producersOf(fixture)]).toEqual([why, endOffset, producers]);
  expect([why, [...fixture.files().keys()].filter((name) => SWAP_FILE.test(name))]).toEqual([why, []]);
}

describe("a pass over five segments", () => {
  test(
    "preserves the log's content across a restart, whichever disk operation fails",
    { timeout: 180_000 },
    async () => {
      const failures = new Map<string, number>();
      for (let n = 1; ; n++) {
        const state = await filled();
        const { fixture } = state;
        let failed: string | undefined;
        const end = fixture.log.endOffset;
        fixture.node.disk.inject = (call) => {
          if (call.index !== state.callsBefore + n) return undefined;
          failed = call.operation;
          return "EIO";
        };
        const cleaned = await fixture.clean();
        fixture.node.disk.inject = undefined;
        if (failed === undefined) {
          expect([n > 40, cleaned]).toEqual([true, true]);
          await fixture.run(2000);
          await fixture.settle(fixture.log.close());
          expect(fixture.node.resources.files).toEqual([]);
          break;
        }
        failures.set(failed, (failures.get(failed) ?? 0) + 1);
        const why = `${failed} ${n}`;
        // Every failure except that of a stat must fail the log.
        if (failed !== "stat")
          expect([why, fixture.context.ioErrors.length, fixture.log.isOpen]).toEqual([why, 1, false]);
        await fixture.settle(fixture.log.isOpen ? fixture.log.close() : fixture.log.abandon());
        fixture.node.kill();
        fixture.node.start();
        await fixture.reopen({ clean: false, recoveryPoint: end, highWatermark: end });
        await check(state, end, why);
      }
      expect([...failures.keys()]).toEqual(
        expect.arrayContaining([
          "open",
          "read",
          "write",
          "sync",
          "rename",
          "syncDirectory",
          "setModifiedTime",
          "truncate",
        ]),
      );
    },
  );

  for (const crash of shortOrFull(["powerLoss"], ["kill", "powerLoss"])) {
    test(
      `survives a ${crash} before any disk operation: values, end offset and producers are unchanged, and later passes work`,
      { timeout: 180_000 },
      async () => {
        let completed = 0;
        const crashedIn = new Set<string>();
        for (let n = 1; ; n++) {
          const state = await filled(n);
          const { fixture } = state;
          const end = fixture.log.endOffset;
          let triggered: string | undefined;
          let settled = false;
          fixture.node.disk.inject = (call) => {
            if (call.index !== state.callsBefore + n) return undefined;
            triggered = call.operation;
            fixture.node[crash]();
            return "ESHUTDOWN";
          };
          const pass = fixture.cleaner.cleanOnce().then(() => (settled = true));
          await fixture.world.run({ until: () => settled || triggered !== undefined, withinMs: 60_000 });
          fixture.node.disk.inject = undefined;
          if (triggered === undefined) {
            await pass;
            expect(n).toBeGreaterThan(40);
            break;
          }
          crashedIn.add(triggered);
          fixture.node.start();
          const cleanerOffset = fixture.firstDirty;
          await fixture.reopen({ clean: false, recoveryPoint: end, highWatermark: end, cleanerOffset });
          const certain = fixture.log.sideFiles.suspects.filter((gap) => !gap.mayBeCompacted);
          expect([crash, n, fixture.log.damage, certain]).toEqual([crash, n, undefined, []]);
          if (fixture.node.log.lines().some((line) => line.includes("Completing interrupted segment swap")))
            completed++;
          await check(state, end, `${crash} ${n}`);
          fixture.cleaner = fixture.newCleaner();
          fixture.log.setHighWatermark(end);
          expect(await fixture.clean()).toBe(true);
          await check(state, end, `${crash} ${n}, cleaned again`);
        }
        expect(completed).toBeGreaterThan(2);
        expect([...crashedIn]).toEqual(
          expect.arrayContaining([
            "open",
            "read",
            "write",
            "sync",
            "rename",
            "syncDirectory",
            "setModifiedTime",
            "truncate",
            "stat",
          ]),
        );
      },
    );
  }

  test(
    "never brings back a replaced segment after a power loss before any directory sync",
    { timeout: 180_000 },
    async () => {
      for (let seed = 1000; seed < shortOrFull(1001, 1006); seed++) {
        for (let n = 1; ; n++) {
          const state = await filled(SEED_OFFSET + seed * 16 + n);
          const { fixture } = state;
          const end = fixture.log.endOffset;
          let syncs = 0;
          let triggered = false;
          let settled = false;
          fixture.node.disk.inject = (call) => {
            if (call.operation !== "syncDirectory" || ++syncs !== n) return undefined;
            triggered = true;
            fixture.node.powerLoss();
            return "ESHUTDOWN";
          };
          void fixture.cleaner.cleanOnce().then(() => (settled = true));
          await fixture.world.run({ until: () => settled || triggered, withinMs: 60_000 });
          fixture.node.disk.inject = undefined;
          if (!triggered) break;
          fixture.node.start();
          await fixture.reopen({ clean: false, recoveryPoint: end, highWatermark: end });
          await check(state, end, `seed ${seed}, sync ${n}`);
        }
      }
    },
  );
});
