// @isolated
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, fstatSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../../../test/support/harness/processes.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Logger } from "../log.ts";
import { logLevelOf, logStyleOf, type LogStyle } from "./log-settings.ts";
import { errorTolerantDestination, realLogger } from "./log.ts";

test.runIf(process.platform === "linux")("logging to a full disk does not throw", async () => {
  const descriptor = openSync("/dev/full", "w");
  const log = realLogger({ level: "info", destination: errorTolerantDestination(descriptor) });
  for (let count = 0; count < 3; count++) expect(() => log.info("a line", { count })).not.toThrow();
  await new Promise((resolve) => setImmediate(resolve));
  closeSync(descriptor);
});

test.runIf(process.platform === "linux")("a full pipe loses no line", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const [pipe, copy] = [join(directory.path, "pipe"), join(directory.path, "copy")];
  execFileSync("mkfifo", [pipe]);
  const descriptor = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
  const reader = spawn("dd", [`if=${pipe}`, `of=${copy}`, "bs=100"], { stdio: "ignore" });
  const lines = Array.from({ length: 300 }, (_, index) => `${index} ${"é".repeat(5000)}\n`);
  const destination = errorTolerantDestination(descriptor);
  for (const line of lines) destination.write(line);
  closeSync(descriptor);
  await once(reader, "exit");
  expect(readFileSync(copy, "utf8") === lines.join("")).toBe(true);
});

function written(style: LogStyle, write: (log: Logger) => void): string[] {
  let text = "";
  write(realLogger({ level: "debug", style, destination: { write: (line) => void (text += line) } }));
  return text.trimEnd().split("\n");
}

test("journal lines start with their priority, and values cannot start a line", () => {
  const lines = written({ format: "text", journal: true }, (log) => {
    for (const level of ["debug", "info", "warn"] as const) log[level]("Event");
    log.child("broker").error("Event", { group: "a\n<0>b" });
  });
  expect(lines).toEqual([
    "<7>DEBUG Event",
    "<6>INFO  Event",
    "<4>WARN  Event",
    '<3>ERROR broker: Event group="a\\n<0>b"',
  ]);
  expect(written({ format: "json", journal: true }, (log) => log.warn("Event"))[0]).toMatch(/^<4>\{"level":40,/);
});

test.each(["text", "json"] as const)("%s: only an unexpected error has a stack trace", (format) => {
  const cause = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
  const of = (error: Error): string[] => written({ format, journal: true }, (log) => log.error("Failed", { error }));
  const expected = of(new OperationalError("ERR_X", "no broker", { cause })).join("\n");
  expect(expected).toMatch(/no broker.*refused/);
  expect(expected).not.toMatch(/stack| {4}at /);
  const unexpected = of(new TypeError("bug"));
  expect(unexpected.join("\n")).toContain("    at ");
  expect(unexpected.filter((line) => !line.startsWith("<3>"))).toEqual([]);
});

test("the format is text only if JOURNAL_STREAM names this descriptor, unless it is set", () => {
  const descriptor = openSync("/dev/null", "w");
  const { dev, ino } = fstatSync(descriptor);
  const JOURNAL_STREAM = `${dev}:${ino}`;
  const styles = [
    {},
    { JOURNAL_STREAM },
    { JOURNAL_STREAM: `${dev}:${ino + 1}` },
    { JOURNAL_STREAM, ODRADEK_LOG_FORMAT: "json" },
    { ODRADEK_LOG_FORMAT: "TEXT" },
  ].map((env) => Object.values(logStyleOf(env, descriptor)).join());
  closeSync(descriptor);
  expect(styles).toEqual(["json,false", "text,true", "json,false", "json,true", "text,false"]);
});

test("ODRADEK_LOG_LEVEL sets the level", () => {
  expect([logLevelOf({}), logLevelOf({ ODRADEK_LOG_LEVEL: "DEBUG" })]).toEqual(["info", "debug"]);
  expect(() => logLevelOf({ ODRADEK_LOG_LEVEL: "loud" })).toThrow(
    "ODRADEK_LOG_LEVEL=loud: expected one of debug, info",
  );
});
