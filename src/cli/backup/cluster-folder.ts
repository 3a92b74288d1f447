import type { ClusterTarget } from "../../admin/health/target.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";

const PLACEHOLDER = "{cluster}";

/** Puts the cluster's id into a backup's path, so that one scheduled command also suits the cluster that replaces this one. */
export async function withClusterId(
  path: string,
  { bootstrap, security }: ClusterTarget,
  timeoutMs: number,
  io: AdminIo,
): Promise<string> {
  if (!path.includes(PLACEHOLDER)) return path;
  const session = {
    bootstrap,
    security,
    clientId: "odradek-backup",
    requestTimeoutMs: timeoutMs,
    totalTimeoutMs: timeoutMs,
  };
  const { clusterId } = await withAdmin(io, session, (admin) => admin.cluster.cluster());
  // An id can be any text, and must not lead to another directory.
  const name = (clusterId || "unknown").replaceAll(/[^\w-]/g, "_");
  return path.replaceAll(PLACEHOLDER, name);
}
