import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { temporaryDirectory } from "../test/support/harness/processes.ts";
import { allCases } from "./cases/all.ts";
import { chartOf } from "./docs/chart.ts";
import { writeGenerated } from "./docs/generated.ts";
import { pagesOf, publishable } from "./docs/pages.ts";
import { rowsOf, type Result } from "./rows.ts";
import { assertSameTerms, readRun, unfinished, withResult, writeRun, type Run } from "./saved-run.ts";

const core = allCases.filter((each) => each.core === true);

/** Every figure is 4 for Odradek, and 8 for Apache. */
function resultOf(id: string, peer: object = {}): Result {
  const what = allCases.find((each) => each.id === id)!;
  const all = (value: number) => Object.fromEntries(what.figures.map(({ key }) => [key, value]));
  const rounds = { odradek: [all(4)], apache: [{ ...all(8), ...peer }] };
  return { id, title: what.title, seconds: 1, rows: rowsOf(what, rounds), failures: [], rounds, profiles: {} };
}

const complete: Run = {
  time: "2026-11-22T20:00:00.000Z",
  version: "1.2.3",
  commit: "abc1234",
  machine: "2 cores",
  changes: "",
  minutes: 60,
  results: core.map(({ id }) => resultOf(id)),
};

const changed = (...results: Result[]): Run => results.reduce((run, one) => withResult(run, one, allCases), complete);

function directory(): string {
  const made = temporaryDirectory();
  onTestFinished(() => made.remove());
  return made.path;
}

test("continues with the cases that are missing, failed or lack a ratio, and replaces their results in place", () => {
  const flawed = changed(resultOf("singles-32", { compilerShare: 1 }), { ...resultOf("start"), failures: ["hung"] });
  const file = join(directory(), "core.json");
  writeRun(file, { ...flawed, results: flawed.results.filter(({ id }) => id !== "sustained") });
  const saved = readRun(file);
  const ids = unfinished(saved, core).map(({ id }) => id);
  expect(ids).toEqual(["singles-32", "sustained", "start"]);
  expect(ids.reduce((run, id) => withResult(run, resultOf(id), allCases), saved)).toEqual(complete);
});

test("continues a run only on the same terms", () => {
  expect(() => assertSameTerms(complete, { ...complete, time: "later" })).not.toThrow();
  expect(() => assertSameTerms(complete, { ...complete, commit: "def5678" })).toThrow('the commit "abc1234"');
  expect(() => assertSameTerms(complete, { ...complete, machine: "4 cores" })).toThrow('the machine "2 cores"');
  expect(() => assertSameTerms(complete, { ...complete, changes: "--alone" })).toThrow('this one "--alone"');
  const dirty = { ...complete, commit: "abc1234 with changes" };
  expect(() => assertSameTerms(dirty, dirty)).toThrow("uncommitted changes");
});

test("amends a run at a later commit of the same machine, and says so in the manual", () => {
  const later = { ...complete, commit: "def5678" };
  const amend = (now: Run) => () => assertSameTerms(complete, now, { anyCommit: true });
  expect(amend(later)).not.toThrow();
  expect(amend({ ...later, machine: "4 cores" })).toThrow('the machine "2 cores"');
  expect(amend({ ...later, commit: "def5678 with changes" })).toThrow("uncommitted changes");
  const pages = pagesOf(changed({ ...resultOf("transactions-16"), commit: later.commit }));
  expect(pages["docs/reference/benchmarks.md"]!["results"]).toContain(
    'at commit def5678: "Transactions, 16 producers".',
  );
});

test.each(["", "null", '{"results":[]}', '{"changes":"","results":[]}'])("rejects a file that holds %j", (text) => {
  const file = join(directory(), "core.json");
  writeFileSync(file, text);
  expect(() => readRun(file)).toThrow("is not a run");
});

test("publishes only the core cases of a complete run with the default method", () => {
  expect(publishable(changed(resultOf("tls-replication")), allCases)).toEqual(complete);
  expect(() => publishable({ ...complete, changes: "--scale 0.1" }, allCases)).toThrow("made with --scale 0.1");
  expect(() => publishable(changed({ ...resultOf("start"), failures: ["hung"] }), allCases)).toThrow("start failed");
});

test("writes the figures into the manual and both READMEs", () => {
  const [root, pages] = [directory(), pagesOf(complete)];
  for (const path of Object.keys(pages)) cpSync(join(packageRoot, path), join(root, path));
  writeGenerated(pages, root);
  const page = (path: string): string => readFileSync(join(root, path), "utf8");
  expect(page("docs/reference/benchmarks.md")).toContain("| New cluster: idle memory | MB | 4 | 2.7.1: 8 | 0.5× |");
  expect(page("docs/operate/sizing.md")).toContain("4 MB, and Apache Kafka's took 8 MB");
  for (const path of ["README.md", "README.zh.md"]) {
    expect(page(path)).toContain("| Odradek 1.2.3 |");
    expect(page(path).match(/\| 4 (\S+) \| 8 \1 \| 2\.7\.1 \|/g)).toHaveLength(9);
  }
});

test.each([{ compilerShare: 1 }, { backlogShare: 1 }])(
  "keeps a peer with %o out of the READMEs and the chart",
  (doubt) => {
    const shown = (run: Run): boolean[] => {
      const pages = pagesOf(run);
      const texts = [pages["README.md"]!["results"]!, pages["README.zh.md"]!["results"]!, chartOf(run)];
      return texts.map((text) => /End-to-end latency|端到端延迟/.test(text));
    };
    expect(shown(complete)).toEqual([true, true, true]);
    expect(shown(changed(resultOf("latency-100", doubt)))).toEqual([false, false, false]);
  },
);
