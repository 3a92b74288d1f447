// Builds dist/ if it is missing or older than one of its inputs.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { SOURCES } from "./identify-build.js";

const base = join(import.meta.dirname, "..");
const built = join(base, "dist/bundle/odradek.js");
const inputs = [...SOURCES, "sim", "bench", "test/support"].map((name) => join(base, name)).filter(existsSync);

function modifiedMs(path) {
  const stats = statSync(path);
  const children = stats.isDirectory() ? readdirSync(path).map((name) => modifiedMs(join(path, name))) : [];
  return Math.max(stats.mtimeMs, ...children);
}

const stale = () => inputs.some((path) => modifiedMs(path) > modifiedMs(built));

if (!existsSync(built) || stale()) {
  console.error("Building Odradek, which can take a few minutes\nCompiling TypeScript");
  // Through a shell, because npm is a batch file on Windows. Its output must not mix with that of `npm pack --json`.
  const { status } = spawnSync("npm run --silent build", { cwd: base, shell: true, stdio: ["ignore", 2, 2] });
  process.exitCode = status ?? 1;
}
