import { Option, type Command } from "commander";
import { ACCESS_LEVELS, DEFAULT_REGISTRY_PORT, DEFAULT_TOPIC } from "../../../registry/messages.ts";
import { installationDirectory } from "../../../run/node/installed/files.ts";
import { collect, positive, type RunAdmin } from "../cluster-command.ts";
import { port } from "../console/console.ts";
import { addSubjectOptions, subjectOptions } from "../subject.ts";

/** Declares where the registry listens. `odradek up` has these options with the prefix `registry-`. */
export function addRegistryOptions(command: Command, prefix: "" | "registry-"): Command {
  const options = [
    new Option(
      `--${prefix}port <port>`,
      `the registry's port (default: ${DEFAULT_REGISTRY_PORT} or the next free one)`,
    ).argParser(port),
    new Option(`--${prefix}host <host>`, `the registry's address (default: ${prefix ? "the brokers'" : "localhost"})`),
    new Option(
      `--${prefix}allow-host <name>`,
      "another host name by which a registry on loopback is reached; repeatable",
    ).argParser(collect),
  ];
  for (const option of options) command.addOption(prefix ? option.implies({ registry: true }) : option);
  return command;
}

export function addRegistry(program: Command, directory: string, run: RunAdmin): void {
  const command = program.command("registry").description("serve a schema registry for any cluster; Ctrl-C stops it");
  addRegistryOptions(addSubjectOptions(command, directory), "")
    .option("--topic <name>", "the topic that holds the schemas", DEFAULT_TOPIC)
    .option("--replication-factor <n>", "of a new topic (default: the number of brokers, up to 3)", positive)
    .option("--tls-cert <file>", "serve HTTPS with these PEM certificates (default: the node's own, if it has TLS)")
    .option("--tls-key <file>", "their unencrypted PEM key (default: in the file of --tls-cert)")
    .addOption(
      new Option(
        "--anonymous <access>",
        "what needs no login (default: none if the registry has credentials for the cluster, or else write)",
      ).choices(ACCESS_LEVELS),
    )
    .option("--json", "print one JSON object when the registry is ready")
    .action(() =>
      run(async (io) =>
        (await import("./registry-server.ts")).serveRegistry(subjectOptions(command, installationDirectory()), io),
      ),
    );
}
