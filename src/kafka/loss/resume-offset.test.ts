import { expect, test } from "vitest";
import { completeLoss } from "./complete-loss.ts";
import { withPendingLoss } from "./loss.ts";
import { estimateMargin, MARGIN_MAX, marginText, needsWitness, resumeOffset } from "./resume-offset.ts";

const MINUTE_MS = 60_000;
const NOW_MS = 1000 * MINUTE_MS;
const ago = (minutes) => NOW_MS - minutes * MINUTE_MS;
const perSecond = (records, more = {}) => [{ offsets: 5 * records, intervalMs: 5000, ...more }];
const marginOf = (witnesses, rates) => estimateMargin(witnesses, rates, NOW_MS).offsets;

test("a partition goes on at the highest end that any witness knows, plus the margin", () => {
  expect(resumeOffset([{ end: 10, timeMs: ago(1) }, { end: 70 }, { end: 30 }], 1000)).toBe(1070);
  expect(resumeOffset([], 0)).toBe(0);
});

test.each([
  ["at least a million", 1, 1, 1_000_000],
  ["four times the unwitnessed records, rounded up to a million", 10_000, 10, 24_000_000],
  ["a whole number of millions", 10_001, 10, 25_000_000],
  ["at most a billion", 10_000, 900, MARGIN_MAX],
])("the margin is %s", (_, rate, minutes, margin) => {
  expect(marginOf([{ end: 0, timeMs: ago(minutes) }], perSecond(rate))).toBe(margin);
});

test("the latest time counts, unless it lies in the future", () => {
  const witnesses = [ago(100), ago(10), ago(-5), undefined].map((timeMs) => ({ end: 0, timeMs }));
  expect(marginOf(witnesses, perSecond(10_000))).toBe(24_000_000);
});

test("a rate counts for at least its interval, and the one that allows the most wins", () => {
  const daily = { offsets: 3_000_000, intervalMs: 1440 * MINUTE_MS };
  expect(marginOf([{ end: 0, timeMs: ago(1) }], [...perSecond(100), daily])).toBe(12_000_000);
});

test.each([
  ["no time", [{ end: 5 }], perSecond(1)],
  ["no rate", [{ end: 5, timeMs: ago(1) }], []],
  ["only idle intervals", [{ end: 5, timeMs: ago(1) }], perSecond(0)],
  ["rates that begin after the last witness", [{ end: 5, timeMs: ago(2) }], perSecond(1, { sinceMs: ago(1) })],
])("with %s, the margin is the limit", (_, witnesses, rates) => {
  expect(estimateMargin(witnesses, rates, NOW_MS)).toEqual({ kind: "unbounded", offsets: MARGIN_MAX });
});

test("a plan says what the margin assumes, and whether the limit has cut it", () => {
  const textAfter = (minutes) =>
    marginText(estimateMargin([{ end: 0, timeMs: ago(minutes) }], perSecond(10_000), NOW_MS));
  expect(textAfter(10)).toMatch(/^The margin is 24,?000,?000 offsets\. .* 10,?000 records per second for 10 min/);
  expect(textAfter(900)).toMatch(/which is the limit.*larger --offset-gap/);
});

test.each([
  [499_999, undefined, false],
  [500_000, undefined, true],
  [9_000_000, { end: 1_000_000, timeMs: ago(59) }, false],
  [9_000_000, { end: 1_000_000, timeMs: ago(60) }, true],
  [1_400_000, { end: 1_000_000, timeMs: ago(600) }, false],
  [101_000_000, { end: 1_000_000, timeMs: ago(1) }, true],
])("at the end %i and with the witness %j, a leader stores a new one: %s", (end, witness, isDue) => {
  expect(needsWitness({ witness }, end, NOW_MS)).toBe(isDue);
});

const REPAIR = {
  cause: "repair",
  timeMs: ago(1),
  afterEpoch: 3,
  knownEnd: 0,
  margin: undefined,
  abortsTransactions: false,
  holes: [],
};
const HOLE = { ...REPAIR, margin: 0, holes: [{ from: 4, to: 6 }] };
const CONSENT = { ...REPAIR, cause: "recover", knownEnd: 500, margin: 2000, abortsTransactions: true };
const SURVIVOR = {
  witness: { end: 100, timeMs: ago(1) },
  recordsEnd: 100,
  epochs: [0, 3],
  takesGap: true,
  topicCreatedMs: ago(500),
  fastestRate: perSecond(10)[0],
};
const goOn = (losses, record = {}, survivor = {}) =>
  completeLoss(losses.reduce(withPendingLoss, record), { ...SURVIVOR, ...survivor }, NOW_MS);

test.each([
  ["a hole skips nothing", [HOLE], 100],
  ["a lost end gets a margin", [REPAIR], 1_000_100],
  ["a later hole does not take that margin back", [REPAIR, HOLE], 1_000_100],
  ["nor does an earlier one prevent it", [HOLE, REPAIR], 1_000_100],
  ["the operator's margin stays", [CONSENT, REPAIR], 2500],
  ["and replaces a leader's", [REPAIR, CONSENT], 2500],
])("of pending losses, %s", (_, losses, to) => {
  const { last, pending } = goOn(losses);
  expect([last.from, last.to, pending]).toEqual([100, to, undefined]);
});

test("a doubt about transactions survives a merge", () => {
  expect(goOn([CONSENT, HOLE]).last).toMatchObject({ cause: "recover", abortsTransactions: true, holes: HOLE.holes });
});

test("and a later loss, which may have taken the markers that ended it", () => {
  expect(goOn([REPAIR], goOn([CONSENT])).doubtedEnd).toBe(100);
});

test("an empty log goes on beyond its last loss, and beyond the end that its leader had stored", () => {
  const empty = { witness: { end: 0 }, recordsEnd: 0, epochs: [] };
  const first = goOn([REPAIR]);
  expect(goOn([REPAIR], first, empty).last.to).toBe(first.last.to + 1_000_000);
  expect(goOn([REPAIR], { witness: { end: 7e9, timeMs: ago(1) } }, empty).last.to).toBe(7e9 + 1_000_000);
});

test("a loss is dropped if another engine has led since", () => {
  expect(goOn([CONSENT], {}, { epochs: [0, 4] })).toEqual({});
});

test("a topic that takes no gap goes on at its end, but keeps the doubt", () => {
  expect(goOn([CONSENT], {}, { takesGap: false }).last).toMatchObject({ from: 100, to: 100, abortsTransactions: true });
});

test("a topic that 0.12.0 has restored still counts as restored after a loss", () => {
  const loss = { ...REPAIR, afterEpoch: 100_003 };
  expect(goOn([loss], {}, { epochs: [0, 100_000, 100_003] }).restoredEpoch).toBe(100_000);
});
