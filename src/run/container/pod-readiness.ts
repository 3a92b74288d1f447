import type { Broker } from "../../kafka/broker/broker.ts";

/**
 * Says why a StatefulSet's pod is not ready, given why its servers are not. Kubernetes stops the next pod once this one
 * is ready, so it must have caught up. But only ready pods are in the clients' Service, so no fault elsewhere may make
 * all of them unready.
 */
export function podReadiness(
  broker: Pick<Broker, "brokerId" | "metadata" | "unready">,
): (ofServers: string | undefined) => string | undefined {
  /** The partitions that have been behind at every check. It only shrinks. */
  let behind: ReadonlySet<string> | undefined;
  return (ofServers) => {
    if (behind?.size === 0) {
      // Without a quorum every broker loses ZooKeeper, and still serves its partitions.
      const hasLostZooKeeper = broker.unready !== undefined;
      return hasLostZooKeeper ? undefined : ofServers;
    }
    if (ofServers !== undefined) return ofServers;
    behind = new Set(partitionsBehind(broker).filter((name) => behind?.has(name) ?? true));
    const [first] = behind;
    // After a full restart every pod may be behind. A pod that an update has restarted is not the controller.
    if (first === undefined || broker.metadata.controllerId === broker.brokerId) return undefined;
    return `it is catching up on ${first}${behind.size > 1 ? ` and ${behind.size - 1} more` : ""}`;
  };
}

/** A partition without a leader has nothing to catch up with. */
function partitionsBehind({ brokerId, metadata }: Pick<Broker, "brokerId" | "metadata">): string[] {
  const isIn = (ids: readonly number[]): boolean => ids.includes(brokerId);
  return metadata.topics
    .flatMap((topic) => metadata.partitions(topic))
    .filter(({ leader, replicas, isr }) => leader >= 0 && isIn(replicas) && !isIn(isr))
    .map(({ topic, partition }) => `${topic}-${partition}`);
}
