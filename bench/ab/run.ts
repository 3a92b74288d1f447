import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { toError } from "../../src/lib/error.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { allCases } from "../cases/all.ts";
import { discardAll, leftBehind } from "../contestants/deployment.ts";
import { configure, isSetting, settingsOf } from "../contestants/plan.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import { buildDrivers, whatIsMissing } from "../drivers/build.ts";
import { invalid, numberOf } from "../options.ts";
import { loadAverage } from "../processes.ts";
import { builtCheckout } from "./builds.ts";
import { comparison } from "./comparison.ts";
import { measureStarts, USUAL_EXTENT } from "./measure.ts";

const USAGE = `npm run bench:ab -- ROW [COMMIT] [OPTIONS]
Compares this checkout with another build. ROW is a case from npm run bench -- --list.
COMMIT is HEAD by default. It can also be the directory of a built checkout, such as "." for this one.
  --seconds S      run pairs for S seconds in all (default ${USUAL_EXTENT.seconds})
  --starts N       spread the pairs over N starts of both clusters (default ${USUAL_EXTENT.starts})
  --scale S        multiply the size of a round by S (default ${USUAL_EXTENT.scale})
  --set KEY=VALUE  add a config to this checkout's brokers
  --plant P        add P percent to this checkout's CPU time, to check the comparison
The pairs are saved in .cache/bench/ab.json.`;

const say = (line: string): void => console.log(line);

const onSignal = (): void => void discardAll().finally(() => process.exit(130));
process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
try {
  await main();
} catch (error) {
  console.error(`The comparison failed: ${toError(error).message}`);
  process.exitCode = 1;
} finally {
  await discardAll();
}
process.exit();

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seconds: { type: "string", default: String(USUAL_EXTENT.seconds) },
      starts: { type: "string", default: String(USUAL_EXTENT.starts) },
      scale: { type: "string", default: String(USUAL_EXTENT.scale) },
      set: { type: "string", multiple: true, default: [] },
      plant: { type: "string" },
      help: { type: "boolean" },
    },
  });
  if (values.help === true) return say(USAGE);
  const [row, other = "HEAD", ...rest] = positionals;
  const what = allCases.find(({ id }) => id === row);
  if (what === undefined || rest.length > 0) throw invalid(`expected a case and at most one commit\n\n${USAGE}`);
  if (!values.set.every(isSetting)) throw invalid("--set must be KEY=VALUE");
  const seconds = numberOf("seconds", values.seconds, 1, 3600);
  const starts = Math.round(numberOf("starts", values.starts, 1, 100));
  const plant = values.plant === undefined ? undefined : numberOf("plant", values.plant, 0, 100);
  const scale = numberOf("scale", values.scale, 0.01, 10);
  const obstacle = whatIsMissing() ?? leftBehind();
  if (obstacle !== undefined) throw invalid(obstacle);

  const checkout = await builtCheckout(other, say);
  const node = await shippedNode();
  // Both sides get the timer, so that only the planted work differs.
  const envWith = (percent: number | undefined): Record<string, string> =>
    percent === undefined
      ? node.env
      : {
          ...node.env,
          NODE_OPTIONS: `--import=${import.meta.resolve("./plant.js")}`,
          ODRADEK_BENCH_PLANT: `${percent}`,
        };
  configure("odradek", { settings: settingsOf(values.set), env: envWith(plant) });
  configure("other", { checkout, env: envWith(plant === undefined ? undefined : 0) });
  await buildDrivers();

  const byStart = await measureStarts(what, { seconds, starts, scale });
  const pairs = byStart.flat();
  say(
    `\n${what.title}: ${pairs.length} pairs against ${other}, on Node.js ${node.version}, at load ${loadAverage()}\n`,
  );
  say(comparison(what.figures, pairs));
  mkdirSync(join(packageRoot, ".cache/bench"), { recursive: true });
  writeFileSync(join(packageRoot, ".cache/bench/ab.json"), `${JSON.stringify({ row, other, byStart })}\n`);
}
