import { spawnSync } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import type { Tally } from "./seed-runner.ts";
import { sweep } from "./sweep.ts";
import { WORLDS } from "./worlds.ts";

const USAGE = `npm run sim -- [--world ${[...WORLDS.keys()].join("|")}] [--seed N[..M]] [--sweep K] [--jobs J]
    [--minutes M] [--without kind,kind] [--only n,n,…] [--windows] [--twice] [--shrink] [--stop] [--log] [--verbose]
npm run sim -- --mutations [PART_OF_A_NAME…]   check that each deliberate fault is caught
npm run sim -- --mutations --scripted          only those that a scenario catches, which need no lucky seed

  --world    nodes: members and brokers on the same machines, with clients of both kinds (default);
             cluster, groups: three brokers, with members on other machines; ensemble: members only;
             twins: the same faults with and without the safeguards
  --seed     the seed, or a range of seeds (default: 1)
  --sweep    the number of seeds to run, starting at --seed
  --jobs     the number of processes (default: 1)
  --minutes  repeat rounds of faults and convergence for this much simulated time (nodes only)
  --without  skip faults of these kinds
  --only     inject only the planned faults with these numbers
  --windows  give every disk the rules of Windows for open files and names
  --twice    run each seed twice and check that it is deterministic
  --shrink   reduce a failing plan to the faults that it needs, and print it as a test
  --stop     stop at the first seed that fails
  --log      print every node's log
  --verbose  print what each run covered`;

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      world: { type: "string", default: "nodes" },
      seed: { type: "string", default: "1" },
      sweep: { type: "string", default: "1" },
      jobs: { type: "string", default: "1" },
      minutes: { type: "string", default: "0" },
      without: { type: "string" },
      only: { type: "string" },
      windows: { type: "boolean", default: false },
      twice: { type: "boolean", default: false },
      shrink: { type: "boolean", default: false },
      stop: { type: "boolean", default: false },
      log: { type: "boolean", default: false },
      verbose: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const world = WORLDS.get(values.world);
  const [, first = "", last] = /^(\d+)(?:\.\.(\d+))?$/.exec(values.seed) ?? [];
  const [count, jobs, minutes] = [Number(values.sweep), Number(values.jobs), Number(values.minutes)];
  const without = values.without?.split(",");
  const unknown = world === undefined ? values.world : without?.find((kind) => !world.kinds.includes(kind));
  if (
    values.help ||
    world === undefined ||
    unknown !== undefined ||
    first === "" ||
    !(count >= 1) ||
    !(jobs >= 1) ||
    !(minutes >= 0)
  ) {
    console.error(unknown === undefined ? USAGE : `unknown world or fault kind: ${unknown}\n\n${USAGE}`);
    return 2;
  }
  const { windows, twice, shrink, stop, log, verbose } = values;
  const sweepOptions = {
    world: values.world,
    minutes,
    only: values.only?.split(",").filter(Boolean).map(Number),
    ...(without && { without }),
    windows,
    twice,
    shrink,
    log,
    verbose,
  };
  const { failed, tally } = await sweep(sweepOptions, {
    first: BigInt(first),
    last: last === undefined ? BigInt(first) + BigInt(count) - 1n : BigInt(last),
    jobs,
    stop,
  });
  // On stderr, so that stdout holds only the seeds' lines.
  console.error(`${failed.length} failed${failed.length === 0 ? "" : ` (${failed.join()})`}${rateOf(tally)}`);
  return failed.length === 0 ? 0 : 1;
}

function rateOf({ simulatedMs, shortestMs, processorMs, operations }: Tally): string {
  if (processorMs === 0) return "";
  const served =
    operations === 0 ? "" : ` at ${Math.round((operations / simulatedMs) * 1000)} client operations a simulated second`;
  return (
    `, ${Math.round((simulatedMs / processorMs) * 60)} simulated seconds a minute of one processor${served}; ` +
    `the shortest seed had ${Math.floor(shortestMs / 1000)} s`
  );
}

/** The mutants need a build of their own, which includes the simulation's tests. */
function mutations(names: readonly string[]): number {
  const options = { cwd: join(import.meta.dirname, "../.."), stdio: "inherit" } as const;
  if (spawnSync("node_modules/.bin/tsc", ["-p", "sim/tsconfig.mutations.json"], options).status !== 0) return 1;
  return spawnSync(process.execPath, ["dist/mutant/sim/mutate.js", ...names], options).status ?? 1;
}

process.exitCode = process.argv[2] === "--mutations" ? mutations(process.argv.slice(3)) : await main();
