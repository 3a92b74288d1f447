// npm run dist [-- OPTIONS]: writes the server tarball and its checksum.
import { join, resolve } from "node:path";
import process from "node:process";
import { Command, Option } from "commander";
import { dist } from "../dist/src/cli/deploy/dist.js";
import { realHost } from "../dist/src/host/real/host.js";
import { errorText, toError } from "../dist/src/lib/error.js";
import { printable } from "../dist/src/lib/text/printable.js";

const packageRoot = join(import.meta.dirname, "..");
// npm runs a script in the package's directory, not in the user's.
const userPath = (path) => resolve(process.env.INIT_CWD ?? "", path);
const options = new Command("npm run dist --")
  .addOption(
    new Option("--arch <name>", "the servers' architecture (default: this machine's)").choices(["x64", "arm64"]),
  )
  .option("--node <archive>", "an official Node.js .tar.gz or .tar.xz (default: the pinned Node.js)", userPath)
  .option("--no-fallback", "fail without a registry, instead of packing the running Node.js")
  .option("--out <directory>", "where to write the tarball (default: release)", userPath)
  .parse()
  .opts();
const io = {
  host: realHost({ logLevel: "error" }),
  out: (line) => console.log(printable(line)),
  err: (line) => console.error(printable(line)),
};

// Exiting stops npm and removes the temporary files, which dying of the signal would not.
process.on("SIGINT", () => process.exit(130)).on("SIGTERM", () => process.exit(143));
try {
  await dist({ packageRoot, out: join(packageRoot, "release"), ...options }, io);
} catch (error) {
  io.err(errorText(toError(error)));
  process.exitCode = 1;
}
