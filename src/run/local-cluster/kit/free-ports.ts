import { randomInt } from "node:crypto";
import { appendFile } from "node:fs/promises";
import { realNetwork } from "../../../host/real/net.ts";
import { errorCode, OperationalError } from "../../../lib/error.ts";
import { holdsCluster, openCluster } from "../cluster-directory.ts";
import type { Cluster } from "../cluster.ts";
import type { PortKind } from "../layout.ts";
import type { LocalClusterOptions } from "../local-cluster.ts";
import { DEFAULT_NODES } from "../node-paths.ts";
import { takenPorts } from "../ports.ts";
import { testSettings } from "./test-settings.ts";

/** Below the ephemeral port range. */
const [PORT_MIN, PORT_MAX] = [10_000, 32_000];
/** Room for seven nodes. */
const BLOCK_PORTS = 40;
const KINDS_OF_PORTS = 4;
const NODES_MAX = 254;
const PORT_ATTEMPTS_MAX = 25;

/** An existing cluster keeps its ports. */
export async function openOnFreePorts(
  directory: string,
  { nodes, secure, settings = {}, directory: kept }: LocalClusterOptions,
): Promise<Cluster> {
  if (await holdsCluster(directory)) return openCluster(directory, { nodes, secure });
  const ports = await reservePorts(nodes);
  await ports.release();
  const cluster = await openCluster(directory, { ...ports.flags, nodes, secure });
  const lines = Object.entries({ ...testSettings(cluster.nodes.length, kept === undefined), ...settings })
    .map(([key, value]) => `${key}=${value}\n`)
    .join("");
  for (const { serverProperties } of cluster.nodes) await appendFile(serverProperties, lines);
  return cluster;
}

export interface ReservedPorts {
  readonly flags: Record<Exclude<PortKind, "metricsPort">, number>;
  readonly release: () => Promise<void>;
}

/**
 * Finds free ports for a new cluster. Its nodes bind them only later, so this listens on the first port of their block,
 * which keeps clusters that start at the same time out of it.
 */
export async function reservePorts(nodes = DEFAULT_NODES): Promise<ReservedPorts> {
  // Opening the cluster reports an invalid number of nodes.
  const count = Math.min(nodes, NODES_MAX) * KINDS_OF_PORTS;
  for (let attempt = 0; attempt < PORT_ATTEMPTS_MAX; attempt++) {
    const block = PORT_MIN + BLOCK_PORTS * randomInt(Math.floor((PORT_MAX - PORT_MIN - count) / BLOCK_PORTS));
    const marker = await realNetwork
      .listen({ host: "localhost", port: block }, (connection) => connection.destroy())
      .catch((error: unknown) => {
        if (errorCode(error) !== "EADDRINUSE") throw error;
      });
    if (marker === undefined) continue;
    const first = block + 1;
    const listens = Array.from({ length: count }, (_, at) => ({ flag: "", host: "localhost", port: first + at }));
    if ((await takenPorts(listens)).length === 0) {
      const flags = {
        kafkaPort: first,
        zookeeperPort: first + nodes,
        quorumPort: first + 2 * nodes,
        electionPort: first + 3 * nodes,
      };
      return { flags, release: () => marker.close() };
    }
    await marker.close();
  }
  throw new OperationalError(
    "EADDRINUSE",
    `no ${count} free ports in a row were found between ${PORT_MIN} and ${PORT_MAX}`,
  );
}
