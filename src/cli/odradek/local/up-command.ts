import process from "node:process";
import { Option, type Command } from "commander";
import { positive } from "../cluster-command.ts";
import { addConsoleOptions } from "../console/console.ts";
import { addRegistryOptions } from "../registry/registry.ts";
import { io, setExitCode } from "../running.ts";
import { onFreePorts } from "./up-ports.ts";
import { settingOption } from "./up-settings.ts";
import { topicOption } from "./up-topics.ts";
import { up, upDetached, type UpOptions } from "./up.ts";

export function addUp(program: Command, directory: string): void {
  const upCommand = program
    .command("up")
    .description("create or restart a local cluster; Ctrl-C stops it")
    .option("--dir <directory>", "directory for the nodes' configuration and data", directory)
    .option("--nodes <n>", "number of nodes (default: 3)", positive)
    .option("--kafka-port <port>", "first Kafka port; each node takes the next (default: 9092)", positive)
    .option("--zookeeper-port <port>", "first ZooKeeper client port (default: 2181)", positive)
    .option("--quorum-port <port>", "first ZooKeeper quorum port (default: 2888)", positive)
    .option("--election-port <port>", "first ZooKeeper election port (default: 3888)", positive)
    .option("--free-ports", "give a new cluster free ports instead of the defaults; it keeps them")
    .option("--metrics-port <port>", "first port for /metrics and /ready (default: none)", positive)
    .option("--host <host>", "address to listen on (default: localhost)")
    .option("--advertise <host>", "address that clients connect to (default: --host)")
    .addOption(topicOption())
    .option("--apply <file>", "apply this file of topics, users, ACLs and quotas, with no more replicas than nodes")
    .addOption(settingOption())
    .option("--secure", "create the cluster with TLS, logins and ACLs on every port, and write client files")
    .option("-d, --detach", "run in the background")
    .addOption(
      new Option(
        "--ephemeral",
        "for tests: use free ports and a temporary directory, and stop when standard input closes",
      ).conflicts(["dir", "detach"]),
    )
    .addOption(
      new Option("--keep <directory>", "for tests: like --ephemeral, but keep the data in this directory")
        .implies({ ephemeral: true })
        .conflicts(["dir", "detach"]),
    )
    .addOption(
      new Option("--faults", "for tests: allow faults and resets through the console and odradek fault").conflicts(
        "console",
      ),
    )
    .option("--json", "print one JSON object when the cluster is ready")
    .action(async (options: UpOptions) =>
      setExitCode(
        options.detach === true
          ? upDetached(
              options,
              process.argv.slice(1).filter((arg) => arg !== "--detach" && arg !== "-d"),
              io,
            )
          : options.ephemeral === true
            ? (await import("./ephemeral.ts")).upEphemeral(options, io)
            : options.freePorts === true
              ? onFreePorts(options, (chosen) => up(chosen, io))
              : up(options, io),
      ),
    );
  addConsoleOptions(upCommand, "console-").option("--no-console", "serve no web console");
  addRegistryOptions(upCommand.option("--registry", "also serve a schema registry"), "registry-");
}
