// npm run dist [-- --node ARCHIVE] [--out DIRECTORY]: writes the server tarball and its checksum.
import { join, resolve } from "node:path";
import process from "node:process";
import { Command } from "commander";
import { archivedRuntime, runningRuntime } from "../dist/src/deploy/runtime.js";
import { writeTarball } from "../dist/src/deploy/tarball.js";
import { errorText, toError } from "../dist/src/lib/error.js";
import { printable } from "../dist/src/lib/printable.js";

const packageRoot = join(import.meta.dirname, "..");
// npm runs a script in the package's directory, not in the user's.
const userPath = (path) => resolve(process.env.INIT_CWD ?? "", path);
const { node, out = join(packageRoot, "release") } = new Command("npm run dist --")
  .option("--node <archive>", "an official Node.js .tar.gz or .tar.xz (default: the running Node.js)", userPath)
  .option("--out <directory>", "where to write the tarball (default: release)", userPath)
  .parse()
  .opts();

try {
  const runtime = node === undefined ? runningRuntime() : await archivedRuntime(node);
  const { path, bytes } = await writeTarball({ packageRoot, runtime, directory: out });
  console.log(printable(`Wrote ${path} (${(bytes / 1e6).toFixed(1)} MB, Node.js ${runtime.version})`));
} catch (error) {
  console.error(printable(errorText(toError(error))));
  process.exitCode = 1;
}
