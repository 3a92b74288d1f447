import { setMaxListeners } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { toError } from "../../src/lib/error.ts";
import { ENGINES } from "../../test/support/outages/engines.ts";
import { ThreeServers } from "../../test/support/outages/three-servers.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import { built } from "../drivers/build.ts";
import { choices, integer } from "../flags.ts";
import { aboutThisRun } from "../saved-run.ts";
import { measureTogether } from "./measure.ts";
import { groupsOf, PUBLISHED_ROWS, ROWS } from "./rows.ts";
import { tables, writeDocs, type Results } from "./tables.ts";

const SAVED = join(packageRoot, ".cache/bench/outage-rounds.json");
/** Longer than librdkafka's default timeout of 60 s. */
const SECONDS = 65;
const IDS = ROWS.map(({ id }) => id);

/** bench/README.md describes them. */
const OPTIONS = {
  engines: { type: "string", default: ENGINES.join() },
  rows: { type: "string", default: PUBLISHED_ROWS.map(({ id }) => id).join() },
  rounds: { type: "string", default: "3" },
  seconds: { type: "string", default: String(SECONDS) },
  clusters: { type: "string", default: "7" },
  logs: { type: "string" },
  docs: { type: "boolean", default: false },
} as const;

async function main(signal: AbortSignal): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  const [engines, ids] = [choices("engines", values.engines, [...ENGINES, "guide"]), choices("rows", values.rows, IDS)];
  const rounds = integer("rounds", values.rounds, 0, 100);
  const seconds = integer("seconds", values.seconds, 5, 3600);
  const clusters = integer("clusters", values.clusters, 1, ROWS.length);
  if (values.docs && seconds !== SECONDS) throw new Error("--docs cannot be combined with --seconds");
  const unavailable = await ThreeServers.unavailableReason();
  if (unavailable !== undefined) throw new Error(`Cannot create the servers: ${unavailable}`);
  if (rounds > 0 && ids.includes("load") && engines.includes("odradek")) await built("replay");
  const node = await shippedNode();
  Object.assign(process.env, node.env);
  const about = await aboutThisRun(node.version);
  const saved = existsSync(SAVED) ? (JSON.parse(readFileSync(SAVED, "utf8")) as Results) : {};
  mkdirSync(dirname(SAVED), { recursive: true });
  if (values.logs !== undefined) mkdirSync(values.logs, { recursive: true });

  const results: Results = {};
  let code = 0;
  for (let round = 1; round <= rounds; round++)
    for (const engine of engines) {
      const rows = ROWS.filter(({ id, inject }) => ids.includes(id) && (inject !== undefined || engine === "odradek"));
      const logs = values.logs && join(values.logs, `${engine}-${round}`);
      for (const group of groupsOf(rows, clusters)) {
        const measured = await measureTogether(engine, group, { seconds, logs, signal });
        if (signal.aborted) return 130;
        for (const [{ id }, result] of measured) {
          (results[`${engine} ${id}`] ??= { ...about, rounds: [] }).rounds.push(result);
          if (!("failure" in result) && result.missing === 0) continue;
          console.error(`${engine} ${id}: ${"failure" in result ? result.failure : `${result.missing} records lost`}`);
          code = 1;
        }
        if (seconds === SECONDS) writeFileSync(SAVED, JSON.stringify(Object.assign(saved, results), undefined, 2));
      }
    }
  if (rounds > 0) console.log(`\n${tables(results, engines)}\nThe run took ${Math.round(process.uptime())} s.`);
  if (values.docs) writeDocs(saved);
  return code;
}

const interrupted = new AbortController();
setMaxListeners(0, interrupted.signal);
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => interrupted.abort());
// A closed pipe must not end the process while its disks are mounted.
process.stdout.on("error", () => interrupted.abort());
process.exitCode = await main(interrupted.signal).catch((error: unknown) => {
  console.error(toError(error).message);
  return 2;
});
