import { join } from "node:path";
import process from "node:process";
import { toError } from "../src/lib/error.ts";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { shippedNode } from "../test/support/harness/shipped-node.ts";
import { ROUNDS, type Case } from "./case.ts";
import { allCases } from "./cases/all.ts";
import { byClusters, Clusters } from "./clusters.ts";
import { discardAll, killAll, leftBehind } from "./contestants/deployment.ts";
import { configure, settingsOf } from "./contestants/plan.ts";
import { buildDrivers, whatIsMissing } from "./drivers/build.ts";
import { runCase } from "./harness.ts";
import { invalid, optionsOf, USAGE, type Options } from "./options.ts";
import { canProfile } from "./profile.ts";
import { profileTable, table } from "./report.ts";
import type { Result } from "./rows.ts";
import { aboutThisRun, assertSameTerms, readRun, unfinished, withResult, writeRun, type Run } from "./saved-run.ts";
import { setScale } from "./scale.ts";

/** How many more rounds may replace those in which a JVM was compiling. */
const REPEATS_MAX = 2;

let interrupted = false;

const code = await main().catch((error: unknown) => {
  console.error(`The benchmark cannot run: ${toError(error).message}`);
  return 2;
});
// An abandoned step may still be waiting for a server.
process.exit(code);

async function main(): Promise<number> {
  const options = optionsOf(process.argv.slice(2), allCases);
  if (options.action === "help") say(USAGE);
  else if (options.action === "list")
    for (const { id, title, core } of options.cases)
      say(`${id.padEnd(28)} ${core === true ? "core" : "    "}  ${title}`);
  else return measure(options);
  return 0;
}

async function measure(options: Options): Promise<number> {
  const obstacle = whatIsMissing() ?? leftBehind();
  if (obstacle !== undefined) throw invalid(obstacle);
  if (options.profile && !(await canProfile()))
    throw invalid("--profile needs perf (apt-get install -y linux-perf), and root or kernel.perf_event_paranoid=-1");
  const node = await shippedNode();
  const file = join(packageRoot, ".cache/bench", options.isCore ? "core.json" : "partial.json");
  let run: Run = { ...(await aboutThisRun(node.version)), changes: options.changes, minutes: 0, results: [] };
  let { cases } = options;
  const { commit } = run;
  if (options.action !== "run") {
    const saved = readRun(file);
    assertSameTerms(saved, run, { anyCommit: options.action === "amend" });
    run = saved;
    if (!options.named) cases = unfinished(saved, cases);
  }
  say(`Commit ${commit}: ${cases.map(({ id }) => id).join(", ") || "nothing is left to measure"}`);

  setScale(options.scale);
  configure("odradek", { settings: settingsOf(options.set), env: node.env });
  configure("open", { env: node.env });
  await buildDrivers();
  // The terminal, npm and timeout(1) may each repeat the signal, which must not interrupt the cleanup.
  const onSignal = (): void => {
    if (!interrupted) void discardAll().finally(() => process.exit(130));
    interrupted = true;
  };
  process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
  process.on("unhandledRejection", (error) => say(`  Ignoring a late failure: ${String(error)}`));

  const minutesBefore = run.minutes;
  try {
    for await (const result of resultsOf(cases, options)) {
      if (commit === run.commit)
        run = { ...withResult(run, result, allCases), minutes: minutesBefore + process.uptime() / 60 };
      else run = withResult(run, { ...result, commit }, allCases);
      writeRun(file, run);
    }
  } finally {
    await discardAll().catch((error: unknown) => say(`Failed to remove the clusters: ${String(error)}`));
  }
  say(`\n${table(run)}${profileTable(run)}\nSaved in ${file}`);
  const hasFailed = ({ failures, rows }: Result): boolean =>
    failures.length > 0 || rows.some(({ figure, met }) => figure.limit !== undefined && met === false);
  return run.results.some(hasFailed) ? 1 : 0;
}

function say(line: string): void {
  if (!interrupted) console.log(line);
}

async function* resultsOf(cases: readonly Case[], options: Options): AsyncGenerator<Result> {
  const { sidesOf, warmUpSecondsMax, profile } = options;
  for (const group of byClusters(cases)) {
    const clusters = new Clusters(group[0], {
      casesOf: (name) => group.filter((each) => sidesOf(each).includes(name)),
      warmUpSecondsMax,
      say,
    });
    for (const each of group) {
      say(`[${Math.round(process.uptime())} s] ${each.id}: ${each.title}`);
      const result = await runCase(each, clusters, {
        sides: sidesOf(each),
        rounds: each.once === true ? 1 : (options.rounds ?? each.rounds ?? ROUNDS),
        repeats: each.timed === true && options.isCore ? REPEATS_MAX : 0,
        warmUpSecondsMax: warmUpSecondsMax / 3,
        profile,
        say,
      });
      // An interrupted case is not recorded as failed. The signal's handler ends the process.
      if (interrupted) await new Promise(() => undefined);
      yield result;
    }
    // Their files stay until the end, because ext4 creates files slowly for a minute after many were deleted.
    await killAll().catch((error: unknown) => say(`  Failed to kill the clusters: ${String(error)}`));
  }
}
