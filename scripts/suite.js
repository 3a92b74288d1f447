// npm run suite -- NAME... builds if needed, and runs those suites. Other arguments go to vitest.
import { spawnSync } from "node:child_process";
import process from "node:process";

const node = (...args) => spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
const args = process.argv.slice(2).map((name) => (/^[a-z]\w*$/.test(name) ? `--project=${name}*` : name));
process.exitCode = node("scripts/build-if-needed.js") || node("node_modules/vitest/vitest.mjs", "run", ...args);
