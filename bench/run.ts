import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { packageRoot } from "../test/support/package-root.ts";
import { run as runCommand } from "../test/support/processes.ts";
import type { Case } from "./case.ts";
import { allCases } from "./cases/all.ts";
import type { Contestant, ContestantName } from "./contestants/contestant.ts";
import { leftBehind, stopAll } from "./contestants/deployment.ts";
import { plan } from "./contestants/plan.ts";
import { whatIsMissing } from "./drivers/build.ts";
import { runCase, type Failed, type Row, type RunOptions, type Sides } from "./harness.ts";
import { canProfile } from "./profile.ts";
import { caseOf, document, profileTable, table, type Run, type Section } from "./report.ts";
import { setScale } from "./scale.ts";
import type { Topology } from "./settings.ts";

const USAGE = `npm run bench -- [--full] [--only PATTERN] [--rounds N] [--warmups N] [--scale S] [--continue] [--list]
  --full                         run all cases, not only the core ones
  --only                         run the cases whose id matches this regular expression
  --rounds, --warmups, --scale   make the run smaller, to check the harness
  --continue                     resume an interrupted full run: measure what is missing or has failed
Results go to .cache/bench/. Nothing is written with --only, --rounds, --warmups or --scale.`;

/** Holds the last core run and the last full run as JSON, and the report made from them. */
const RESULTS = join(packageRoot, ".cache/bench");
const REPORT = join(RESULTS, "report.md");

/** A git pathspec for the files that can affect a measurement. */
const CODE = [".", ":!docs", ":!*.md"];

const { values } = parseArgs({
  options: {
    full: { type: "boolean", default: false },
    only: { type: "string" },
    rounds: { type: "string" },
    warmups: { type: "string" },
    scale: { type: "string" },
    continue: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});

/** JVMs get faster for some rounds. */
const WARMUPS_WHEN_NEW = 3;

process.exitCode = await main();

async function main(): Promise<number> {
  if (values.help) return say(USAGE);
  const only = new RegExp(values.only ?? "");
  const cases = allCases.filter(({ id, core }) => (values.full || core || values.only !== undefined) && only.test(id));
  if (values.list)
    return say(cases.map(({ id, title, core }) => `${id.padEnd(28)} ${core ? "core" : "full"}  ${title}`).join("\n"));
  const missing = whatIsMissing();
  if (missing !== undefined) {
    console.error(
      `\n*** The benchmark cannot run: packages that its clients or Apache's servers need are missing. ***\n\n    ${missing}\n`,
    );
    return 1;
  }
  const left = leftBehind();
  if (left !== undefined) {
    console.error(`\n*** ${left}\n`);
    return 1;
  }
  setScale(Number(values.scale ?? 1));
  const interrupted = values.continue ? await readInterrupted() : undefined;
  const writes = [values.only, values.rounds, values.warmups, values.scale].every((value) => value === undefined);
  const about = interrupted?.run ?? (await aboutThisRun());
  const rest = interrupted === undefined ? cases : whatIsLeft(cases, interrupted.rows);
  // A full run is saved after each case, so that --continue can resume it. A core run is saved only when complete.
  const rows = (interrupted?.rows ?? []).filter((row) => !rest.some(({ id }) => id === caseOf(row)));
  const soFar = (): Section => ({ run: about, minutes: (interrupted?.minutes ?? 0) + process.uptime() / 60, rows });
  const keep = (found: readonly (Row | Failed)[]): void => {
    rows.push(...found);
    if (writes && values.full) saveResults(soFar());
  };
  const profile = await canProfile();
  if (!profile)
    say("Not profiling: that needs perf (apt-get install -y linux-perf), and root or kernel.perf_event_paranoid=-1.");
  await runAll(rest, { rounds: numberOf(values.rounds), warmups: numberOf(values.warmups), profile, say }, keep);
  say(`\n${table(rows)}${profileTable(rows)}`);
  if (writes) {
    saveResults(soFar());
    say(`Report written to ${REPORT}`);
  }
  return rows.some((row) => "failed" in row) ? 1 : 0;
}

function say(line: string): number {
  console.log(line);
  return 0;
}

function numberOf(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text);
}

/** Receives a case's rows as soon as it ends. */
type Keep = (rows: readonly (Row | Failed)[]) => void;

/** One topology after another: both sides are started, and all its cases run. */
async function runAll(cases: readonly Case[], options: RunOptions, keep: Keep): Promise<void> {
  for (const topology of ["none", "three", "one", "five", "apart", "tls", "acls", "ensemble"] as const) {
    const here = cases.filter((each) => each.topology === topology);
    if (here.length === 0) continue;
    const kraft = topology !== "ensemble" && topology !== "apart" && here.some(withKraft);
    await runThere(here, { topology: topology === "none" ? undefined : topology, kraft }, options, keep);
  }
}

function withKraft({ kraft }: Case): boolean {
  return kraft ?? values.full;
}

