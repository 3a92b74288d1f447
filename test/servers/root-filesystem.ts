import { createHash } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { CACHE } from "../support/harness/cache.ts";
import { succeed } from "./shell.ts";

const SERVER_PACKAGES = ["systemd", "systemd-sysv", "dbus", "openssh-server", "sudo"];

/** A minimal Debian, by default with systemd and sshd. The first call downloads it, which takes a minute. */
export async function rootFilesystem(packages: readonly string[] = SERVER_PACKAGES): Promise<string> {
  const recipe = ["--variant=minbase", ...(packages.length > 0 ? [`--include=${packages.join()}`] : []), "bookworm"];
  const path = resolve(CACHE, `bare-server-${createHash("sha256").update(recipe.join(" ")).digest("hex").slice(0, 8)}`);
  if (existsSync(path)) return path;
  // Renamed when complete, so that an interrupted download is never used.
  const partial = `${path}.${process.pid}`;
  mkdirSync(partial, { recursive: true });
  // debootstrap mounts /proc in its target; in a mount namespace of its own, no mount outlives it.
  await succeed(["unshare", "--mount", "debootstrap", ...recipe, partial], { timeoutMs: 500_000 });
  rmSync(join(partial, "var/cache/apt/archives"), { recursive: true });
  // Another test file may have built it meanwhile.
  if (existsSync(path)) rmSync(partial, { recursive: true });
  else renameSync(partial, path);
  return path;
}
