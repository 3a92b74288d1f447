import type { Command } from "commander";
import { realHost } from "../../host/real/host.ts";
import { endpointText } from "../bootstrap.ts";
import { installationDirectory, loadNode } from "../doctor/node-files.ts";
import { requireTarget, subjectInDirectory, subjectOptions } from "./subject.ts";

/** Declares the options that select a cluster. `bootstrapOf` resolves them to broker addresses. */
export function addBootstrapOptions(command: Command, directory: string): Command {
  return command
    .option("--bootstrap <host:port,...>", "brokers to connect to (default: the cluster in --dir, or this server's)")
    .option("--bootstrap-server <host:port,...>", "same as --bootstrap")
    .option("--dir <directory>", "a local cluster, or a node's directory", directory)
    .hook("preAction", useNodeBroker);
}

/** Without --bootstrap and without a local cluster, a node's own broker is the default. */
async function useNodeBroker(command: Command): Promise<void> {
  const options = subjectOptions(command, installationDirectory());
  if ((options.bootstrap ?? options.bootstrapServer) !== undefined) return;
  const host = realHost({ logLevel: "silent" });
  const subject = await subjectInDirectory(options, host);
  if (subject?.kind !== "node" || subject.files.server === undefined) return;
  const { bootstrap } = requireTarget(await loadNode(host, { ...subject.files, zookeeper: undefined }));
  if (bootstrap.length > 0) command.setOptionValue("bootstrap", bootstrap.map(endpointText).join(","));
}
