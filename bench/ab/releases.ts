import { parseArgs } from "node:util";
import { must } from "../../src/lib/assert.ts";
import { RELEASES } from "../../test/releases.ts";
import { earlierRelease } from "../../test/support/harness/earlier-release.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import { allCases } from "../cases/all.ts";
import { discardAll, leftBehind } from "../contestants/deployment.ts";
import { configure } from "../contestants/plan.ts";
import { buildDrivers, whatIsMissing } from "../drivers/build.ts";
import { choices, integer } from "../flags.ts";
import { isEnding, runToExit } from "../run-to-exit.ts";
import { comparison } from "./comparison.ts";
import { measureStarts, USUAL_EXTENT } from "./measure.ts";

/** 0.5.0. Losses that are too small to show from one release to the next add up against a fixed one. */
const BASELINE = "bc76ada";
const COMMITS = RELEASES.map(({ commit }) => commit);

/** The size of a round, by case. A start's round skips most of its idle wait. */
const SCALES = new Map([
  ["produce-replay-1024-none", USUAL_EXTENT.scale],
  ["singles-32", USUAL_EXTENT.scale],
  ["consume-replay", USUAL_EXTENT.scale],
  ["latency-100", USUAL_EXTENT.scale],
  ["start", 0.01],
]);

/** bench/README.md describes them. */
const FLAGS = {
  releases: { type: "string", default: `${BASELINE},${COMMITS.at(-1)}` },
  cases: { type: "string", default: [...SCALES.keys()].join() },
  seconds: { type: "string", default: String(USUAL_EXTENT.seconds) },
} as const;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: FLAGS });
  const commits = choices("releases", values.releases, COMMITS);
  const ids = choices("cases", values.cases, [...SCALES.keys()]);
  const seconds = integer("seconds", values.seconds, 1, 3600);
  const obstacle = whatIsMissing() ?? leftBehind();
  if (obstacle !== undefined) throw new Error(obstacle);
  const { env } = await shippedNode();
  configure("odradek", { env });
  await buildDrivers();

  for (const commit of commits) {
    configure("other", { checkout: await earlierRelease(commit), env });
    for (const id of ids) {
      if (isEnding()) return 130;
      const what = must(
        allCases.find((each) => each.id === id),
        `the case ${id}`,
      );
      console.log(`${what.title}, against ${commit}`);
      const byStart = await measureStarts(what, { ...USUAL_EXTENT, seconds, scale: must(SCALES.get(id), "a scale") });
      // The heaps have not shrunk yet so soon after a start.
      const figures = what.figures.filter(({ key }) => key !== "idle");
      console.log(`\n${comparison(figures, byStart.flat())}\n`);
    }
  }
  return 0;
}

await runToExit(main, discardAll);
