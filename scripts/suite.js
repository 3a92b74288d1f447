// Builds if needed, and runs the suites that are named. The other arguments go to vitest.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { SUITES } from "../test/suites.js";

const suites = SUITES.filter(({ files }) => files !== undefined);
const USAGE = `Usage: npm run suite -- [NAME...] [PATH...] [OPTIONS OF VITEST]

${suites.map(({ name, about, root }) => `${name.padEnd(12)}${about}${root ? "; needs root" : ""}`).join("\n")}`;

const args = process.argv.slice(2);
const firstOther = args.findIndex((arg) => !/^\w+$/.test(arg));
const names = firstOther === -1 ? args : args.slice(0, firstOther);
const unknown = names.find((name) => !suites.some((suite) => suite.name === name));

if (unknown !== undefined) {
  console.error(`There is no suite named "${unknown}".\n${USAGE}`);
  process.exitCode = 2;
} else if (args.length === 0 || args[0] === "--list" || args[0] === "--help") {
  console.log(USAGE);
} else {
  const options = { cwd: join(import.meta.dirname, ".."), stdio: "inherit" };
  const node = (...command) => spawnSync(process.execPath, command, options).status ?? 1;
  const selection = [...names.map((name) => `--project=${name}*`), ...args.slice(names.length)];
  process.exitCode = node("scripts/build-if-needed.js") || node("node_modules/vitest/vitest.mjs", "run", ...selection);
}
