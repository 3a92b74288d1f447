import process from "node:process";
import { parseArgs } from "node:util";
import { ServerNetwork } from "../../test/nemesis/server-network.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import { Cgroups } from "../../test/support/large/cgroups.ts";
import { whatIsMissing } from "../drivers/build.ts";
import { choices, integer } from "../flags.ts";
import { originLine } from "../origin.ts";
import { runToExit } from "../run-to-exit.ts";
import { aboutThisRun } from "../saved-run.ts";
import { COPIERS, INTERVAL_SECONDS_DEFAULT } from "./copiers.ts";
import { measure, type Figures } from "./measure.ts";
import { table, type Result } from "./table.ts";

/** bench/README.md describes them. */
const OPTIONS = {
  copiers: { type: "string", default: COPIERS.join() },
  partitions: { type: "string", default: "10,1000" },
  intervals: { type: "string", default: `${INTERVAL_SECONDS_DEFAULT},1` },
  seconds: { type: "string", default: "20" },
  megabytes: { type: "string", default: "200" },
  memory: { type: "string", default: "256" },
} as const;

const ending = new AbortController();
let limits: Cgroups | undefined;
let measuring: Promise<Figures> | undefined;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  const copiers = choices("copiers", values.copiers, COPIERS);
  const sizes = values.partitions.split(",").map((text) => integer("partitions", text, 1, 10_000));
  const intervals = values.intervals.split(",").map((text) => integer("intervals", text, 1, 20));
  const seconds = integer("seconds", values.seconds, 1, 240);
  const backlogMegabytes = integer("megabytes", values.megabytes, 1, 2000);
  const memoryMegabytes = integer("memory", values.memory, 64, 1_000_000);
  const obstacle = whatIsMissing() ?? (await ServerNetwork.unavailableReason());
  if (obstacle !== undefined) throw new Error(`The benchmark cannot run: ${obstacle}`);
  const node = await shippedNode();
  Object.assign(process.env, node.env);
  const origin = await aboutThisRun(node.version);

  limits = new Cgroups();
  limits.limitMemory(memoryMegabytes * 1e6);
  const sides = copiers.flatMap((copier) =>
    (copier === "odradek" ? intervals : [INTERVAL_SECONDS_DEFAULT]).map((intervalSeconds) => ({
      copier,
      intervalSeconds,
    })),
  );
  const results: Result[] = [];
  for (const partitions of sizes)
    for (const side of sides) {
      const timesProducers = partitions === sizes[0];
      measuring = measure({
        ...side,
        partitions,
        seconds,
        backlogMegabytes,
        timesProducers,
        limits,
        signal: ending.signal,
      });
      results.push({ ...side, partitions, ...(await measuring) });
      console.log(`After ${Math.round(process.uptime())} s:\n${table(results.slice(-1))}`);
    }
  const text =
    `${originLine([origin])}\nSingle runs, with ${seconds} s of each load and a backlog of ${backlogMegabytes} MB. ` +
    `A cgroup limits the follower, with its page cache, to ${memoryMegabytes} MB.\n\n` +
    table(results);
  console.log(text);
  return 0;
}

await runToExit(main, async () => {
  ending.abort();
  await measuring?.catch(() => undefined);
  limits?.remove();
});
