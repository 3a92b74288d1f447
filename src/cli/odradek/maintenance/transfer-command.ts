import { Option, type Command } from "commander";
import { clusterCommand, collect } from "../cluster-command.ts";
import { addFileOptions } from "../servers/deploy-commands.ts";
import { rate } from "./moves.ts";

/** Adds `backup` or `restore`, with the options that both have. */
export function transferCommand(program: Command, usage: string, description: string, directory: string): Command {
  return addFileOptions(clusterCommand(program, usage, description, directory))
    .option(
      "--topic <name>",
      "only this topic, or those that match a pattern such as 'orders-.*'; may be repeated",
      collect,
    )
    .option("--throttle <rate>", "bytes per second, such as 500K or 1G (default: no limit)", rate)
    .addOption(
      new Option("--server-config <file>", "connect and log in as the broker with this server.properties").conflicts([
        "dir",
        "zookeeper",
      ]),
    )
    .option("--zookeeper <host:port,.../chroot>", "the cluster's ZooKeeper (default: the brokers' zookeeper.connect)");
}
