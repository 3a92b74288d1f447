import type { ClusterTarget } from "../../admin/health/target.ts";
import { brokersEnsemble } from "../../admin/zookeeper/group-reader.ts";
import { readManifest, USERS } from "../../disaster-recovery/backup/format/manifest.ts";
import { findClusterId } from "../../kafka/znodes/operations.ts";
import { isOperational, toError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ensembleSecurityOf } from "../connection/client-security.ts";
import { askCluster, backupDirectory, zookeeperOf, type TransferArguments } from "./transfer.ts";

/** For each broker, so that one that hangs delays a run only briefly. */
const PATIENCE_MS = 5000;

function goOnWithout({ err }: AdminIo): (error: unknown) => undefined {
  return (error) => {
    if (!isOperational(error)) throw error;
    err(`Going on without ZooKeeper: ${toError(error).message}.`);
  };
}

/** Adds the ensemble that the brokers name, unless the target has one. A login that may not ask them goes without. */
export async function withBrokersZooKeeper(
  target: ClusterTarget,
  options: TransferArguments,
  io: AdminIo,
): Promise<ClusterTarget> {
  if (target.zookeeper !== undefined) return target;
  const zookeeper = await askCluster(target, options, io, (admin) =>
    brokersEnsemble(admin, Math.min(options.timeout, PATIENCE_MS)).catch(goOnWithout(io)),
  );
  if (zookeeper === undefined) return target;
  return { ...target, zookeeper, zookeeperSecurity: await ensembleSecurityOf(options, io.host) };
}

/** For a restore, which looks for ZooKeeper only if the backup has passwords or offsets for it, and uses it only if it responds. */
export async function withZooKeeperIfNeeded(
  path: string,
  target: ClusterTarget,
  options: TransferArguments,
  io: AdminIo,
): Promise<ClusterTarget> {
  if (target.zookeeper !== undefined) return target;
  const root = backupDirectory(path);
  const manifest = await readManifest(io.host.disk, root);
  // Unlike the manifest, that file outlasts the users, whom an earlier version of the metadata may have.
  const hasPasswords = options.topic === undefined && (await io.host.disk.stat(`${root}/${USERS}`)) !== undefined;
  const hasOffsets = manifest?.topics.some(
    ({ name, zookeeperGroups }) => zookeeperGroups !== undefined && options.topic?.includes(name) !== false,
  );
  if (!hasPasswords && hasOffsets !== true) return target;
  const found = await withBrokersZooKeeper(target, options, io);
  const clusterId = await zookeeperOf(found, options, io)?.run(findClusterId()).catch(goOnWithout(io));
  return clusterId === undefined ? target : found;
}
