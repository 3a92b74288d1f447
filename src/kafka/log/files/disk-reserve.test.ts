import { expect, test } from "vitest";
import { defaultReserveBytes, DiskReserve } from "./disk-reserve.ts";

const MIB = 1024 ** 2;

test.each([
  [96, 96, 0, 12],
  [200, 200, 0, 16],
  [2000, 2000, 0, 100],
  [2000, 100, 1900, 100],
  [4_000_000, 800, 3_000_000, 1024],
  [500_000, 800, 0, 64],
  [500_000, 800, 3200, 200],
])("a disk of %i MiB with %i free and %i of logs has a reserve of %i", (total, free, logs, reserve) => {
  expect(defaultReserveBytes({ totalBytes: total * MIB, usableBytes: free * MIB }, logs * MIB)).toBe(reserve * MIB);
});

test("producers stop before followers, and both resume above the reserve", () => {
  const reserve = new DiskReserve(100);
  const states = [100, 99, 49, 124, 125, 100].map((usableBytes) => {
    reserve.measured({ totalBytes: 1000, usableBytes });
    return Number(reserve.isFull) + Number(reserve.stopsFollowers);
  });
  expect(states).toEqual([0, 1, 2, 2, 0, 0]);
});

test("writes that a measurement may have missed still count", () => {
  const reserve = new DiskReserve(100);
  reserve.writing(30);
  reserve.measuring();
  reserve.written(30);
  reserve.writing(20);
  reserve.measured({ totalBytes: 1000, usableBytes: 160 });
  expect(reserve).toMatchObject({ freeBytes: 110, isFull: false });
  reserve.writing(11);
  expect([reserve.isFull, reserve.fits(74), reserve.fits(75)]).toEqual([true, true, false]);
});
