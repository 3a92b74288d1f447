import type { Command } from "commander";
import { addProfileOption } from "../profiles/option.ts";
import { commandConfigOption, useConfiguredBrokers } from "./command-config.ts";
import type { SubjectOptions } from "./subject.ts";

/** Declares the options that select a cluster. `bootstrapOf` resolves them to broker addresses. */
export function addBootstrapOptions(command: Command, directory: string): Command {
  return addProfileOption(command)
    .option(
      "-b, --bootstrap <host:port,...>",
      "brokers to connect to (default: those of the profile, --dir or this server)",
    )
    .option("--bootstrap-server <host:port,...>", "same as --bootstrap")
    .option("--dir <directory>", "a local cluster, or a node's directory", directory)
    .addOption(commandConfigOption())
    .hook("preAction", useConfiguredBrokers)
    .hook("preAction", async (chosen) => {
      const { bootstrap, bootstrapServer, serverConfig } = chosen.opts<SubjectOptions>();
      if ((bootstrap ?? bootstrapServer ?? serverConfig) === undefined)
        await (await import("./node-broker.ts")).useNodeBroker(chosen);
    });
}
