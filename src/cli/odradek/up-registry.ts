import fs from "node:fs";
import type { Cluster } from "../../cluster/cluster.ts";
import { listenForLocalRegistry } from "../../cluster/registry.ts";
import { portsToTry } from "../../host/real/served-port.ts";
import type { RegistryListener } from "../../registry/listener.ts";
import { DEFAULT_REGISTRY_PORT } from "../../registry/messages.ts";

export interface UpRegistryOptions {
  readonly registry?: boolean;
  readonly ephemeral?: boolean;
  readonly registryPort?: number;
  readonly registryHost?: string;
  readonly registryAllowHost?: readonly string[];
}

/** While it is open, its URL is in the cluster's directory, where the other commands find it. */
export async function listenForUpRegistry(
  cluster: Cluster,
  options: UpRegistryOptions,
  warn: (line: string) => void,
  clientId = "odradek-registry",
): Promise<RegistryListener> {
  const registry = await listenForLocalRegistry(cluster, {
    host: options.registryHost,
    ports: portsToTry(options.registryPort ?? (options.ephemeral === true ? 0 : undefined), DEFAULT_REGISTRY_PORT),
    allowHost: options.registryAllowHost,
    clientId,
    logLevel: "info",
    warn,
  });
  const file = `${cluster.directory}/registry.url`;
  try {
    fs.writeFileSync(file, `${registry.url}\n`);
  } catch (error) {
    await registry.close();
    throw error;
  }
  return {
    ...registry,
    close: () => {
      fs.rmSync(file, { force: true });
      return registry.close();
    },
  };
}
