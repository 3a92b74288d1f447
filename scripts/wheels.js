// npm run wheels [-- OPTIONS]: writes the Python wheels.
import { Command, Option } from "commander";
import { wheels } from "../dist/src/cli/deploy/wheels.js";
import { PLATFORMS } from "../dist/src/run/packaging/wheels/wheel.js";
import { runPacking, userPath } from "./packing.js";

const options = new Command("npm run wheels --")
  .addOption(new Option("--platform <names...>", "default: all with --node-archives, or else Linux").choices(PLATFORMS))
  .option(
    "--node-archives <directory>",
    "the Node.js project's archives and checksums (default: the pinned Node.js)",
    userPath,
  )
  .addOption(new Option("--local", "only the wheel for this machine").conflicts("platform"))
  .option("--urls", "only print what to download into that directory")
  .option("--out <directory>", "where to write the wheels (default: release)", userPath)
  .parse()
  .opts();
await runPacking(wheels, options);
