import type { ClusterTarget } from "../../../admin/health/target.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { bootstrapOf } from "../../connection/bootstrap.ts";
import { ensembleSecurityOf, securityOf } from "../../connection/client-security.ts";
import { clusterOfBroker } from "../../backup/broker-login.ts";
import type { TransferArguments } from "../../backup/transfer.ts";
import { loadNode, localNodeFiles, nodePropertiesOf, targetOf } from "../../../run/node/installed/files.ts";
import { subjectOf } from "../subject.ts";
import { guarded } from "../../connection/subject-home.ts";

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
  const zookeeperSecurity = await ensembleSecurityOf({ ...options, nodeProperties }, host);
  return guarded({ bootstrap, security, zookeeper, zookeeperSecurity }, subject, host);
}
