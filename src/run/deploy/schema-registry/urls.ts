import { formatAddress } from "../../../lib/network/address.ts";
import { brokerHosts } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { clientAddress } from "../listeners/addresses.ts";

/** Undefined without a registry. */
export function registryUrls(spec: ClusterSpec): string[] | undefined {
  const { ports, security } = spec;
  const port = ports.registry;
  if (port === undefined) return undefined;
  return brokerHosts(spec).map(
    (node) => `${security ? "https" : "http"}://${formatAddress({ ...clientAddress(spec, node), port })}`,
  );
}
