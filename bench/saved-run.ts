import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, totalmem } from "node:os";
import { dirname } from "node:path";
import { BUILD } from "../src/lib/build.ts";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { run as runCommand } from "../test/support/harness/processes.ts";
import type { Case } from "./case.ts";
import { invalid } from "./options.ts";
import type { Result } from "./rows.ts";

export interface Run {
  /** ISO 8601. */
  readonly time: string;
  /** From package.json. */
  readonly version: string;
  readonly commit: string;
  readonly machine: string;
  /** The options that changed the method; empty in a run that can be published. */
  readonly changes: string;
  readonly minutes: number;
  readonly results: readonly Result[];
}

const UNCOMMITTED = " with changes";

export async function aboutThisRun(nodeVersion: string): Promise<Pick<Run, "time" | "version" | "commit" | "machine">> {
  const git = async (...args: readonly string[]): Promise<string> =>
    (await runCommand("git", ["-C", packageRoot, ...args])).stdout.trim();
  const commit = (await git("rev-parse", "--short=8", "HEAD")) || "unknown";
  // Documentation cannot affect a measurement.
  const changed = (await git("status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs", ":!*.md")) !== "";
  return {
    time: new Date().toISOString(),
    version: BUILD.version,
    commit: changed ? commit + UNCOMMITTED : commit,
    machine: `${availableParallelism()} cores (${cpus()[0]?.model}), ${Math.round(totalmem() / 1e9)} GB and Node.js ${nodeVersion}`,
  };
}

export function readRun(file: string): Run {
  if (!existsSync(file)) throw invalid(`${file} does not exist; run npm run bench first`);
  try {
    const run = JSON.parse(readFileSync(file, "utf8")) as Partial<Run> | null;
    if (typeof run?.version === "string" && Array.isArray(run.results)) return run as Run;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw invalid(`${file} is not a run that this version of npm run bench has saved`);
}

/** A run that is killed meanwhile keeps its earlier results. */
export function writeRun(file: string, run: Run): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.new`, `${JSON.stringify(run, undefined, 1)}\n`);
  renameSync(`${file}.new`, file);
}

/** Throws unless results that are measured `now` belong with the saved ones. */
export function assertSameTerms(saved: Run, now: Run, { anyCommit = false } = {}): void {
  const expected = anyCommit ? { ...saved, commit: now.commit } : saved;
  if (now.commit.endsWith(UNCOMMITTED)) throw invalid("a run cannot be continued with uncommitted changes");
  for (const [key, name] of [
    ["commit", "commit"],
    ["machine", "machine"],
    ["changes", "options"],
  ] as const)
    if (expected[key] !== now[key])
      throw invalid(
        `the saved run has the ${name} "${saved[key]}", and this one "${now[key]}"; use the same, or omit --continue`,
      );
}

/** The cases that have no result, that failed, or that lack a ratio because a side's value is in doubt. */
export function unfinished({ results }: Run, cases: readonly Case[]): Case[] {
  return cases.filter(({ id }) => {
    const result = results.find((each) => each.id === id);
    return (
      result === undefined ||
      result.failures.length > 0 ||
      result.rows.some(({ peers, ratio }) => peers.length > 0 && ratio === undefined)
    );
  });
}

/** Adds a result, or replaces the earlier one of its case. Results are in the order of `cases`. */
export function withResult(run: Run, result: Result, cases: readonly Case[]): Run {
  const newestFirst = [result, ...run.results];
  return { ...run, results: cases.flatMap(({ id }) => newestFirst.find((each) => each.id === id) ?? []) };
}
