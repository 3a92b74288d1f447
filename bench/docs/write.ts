// `npm run docs -- FILE` publishes a saved run.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { toError } from "../../src/lib/error.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { allCases } from "../cases/all.ts";
import { readRun } from "../saved-run.ts";
import { chartOf } from "./chart.ts";
import { writeGenerated } from "./generated.ts";
import { CHART, pagesOf, publishable } from "./pages.ts";

const file = process.argv[2];
try {
  if (file !== undefined) {
    const run = publishable(readRun(file), allCases);
    writeGenerated(pagesOf(run));
    writeFileSync(join(packageRoot, "docs", CHART), chartOf(run));
  }
} catch (error) {
  console.error(`The benchmark's figures are unchanged: ${toError(error).message}`);
  process.exitCode = 1;
}
