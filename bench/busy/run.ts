import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { toError } from "../../src/lib/error.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import { builtCheckout } from "../ab/builds.ts";
import { discardAll } from "../contestants/deployment.ts";
import { configure } from "../contestants/plan.ts";
import type { Origin } from "../origin.ts";
import { aboutThisRun } from "../saved-run.ts";
import { isEnding, runToExit } from "../run-to-exit.ts";
import { BusyCluster } from "./cluster.ts";
import { Members } from "./members.ts";
import { measureOneBroker } from "./one-broker.ts";
import { optionsOf, type Options } from "./options.ts";
import { say } from "./progress.ts";
import { keyOf, merged, type Results } from "./results.ts";
import { measureRound, warmUp } from "./round.ts";
import type { Engine } from "./scenario.ts";
import { goalTable, tables } from "./tables.ts";

const SAVED = join(packageRoot, ".cache/bench/busy.json");
const NO_RESULTS: Results = { rounds: {}, oneBroker: {} };
const PARTS = { restart: restartCells, "one-broker": oneBrokerCells } as const;

async function main(): Promise<number> {
  const options = optionsOf(process.argv.slice(2));
  const node = await shippedNode();
  const checkout = options.checkout === undefined ? packageRoot : await builtCheckout(options.checkout, say);
  configure("odradek", { checkout, env: node.env });
  const { commit, machine } = await aboutThisRun(node.version);
  const origin = { commit: options.checkout ?? commit, machine };
  let results =
    options.isSaved && existsSync(SAVED) ? (JSON.parse(readFileSync(SAVED, "utf8")) as Results) : NO_RESULTS;
  mkdirSync(dirname(SAVED), { recursive: true });

  let hasFailed = false;
  for (const engine of options.engines)
    for (const part of options.parts) {
      if (isEnding()) return 130;
      try {
        for await (const cell of PARTS[part](engine, options, origin)) {
          console.log(`\n${tables(cell)}`);
          hasFailed ||= Object.values(cell.rounds).some(({ lost }) => lost > 0);
          results = merged(results, cell);
          if (options.isSaved) writeFileSync(SAVED, JSON.stringify(results, undefined, 2));
        }
      } catch (error) {
        console.error(`${engine} ${part}: ${toError(error).message}`);
        hasFailed = true;
      }
    }
  console.log(
    `All results:\n\n${tables(results)}\n${goalTable(results)}\nThe run took ${Math.round(process.uptime())} s.`,
  );
  return hasFailed ? 1 : 0;
}

async function* restartCells(
  engine: Engine,
  { scenarios, scale, logs }: Options,
  origin: Origin,
): AsyncGenerator<Results> {
  say(`${engine}: starting three nodes with ${scale.partitions} partitions`);
  const cluster = await BusyCluster.plan(engine, logs);
  let members: Members | undefined;
  try {
    await cluster.start(scale.partitions);
    members = new Members(cluster.servers.bootstrap);
    await warmUp(cluster, scale);
    for (const scenario of scenarios) {
      const key = keyOf(engine, scenario);
      say(key);
      const round = await measureRound(cluster, members, scenario, scale);
      yield { ...NO_RESULTS, rounds: { [key]: { ...origin, ...scenario, ...round } } };
    }
  } finally {
    await members?.stop();
    // Its files stay until the end, because ext4 creates files slowly for a minute after many were deleted.
    await cluster.stop();
  }
}

async function* oneBrokerCells(engine: Engine, { scale }: Options, origin: Origin): AsyncGenerator<Results> {
  say(`${engine}: starting one broker`);
  const figures = await measureOneBroker(engine, scale.warmUpSeconds);
  yield { ...NO_RESULTS, oneBroker: { [engine]: { ...origin, ...figures } } };
}

await runToExit(main, discardAll);
