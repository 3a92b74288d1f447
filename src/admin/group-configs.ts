import type { DescribedConfig } from "../kafka/client/admin/cluster-admin.ts";
import { OperationalError } from "../lib/error.ts";
import type { Admin } from "./admin.ts";
import { alterConfigs, configsOf, ownSource, type ConfigEdit } from "./configs.ts";

const SPREAD_MS_MAX = 2000;

/** Sorted by name. A group need not exist to have configs. */
export async function groupConfigs({ cluster }: Admin, group: string): Promise<DescribedConfig[]> {
  try {
    return await configsOf(cluster, { type: "group", name: group });
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    const hint = error.code === "INVALID_REQUEST" ? ". Group configs need Odradek or Apache Kafka 4" : "";
    throw new OperationalError(error.code, `failed to read the configs of group ${group}: ${error.message}${hint}`, {
      cause: error,
    });
  }
}

/** Resolves with the new configs. Under KRaft, a broker describes a change only a moment after it was made. */
export async function alterGroupConfigs(admin: Admin, group: string, edit: ConfigEdit): Promise<DescribedConfig[]> {
  const resource = { type: "group", name: group } as const;
  await groupConfigs(admin, group);
  await alterConfigs(admin.cluster, resource, edit);
  const isOutdated = ({ name, value, source }: DescribedConfig): boolean =>
    edit.set.has(name) ? edit.set.get(name) !== value : edit.unset.includes(name) && source === ownSource(resource);
  return admin.client.retry({ again: (configs) => configs.some(isOutdated), retryTimeoutMs: SPREAD_MS_MAX }, () =>
    groupConfigs(admin, group),
  );
}
