import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { SUITES, TIERS } from "../suites.js";

const root = join(import.meta.dirname, "../..");

export class DeclarationError extends Error {}

/** A comment that begins with `@`, other than those of the tools. It is meant as a declaration, even if misspelt. */
const DECLARATION = /^[ \t]*(?:\/\/|\/\*+)[ \t]*@(?!ts-|vitest-|param\b|returns\b|type\b).*/gm;
const VALID = [...Object.keys(TIERS).map((tier) => `// @tier ${tier}`), "// @isolated"];

/** Reads the lines `// @tier NAME` and `// @isolated`, which a test file may begin with. Throws a DeclarationError. */
export function declarationsOf(path, text) {
  const source = text.replace(/^\ufeff/, "");
  const declared = { tier: undefined, isIsolated: false };
  const [head] = /^(?:\/\/ @.*\r?\n)*/.exec(source);
  for (const { 0: line, index } of source.matchAll(DECLARATION)) {
    const refuse = (problem) => new DeclarationError(`${path}: "${line}" ${problem}`);
    if (!VALID.includes(line)) throw refuse(`is no declaration. Write exactly one of: ${VALID.join(", ")}`);
    if (index >= head.length) throw refuse("must be at the top of the file");
    if (line === "// @isolated") declared.isIsolated = true;
    else if (declared.tier === undefined) declared.tier = line.split(" ").at(-1);
    else throw refuse("is the file's second tier. Remove one");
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
