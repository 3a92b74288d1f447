import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { setTimeout } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { gunzipSync } from "node:zlib";
import { uncompressSync } from "snappy";
import { expect, test } from "vitest";
import { assert } from "./assert.ts";
import {
  errorText,
  ignoreCodes,
  ignoreOperational,
  isOperational,
  isSystemError,
  OperationalError,
  plainMessage,
} from "./error.ts";

const ofSystem = (code: string): Error => Object.assign(new Error(`${code}: it can't be, write '/data/log'`), { code });

test("adds the cause and remedy to a system error", () => {
  expect(plainMessage(ofSystem("ENOSPC"))).toBe(
    "ENOSPC: it can't be, write '/data/log' (the disk is full: free some space)",
  );
  expect(plainMessage(ofSystem("EROFS"))).toContain("(the file system is read-only: remount it read-write)");
  expect(plainMessage(ofSystem("ENOENT"))).toBe("ENOENT: it can't be, write '/data/log'");
  expect(plainMessage(new OperationalError("EIO", "its own words"))).toBe("its own words");
});

async function thrownBy(task: () => unknown): Promise<Error> {
  try {
    await task();
  } catch (error) {
    return error as Error;
  }
  throw new Error("nothing was thrown");
}

test.each<[string, () => unknown]>([
  ["our own error", () => Promise.reject(new OperationalError("ERR_ZNODE", "foreseen"))],
  ["a missing file", () => readFile(new URL("missing", import.meta.url))],
  ["a failed DNS lookup", () => Promise.reject(ofSystem("EAI_AGAIN"))],
  ["a TLS alert", () => Promise.reject(ofSystem("ERR_SSL_TLSV1_ALERT_UNKNOWN_CA"))],
  ["a write to a closed socket", () => Promise.reject(ofSystem("ERR_STREAM_DESTROYED"))],
  ["a malformed certificate", () => new X509Certificate("no certificate")],
  ["a malformed key", () => createSecureContext({ key: "no key" })],
  ["an aborted call", () => setTimeout(1, undefined, { signal: AbortSignal.abort() })],
  ["an aborted signal", () => AbortSignal.abort().throwIfAborted()],
  ["corrupt gzip", () => gunzipSync(Buffer.from("no gzip"))],
  ["corrupt snappy", () => uncompressSync(Buffer.of(9, 255, 255))],
])("%s is operational", async (_name, task) => {
  const error = await thrownBy(task);
  expect(isOperational(error)).toBe(true);
  expect(ignoreOperational(error)).toBeUndefined();
});

test.each<[string, () => unknown]>([
  ["a broken invariant", () => assert(false, "broken")],
  ["a TypeError", () => (undefined as unknown as string).length],
  ["ERR_OUT_OF_RANGE", () => Buffer.alloc(4).writeInt32BE(2 ** 40)],
  ["ERR_BUFFER_OUT_OF_BOUNDS", () => Buffer.alloc(1).readInt32BE()],
  ["ERR_INVALID_ARG_TYPE", () => Buffer.from(undefined as never)],
])("%s is a bug, and is printed with its stack", async (_name, task) => {
  const error = await thrownBy(task);
  expect([isOperational(error), isSystemError(error)]).toEqual([false, false]);
  expect(() => ignoreOperational(error)).toThrow(error);
  expect(String(errorText(error))).toContain("error.test.ts");
});

test("system errors are those of the real and the simulated machine, and not our own", () => {
  const errors = [ofSystem("EIO"), new OperationalError("EIO", "simulated"), new OperationalError("ERR_CONFIG", "own")];
  expect(errors.map(isSystemError)).toEqual([true, true, false]);
});

test("ignoreCodes drops only the errors that it names", async () => {
  const ignore = ignoreCodes("ENOENT", "EACCES");
  expect(await readFile(new URL("missing", import.meta.url)).catch(ignore)).toBeUndefined();
  for (const error of [ofSystem("EIO"), await thrownBy(() => assert(false, "broken"))])
    expect(() => ignore(error)).toThrow(error);
});
