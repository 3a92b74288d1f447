import { expect, test } from "vitest";
import { cpuPerGigabyte, milliseconds, throughput, type Case, type Figure } from "./case.ts";
import { digits, profileTable, table } from "./report.ts";
import type { Run } from "./saved-run.ts";
import { rowsOf, type Result, type Rounds } from "./rows.ts";

function rows(figures: readonly Figure[], rounds: Rounds): Result["rows"] {
  const run: Case["run"] = () => Promise.reject(new Error("not run"));
  return rowsOf({ id: "example", title: "Example", topology: "three", rounds: 3, figures, run }, rounds);
}

function runOf(result: Partial<Result>): Run {
  const results = [
    { id: "example", title: "Example", seconds: 1, rows: [], failures: [], rounds: {}, profiles: {}, ...result },
  ];
  return { time: "2026-11-22T20:00:00.000Z", commit: "abc1234", machine: "2 cores", changes: "", minutes: 13, results };
}

const odradek = [300, 200, 100].map((megabytesPerSecond) => ({ megabytesPerSecond, cpu: 2, clientShare: 0.08 }));

test("compares each figure with the peer that is best at it", () => {
  const found = rows([throughput(2), cpuPerGigabyte(0.4)], {
    odradek,
    apache: [{ megabytesPerSecond: 80, cpu: 4 }],
    kraft: [{ megabytesPerSecond: 100, cpu: 8 }],
  });
  const text = table(runOf({ rows: found }));
  expect(text).toContain("| Example | MB/s | 200 (100–300) | 4.4.0: 100 | 2× | ≥ 2× | met | 2.7.1: 80 | 8 % |");
  expect(text).toContain("| Example: CPU | s/GB | 2 (2–2) | 2.7.1: 4 | 0.5× | ≤ 0.4× | **missed** | 4.4.0: 8 | 8 % |");
  expect(text).not.toContain("†");
});

test("needs no peer's value for a figure that is Odradek's alone", () => {
  const found = rows([{ ...throughput(), alone: true }], { odradek, apache: [{}] });
  expect(found).toMatchObject([{ ours: { median: 200 }, peers: [], ratio: undefined }]);
});

test("replaces the rounds in which a JVM compiled most by its additional ones", () => {
  const apache = [0.3, 0.1, 0.01, 0.02].map((compilerShare) => ({
    megabytesPerSecond: 3 / compilerShare,
    compilerShare,
  }));
  expect(rows([throughput(2)], { odradek, apache })).toMatchObject([
    { met: false, peers: [{ median: 150, min: 30, rounds: 3, doubt: undefined }] },
  ]);
});

test("gives no ratio and no verdict against JVMs that compiled in most rounds", () => {
  const apache = [0.2, 0.2, 0].map((compilerShare) => ({ megabytesPerSecond: 50, compilerShare }));
  const text = table(runOf({ rows: rows([throughput(2)], { odradek, apache }) }));
  expect(text).toContain("| 2.7.1: 50 (50–50) † |  | ≥ 2× |  |");
  expect(text).toContain("† The JVMs were still compiling");
});

test("never takes the ratio from the second peer", () => {
  const [cold, warm] = [{ compilerShare: 0.2 }, { compilerShare: 0 }];
  const ratio = (best: object, second: object) =>
    rows([throughput()], {
      odradek,
      apache: [{ megabytesPerSecond: 100, ...best }],
      kraft: [{ megabytesPerSecond: 50, ...second }],
    })[0]?.ratio;
  expect([ratio(cold, warm), ratio(warm, cold)]).toEqual([undefined, 2]);
});

test.each([
  ["odradek", "backlogShare", 0.001, 0.02],
  ["apache", "backlogShare", 0.001, 0.02],
  ["apache", "pacedShare", 0.5, 0.7],
])("gives no ratio if %s has too high a %s in most rounds", (side, key, low, high) => {
  const withShares = (...shares: number[]) => {
    const rounds = (name: string) => shares.map((share) => ({ p99Ms: 5, [key]: name === side ? share : 0 }));
    return rows([milliseconds("p99Ms", "p99")], { odradek: rounds("odradek"), apache: rounds("apache") });
  };
  expect(withShares(0.9, 0, low)[0]?.ratio).toBe(1);
  const overloaded = withShares(0.9, 0, high);
  expect(overloaded[0]?.ratio).toBeUndefined();
  expect(table(runOf({ rows: overloaded }))).toMatch(/5 \(5–5\) ‡ \|[^]*‡ The load was more/);
});

test("judges a limit without a peer, and a ratio with another of Odradek's own values", () => {
  const figure = { key: "many", title: "", unit: "ms", better: "less" } as const;
  const figures = [
    { ...figure, limit: 2 },
    { ...figure, goal: 1.2, against: { key: "few", title: "a few" } },
    { ...figure, goal: 1.2 },
  ];
  expect(rows(figures, { odradek: [{ many: 2, few: 1 }] })).toMatchObject([
    { met: true, ratio: undefined },
    { met: false, ratio: 2, peers: [{ side: "a few" }] },
    { met: undefined },
  ]);
});

test("rejects a round that lacks a figure", () => {
  expect(() => rows([cpuPerGigabyte()], { odradek, apache: [{}] })).toThrow("example gives no cpu for apache");
});

test("lists a failure on one line", () => {
  expect(table(runOf({ failures: ["apache, round 2: record | lost\nmore"] }))).toContain(
    "| Example |  | **failed**: apache, round 2: record \\| lost more |",
  );
});

test("lists each profiled side, and omits the table without profiles", () => {
  const profile = {
    parts: { kernel: 40.2, compiled: 5, compiling: 3, runtime: 12, clients: 30, rest: 2, idle: 7.8 },
    costliest: [["memmove", 6.5]],
  } as const;
  expect(profileTable(runOf({ profiles: { odradek: profile } }))).toContain(
    "| example | odradek | 40 | 5 | 3 | 12 | 30 | 2 | 8 | `memmove` 6.5 |",
  );
  expect(profileTable(runOf({}))).toBe("");
});

test("rounds to three digits but keeps all digits before the point", () => {
  expect([0.012345, 1.2345, 12345.6].map(digits)).toEqual(["0.0123", "1.23", "12,346"]);
});
