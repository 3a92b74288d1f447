import { single, type Family } from "../../lib/metrics.ts";
import { isInOneRack, spannedRacks } from "../../lib/network/racks.ts";
import type { ReplicaManager } from "../replication/replica-manager.ts";
import type { MetadataCache } from "./metadata/metadata-cache.ts";

export function oneRackFamily(replicas: Pick<ReplicaManager, "partitions">, metadata: MetadataCache): Family {
  const help = "Replicated leader partitions whose in-sync replicas are all in one of the cluster's several racks";
  return single("gauge", "odradek_partitions_in_one_rack", help, () => {
    const racks = spannedRacks([...metadata.brokers, ...metadata.absentRacks]);
    if (racks.size === 0) return 0;
    return replicas.partitions.filter(({ inSync, replicationFactor }) => isInOneRack(inSync, replicationFactor, racks))
      .length;
  });
}
