import process from "node:process";
import type { Host } from "../../../host/host.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { Environment } from "../../../lib/java/java-options.ts";
import { loadZooKeeperSecurity, type ZooKeeperSecurity } from "../../../zookeeper/client/security.ts";

/** How to reach ZooKeeper with the client properties that a node's own files amount to, and with KAFKA_OPTS. */
export function ownEnsembleSecurity(
  host: Host,
  values: ReadonlyMap<string, string>,
  environment: Environment = process.env,
): Promise<ZooKeeperSecurity> {
  const properties = [...values].map(
    ([key, value]) => [key, { key, value, origin: "the node's files", line: undefined }] as const,
  );
  return loadZooKeeperSecurity(host, new Map(properties), environment).catch(blameNode);
}

export function blameNode(error: unknown): never {
  if (!(error instanceof OperationalError)) throw error;
  throw new OperationalError(
    error.code,
    `the node's own credentials can't be used: ${error.message}. Run as the broker's user, or give --command-config`,
  );
}
