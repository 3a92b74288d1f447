import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { SUITES, TIERS } from "../suites.js";

const root = join(import.meta.dirname, "../..");

/** Reads the lines `// @tier NAME` and `// @isolated`, which a test file may begin with. */
export function declarationsOf(path, source) {
  const declared = { tier: undefined, isIsolated: false };
  const [head] = /^(?:\/\/ @.*\r?\n)*/.exec(source);
  for (const { 0: line, index } of source.matchAll(/^\/\/ ?@(?:tier|isolated).*/gm)) {
    const tier = Object.keys(TIERS).find((name) => line === `// @tier ${name}`);
    if (index >= head.length) throw new Error(`${path}: move "${line}" to the top of the file`);
    if (line === "// @isolated") declared.isIsolated = true;
    else if (tier !== undefined && declared.tier === undefined) declared.tier = tier;
    else throw new Error(`${path}: "${line}" is wrong. Declare one of the tiers ${Object.keys(TIERS).join(", ")}`);
  }
  return declared;
}

function testsIn(folder) {
  return readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".test.ts"))
    .map((path) => `${folder}/${path.replaceAll("\\", "/")}`);
}

/** Every test file, with its suite and tier. */
export function testFiles() {
  return SUITES.flatMap((suite) =>
    (suite.folders ?? []).flatMap(testsIn).map((path) => {
      const { tier = suite.tier, isIsolated } = declarationsOf(path, readFileSync(join(root, path), "utf8"));
      return { path, suite, tier, isIsolated };
    }),
  );
}
