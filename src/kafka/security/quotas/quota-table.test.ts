import { expect, test } from "vitest";
import type { QuotaEntity } from "../../protocol/quotas.ts";
import { QuotaTable } from "./quota-table.ts";
import { GENERATION_SIZE, TokenBucket } from "./token-bucket.ts";

/** In order of precedence, with whether another client id and another user share the bucket. */
const LEVELS: [QuotaEntity, boolean, boolean][] = [
  [{ user: "u", clientId: "c" }, false, false],
  [{ user: "u", clientId: null }, false, false],
  [{ user: "u" }, true, false],
  [{ user: null, clientId: "c" }, false, false],
  [{ user: null, clientId: null }, false, false],
  [{ user: null }, true, false],
  [{ clientId: "c" }, false, true],
  [{ clientId: null }, false, true],
];

test("applies the eight levels in order, then the static default", () => {
  const table = new QuotaTable(10, 999);
  for (const [index, [entity]] of LEVELS.entries()) table.set(entity, index + 1);
  for (const [index, [entity]] of LEVELS.entries()) {
    expect(table.accountOf("u", "c")?.rule.rate).toBe(index + 1);
    table.set(entity, undefined);
  }
  expect(table.accountOf("u", "c")?.rule.rate).toBe(999);
});

test.each(LEVELS)("clients share a bucket of %j only in the parts that it lacks", (entity, byClients, byUsers) => {
  const table = new QuotaTable(10);
  table.set(entity, 1);
  const bucket = table.accountOf("u", "c")?.bucket;
  expect(bucket).toBeDefined();
  expect(table.accountOf("u", "d")?.bucket === bucket).toBe(byClients);
  expect(table.accountOf("v", "c")?.bucket === bucket).toBe(byUsers);
  table.set(entity, undefined);
  expect(table.isEmpty).toBe(true);
});

test("keeps a bounded number of buckets, among them those in use", () => {
  const table = new QuotaTable(10);
  table.set({ clientId: null }, 1);
  const busy = "b".repeat(30_000);
  const bucket = table.accountOf("u", busy)?.bucket;
  expect(table.accountOf("u", `${busy}x`)?.bucket).not.toBe(bucket);
  for (let id = 0; id < 3 * GENERATION_SIZE; id++) {
    table.accountOf("u", String(id));
    if (id % (GENERATION_SIZE / 2) === 0) expect(table.accountOf("u", busy)?.bucket).toBe(bucket);
  }
  expect(table.bucketCount).toBeLessThanOrEqual(2 * GENERATION_SIZE);
});

test("a bucket allows one burst, then the rate, and its wait fits an int32", () => {
  const [bucket, limit] = [new TokenBucket(), { rate: 100, burstSeconds: 10 }];
  bucket.take(1000, limit, 0);
  expect(bucket.waitMs(limit, 0)).toBe(0);
  bucket.take(250, limit, 0);
  expect([bucket.waitMs(limit, 0), bucket.waitMs(limit, 2000), bucket.waitMs(limit, 2500)]).toEqual([2500, 500, 0]);
  expect(bucket.balance(limit, 1e9)).toBe(1000);
  bucket.take(1e15, limit, 1e9);
  expect(bucket.waitMs(limit, 1e9)).toBe(2 ** 31 - 1);
});
