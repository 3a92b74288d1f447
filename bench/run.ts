import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { packageRoot } from "../test/support/package-root.ts";
import type { Case } from "./case.ts";
import { allCases } from "./cases/all.ts";
import { Clusters } from "./clusters.ts";
import type { ContestantName } from "./contestants/contestant.ts";
import { discardAll, killAll, leftBehind } from "./contestants/deployment.ts";
import { setOtherCheckout, setOwnSettings } from "./contestants/plan.ts";
import { buildDrivers, whatIsMissing } from "./drivers/build.ts";
import { runCase } from "./harness.ts";
import { canProfile } from "./profile.ts";
import { aboutThisRun, profileTable, table, type Run } from "./report.ts";
import type { Result } from "./rows.ts";
import { setScale } from "./scale.ts";

const USAGE = `npm run bench -- [OPTIONS]
  --list           list the cases
  --full           run all cases, not only the core ones, and against the newest Kafka too
  --only PATTERN   run the cases whose id matches this regular expression
  --peers NAMES    compare with these: apache, kraft (the newest Kafka) or apache,kraft
  --alone          compare with neither
  --against DIR    compare with another built checkout of Odradek
  --set KEY=VALUE  add a config to this checkout's brokers; with --against . it measures that config
  --rounds N       run N rounds, however long they take
  --warm-up S      warm up each cluster for at most S seconds; a core run then has less time for rounds
  --scale S        multiply sizes and durations by S, to check the harness
  --profile        profile each side's first round with perf
Results go to .cache/bench/ after each case: core.json, full.json, or partial.json if options narrow the run.`;

const RESULTS = join(packageRoot, ".cache/bench");

/** The order in which topologies run. Cases that create thousands of files come last. */
const TOPOLOGIES = ["three", "acls", "ensemble", "tls", "five", "apart", "none", "one"] as const;

/** Building and the final removal of the clusters take another minute. */
const CORE_RUN_SECONDS = 780;
/** The average time to start and warm up the clusters of a topology after the first. */
const TOPOLOGY_START_SECONDS = 16;
const REPEATS_MAX = 5;

/** How long one cluster's JVMs may warm up. */
const WARM_UP_SECONDS_MAX = { core: 180, ensemble: 35, only: 30, full: 240 } as const;

const { values } = parseArgs({
  options: {
    full: { type: "boolean" },
    only: { type: "string" },
    peers: { type: "string" },
    alone: { type: "boolean" },
    against: { type: "string" },
    set: { type: "string", multiple: true },
    rounds: { type: "string" },
    "warm-up": { type: "string" },
    scale: { type: "string" },
    profile: { type: "boolean" },
    list: { type: "boolean" },
    help: { type: "boolean" },
  },
});

let interrupted = false;

// An abandoned step may still be waiting for a server.
process.exit(await main());

async function main(): Promise<number> {
  if (values.help === true) return say(USAGE);
  const only = new RegExp(values.only ?? "");
  const everyKind = values.full === true || values.only !== undefined || values.list === true;
  const cases = allCases.filter(({ id, seconds }) => (everyKind || seconds !== undefined) && only.test(id));
  if (values.list === true) {
    for (const { id, title, seconds } of cases)
      say(`${id.padEnd(28)} ${seconds === undefined ? "full" : "core"}  ${title}`);
    return 0;
  }
  const problem = cases.length === 0 ? "--only matches no case; see --list" : await whatPreventsARun();
  if (problem !== undefined) {
    console.error(`The benchmark cannot run: ${problem}`);
    return 1;
  }
  setScale(Number(values.scale ?? 1));
  if (values.against !== undefined) setOtherCheckout(resolve(values.against));
  setOwnSettings(values.set ?? []);
  await buildDrivers();
  // The terminal, npm and timeout(1) may each repeat the signal, which must not interrupt the cleanup.
  const onSignal = (): void => {
    if (!interrupted) void discardAll().finally(() => process.exit(130));
    interrupted = true;
  };
  process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
  process.on("unhandledRejection", (error) => say(`  Ignoring a late failure: ${String(error)}`));

  const about = await aboutThisRun();
  const results: Result[] = [];
  const soFar = (): Run => ({
    ...about,
    minutes: process.uptime() / 60,
    results: cases.flatMap(({ id }) => results.filter((result) => result.id === id)),
  });
  try {
    await runAll(cases, (result) => {
      results.push(result);
      save(soFar());
    });
  } finally {
    await discardAll().catch((error: unknown) => say(`Failed to remove the clusters: ${String(error)}`));
  }
  say(`\n${save(soFar())}\nSaved in ${join(RESULTS, kindOfRun())}.json and .md`);
  return results.some(({ failures }) => failures.length > 0) ? 1 : 0;
}

function say(line: string): number {
  if (!interrupted) console.log(line);
  return 0;
}

