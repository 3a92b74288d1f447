import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { CORE_ROUNDS, type Case } from "./case.ts";
import { allCases } from "./cases/all.ts";
import { Clusters } from "./clusters.ts";
import type { ContestantName } from "./contestants/contestant.ts";
import { discardAll, killAll, leftBehind } from "./contestants/deployment.ts";
import { configure, isSetting, settingsOf } from "./contestants/plan.ts";
import { shippedNode } from "../test/support/harness/shipped-node.ts";
import { buildDrivers, whatIsMissing } from "./drivers/build.ts";
import { runCase } from "./harness.ts";
import { canProfile } from "./profile.ts";
import { aboutThisRun, profileTable, table, type Run } from "./report.ts";
import type { Result } from "./rows.ts";
import { setScale } from "./scale.ts";

const USAGE = `npm run bench -- [OPTIONS]
  --list           list the cases
  --full           run all cases, not only the core ones
  --only PATTERN   run the cases whose id matches this regular expression
  --peers NAMES    compare with these: apache, kraft (the newest Kafka) or apache,kraft
  --alone          compare with neither
  --set KEY=VALUE  add a config to Odradek's brokers
  --rounds N       run N rounds
  --warm-up S      warm up each cluster for at most S seconds
  --scale S        multiply sizes and durations by S, to check the harness
  --profile        profile each side's first round with perf
Results go to .cache/bench/ after each case: core.json, full.json, or partial.json if options narrow the run.`;

const RESULTS = join(packageRoot, ".cache/bench");

/** The order in which topologies run. Cases that create thousands of files come last. */
const TOPOLOGIES = ["three", "acls", "ensemble", "tls", "five", "apart", "none", "one"] as const;

const REPEATS_MAX = 5;
/** A core run spends at most this long on rounds that replace those in which a JVM compiled. */
const CORE_REPEATS_UNTIL_SECONDS = 480;

/** How long one cluster's JVMs may warm up. */
const WARM_UP_SECONDS_MAX = { core: 140, ensemble: 25, only: 30, full: 240 } as const;

const { values } = parseArgs({
  options: {
    full: { type: "boolean" },
    only: { type: "string" },
    peers: { type: "string" },
    alone: { type: "boolean" },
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
  const cases = allCases.filter(({ id, core }) => (everyKind || core === true) && only.test(id));
  if (values.list === true) {
    for (const { id, title, core } of cases) say(`${id.padEnd(28)} ${core === true ? "core" : "full"}  ${title}`);
    return 0;
  }
  const problem = cases.length === 0 ? "--only matches no case; see --list" : await whatPreventsARun();
  if (problem !== undefined) {
    console.error(`The benchmark cannot run: ${problem}`);
    return 1;
  }
  setScale(Number(values.scale ?? 1));
  const node = await shippedNode();
  configure("odradek", { settings: settingsOf(values.set ?? []), env: node.env });
  configure("open", { env: node.env });
  await buildDrivers();
  // The terminal, npm and timeout(1) may each repeat the signal, which must not interrupt the cleanup.
  const onSignal = (): void => {
    if (!interrupted) void discardAll().finally(() => process.exit(130));
    interrupted = true;
  };
  process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
  process.on("unhandledRejection", (error) => say(`  Ignoring a late failure: ${String(error)}`));

  const about = await aboutThisRun(node.version);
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
  const { peers, rounds, scale, profile } = values;
  if (peers !== undefined && !/^(apache|kraft|apache,kraft)$/.test(peers))
    return "--peers must be apache, kraft or apache,kraft";
  if (values.set?.every(isSetting) === false) return "--set must be KEY=VALUE";
  if (rounds !== undefined && !/^[1-9]\d{0,2}$/.test(rounds)) return "--rounds must be 1 to 999";
  if (!/^\d{1,4}$/.test(values["warm-up"] ?? "0")) return "--warm-up must be 0 to 9999";
  if (scale !== undefined && !(Number(scale) > 0 && Number(scale) <= 10))
    return "--scale must be above 0 and at most 10";
  if (profile === true && !(await canProfile()))
    return "--profile needs perf (apt-get install -y linux-perf), and root or kernel.perf_event_paranoid=-1";
  return whatIsMissing() ?? leftBehind();
}

function sidesOf({ peers = ["apache", "kraft"], corePeers = peers, topology }: Case): ContestantName[] {
  const own = peers.filter((name) => name === "open");
  if (values.alone === true || peers.length === own.length) return ["odradek", ...own];
  if (kindOfRun() === "core") return ["odradek", ...corePeers];
  if (values.peers === undefined) return ["odradek", ...(values.full === true ? peers : peers.slice(0, 1))];
  // The other topologies rely on ZooKeeper.
  const canBeKraft = ["three", "one", "five"].includes(topology) || (topology === "none" && peers.includes("kraft"));
  const named = (["apache", "kraft"] as const).filter((name) => values.peers?.includes(name) === true);
  return ["odradek", ...named.filter((name) => canBeKraft || name === "apache")];
}

/** One topology after another. */
async function runAll(cases: readonly Case[], keep: (result: Result) => void): Promise<void> {
  const hurried = values.full !== true && values.rounds === undefined;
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
        rounds: Number(values.rounds ?? Math.max(each.rounds, each.core === true ? CORE_ROUNDS : 1)),
        repeats: values.scale === undefined ? REPEATS_MAX : 0,
        hasTime: () => !hurried || process.uptime() < CORE_REPEATS_UNTIL_SECONDS,
        profile: values.profile === true,
        say,
      });
      // An interrupted case is not recorded as failed. The signal's handler ends the process.
      if (interrupted) await new Promise(() => undefined);
      keep(result);
    }
    // Their files stay until the end, because ext4 creates files slowly for a minute after many were deleted.
    await killAll().catch((error: unknown) => say(`  Failed to kill the clusters: ${String(error)}`));
  }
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
