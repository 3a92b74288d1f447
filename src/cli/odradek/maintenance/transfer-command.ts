import type { Command } from "commander";
import type { ClusterTarget } from "../../../admin/health/target.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { bootstrapOf } from "../../connection/bootstrap.ts";
import { ensembleSecurityOf, securityOf } from "../../connection/client-security.ts";
import { clusterOfBroker } from "../../backup/broker-login.ts";
import type { TransferArguments } from "../../backup/transfer.ts";
import { loadNode, localNodeFiles, nodePropertiesOf, targetOf } from "../../../node/installed/files.ts";
import { clusterCommand, collect } from "../cluster-command.ts";
import { addFileOptions } from "../servers/deploy-commands.ts";
import { rate } from "./moves.ts";
import { subjectOf } from "../subject.ts";

/** Adds `backup` or `restore`, with the options that both have. */
export function transferCommand(program: Command, usage: string, description: string, directory: string): Command {
  return addFileOptions(clusterCommand(program, usage, description, directory))
    .option("--topic <name>", "only this topic, and the groups' offsets in it; may be repeated", collect)
    .option("--throttle <rate>", "bytes per second, such as 500K or 1G (default: no limit)", rate)
    .option("--zookeeper <host:port,.../chroot>", "the cluster's ZooKeeper, which holds the users' passwords");
}

/** The brokers, and the ensemble if --zookeeper or the nodes' own files name it. */
export async function clusterOf(options: TransferArguments, io: AdminIo): Promise<ClusterTarget> {
  if (options.serverConfig !== undefined) return clusterOfBroker(options.serverConfig, options, io);
  const { host } = io;
  const bootstrap = await bootstrapOf(options);
  const security = await securityOf(options, io);
  // On a node, the options have got its broker's address from its files, which also name ZooKeeper.
  const subject = await subjectOf("nodeProperties" in options ? { ...options, bootstrap: undefined } : options, host);
  const files =
    subject.kind === "local" ? await localNodeFiles(subject.directory) : subject.kind === "node" ? [subject.files] : [];
  const nodes = await Promise.all(files.map((of) => loadNode(host, of)));
  const zookeeper = (subject.kind === "remote" ? subject.target : targetOf(nodes))?.zookeeper;
  if (zookeeper === undefined) return { bootstrap, security, zookeeper };
  const nodeProperties = nodes.length === 0 ? options.nodeProperties : nodePropertiesOf(nodes);
  return {
    bootstrap,
    security,
    zookeeper,
    zookeeperSecurity: await ensembleSecurityOf({ ...options, nodeProperties }, host),
  };
}
