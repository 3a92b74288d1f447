import process from "node:process";
import type { Host } from "../../host/host.ts";
import type { NewTopic } from "../../kafka/client/admin/cluster-admin.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import type { Cluster } from "./cluster.ts";

/** What a local cluster gets when it starts. */
export interface Setup {
  /** A reset creates them again. */
  readonly topics: readonly NewTopic[];
  readonly warnings: readonly string[];
  /** Applies the file, if there is one. */
  readonly apply?: (client: KafkaClient) => Promise<void>;
}

export async function loadSetup(
  { disk }: Host,
  { nodes, isSecure }: Cluster,
  file: string | undefined,
  topics: readonly NewTopic[],
): Promise<Setup> {
  if (file === undefined) return { topics, warnings: [] };
  const { loadTestSetup } = await import("../../apply/test-cluster.ts");
  return loadTestSetup(disk, process.env, file, { nodes: nodes.length, isSecure, topics });
}
