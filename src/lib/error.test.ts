import { expect, test } from "vitest";
import { AssertionFailure } from "./assert.ts";
import { isOperational, OperationalError, plainMessage } from "./error.ts";

const ofSystem = (code: string): Error => Object.assign(new Error(`${code}: it can't be, write '/data/log'`), { code });

test("adds the cause and remedy to a system error", () => {
  expect(plainMessage(ofSystem("ENOSPC"))).toBe(
    "ENOSPC: it can't be, write '/data/log' (the disk is full: free some space)",
  );
  expect(plainMessage(ofSystem("EROFS"))).toContain("(the file system is read-only: remount it read-write)");
  expect(plainMessage(ofSystem("ENOENT"))).toBe("ENOENT: it can't be, write '/data/log'");
  expect(plainMessage(new OperationalError("EIO", "its own words"))).toBe("its own words");
});

test("a broken invariant and a mistake in the code are not operational failures", () => {
  expect([ofSystem("EIO"), new OperationalError("ERR_ANY", "foreseen")].map(isOperational)).toEqual([true, true]);
  expect(
    [
      new AssertionFailure("broken"),
      new TypeError("no function"),
      Object.assign(new RangeError("out of range"), { code: "ERR_OUT_OF_RANGE" }),
    ].map(isOperational),
  ).toEqual([false, false, false]);
});
