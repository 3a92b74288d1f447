import { problem, type Finding } from "../../../admin/finding.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { storedClusterIds } from "../identity/stored-data.ts";
import { brokerKey, installedBrokers, type SiteFacts } from "../survey/facts.ts";
import { on } from "./servers.ts";

/** Names the servers on whose ports a broker responds that has none of the cluster ids on the servers' disks. */
export function checkResponders({ servers, cluster }: Pick<SiteFacts, "servers" | "cluster">): Finding[] {
  const stored = [...new Set(servers.flatMap(storedClusterIds))];
  if (stored.length === 0) return [];
  return servers.flatMap((visit) => {
    const other = [visit.place, ...installedBrokers(visit)]
      .map((broker) => cluster.brokers.get(brokerKey(broker))?.clusterId)
      .find((id) => id !== undefined && !stored.includes(id));
    if (other === undefined) return [];
    return on(visit.place, [
      problem(
        "other-cluster-responds",
        `another cluster responds on its Kafka port: its id is ${other}, but the servers' disks have the id ${someOf(stored)}.`,
        'Stop the program that holds the port, which "ss -ltnp" names.',
      ),
    ]);
  });
}
