import process from "node:process";
import type { ClusterTarget } from "../../admin/health/target.ts";
import { loadConnectionConfig } from "../../kafka/config/load.ts";
import { UsageError } from "../../lib/error.ts";
import { nodePropertiesOf } from "../../run/node/installed/files.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { bootstrapOf } from "../connection/bootstrap.ts";
import { ensembleSecurityOf, securityOf } from "../connection/client-security.ts";
import { requireTarget, type SubjectOptions } from "../odradek/subject.ts";
import { guarded } from "../connection/subject-home.ts";

/** For --server-config: reaches the cluster as that broker does. The broker may be Apache's, also in KRaft mode. */
export async function clusterOfBroker(file: string, options: SubjectOptions, io: AdminIo): Promise<ClusterTarget> {
  const loaded = await loadConnectionConfig(io.host.disk, file, process.env, { withZooKeeper: true });
  const node = { broker: { ...loaded, file, errors: [] }, member: undefined };
  const own = requireTarget(node);
  const hasBootstrap = (options.bootstrap ?? options.bootstrapServer) !== undefined;
  const bootstrap = hasBootstrap ? await bootstrapOf(options) : own.bootstrap;
  if (bootstrap.length === 0) throw new UsageError(`${file} has no listener to connect to: give --bootstrap`);

  const login = { ...options, nodeProperties: nodePropertiesOf([node]) };
  const security = await securityOf(login, io);
  const namesZooKeeper = loaded.static.get("zookeeper.connect")?.origin === file;
  const target: ClusterTarget = namesZooKeeper
    ? { bootstrap, security, zookeeper: own.zookeeper, zookeeperSecurity: await ensembleSecurityOf(login, io.host) }
    : { bootstrap, security, zookeeper: undefined };
  if (hasBootstrap) return target;
  return guarded(target, { kind: "node", files: { server: file, zookeeper: undefined } }, io.host);
}
