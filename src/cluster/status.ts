import type { Host } from "../host/host.ts";
import { KafkaClient, type Endpoint } from "../kafka/client/kafka-client.ts";
import { memberState, type MemberMode } from "../zookeeper/client/four-letter-word.ts";
import type { Brokers } from "./readiness.ts";
import type { AdminAccess } from "./security.ts";

export interface NodeStatus {
  readonly id: number;
  readonly pid: number | undefined;
  /** Its ZooKeeper member's role; undefined if it does not respond or has no quorum. */
  readonly member: MemberMode | undefined;
  /** Whether its broker is in the cluster's metadata. */
  readonly broker: boolean;
  readonly controller: boolean;
}

export interface ClusterStatus {
  readonly nodes: readonly NodeStatus[];
  /** Under-replicated and leaderless partitions, as topic-partition. Undefined if no broker responds. */
  readonly underReplicated: readonly string[] | undefined;
  readonly offline: readonly string[] | undefined;
}

export interface ReachableNode {
  readonly id: number;
  readonly kafka: Endpoint;
  readonly zookeeper: Endpoint;
}

const TIMEOUT_MS = 2000;

export function isHealthy(status: ClusterStatus): boolean {
  return (
    status.nodes.every(({ member, broker }) => member !== undefined && broker) &&
    status.underReplicated?.length === 0 &&
    status.offline?.length === 0
  );
}

/** Queries members and brokers over the wire; one that does not respond counts as down. */
export async function clusterStatus(
  host: Host,
  nodes: readonly ReachableNode[],
  pids: Readonly<Record<string, number>>,
  timeoutMs = TIMEOUT_MS,
  { security, zookeeperSecurity }: AdminAccess = {},
): Promise<ClusterStatus> {
  const [members, cluster] = await Promise.all([
    Promise.all(nodes.map(({ zookeeper }) => memberState(host, zookeeper, timeoutMs, zookeeperSecurity))),
    fetchBrokerStatus(host, { bootstrap: nodes.map(({ kafka }) => kafka), security }, timeoutMs),
  ]);
  return {
    nodes: nodes.map(({ id, kafka }, at) => {
      // A node's number need not be its broker.id, which is the user's to edit.
      const broker = cluster?.brokers.find(({ host: name, port }) => name === kafka.host && port === kafka.port);
      const member = members[at];
      return {
        id,
        pid: pids[id],
        member: member?.kind === "serving" ? member.mode : undefined,
        broker: broker !== undefined,
        controller: broker !== undefined && broker.nodeId === cluster?.controllerId,
      };
    }),
    underReplicated: cluster?.underReplicated,
    offline: cluster?.offline,
  };
}

async function fetchBrokerStatus(host: Host, target: Brokers, timeoutMs: number) {
  const client = new KafkaClient({
    host,
    ...target,
    clientId: "odradek",
    requestTimeoutMs: timeoutMs,
    random: host.random,
  });
  try {
    const { brokers, controllerId, topics } = await client.metadata(null);
    const partitions = topics.flatMap(({ name, partitions: of }) =>
      of.map((partition) => ({ ...partition, name: `${name ?? ""}-${partition.partitionIndex}` })),
    );
    return {
      brokers,
      controllerId,
      underReplicated: partitions
        .filter(({ isrNodes, replicaNodes }) => isrNodes.length < replicaNodes.length)
        .map(({ name }) => name),
      offline: partitions.filter(({ leaderId }) => leaderId < 0).map(({ name }) => name),
    };
  } catch {
    return undefined;
  } finally {
    await client.close();
  }
}