async function whatPreventsARun(): Promise<string | undefined> {
  const { peers, against, rounds, scale, profile } = values;
  if (peers !== undefined && !/^(apache|kraft|apache,kraft)$/.test(peers))
    return "--peers must be apache, kraft or apache,kraft";
  if (values.set?.some((line) => !/^[\w.]+=.*$/.test(line)) === true) return "--set must be KEY=VALUE";
  if (rounds !== undefined && !/^[1-9]\d{0,2}$/.test(rounds)) return "--rounds must be 1 to 999";
  if (!/^\d{1,4}$/.test(values["warm-up"] ?? "0")) return "--warm-up must be 0 to 9999";
  if (scale !== undefined && !(Number(scale) > 0 && Number(scale) <= 10))
    return "--scale must be above 0 and at most 10";
  if (against !== undefined && !existsSync(join(against, "dist/bundle")))
    return `${against} is not a built checkout; run npm run build there`;
  if (profile === true && !(await canProfile()))
    return "--profile needs perf (apt-get install -y linux-perf), and root or kernel.perf_event_paranoid=-1";
  const missing = whatIsMissing();
  return missing === undefined ? leftBehind() : `packages are missing. Install them:\n\n    ${missing}\n`;
}

function sidesOf({ peers = ["apache", "kraft"], topology, figures }: Case): ContestantName[] {
  const own = peers.filter((name) => name === "open");
  if (values.against !== undefined) return ["odradek", "other"];
  if (values.alone === true || peers.length === own.length) return ["odradek", ...own];
  // A core run has no time for a peer that no goal depends on.
  if (kindOfRun() === "core" && figures.every(({ limit }) => limit !== undefined)) return ["odradek"];
  if (values.peers === undefined) return ["odradek", ...(values.full === true ? peers : peers.slice(0, 1))];
  // The other topologies rely on ZooKeeper.
  const canBeKraft = ["three", "one", "five"].includes(topology) || (topology === "none" && peers.includes("kraft"));
  const named = (["apache", "kraft"] as const).filter((name) => values.peers?.includes(name) === true);
  return ["odradek", ...named.filter((name) => canBeKraft || name === "apache")];
}

/** One topology after another. */
async function runAll(cases: readonly Case[], keep: (result: Result) => void): Promise<void> {
  const hurried = values.full !== true && values.rounds === undefined;
  const left = new Set(cases);
  for (const topology of TOPOLOGIES) {
    const here = cases.filter((each) => each.topology === topology);
    const pace = !hurried ? "full" : values.only !== undefined ? "only" : topology === "ensemble" ? topology : "core";
    const clusters = new Clusters(topology, {
      casesOf: (name) => here.filter((each) => sidesOf(each).includes(name)),
      warmUpSecondsMax: Number(values["warm-up"] ?? WARM_UP_SECONDS_MAX[pace]),
      say,
    });
    for (const each of here) {
      say(`[${Math.round(process.uptime())} s] ${each.id}: ${each.title}`);
      const result = await runCase(each, clusters, {
        sides: sidesOf(each),
        rounds: each.once === true ? 1 : Number(values.rounds ?? each.rounds),
        repeats: values.scale === undefined ? REPEATS_MAX : 0,
        seconds: () => (hurried ? secondsFor(each, [...left]) : Infinity),
        profile: values.profile === true,
        say,
      });
      // An interrupted case is not recorded as failed. The signal's handler ends the process.
      if (interrupted) await new Promise(() => undefined);
      left.delete(each);
      keep(result);
    }
    // Their files stay until the end, because ext4 creates files slowly for a minute after many were deleted.
    await killAll().catch((error: unknown) => say(`  Failed to kill the clusters: ${String(error)}`));
  }
}

/** In a core run, the cases that are left share the remaining time in proportion to their `seconds`. */
function secondsFor({ seconds = Infinity, topology }: Case, left: readonly Case[]): number {
  if (values.only !== undefined) return seconds;
  const starts = new Set(left.map((each) => each.topology).filter((each) => each !== topology)).size;
  const remaining = CORE_RUN_SECONDS - process.uptime() - starts * TOPOLOGY_START_SECONDS;
  return (seconds * remaining) / left.reduce((sum, each) => sum + (each.seconds ?? 0), 0);
}

function kindOfRun(): string {
  if (Object.keys(values).some((option) => !["full", "profile", "warm-up"].includes(option))) return "partial";
  return values.full === true ? "full" : "core";
}

/** Returns the report. */
function save(run: Run): string {
  const report = `${table(run)}${profileTable(run)}`;
  mkdirSync(RESULTS, { recursive: true });
  writeFileSync(join(RESULTS, `${kindOfRun()}.json`), `${JSON.stringify(run, undefined, 1)}\n`);
  writeFileSync(join(RESULTS, `${kindOfRun()}.md`), report);
  return report;
}
