import { expect, test } from "vitest";
import { writtenWithin } from "../../admin/applications/end-history.ts";
import { EndHistory, waitedMs } from "./end-history.ts";

const STEP_MS = 5000;

/** Samples a log whose end at each time is `endAt`. */
function sampled(untilMs: number, endAt: (ms: number) => number) {
  const history = new EndHistory(endAt(0), 0);
  for (let ms = STEP_MS; ms <= untilMs; ms += STEP_MS)
    if (endAt(ms) > history.end) history.advance(endAt(ms), ms - STEP_MS, ms);
  return history.samples(endAt(untilMs + 1000), untilMs, untilMs + 1000);
}

test("keeps a few samples of a busy log, and never overstates an offset's age", () => {
  const dayMs = 86_400_000;
  const samples = sampled(dayMs, (ms) => ms);
  expect(samples.length).toBeLessThan(45);
  expect(samples[0]?.ageMs).toBeGreaterThan(30 * 60_000);
  for (let ageMs = 10_000; ageMs <= 30 * 60_000; ageMs += 7000) {
    const told = waitedMs(samples, dayMs + 1000 - ageMs);
    expect(told).toBeLessThanOrEqual(ageMs);
    expect(told).toBeGreaterThanOrEqual(Math.min(ageMs - STEP_MS, 0.79 * ageMs));
  }
  expect(writtenWithin(samples, 30_000)).toBe(30_000);
});

test("a burst after a long pause counts as recent, and only for as long as it is", () => {
  const endAt = (ms: number) => (ms < 600_000 ? 7 : 1007);
  expect(writtenWithin(sampled(595_000, endAt), 30_000)).toBe(0);
  expect(writtenWithin(sampled(610_000, endAt), 30_000)).toBe(1000);
  expect(writtenWithin(sampled(640_000, endAt), 30_000)).toBe(0);
  expect(waitedMs(sampled(640_000, endAt), 7)).toBe(41_000);
  expect(waitedMs(sampled(640_000, endAt), 6)).toBe(641_000);
  expect(waitedMs(sampled(640_000, endAt), 1007)).toBe(0);
});

test("counts the records that have come since the last sample", () => {
  const samples = sampled(600_000, (ms) => (ms <= 600_000 ? 0 : 50));
  expect(writtenWithin(samples, 10_000)).toBe(50);
  expect(waitedMs(samples, 0)).toBe(0);
});

test("an old record's timestamp counts only between the samples around it", () => {
  const samples = [500, 400, 300, 10, 5].map((seconds, index) => ({ ageMs: 1000 * seconds, offset: 10 * (index + 1) }));
  const waited = (offset, seconds) => waitedMs(samples, offset, 1000 * seconds) / 1000;
  expect([-5, 350, 450, 501].map((seconds) => waited(15, seconds))).toEqual([400, 400, 450, 400]);
  expect([waited(5, 9000), waited(35, 200)]).toEqual([500, 10]);
});
