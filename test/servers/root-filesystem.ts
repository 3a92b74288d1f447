import { createHash } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { CACHE } from "../support/cache.ts";
import { succeed } from "./shell.ts";

const RECIPE = ["--variant=minbase", "--include=systemd,systemd-sysv,dbus,openssh-server,sudo", "bookworm"];

/** A minimal Debian with systemd and sshd. The first call downloads it, which takes a minute. */
export async function rootFilesystem(): Promise<string> {
  const recipe = createHash("sha256").update(RECIPE.join(" ")).digest("hex").slice(0, 8);
  const path = resolve(CACHE, `bare-server-${recipe}`);
  if (existsSync(path)) return path;
  // Renamed when complete, so that an interrupted download is never used.
  const partial = `${path}.${process.pid}`;
  mkdirSync(partial, { recursive: true });
  // debootstrap mounts /proc in its target; in a mount namespace of its own, no mount outlives it.
  await succeed(["unshare", "--mount", "debootstrap", ...RECIPE, partial], { timeoutMs: 500_000 });
  rmSync(join(partial, "var/cache/apt/archives"), { recursive: true });
  // Another test file may have built it meanwhile.
  if (existsSync(path)) rmSync(partial, { recursive: true });
  else renameSync(partial, path);
  return path;
}
