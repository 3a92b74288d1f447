import type { Command } from "commander";
import { holdsSecureCluster } from "../../run/local-cluster/cluster-directory.ts";
import { adminConfigOf } from "../../run/local-cluster/security.ts";
import { toolHost } from "../../host/real/tool-host.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { installationDirectory, loadNode, nodePropertiesOf } from "../../run/node/installed/files.ts";
import { requireTarget, subjectInDirectory, subjectOptions } from "./subject.ts";
import { expectedIn } from "../../run/local-cluster/home.ts";
import { homeOf } from "../connection/subject-home.ts";

/**
 * Without --bootstrap, the command expects the directory's cluster. The default credentials are a local cluster's
 * admin's, or else those of a node's own broker.
 */
export async function useNodeBroker(command: Command): Promise<void> {
  const options = subjectOptions(command, installationDirectory());
  const host = toolHost();
  const subject = await subjectInDirectory(options, host);
  const home = subject && (await homeOf(subject, host));
  if (home !== undefined) command.setOptionValue("clusterCheck", expectedIn(host, home));
  if (
    subject?.kind === "local" &&
    (options.commandConfig ?? "") === "" &&
    (await holdsSecureCluster(subject.directory))
  )
    command.setOptionValue("commandConfig", adminConfigOf(subject.directory));
  if (subject?.kind !== "node" || subject.files.server === undefined) return;
  const node = await loadNode(host, { ...subject.files, zookeeper: undefined });
  const { bootstrap } = requireTarget(node);
  const properties = nodePropertiesOf([node]);
  command.setOptionValue("nodeProperties", properties.size > 0 ? properties : undefined);
  if (bootstrap.length > 0) command.setOptionValue("bootstrap", bootstrap.map(formatAddress).join(","));
}
