import type { ClusterTarget } from "../../admin/health/target.ts";
import type { Host } from "../../host/host.ts";
import { clientSecurityOf } from "../../kafka/client/connection/security-properties.ts";
import { loadZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import type { SecuritySettings } from "../messages.ts";

export type Security = Pick<ClusterTarget, "security" | "zookeeperSecurity">;

/** Reads the stores that the properties name. */
export async function loadSecurity(host: Host, settings: SecuritySettings | undefined): Promise<Security> {
  if (settings === undefined) return {};
  const { properties, environment } = settings;
  const located = properties.map(
    ([key, value]) => [key, { key, value, origin: "the console's credentials", line: undefined }] as const,
  );
  const withOptions = { ...host, environment };
  return {
    security: await clientSecurityOf(withOptions, new Map(properties)),
    zookeeperSecurity: await loadZooKeeperSecurity(withOptions, new Map(located), environment),
  };
}
