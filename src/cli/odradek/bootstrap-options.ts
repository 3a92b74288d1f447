import type { Command } from "commander";

/** Declares the options that select a cluster. `bootstrapOf` resolves them to broker addresses. */
export function addBootstrapOptions(command: Command, directory: string): Command {
  return command
    .option("--bootstrap <host:port,...>", "brokers to connect to (default: the cluster in --dir)")
    .option("--bootstrap-server <host:port,...>", "same as --bootstrap")
    .option("--dir <directory>", "the cluster's directory", directory);
}
