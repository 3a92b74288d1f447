import { Command } from "commander";
import * as fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { commandsBelow, simulatedCommands } from "../../../test/support/commands/simulated-commands.ts";
import { parseRate, parseSize } from "../../lib/text/size.ts";
import { parseTimeOrAgo } from "../../lib/text/time.ts";
import { durationText, sizeText } from "../../lib/text/wording.ts";
import { program } from "../../../test/support/commands/whole-program.ts";
import { dateFormat, PERF_TEST_PATTERN } from "../print/date-format.ts";
import { javaDate } from "../zookeeper/format.ts";
import { duration, durationWithUnit, fixedTime, timeOrAgo, zonedTimeOrAgo } from "./quantities.ts";
import { resetScenario } from "./reset-scenario.ts";
import { addTimeNotices } from "./time-notices.ts";

afterEach(() => void vi.unstubAllEnvs());

test.each([
  ["UTC", 0],
  ["Asia/Shanghai", -480],
  ["America/Chicago", 360],
  ["Asia/Kolkata", -330],
])("in %s, a printed time means the same instant in every option", (zone, offset) => {
  vi.stubEnv("TZ", zone);
  const ms = Date.UTC(2026, 11, 3, 13, 30, 5);
  expect(new Date(ms).getTimezoneOffset()).toBe(offset);
  for (const text of [
    new Date(ms).toISOString(),
    JSON.stringify(new Date(ms)),
    `${ms}`,
    `CreateTime:${ms}`,
    `LogAppendTime: ${ms}`,
    javaDate(ms),
    javaDate(ms, "UTC"),
    dateFormat(PERF_TEST_PATTERN, "")(ms),
    "Dec  3 13:30:05 2026 GMT",
    "2026-12-03 21:30:05 +08:00",
    "2026-12-03 21:30:05.000 +08:00",
  ]) {
    const ofScript = resetScenario(
      (flag) => (flag === "to-datetime" ? text : undefined),
      ms,
      () => {},
    );
    expect([fixedTime(text), timeOrAgo(text), ofScript], `time ${text}`).toEqual([
      ms,
      ms,
      { kind: "to-time", time: ms },
    ]);
  }
});

test("a time that could mean several instants is refused", () => {
  vi.stubEnv("TZ", "Europe/Berlin");
  for (const text of ["Thu Dec 03 21:30:05 CST 2026", "1796304605", "202612031330", "2026-02-30 10:00:00:000"])
    expect(() => timeOrAgo(text), `time ${text}`).toThrow("expected a date and time");
});

test("only groups reset reads a time without the shared parsers", () => {
  const isOwn = ({ flags, parseArg }) =>
    flags.endsWith("<time>") && ![fixedTime, timeOrAgo, zonedTimeOrAgo].includes(parseArg);
  const others = commandsBelow(program).filter(([, { options }]) => options.some(isOwn));
  expect(others.map(([name]) => name)).toEqual(["groups reset"]);
});

test("the timestamp that consume prints selects its record in consume, groups reset and topics trim", async () => {
  const { odradek, succeed } = await simulatedCommands();
  await succeed("topics create t -p 1");
  for (const value of "abc") await succeed("produce t", value);
  const printed = (await succeed("consume t -p 0 -o 1 --max 1 --print timestamp")).trim();
  const { timestamp } = JSON.parse(await succeed("consume t -p 0 -o 1 --max 1 --json"));
  for (const time of [printed, timestamp]) {
    expect(await succeed(`consume t --since ${time} --to-end`)).toBe("b\nc\n");
    expect(await succeed(`groups reset g --topic t --to-datetime ${time} --json`)).toContain('"offset":1');
    expect(await succeed(`topics trim t --before ${time} --dry-run`)).toContain("leaving 1 to 2");
  }
  vi.stubEnv("TZ", "Asia/Shanghai");
  expect((await odradek("groups reset g --topic t --to-datetime 2999-01-01T00:00Z")).stderr).toMatch(/in the future/);
});

test.each([
  ["UTC", "2020-01-02 03:04", /^$/],
  ["Asia/Shanghai", "2020-01-02 03:04Z", /^$/],
  ["Asia/Shanghai", "10m", /^$/],
  ["Asia/Shanghai", "2020-01-02 03:04", /read as UTC.*write 2020-01-02T03:04:00.000\+08:00$/],
  ["Asia/Shanghai", "2020-01-02 03:04:05:006", /in this machine's zone/],
  ["UTC", "2999-01-01", /^warning: --since 2999-01-01 is .* days in the future$/],
])("in %s, the notice for %s is %s", (zone, text, expected) => {
  vi.stubEnv("TZ", zone);
  const lines = [];
  const parent = new Command();
  parent.command("read").option("--since <time>", "", timeOrAgo);
  addTimeNotices(parent, (line) => lines.push(line));
  parent.parse(["read", "--since", text], { from: "user" });
  expect(lines.join("\n")).toMatch(expected);
});

test("a printed duration is read back, up to its rounding", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 999 }), fc.constantFrom(1, 1000, 60_000, 3_600_000), (count, unitMs) => {
      const ms = count * unitMs;
      const read = durationWithUnit(durationText(ms));
      expect(Math.abs(read - ms)).toBeLessThanOrEqual(ms / 20);
      expect(parseTimeOrAgo(`${durationText(ms)} ago`, 0)).toBe(-read);
    }),
  );
  expect(["1.5 s", "200 ms", "1 h 5 min"].map(duration)).toEqual([1500, 200, 3_900_000]);
  for (const text of ["1 month", "1 5s"]) expect(() => duration(text)).toThrow("expected");
});

test("a printed size or rate is read back", async () => {
  await fc.assert(
    fc.property(fc.nat(1023), fc.nat(4), (count, power) => {
      const bytes = count * 1024 ** power;
      expect([parseSize(sizeText(bytes)), parseRate(`${sizeText(bytes)}/s`)]).toEqual([bytes, bytes]);
    }),
  );
  expect(["1,023.5 KiB", "1 PiB", "12 bytes", "1,500M"].map(parseSize)).toEqual([1_048_064, 2 ** 50, 12, undefined]);
});
