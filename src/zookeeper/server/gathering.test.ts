import { expect, test } from "vitest";
import { Gathering, PAUSE_MS } from "./gathering.ts";

/** From one read to the next, at least. */
const TURN_MS = 0.05;

/** A client that sends a request each `eachMs`, of which at most `depth` are not answered: which part of the time they wait. */
function pausesOf(
  gathering: Gathering,
  client: { readonly depth: number; readonly eachMs: number },
  fromMs: number,
  toMs: number,
): number {
  let pausesMs = 0;
  let passedMs = client.eachMs;
  for (let now = fromMs; now < toMs; now += passedMs) {
    const requests = Math.min(client.depth, Math.floor(passedMs / client.eachMs));
    const pauseMs = gathering.read(requests, now) ? PAUSE_MS : 0;
    pausesMs += pauseMs;
    passedMs = Math.max(TURN_MS, client.eachMs) + pauseMs;
  }
  return pausesMs / (toMs - fromMs);
}

test("the requests of a client that has always more to send gather", () => {
  expect(pausesOf(new Gathering(), { depth: 100, eachMs: 0.02 }, 0, 5000)).toBeGreaterThan(0.9);
});

test("a client that would stand still meanwhile is left alone, but for a try now and then", () => {
  const gathering = new Gathering();
  const tried = pausesOf(gathering, { depth: 4, eachMs: 0.02 }, 0, 10_000);
  expect(tried).toBeGreaterThan(0);
  expect(tried).toBeLessThan(0.015);
  expect(pausesOf(gathering, { depth: 4, eachMs: 0.02 }, 10_000, 100_000)).toBeLessThan(0.002);
});

test("one that waits for each answer is never kept waiting, nor one that sends little", () => {
  expect(pausesOf(new Gathering(), { depth: 1, eachMs: 0.05 }, 0, 5000)).toBe(0);
  expect(pausesOf(new Gathering(), { depth: 100, eachMs: 0.5 }, 0, 5000)).toBe(0);
});

test("it is over when the client has less under way than before", () => {
  const gathering = new Gathering();
  expect(pausesOf(gathering, { depth: 100, eachMs: 0.02 }, 0, 500)).toBeGreaterThan(0.8);
  expect(pausesOf(gathering, { depth: 4, eachMs: 0.02 }, 500, 1000)).toBeLessThan(0.8);
  expect(pausesOf(gathering, { depth: 4, eachMs: 0.02 }, 1000, 10_000)).toBeLessThan(0.02);
});
