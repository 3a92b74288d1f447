import { expect, test } from "vitest";
import { VerifiedBytes } from "./verified-bytes.ts";

const PERIOD = 100;

test("covers what was written, but not what was found, until the period ends or the clock goes back", () => {
  const bytes = new VerifiedBytes(50, 1000);
  expect([1000, 1099, 1100, 999].map((now) => bytes.covers(50, 90, now, PERIOD))).toEqual([true, true, false, false]);
  expect(bytes.covers(49, 90, 1000, PERIOD)).toBe(false);
  expect(bytes.covers(50, 90, 1000, 0)).toBe(false);
});

test("joins adjacent checks, which then expire with the oldest until one check covers them all", () => {
  const bytes = new VerifiedBytes(50, 0);
  bytes.add(0, 10, 10, PERIOD);
  bytes.add(20, 50, 20, PERIOD);
  expect(bytes.covers(0, 30, 30, PERIOD)).toBe(false);
  bytes.add(10, 20, 30, PERIOD);
  expect(bytes.covers(0, 80, 30, PERIOD)).toBe(true);
  expect(bytes.covers(10, 20, 110, PERIOD)).toBe(false);
  bytes.add(0, 50, 90, PERIOD);
  expect(bytes.covers(0, 50, 189, PERIOD)).toBe(true);
});

test("forgets the checks of truncated bytes, and everything once it is revoked", () => {
  const bytes = new VerifiedBytes(50, 0);
  bytes.add(0, 50, 150, PERIOD);
  bytes.truncate(20);
  expect([20, 21].map((end) => bytes.covers(0, end, 160, PERIOD))).toEqual([true, false]);
  bytes.isRevoked = true;
  expect(bytes.covers(0, 20, 160, PERIOD)).toBe(false);
});
