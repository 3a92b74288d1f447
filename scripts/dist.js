// npm run dist [-- OPTIONS]: writes the server tarball and its checksum.
import { Command, Option } from "commander";
import { dist } from "../dist/src/cli/deploy/dist.js";
import { runPacking, userPath } from "./packing.js";

const options = new Command("npm run dist --")
  .addOption(
    new Option("--arch <name>", "the servers' architecture (default: this machine's)").choices(["x64", "arm64"]),
  )
  .option("--node <archive>", "an official Node.js .tar.gz or .tar.xz (default: the pinned Node.js)", userPath)
  .option("--out <directory>", "where to write the tarball (default: release)", userPath)
  .parse()
  .opts();
await runPacking(dist, options);
