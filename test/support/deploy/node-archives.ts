import { execFileSync } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { Platform } from "../../../src/run/packaging/native-packages.ts";
import { writeFile } from "../../../src/run/packaging/package-files.ts";
import { archiveName } from "../../../src/run/packaging/wheels/official-node.ts";

/** Writes an archive with the Node.js project's layout, and lists it in SHASUMS256.txt. A zip file needs Python. */
export function writeNodeArchive(directory: string, platform: Platform, binary: string): string {
  const name = archiveName(platform);
  const top = name.replace(/\.(zip|tar\.gz)$/, "");
  const isZip = name.endsWith(".zip");
  writeFile(join(directory, top, isZip ? "node.exe" : "bin/node"), binary);
  writeFile(join(directory, top, "LICENSE"), "The licence of this Node.js");
  if (isZip) execFileSync("python3", ["-m", "zipfile", "-c", name, top], { cwd: directory });
  else execFileSync("tar", ["-czf", name, top], { cwd: directory });
  appendFileSync(join(directory, "SHASUMS256.txt"), execFileSync("sha256sum", [name], { cwd: directory }));
  return join(directory, name);
}
