import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { tarballError } from "./bare-server.ts";
import { copyDependencies, type Target } from "./native-packages.ts";
import { PAGES } from "./pages.ts";
import type { NodeBuild } from "./runtime.ts";

/** Not all of zookeeper/, which holds a member's data if the package has been run in place. */
const CONTENTS = ["bin", "config", "systemd", "dist/bundle", "zookeeper/README.md", "LICENSE", "package.json"];
const MANUAL = ["docs", ...PAGES];

export interface Contents extends Target {
  readonly node: NodeBuild;
}

/** Copies what a server tarball and a wheel both hold: the built package, its dependencies, Node.js and the licences. */
export function copyPackageFiles(from: string, to: string, contents: Contents): void {
  const { node, platform } = contents;
  // The code caches are those of the Node.js that built the package.
  const filter = (path: string): boolean => !path.endsWith(".compiled");
  for (const path of [...CONTENTS, ...MANUAL]) {
    if (!existsSync(join(from, path))) throw tarballError(`${join(from, path)} is missing: build the package (npm ci)`);
    cpSync(join(from, path), join(to, path), { recursive: true, dereference: true, filter });
  }
  writeFile(join(to, "runtime/bin", platform === "win32-x64" ? "node.exe" : "node"), node.binary, 0o755);

  const licenses = copyDependencies(from, to, contents);
  licenses.set(`node-${node.version}`, node.license);
  licenses.set("bundled-libraries", readFileSync(join(from, "dist/bundle/THIRD-PARTY-LICENSES.txt")));
  for (const [name, text] of licenses) writeFile(join(to, "licenses", `${name}.txt`), text);
}

export function writeFile(path: string, content: Buffer | string, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode });
}
