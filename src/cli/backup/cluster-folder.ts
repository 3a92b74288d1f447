import type { ClusterTarget } from "../../admin/health/target.ts";
import { CLUSTER_PLACEHOLDER } from "../../disaster-recovery/backup/format/manifest.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { askClusterId, type TransferArguments } from "./transfer.ts";

/** Puts the cluster's id into a backup's path, so that one scheduled command also suits the cluster that replaces this one. */
export async function withClusterId(
  path: string,
  target: ClusterTarget,
  options: TransferArguments,
  io: AdminIo,
): Promise<string> {
  if (!path.includes(CLUSTER_PLACEHOLDER)) return path;
  const clusterId = await askClusterId(target, options, io);
  // An id can be any text, and must not lead to another directory.
  const name = (clusterId || "unknown").replaceAll(/[^\w-]/g, "_");
  return path.replaceAll(CLUSTER_PLACEHOLDER, name);
}
