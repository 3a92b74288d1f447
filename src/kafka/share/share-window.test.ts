// @tier gate
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { AcknowledgeType } from "../protocol/messages/share-fetch.ts";
import { STATE_BATCHES_MAX } from "../protocol/share-state.ts";
import { acknowledgementProblem } from "./acknowledgements.ts";
import type { LogPiece } from "./selection.ts";
import { ShareWindow } from "./share-window.ts";

const { accept, release, reject, renew } = AcknowledgeType;
const RULES = { deliveryLimit: 5, lockDurationMs: 1000, mayRenew: true, recordLocksMax: 100 };

const empty = (startOffset = 0) =>
  new ShareWindow({ startOffset, stateBatches: [], redeliveries: 0, dropped: 0, deadLetters: 0 }, Infinity);
const batch = (firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]) => ({
  firstOffset,
  lastOffset,
  acknowledgeTypes,
});

/** Batches of these sizes. A negative size is a gap. */
function logOf(...sizes: number[]): LogPiece[] {
  let to = 0;
  return sizes.map((size) => ({ from: to, to: (to += Math.abs(size)), hasRecords: size > 0 }));
}

/** Returns the ranges as "first-last#count". */
function take(
  window: ShareWindow,
  log: LogPiece[],
  { memberId = "a", recordsMax = 500, finishesBatch = true } = {},
): string {
  const acquired = window.acquire(log, { memberId, recordsMax, finishesBatch }, RULES, 0);
  return acquired.map((one) => `${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`).join(" ");
}

test("one acquire mode finishes the batch, and the other keeps to the limit", () => {
  const [window, log] = [empty(), logOf(4, 4, 4, 4)];
  expect(take(window, log, { recordsMax: 5 })).toBe("0-7#1");
  expect(take(window, log, { recordsMax: 5, finishesBatch: false })).toBe("8-12#1");
  expect(take(window, log)).toBe("13-15#1");
});

test("one unfinished record stops the window, and its redelivery does not widen it", () => {
  const [window, log] = [empty(), logOf(60, 60, 60)];
  expect(take(window, log)).toBe("0-119#1");
  window.acknowledge("a", [batch(0, 0, release), batch(1, 119, accept)], RULES, 0);
  expect(take(window, log)).toBe("0-0#2");
  expect(window.nextAvailable(0, RULES)).toBe(Infinity);
  window.acknowledge("a", [batch(0, 0, reject)], RULES, 0);
  expect(take(window, log)).toBe("120-179#1");
});

test("records that keep failing come in smaller portions, and the last attempt comes alone", () => {
  const [window, log] = [empty(), logOf(4)];
  const deliveries = [];
  while (window.startOffset < 4) {
    deliveries.push(take(window, log));
    window.releaseAll("a", RULES);
  }
  expect(deliveries.join(", ")).toBe("0-3#1, 0-3#2, 0-3#3, 0-1#4, 0-0#5, 1-1#5, 2-3#4, 2-2#5, 3-3#5");
  expect(window.snapshot()).toEqual({ startOffset: 4, stateBatches: [], redeliveries: 16, dropped: 4, deadLetters: 0 });
});

test("only a renewed lock outlasts its first duration", () => {
  const [window, log] = [empty(), logOf(3)];
  take(window, log);
  expect(window.acknowledge("a", [batch(1, 1, renew)], { ...RULES, mayRenew: false }, 900)?.error).toBe(
    ErrorCode.INVALID_RECORD_STATE,
  );
  window.acknowledge("a", [batch(1, 1, renew)], RULES, 900);
  window.expireLocks(1000, RULES);
  expect(window.nextExpiryMs).toBe(1900);
  expect(take(window, log, { memberId: "b" })).toBe("0-0#2 2-2#2");
});

test.each([
  ["another member's record", batch(2, 4, accept), ErrorCode.INVALID_RECORD_STATE],
  ["a record that was never delivered", batch(2, 2 ** 63, accept), ErrorCode.INVALID_REQUEST],
])("acknowledging %s changes nothing", (_, bad, error) => {
  const [window, log] = [empty(), logOf(4, 4)];
  take(window, log, { recordsMax: 1 });
  take(window, log, { memberId: "b" });
  expect(window.acknowledge("a", [batch(0, 1, accept), bad], RULES, 0)?.error).toBe(error);
  expect(window.snapshot()).toEqual(empty().snapshot());
});

