import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import process from "node:process";
import { toError } from "../../src/lib/error.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import { builtCheckout } from "../ab/builds.ts";
import { say } from "../busy/progress.ts";
import type { Origin } from "../origin.ts";
import { discardAll } from "../contestants/deployment.ts";
import { configure } from "../contestants/plan.ts";
import { isEnding, runToExit } from "../run-to-exit.ts";
import { aboutThisRun } from "../saved-run.ts";
import { WideCluster } from "./cluster.ts";
import { measureAll } from "./measure.ts";
import { optionsOf, type Options } from "./options.ts";
import { titleOf, whatApacheLacks, type Engine, type Resources, type Size } from "./size.ts";
import { line, table, type Column, type Columns } from "./table.ts";

/** By the title of the size. */
type Results = Record<string, Columns>;

async function main(): Promise<number> {
  const options = optionsOf(process.argv.slice(2));
  const origin = await prepareOdradek(options.checkout);
  const results: Results = {};

  let hasFailed = false;
  for (const size of options.sizes)
    for (const engine of options.engines) {
      if (isEnding()) return 130;
      say(`${engine}: ${titleOf(size)}`);
      const column = ((results[titleOf(size)] ??= {})[engine] ??= { cells: {} });
      column.lacks = (engine === "apache" && whatApacheLacks(size, resources()).join("; ")) || undefined;
      if (column.lacks !== undefined) say(`  Cannot run this size: ${column.lacks}`);
      else if (!(await fill(column, { engine, size, origin }, options))) hasFailed = true;
    }
  const tables = options.sizes.map(titleOf).map((title) => table(title, results[title] ?? {}));
  console.log(`\n${tables.join("\n")}`);
  return hasFailed ? 1 : 0;
}

async function prepareOdradek(checkout: string | undefined): Promise<Origin> {
  const { env, version } = await shippedNode();
  configure("odradek", { env, checkout: checkout === undefined ? packageRoot : await builtCheckout(checkout, say) });
  const { commit, machine } = await aboutThisRun(version);
  return { commit: checkout ?? commit, machine };
}

function resources(): Resources {
  // The JVM raises its soft limit to the hard one.
  const hardLimit = /^Max open files +\S+ +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1];
  return {
    openFiles: Number(hardLimit ?? Infinity),
    maps: Number(readFileSync("/proc/sys/vm/max_map_count", "utf8")),
    memoryMib: totalmem() / 2 ** 20,
  };
}

interface Run {
  readonly engine: Engine;
  readonly size: Size;
  readonly origin: Origin;
}

/** Measures the column's cells on a new cluster. Returns false after a failure. That Apache ran out of time is a result. */
async function fill(column: Column, { engine, size, origin }: Run, options: Options): Promise<boolean> {
  const actions = options.actions.filter(({ isOursOnly }) => engine === "odradek" || isOursOnly !== true);
  const cluster = await WideCluster.plan(engine, size, options);
  let hasFailed = false;
  try {
    await cluster.start();
    for await (const [action, figures] of measureAll(cluster, actions, options.limitMs)) {
      // A signal has killed the servers, so these figures are not the action's.
      if (isEnding()) return false;
      say(`  ${line(action, figures)}`);
      hasFailed ||= engine === "odradek" ? figures.outcome !== "finished" : figures.outcome === "failed";
      column.cells[action.id] = { ...origin, ...figures };
    }
    return !hasFailed;
  } catch (error) {
    if (!isEnding()) console.error(`${toError(error).message}\n${cluster.servers.recentOutput()}`);
    return false;
  } finally {
    // Its files stay until the end, because ext4 creates files slowly for a minute after many were deleted.
    await cluster.servers.kill();
  }
}

await runToExit(main, discardAll);
