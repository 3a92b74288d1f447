import process from "node:process";
import { parseArgs } from "node:util";
import { must } from "../../src/lib/assert.ts";
import { toError } from "../../src/lib/error.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import { say } from "../busy/progress.ts";
import { ENGINES, type Engine } from "../busy/scenario.ts";
import { discardAll } from "../contestants/deployment.ts";
import { configure, plan } from "../contestants/plan.ts";
import { settingsOf } from "../busy/cluster.ts";
import { built, whatIsMissing } from "../drivers/build.ts";
import { choices, integer } from "../flags.ts";
import { aboutThisRun } from "../saved-run.ts";
import { isEnding, runToExit } from "../run-to-exit.ts";
import { LargeCluster } from "./cluster.ts";
import type { Figures, Row } from "./row.ts";
import { ROWS, table, type Results } from "./table.ts";

/** bench/README.md describes them. */
const FLAGS = {
  engines: { type: "string", default: ENGINES.join() },
  rows: { type: "string", default: [...ROWS.keys()].join() },
  percent: { type: "string", default: "100" },
} as const;

let cluster: LargeCluster | undefined;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: FLAGS });
  const engines = choices("engines", values.engines, ENGINES);
  const ids = choices("rows", values.rows, [...ROWS.keys()]);
  const percent = integer("percent", values.percent, 1, 100);
  await prepareMachine();
  const node = await shippedNode();
  configure("odradek", { env: node.env });
  const { commit, machine } = await aboutThisRun(node.version);
  const results: Results = {};

  let hasFailed = false;
  for (const id of ids) {
    const row = must(ROWS.get(id), "the row");
    for (const engine of engines.filter((each) => each === "odradek" || row.isOursOnly !== true)) {
      if (isEnding()) return 130;
      say(`${id}: ${engine}`);
      const figures = await measure(row, engine, percent);
      if (figures === undefined) hasFailed = true;
      else (results[id] ??= {})[engine] = { commit, machine, figures };
    }
  }
  console.log(`\n${percent === 100 ? "" : `At ${percent} % of the stated sizes. `}${table(results)}`);
  return hasFailed ? 1 : 0;
}

async function prepareMachine(): Promise<void> {
  if (process.getuid?.() !== 0) throw new Error("This benchmark creates cgroups and loop devices. Run it as root");
  const missing = whatIsMissing();
  if (missing !== undefined) throw new Error(missing);
  await Promise.all([built("replay"), built("produce"), built("consume")]);
}

/** Returns undefined after a failure. */
async function measure(row: Row, engine: Engine, percent: number): Promise<Figures | undefined> {
  const settings = { ...settingsOf(engine), ...row.settings };
  cluster = new LargeCluster(await plan(engine, row.topology, { settings: () => settings }));
  try {
    await cluster.start(row.diskBytesPerSecond);
    const figures = await row.measure(cluster, (count) => Math.ceil((count * percent) / 100));
    say(`  ${JSON.stringify(figures)}`);
    return figures;
  } catch (error) {
    console.error(`${toError(error).message}\n${cluster.servers.recentOutput()}`);
    return undefined;
  } finally {
    await cluster.discard();
  }
}

async function cleanUp(): Promise<void> {
  await cluster?.discard();
  await discardAll();
}

await runToExit(main, cleanUp);