test.each([
  [[batch(3, 2, accept)], "ends before it begins"],
  [[batch(-1, 2, accept)], "must begin after offset -1"],
  [[batch(0, 2, accept), batch(2, 3, accept)], "must begin after offset 2"],
  [[batch(0, 2)], "has 0 types"],
  [[batch(0, 2, accept, accept)], "has 2 types"],
  [[batch(0, 1, accept, 5)], "unknown type 5"],
  [[batch(0, 0, renew)], "IsRenewAck"],
])("malformed acknowledgements are named: %j", (batches, text) => {
  expect(acknowledgementProblem(batches, false)).toContain(text);
});

test("a gap of any size is skipped, and so are released records that compaction has removed", () => {
  const window = empty();
  expect(take(window, logOf(4, -1e12, 2))).toBe("0-3#1");
  window.releaseAll("a", RULES);
  expect(take(window, logOf(-4, -1e12, 2))).toBe("");
  expect(take(window, logOf(-4, -1e12, 2))).toBe("1000000000004-1000000000005#1");
});

test("a new leader delivers the holes of the stored state, and the records that have replaced truncated ones", () => {
  const [window, log] = [empty(), logOf(10)];
  take(window, log);
  window.acknowledge("a", [batch(0, 1, accept), batch(3, 4, release, accept), batch(6, 9, accept)], RULES, 0);
  expect(take(new ShareWindow(window.snapshot(), 10), log)).toBe("2-2#1 3-3#2 5-5#1");
  expect(take(new ShareWindow(window.snapshot(), 8), log)).toBe("2-2#1 3-3#2 5-5#1 8-9#1");
  expect(take(new ShareWindow(window.snapshot(), 1), log)).toBe("1-9#1");
});

test("the state of the largest batch can be stored, however it is acknowledged", () => {
  const window = empty();
  expect(take(window, logOf(500_000))).toBe("0-19998#1");
  const acknowledgeTypes = Array.from({ length: 19_999 }, (_, at) => (at % 2 === 0 ? release : accept));
  window.acknowledge("a", [{ firstOffset: 0, lastOffset: 19_998, acknowledgeTypes }], RULES, 0);
  expect(window.snapshot().stateBatches).toHaveLength(STATE_BATCHES_MAX - 1);
});

test("scattered acknowledgements fit the memory that the delivery has counted, and come back in parts", () => {
  const [window, log] = [empty(), logOf(3000)];
  take(window, log);
  const { bytes } = window;
  const types = Array.from({ length: 3000 }, (_, at) => [release, accept][at % 2]);
  window.acknowledge("a", [batch(0, 2999, ...types)], RULES, 0);
  expect(window.bytes).toBeLessThan(bytes);
  const loaded = new ShareWindow(window.snapshot(), 3000);
  const parts = [take(loaded, log), take(loaded, log)].map((ranges) => ranges.split(" "));
  expect(parts.map(({ length }) => length)).toEqual([1000, 500]);
  expect(parts.flat()).toEqual(Array.from({ length: 1500 }, (_, at) => `${2 * at}-${2 * at}#2`));
});

test("records that are renewed one by one share locks, which end a little late but never early", () => {
  const window = empty();
  take(window, logOf(900));
  for (let at = 0; at < 900; at++) window.acknowledge("a", [batch(at, at, renew)], RULES, at);
  expect(window.bytes).toBeLessThan(20_000);
  for (let at = 0; at < 900; at++) {
    window.expireLocks(RULES.lockDurationMs + at, RULES);
    const stillLocked = at + 1 - window.countAvailable({ from: 0, to: 900 }, RULES);
    expect(stillLocked).toBeGreaterThanOrEqual(0);
    expect(stillLocked).toBeLessThan(32);
  }
});

const steps = fc.record({
  kind: fc.constantFrom(
    "take",
    "take",
    "take",
    "answer",
    "answer",
    "answer",
    "close",
    "wait",
    "compact",
    "delete",
    "fail over",
  ),
  memberId: fc.constantFrom("a", "b"),
  number: fc.nat(30),
  types: fc.array(fc.constantFrom(accept, release, release, reject, renew), { minLength: 1, maxLength: 4 }),
});

