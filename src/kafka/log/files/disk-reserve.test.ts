import { expect, test } from "vitest";
import { defaultReserveBytes, DiskReserve } from "./disk-reserve.ts";

const MIB = 1024 ** 2;

test("the default reserve grows with the disk, up to 1 GiB", () => {
  expect([96, 200, 2000, 4_000_000].map((size) => defaultReserveBytes(size * MIB) / MIB)).toEqual([12, 16, 100, 1024]);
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
