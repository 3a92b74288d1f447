import { randomInt } from "node:crypto";
import { appendFile } from "node:fs/promises";
import { OperationalError } from "../../lib/error.ts";
import { holdsCluster, openCluster } from "../cluster-directory.ts";
import type { Cluster } from "../cluster.ts";
import type { LocalClusterOptions } from "../local-cluster.ts";
import { takenPorts } from "../ports.ts";

/** Below the ephemeral port range. */
const [PORT_MIN, PORT_MAX] = [10_000, 32_000];
const KINDS_OF_PORTS = 4;
const DEFAULT_NODES = 3;
const PORT_ATTEMPTS_MAX = 25;

/** An existing cluster keeps its ports. */
export async function openOnFreePorts(
  directory: string,
  { nodes: wanted, secure, settings = {} }: LocalClusterOptions,
): Promise<Cluster> {
  if (await holdsCluster(directory)) return openCluster(directory, { nodes: wanted, secure });
  const nodes = wanted ?? DEFAULT_NODES;
  const first = await freePorts(nodes * KINDS_OF_PORTS);
  const cluster = await openCluster(directory, {
    nodes,
    secure,
    kafkaPort: first,
    zookeeperPort: first + nodes,
    quorumPort: first + 2 * nodes,
    electionPort: first + 3 * nodes,
  });
  const lines = Object.entries(settings)
    .map(([key, value]) => `${key}=${value}\n`)
    .join("");
  for (const { serverProperties } of cluster.nodes) await appendFile(serverProperties, lines);
  return cluster;
}

/** The first of `count` consecutive free ports. */
async function freePorts(count: number): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const first = randomInt(PORT_MIN, PORT_MAX - count);
    const listens = Array.from({ length: count }, (_, at) => ({ flag: "", host: "localhost", port: first + at }));
    if ((await takenPorts(listens)).length === 0) return first;
    if (attempt >= PORT_ATTEMPTS_MAX)
      throw new OperationalError(
        "EADDRINUSE",
        `no ${count} free ports in a row were found between ${PORT_MIN} and ${PORT_MAX}`,
      );
  }
}
