import { expect, test } from "vitest";
import type { Case } from "./case.ts";
import { rowsOf, type Row } from "./harness.ts";
import { digits, document, profileTable, table } from "./report.ts";

const run = { time: "2026-11-22T20:00:00.000Z", commit: "abc1234", full: false, machine: "2 cores" };

const example: Case = {
  id: "example",
  title: "an example",
  topology: "three",
  core: true,
  rounds: 3,
  warmups: 0,
  figures: [
    { key: "speed", title: "throughput", unit: "MB/s", better: "more", reach: 1.5 },
    { key: "speed", title: "beside nothing", unit: "MB/s", better: "more", reach: 0.5, against: "nothing" },
    { key: "delay", title: "delay", unit: "ms", better: "less" },
  ],
  run: () => Promise.reject(new Error("not run")),
};

const rounds = [
  { odradek: { speed: 300, delay: 1 }, apache: { speed: 100, delay: 2 }, references: { nothing: 1000 } },
  { odradek: { speed: 200, delay: 1 }, apache: { speed: 100, delay: 2 }, references: { nothing: 1000 } },
  { odradek: { speed: 100, delay: 1 }, apache: { speed: 100, delay: 2 }, references: { nothing: 1000 } },
];

test("makes one row per figure, compared with Apache or the figure's reference", () => {
  const [beside, reference, delay] = rowsOf(example, rounds);
  expect(beside).toMatchObject({
    case: "example/speed",
    ours: { median: 200, min: 100, max: 300 },
    theirs: { median: 100 },
    ratio: { lower: 1.5, median: 2, upper: 2.5 },
    holds: true,
  });
  expect(reference).toMatchObject({
    case: "example/speed/nothing",
    against: "nothing",
    ratio: { median: 0.2 },
    holds: false,
  });
  expect(delay).toMatchObject({ ratio: { median: 0.5 }, reach: undefined, holds: undefined });
});

test("rejects a round that lacks a figure", () => {
  expect(() =>
    rowsOf(example, [...rounds, { odradek: { speed: 1 }, apache: { speed: 1, delay: 1 }, references: { nothing: 1 } }]),
  ).toThrow("example gives no delay");
});

test("lists a failed case without figures", () => {
  const failed = { case: "example", title: "an example", failed: "round 2 of apache: record | lost\nmore" };
  expect(table([failed])).toContain("| an example | | | | | | **failed**: round 2 of apache: record \\| lost more | |");
});

test("shows the newest Kafka without using it in the ratio", () => {
  const [row] = rowsOf(
    example,
    rounds.map((round) => ({ ...round, kraft: { speed: 150, delay: 3 } })),
  ) as [Row];
  expect(row).toMatchObject({ kraft: { median: 150 }, ratio: { median: 2 } });
  expect(table([row])).toMatch(/\| 150 \(150 to 150\) \|\n$/);
});

test("shows by how much a row's worse quartile misses its target", () => {
  const lines = table(rowsOf(example, rounds)).split("\n");
  expect(lines[2]).toMatch(/\| 2 \(1.5 to 2.5\) \| ≥ 1.5 \| met \|  \|$/);
  expect(lines[3]).toMatch(/\| 1000 \(1000 to 1000\) \(nothing\) \| .* \| ≥ 0.5 \| \*\*missed\*\* by 70 % \|  \|$/);
});

test("lists each profiled side, and omits the table without profiles", () => {
  const [row] = rowsOf(example, rounds) as [Row];
  const odradek = {
    parts: { kernel: 40.2, compiled: 5, compiling: 3, runtime: 12, clients: 30, rest: 2, idle: 7.8 },
    costliest: [["memmove", 6.5]],
  } as const;
  expect(profileTable([{ ...row, profiles: { odradek } }])).toContain(
    "| example | odradek | 40 | 5 | 3 | 12 | 30 | 2 | 8 | `memmove` 6.5 |",
  );
  expect(profileTable([row])).toBe("");
});

test("rounds to three digits but keeps all digits before the point", () => {
  expect([0.012345, 1.2345, 12345.6].map(digits)).toEqual(["0.0123", "1.23", "12346"]);
});

test("the report names the settings and has a section only for the runs that exist", () => {
  const text = document({
    core: { run, minutes: 26.2, rows: rowsOf(example, rounds) },
    full: undefined,
  });
  expect(text).toContain("min.insync.replicas=2");
  expect(text).toContain("commit abc1234, 2 cores; it took 26 minutes");
  expect(text.match(/^## \w+ run$/gm)).toEqual(["## Core run"]);
});
