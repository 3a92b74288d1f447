import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** What the programs are built from. */
export const SOURCES = ["bin", "scripts", "src", "package.json", "package-lock.json"];

/** The `Build` (src/lib/build.ts) of the sources in `base`. */
export function identifyBuild(base) {
  const git = (...args) => {
    const { status, stdout } = spawnSync("git", args, { cwd: base, encoding: "utf8" });
    return status === 0 ? stdout.trim() : undefined;
  };
  const manifest = join(base, "package.json");
  const { version } = JSON.parse(readFileSync(manifest, "utf8"));
  // A copy of the sources may be inside another project's checkout.
  const head = existsSync(join(base, ".git")) ? git("log", "-1", "--no-show-signature", "--format=%H %cI") : undefined;
  const [commit = null, time = statSync(manifest).mtime] = head?.split(" ") ?? [];
  const isClean = commit !== null && git("status", "--porcelain", "--untracked-files=all", "--", ...SOURCES) === "";
  const changes = isClean ? undefined : `${commit === null ? "src" : "dirty"}.${hashSources(base)}`;
  const build = [version, commit?.slice(0, 7), changes].filter(Boolean).join("-");
  return { version, commit, build, date: new Date(time).toISOString() };
}

function hashSources(base) {
  const hash = createHash("sha256");
  const add = (name) => {
    const path = join(base, name);
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) for (const child of readdirSync(path).toSorted()) add(`${name}/${child}`);
    else if (stats?.isFile()) hash.update(`${name} ${stats.size}\n`).update(readFileSync(path));
  };
  for (const name of SOURCES) add(name);
  return hash.digest("hex").slice(0, 8);
}