async function runThere(
  cases: readonly Case[],
  { topology, kraft }: { readonly topology: Topology | undefined; readonly kraft: boolean },
  options: RunOptions,
  keep: Keep,
): Promise<void> {
  // A case that starts its own clusters uses only the names of these.
  const planned = (name: ContestantName): Promise<Contestant> => plan(name, topology ?? "three");
  const sides: { -readonly [Name in keyof Sides]: Sides[Name] } = {
    odradek: await planned("odradek"),
    apache: await planned("apache"),
    ...(kraft ? { kraft: await planned("kraft") } : {}),
  };
  const all: readonly Contestant[] = Object.values(sides);
  const end = async (): Promise<void> => {
    // Their data is discarded, and a clean stop would first flush all of it.
    await Promise.all(all.map((each) => each.kill()));
    for (const each of all) each.remove();
  };
  // The terminal, npm and timeout(1) may each repeat the signal, which must not interrupt the cleanup.
  let stopping = false;
  const onSignal = (): void => {
    if (stopping) return;
    stopping = true;
    void stopAll()
      .then(end)
      .finally(() => process.exit(130));
  };
  process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
  try {
    if (topology !== undefined) {
      for (const each of all) {
        options.say(`starting ${each.name} (${topology})`);
        try {
          each.launch();
          await each.serving();
        } catch (error) {
          if (stopping) return;
          options.say(`  FAILED: ${String(error)}`);
          await each.stop();
          if (each.name === "kraft") delete sides.kraft;
          else
            return keep(
              cases.map(({ id, title }) => ({
                case: id,
                title,
                failed: `${each.name} (${topology}) failed to start: ${String(error)}`,
              })),
            );
        }
      }
    }
    for (const each of cases) {
      const began = performance.now();
      options.say(`${each.id}: ${each.title}`);
      const outcome = await runCase(
        each,
        withKraft(each) ? sides : { odradek: sides.odradek, apache: sides.apache },
        options,
      );
      // An interrupted case is not recorded as failed.
      if (stopping) return;
      if ("failed" in outcome) {
        options.say(
          `  FAILED: ${outcome.failed}\n${topology === undefined ? "" : all.map((side) => `Last output of ${side.name}:\n${side.lastWords()}`).join("\n")}`,
        );
      }
      keep("failed" in outcome ? [outcome] : outcome);
      options.say(`  ${((performance.now() - began) / 1000).toFixed(0)} s`);
    }
  } finally {
    process.off("SIGINT", onSignal).off("SIGTERM", onSignal);
    await end();
  }
}

/**
 * The cases that a resumed run still needs. The first of each topology gets extra warm-ups, because its servers are
 * new. The ensemble's cases are repeated together, because its memory is measured after all of them.
 */
function whatIsLeft(cases: readonly Case[], rows: readonly (Row | Failed)[]): readonly Case[] {
  const missing = cases.filter(({ id }) => !rows.some((row) => caseOf(row) === id));
  const left = cases.filter(
    (each) =>
      missing.includes(each) ||
      (each.topology === "ensemble" && missing.some(({ topology }) => topology === "ensemble")),
  );
  const isFirst = (each: Case): boolean =>
    each.topology !== "none" && each === left.find(({ topology }) => topology === each.topology);
  return left.map((each) => (isFirst(each) ? { ...each, warmups: Math.max(WARMUPS_WHEN_NEW, each.warmups) } : each));
}

/** Reads what the last full run measured. Throws if the code or the machine has changed since. */
async function readInterrupted(): Promise<Section> {
  const section = readResults("full");
  if (!values.full || section === undefined)
    throw new Error(
      "--continue: needs --full and an interrupted full run in .cache/bench/full.json; start one with npm run bench:full",
    );
  const { commit, machine } = section.run;
  if (machine !== thisMachine())
    throw new Error(
      `--continue: the last full run was on a machine with ${machine}, and this one has ${thisMachine()}; start a new one with npm run bench:full`,
    );
  const diff = await runCommand("git", ["-C", packageRoot, "diff", "--quiet", commit, "--", ...CODE]);
  if (diff.code !== 0)
    throw new Error(
      `--continue: the last full run measured ${commit}, and the code has changed since; start a new one with npm run bench:full`,
    );
  return { ...section, rows: section.rows.filter((row) => !("failed" in row)) };
}

async function aboutThisRun(): Promise<Run> {
  const git = async (...args: readonly string[]): Promise<string> =>
    (await runCommand("git", ["-C", packageRoot, ...args])).stdout.trim();
  const commit = (await git("rev-parse", "--short", "HEAD")) || "unknown";
  const changed = (await git("status", "--porcelain", "--untracked-files=no", "--", ...CODE)) !== "";
  return {
    time: new Date().toISOString(),
    commit: changed ? `${commit} with changes` : commit,
    full: values.full,
    machine: thisMachine(),
  };
}

function thisMachine(): string {
  return `${cpus().length} cores (${cpus()[0]?.model}), ${Math.round(totalmem() / 1e9)} GB, Node ${process.versions.node}`;
}

type Kind = "core" | "full";

function fileOf(kind: Kind): string {
  return join(RESULTS, `${kind}.json`);
}

function readResults(kind: Kind): Section | undefined {
  return existsSync(fileOf(kind)) ? (JSON.parse(readFileSync(fileOf(kind), "utf8")) as Section) : undefined;
}

function saveResults(section: Section): void {
  mkdirSync(RESULTS, { recursive: true });
  writeFileSync(fileOf(section.run.full ? "full" : "core"), `${JSON.stringify(section, undefined, 1)}\n`);
  writeFileSync(REPORT, document({ core: readResults("core"), full: readResults("full") }));
}
