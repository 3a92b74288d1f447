import { describe, expect, test } from "vitest";
import { errorCode } from "../../../lib/error.ts";
import type { LogConfig } from "../log-config.ts";
import { LogFixture, offsetsIn, testBatch, type TestBatch } from "../testing.ts";

function setUp(config: Partial<LogConfig> = {}) {
  const fixture = new LogFixture(config);
  const state = { writes: 0, error: undefined as string | undefined };
  fixture.node.disk.inject = ({ operation, path }) => {
    if (operation !== "write" || !path.includes(".log")) return undefined;
    state.writes++;
    return state.error;
  };
  /** For each completed append, its error's code, or the batches that the files had by then. */
  const done: (string | number)[] = [];
  const stored = () =>
    [...fixture.files().keys()]
      .filter((name) => name.endsWith(".log"))
      .flatMap((name) => offsetsIn(fixture.content(name)).map(([first]) => first));
  const append = (batch: TestBatch = {}, gathers = true) =>
    fixture.log.appendAsLeader(testBatch(batch), { leaderEpoch: 0, origin: "client", gathers }, (error) =>
      done.push(errorCode(error) ?? stored().length),
    );
  return { fixture, state, done, stored, append };
}

describe("small appends of one turn", () => {
  test("share one write, and complete only after it", async () => {
    const { fixture, state, done, append } = setUp();
    for (let count = 0; count < 3; count++) append();
    expect([done, fixture.log.writtenOffset, fixture.log.endOffset]).toEqual([[], 0, 3]);
    await fixture.run(1);
    expect([done, state.writes, fixture.log.writtenOffset, fixture.log.queuedBytes]).toEqual([[3, 3, 3], 1, 3, 0]);
  });

  test.each([
    ["does not wait", {}, false, [1, 2]],
    ["is larger", { bytes: 10_000 }, true, [1, 2]],
    ["is written asynchronously", { bytes: 100_000 }, true, [1]],
  ])("are written before an append that %s", async (_, batch, gathers, atOnce) => {
    const { fixture, done, stored, append } = setUp();
    append();
    append(batch, gathers);
    expect(done).toEqual(atOnce);
    append();
    await fixture.run(100);
    expect([done.length, stored()]).toEqual([3, [0, 1, 2]]);
  });

  test("never make a synchronous write of more than 64 KiB", async () => {
    const { fixture, state, stored, append } = setUp();
    for (let count = 0; count < 100; count++) append({ bytes: 1000 });
    await fixture.run(100);
    expect([stored().length, state.writes <= 3, state.writes >= 2]).toEqual([100, true, true]);
  });

  test("are written before the next segment gets its name", async () => {
    const { fixture, stored, append } = setUp({ segmentBytes: 200 });
    for (let count = 0; count < 7; count++) {
      append();
      expect(stored()).toEqual(stored().map((_, index) => index));
    }
    await fixture.run(100);
    expect([stored(), fixture.log.segments.length]).toEqual([[0, 1, 2, 3, 4, 5, 6], 4]);
  });

  test("complete before a duplicate of one of them", () => {
    const { done, append } = setUp();
    const batch = { producerId: 5, producerEpoch: 0, baseSequence: 0 };
    append(batch);
    expect(append(batch)).toMatchObject({ duplicate: true });
    expect(done).toEqual([1, 1]);
  });

  test.each(["flush", "close"] as const)("are made durable by a %s in the same turn", async (operation) => {
    const { fixture, stored, append } = setUp();
    await fixture.settle(fixture.node.host.disk.syncDirectory("/"));
    append();
    append();
    await fixture.settle(fixture.log[operation]());
    fixture.node.powerLoss();
    expect(stored()).toEqual([0, 1]);
  });

  test("do not reach the file after a truncation in the same turn", async () => {
    const { fixture, stored, append } = setUp();
    append();
    append();
    await fixture.settle(fixture.log.truncateTo(1));
    await fixture.run(100);
    expect([stored(), fixture.log.writtenOffset]).toEqual([[0], 1]);
  });

  test("all fail if their write does", async () => {
    const { fixture, state, done, append } = setUp();
    state.error = "EIO";
    append();
    append();
    await fixture.run(100);
    expect([done, fixture.log.writtenOffset, fixture.context.ioErrors.length]).toEqual([["EIO", "EIO"], 0, 1]);
  });
});

test("an append is asynchronous if the file's last page may have left the cache", async () => {
  const { fixture, done, append } = setUp();
  const isSynchronous = async () => {
    const before = done.length;
    append({}, false);
    const hasCompleted = done.length > before;
    await fixture.run(1000);
    expect(done).toHaveLength(before + 1);
    return hasCompleted;
  };
  expect([await isSynchronous(), await isSynchronous()]).toEqual([true, true]);
  await fixture.run(5000);
  expect([await isSynchronous(), await isSynchronous()]).toEqual([false, true]);
  await fixture.settle(fixture.log.close());
  await fixture.reopen({ clean: true, recoveryPoint: 4 });
  expect([await isSynchronous(), await isSynchronous()]).toEqual([false, true]);
});

test("a busy event loop does not keep the appends after an idle time asynchronous", async () => {
  const { fixture, done, append } = setUp();
  append({}, false);
  await fixture.run(6000);
  append({}, false);
  await fixture.run(0);
  expect(done).toHaveLength(1);
  fixture.node.pause();
  await fixture.run(50);
  fixture.node.resume();
  await fixture.run(100);
  append({}, false);
  expect(done).toHaveLength(3);
});
