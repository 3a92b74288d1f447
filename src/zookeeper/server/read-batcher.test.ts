import { expect, test } from "vitest";
import { ReadBatcher, PAUSE_MS } from "./read-batcher.ts";

/** The minimum time between two reads. */
const TURN_MS = 0.05;

/** The fraction of time spent paused for a client that sends a request every `eachMs`, with up to `depth` in flight. */
function pausedFraction(
  batcher: ReadBatcher,
  client: { readonly depth: number; readonly eachMs: number },
  fromMs: number,
  toMs: number,
): number {
  let pausesMs = 0;
  let passedMs = client.eachMs;
  for (let now = fromMs; now < toMs; now += passedMs) {
    const requests = Math.min(client.depth, Math.floor(passedMs / client.eachMs));
    const pauseMs = batcher.read(requests, now) ? PAUSE_MS : 0;
    pausesMs += pauseMs;
    passedMs = Math.max(TURN_MS, client.eachMs) + pauseMs;
  }
  return pausesMs / (toMs - fromMs);
}

test("batches a client that always has more to send", () => {
  expect(pausedFraction(new ReadBatcher(), { depth: 100, eachMs: 0.02 }, 0, 5000)).toBeGreaterThan(0.9);
});

test("only occasionally tries batching a client that it would stall", () => {
  const batcher = new ReadBatcher();
  const tried = pausedFraction(batcher, { depth: 4, eachMs: 0.02 }, 0, 10_000);
  expect(tried).toBeGreaterThan(0);
  expect(tried).toBeLessThan(0.015);
  expect(pausedFraction(batcher, { depth: 4, eachMs: 0.02 }, 10_000, 100_000)).toBeLessThan(0.002);
});

test("never pauses a client that waits for each response or sends little", () => {
  expect(pausedFraction(new ReadBatcher(), { depth: 1, eachMs: 0.05 }, 0, 5000)).toBe(0);
  expect(pausedFraction(new ReadBatcher(), { depth: 100, eachMs: 0.5 }, 0, 5000)).toBe(0);
});

test("stops batching when the client has fewer requests in flight than before", () => {
  const batcher = new ReadBatcher();
  expect(pausedFraction(batcher, { depth: 100, eachMs: 0.02 }, 0, 500)).toBeGreaterThan(0.8);
  expect(pausedFraction(batcher, { depth: 4, eachMs: 0.02 }, 500, 1000)).toBeLessThan(0.8);
  expect(pausedFraction(batcher, { depth: 4, eachMs: 0.02 }, 1000, 10_000)).toBeLessThan(0.02);
});

test("never pauses a client whose requests already arrive in large batches", () => {
  expect(pausedFraction(new ReadBatcher(), { depth: 50, eachMs: 0.0005 }, 0, 5000)).toBe(0);
});