test("the window agrees with a model of each record, and delivers all that are left", async () => {
  const rules = { ...RULES, recordLocksMax: 12, deliveryLimit: 4 };
  const sizes = fc.array(fc.integer({ min: 1, max: 7 }), { minLength: 5, maxLength: 15 });
  const property = fc.property(
    sizes,
    fc.array(steps, { minLength: 20, maxLength: 120, size: "max" }),
    (batchSizes, script) => {
      const log = logOf(...batchSizes).map((piece) => ({ ...piece }));
      const records = log.flatMap((piece) =>
        Array.from({ length: piece.to - piece.from }, () => ({
          piece,
          count: 0,
          holder: "",
          untilMs: 0,
          isDone: false,
        })),
      );
      let [window, nowMs] = [empty(), 0];
      const unlock = (record: (typeof records)[number], isDone = false) => {
        record.holder = "";
        record.isDone ||= isDone || record.count === rules.deliveryLimit;
      };
      const deliver = (memberId: string, recordsMax: number, finishesBatch: boolean) => {
        const { startOffset } = window;
        let total = 0;
        for (const range of window.acquire(log, { memberId, recordsMax, finishesBatch }, rules, nowMs)) {
          expect(range.lastOffset).toBeLessThan(startOffset + rules.recordLocksMax + 7);
          for (const record of records.slice(range.firstOffset, range.lastOffset + 1)) {
            expect([record.holder, record.isDone, record.piece.hasRecords, ++record.count]).toEqual([
              "",
              false,
              true,
              range.deliveryCount,
            ]);
            Object.assign(record, { holder: memberId, untilMs: nowMs + rules.lockDurationMs });
            total++;
          }
        }
        expect(total).toBeLessThanOrEqual(finishesBatch ? recordsMax + 6 : recordsMax);
      };
      const answer = (memberId: string, first: number, types: number[]) => {
        const named = types
          .map((type, at) => ({ type, record: records[first + at] }))
          .slice(Math.max(0, window.startOffset - first));
        const refusal = window.acknowledge(memberId, [batch(first, first + types.length - 1, ...types)], rules, nowMs);
        expect(refusal === undefined).toBe(named.every(({ record }) => record?.holder === memberId));
        for (const { type, record } of named) {
          if (refusal !== undefined || record === undefined) return;
          if (type === renew) record.untilMs = nowMs + rules.lockDurationMs;
          else unlock(record, type !== release);
        }
      };
      const wait = (ms: number) => {
        window.expireLocks((nowMs += ms), rules);
        for (const record of records) if (record.holder !== "" && record.untilMs <= nowMs) unlock(record);
      };
      for (const { kind, memberId, number, types } of script) {
        if (kind === "take") deliver(memberId, 1 + (number >> 2), number % 2 === 0);
        if (kind === "answer") answer(memberId, Math.max(0, window.startOffset - 1) + (number >> 2), types);
        if (kind === "wait") wait(number * 25);
        if (kind === "compact") Object.assign(log[number] ?? {}, { hasRecords: false });
        if (kind === "close") {
          window.releaseAll(memberId, rules);
          for (const record of records) if (record.holder === memberId) unlock(record);
        }
        if (kind === "delete") {
          window.dropBelow(number % 6);
          for (const record of records.slice(0, number % 6)) unlock(record, true);
        }
        if (kind === "fail over") {
          window = new ShareWindow(window.snapshot(), records.length);
          for (const record of records)
            if (record.holder !== "") Object.assign(record, { holder: "", count: record.count - 1 });
        }
      }
      for (let round = 0; round < 1000 && window.startOffset < records.length; round++) {
        deliver("a", 50, true);
        wait(rules.lockDurationMs);
      }
      expect(records.filter(({ isDone, piece }) => !isDone && piece.hasRecords)).toEqual([]);
      expect([window.startOffset, window.bytes]).toEqual([records.length, 0]);
    },
  );
  await fc.assert(property, { numRuns: shortOrFull(60, 3000) });
});
