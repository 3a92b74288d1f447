import { loadClusterFile } from "../../run/deploy/cluster-file/load.ts";
import { bootstrapOf } from "../../run/deploy/listeners/addresses.ts";
import { registryUrls } from "../../run/deploy/schema-registry/urls.ts";
import { vaultDirectory } from "../../run/deploy/security/vault.ts";
import type { Disk } from "../../host/disk.ts";
import { absolutePath } from "../../host/real/system.ts";
import { formatAddress } from "../../lib/network/address.ts";

export interface ClientAddresses {
  readonly bootstrap: string;
  readonly registry: string | undefined;
  /** The directory with the client files of a secure cluster. */
  readonly vault: string | undefined;
}

/** How clients reach the cluster of a cluster file. Contacts no server. */
export async function clientAddresses(disk: Disk, file: string): Promise<ClientAddresses> {
  const spec = await loadClusterFile(disk, file);
  return {
    bootstrap: bootstrapOf(spec).map(formatAddress).join(","),
    registry: registryUrls(spec)?.[0],
    vault: spec.security ? absolutePath(vaultDirectory(spec)) : undefined,
  };
}
