import type { BackupAges } from "../../admin/health/backup-age.ts";
import { isFull } from "../../admin/health/facts.ts";
import { gapOf, unfinishedOf, type UncheckedPart } from "../../admin/health/gaps.ts";
import { memberHealth, portHealth, type Health } from "../../admin/health/health.ts";
import { namedImpactOn, type NamedImpact } from "../../admin/health/impact.ts";
import { healthLevel, isOffline, isUnderReplicated, partitionsWhere } from "../../admin/health/predicates.ts";
import {
  clusterLosses,
  lossesInConfigs,
  type BrokerLosses,
  type ClusterLosses,
} from "../../admin/health/recent-losses.ts";
import type { StandbyLag } from "../../admin/health/standby-lag.ts";
import { BrokerProbes, placementOf } from "../../admin/health/survey-brokers.ts";
import { notingCertificates } from "../../admin/health/survey-security.ts";
import { withoutRefusingLeaders } from "../../admin/health/survey-unserved.ts";
import { readZnodes } from "../../admin/health/survey-zookeeper.ts";
import { takeSnapshot, type ClusterSnapshot } from "../../admin/health/snapshot.ts";
import { uncreatableTopics, type UncreatableTopic } from "../../admin/health/uncreatable-topics.ts";
import type { Host } from "../../host/host.ts";
import { expiryNotices, type ExpiryNotice } from "../../host/tls/expiry.ts";
import { KafkaClient, type ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import { sameAddress, type Address } from "../../lib/network/address.ts";
import { memberState, type MemberMode } from "../../zookeeper/client/four-letter-word.ts";
import type { Brokers } from "./readiness.ts";
import type { AdminAccess } from "./security.ts";
import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";

type Service = "member" | "broker";

export interface NodeStatus {
  readonly id: number;
  readonly pid: number | undefined;
  /** Its ZooKeeper member's role; undefined if it does not respond or has no quorum. */
  readonly member: MemberMode | undefined;
  /** Whether its broker is in the cluster's metadata, and responds. */
  readonly broker: boolean;
  readonly controller: boolean;
  /** Only if this command could not get through to some of its services, which therefore need not be down. */
  readonly unknown?: readonly Service[];
  /** Only if some of its log directories refuse produce requests for lack of space. */
  readonly fullDirectories?: readonly string[];
  /** As its member reports it, which runs in the same process as its broker. */
  readonly build: string | undefined;
}

export interface ClusterStatus extends ClusterLosses {
  readonly healthy: boolean;
  /** Only if no fault was seen, but the health of something is unknown. */
  readonly checked?: false;
  readonly nodes: readonly NodeStatus[];
  /** Under-replicated and leaderless partitions, as topic-partition. Undefined if no broker responds. */
  readonly underReplicated: readonly string[] | undefined;
  readonly offline: readonly string[] | undefined;
  /** Only if applications suffer, or if one rack has all in-sync replicas of a partition. */
  readonly impact?: NamedImpact | undefined;
  /** Only if there are any. */
  readonly uncreatableTopics?: readonly UncreatableTopic[];
  /** The topics that wait for `retention confirm`, if there are any. */
  readonly retentionSuspended: readonly string[] | undefined;
  /** The topics that an unfinished restore has closed or reserved, if there are any. */
  readonly closedByRestore?: readonly string[] | undefined;
  /** Only if the cluster expects scheduled backups. */
  readonly backup: BackupAges | undefined;
  /** Only until the cluster has taken over. */
  readonly standbys?: readonly StandbyLag[] | undefined;
  /** Only if there are any. */
  readonly expiringCertificates: readonly ExpiryNotice[] | undefined;
  /** Only if something could not be read from a server that responds. */
  readonly unchecked?: readonly UncheckedPart[] | undefined;
}

export interface ReachableNode {
  readonly id: number;
  readonly kafka: Address;
  readonly zookeeper: Address;
}

const TIMEOUT_MS = 2000;

/** Queries members and brokers over the wire; one that does not respond counts as down. */
export async function clusterStatus(
  on: Host,
  nodes: readonly ReachableNode[],
  pids: Readonly<Record<string, number>>,
  timeoutMs = TIMEOUT_MS,
  { security, zookeeperSecurity }: AdminAccess = {},
): Promise<ClusterStatus> {
  const { host, certificates } = notingCertificates(on);
  const probes = new BrokerProbes(host, timeoutMs, security);
  const snapshotAt = (bootstrap: readonly Address[]): Promise<ClusterSnapshot | Error> =>
    snapshotFrom(host, { bootstrap, security }, timeoutMs, probes);
  const [responses, members, first] = await Promise.all([
    Promise.all(nodes.map(({ kafka }) => probes.ask(kafka))),
    Promise.all(nodes.map(({ zookeeper }) => memberState(host, zookeeper, timeoutMs, zookeeperSecurity))),
    snapshotAt(nodes.map(({ kafka }) => kafka)),
  ]);
  // A broker that has lost ZooKeeper responds with what it last knew, and so lists brokers that the others have dropped.
  const dropping = responses.filter(({ metadata }) => !(first instanceof Error) && dropsBrokers(metadata, first));
  const snapshot =
    dropping.length > nodes.length / 2 ? await snapshotAt(dropping.map(({ address }) => address)) : first;
  const cluster = snapshot instanceof Error ? undefined : snapshot;
  const view = cluster ?? responses.find(({ metadata }) => metadata !== undefined)?.metadata;
  if (cluster === undefined && view !== undefined) probes.gaps.push(gapOf({ part: "topics" }, snapshot));
  const losses: (BrokerLosses & { readonly id: number })[] = [];
  const asked = nodes.map(async ({ id, kafka }, at): Promise<NodeStatus> => {
    // A node's number need not be its broker.id, which is the user's to edit.
    const broker = view?.brokers.find(({ host: name, port }) => name === kafka.host && port === kafka.port);
    const member = members[at];
    const isUp = broker !== undefined && responses[at]?.error === undefined;
    // Its configs also name the racks of the brokers that are down.
    if (isUp) losses.push({ id: broker.nodeId, ...lossesInConfigs(await probes.configs(kafka, broker.nodeId)) });
    const fullDirectories = isUp ? await probes.fullDirectories(kafka, broker.nodeId) : [];
    const response = responses[at];
    const unknown = [
      ...(member !== undefined && memberHealth(member) === "unknown" ? (["member"] as const) : []),
      ...(response !== undefined && portHealth(response) === "unknown" ? (["broker"] as const) : []),
    ];
    return {
      id,
      pid: pids[id],
      member: member?.kind === "serving" ? member.mode : undefined,
      broker: isUp,
      ...(unknown.length > 0 && { unknown }),
      ...(fullDirectories.length > 0 && { fullDirectories }),
      controller: broker !== undefined && broker.nodeId === view?.controllerId,
      build: member?.kind === "serving" ? member.build : undefined,
    };
  });
  const servingMembers = nodes.filter((_, at) => members[at]?.kind === "serving").map(({ zookeeper }) => zookeeper);
  const [responded, znodes] = await Promise.all([
    Promise.all(asked),
    readZnodes(host, servingMembers, { chroot: "", timeoutMs, security: zookeeperSecurity, gaps: probes.gaps }),
  ]);
  // Only a session shows whose a member is.
  const states = responded.map((state, at) => {
    const isStranger = security?.cluster?.isStranger(must(nodes[at], "a node").zookeeper) === true;
    return isStranger ? { ...state, member: undefined, build: undefined } : state;
  });
  const serving = nodes.find((_, at) => states[at]?.broker);
  const level = healthLevel({
    services: [
      ...states.flatMap((state) => [healthOf(state, "member"), healthOf(state, "broker")]),
      cluster === undefined && view !== undefined ? "unknown" : "healthy",
    ],
    hasFullDisk: states.some(isFull),
    hasController: (cluster?.controllerId ?? -1) >= 0,
    partitions: cluster?.topics.flatMap(({ partitions }) => partitions),
  });
  const [marked, minIsrs] = await Promise.all([
    serving && probes.markedTopics(serving.kafka, cluster?.topics ?? []),
    serving && probes.minIsrs(serving.kafka, cluster?.topics ?? []),
  ]);
  const listed = await Promise.all(
    (view?.brokers ?? []).map(async (broker) => {
      const state = states[nodes.findIndex(({ kafka }) => sameAddress(kafka, broker))];
      const full = await probes.fullReplicas(broker, broker.nodeId, state?.fullDirectories);
      const health = state === undefined ? "unknown" : healthOf(state, "broker");
      return { id: broker.nodeId, rack: broker.rack, health, full };
    }),
  );
  const absent = Array.from(await probes.absentRacks(), ([id, rack]) => ({ id, rack, health: "down" as const }));
  const impact = namedImpactOn(cluster?.topics ?? [], {
    brokers: [...absent, ...listed],
    members: states.map((state) => healthOf(state, "member")),
    minIsrs,
  });
  const uncreatable = cluster === undefined ? [] : await uncreatableIn(cluster, nodes.length, probes);
  const unchecked = unfinishedOf(probes.gaps);
  const expiring = expiryNotices(certificates(), "up");
  return {
    healthy: level === "healthy" && marked?.closedByRestore === undefined,
    ...(level === "unknown" && marked?.closedByRestore === undefined && { checked: false }),
    nodes: states,
    underReplicated: cluster && partitionsWhere(cluster.topics, isUnderReplicated),
    offline: cluster && partitionsWhere(cluster.topics, isOffline),
    impact,
    ...(uncreatable.length > 0 && { uncreatableTopics: uncreatable }),
    ...clusterLosses(losses.toSorted((a, b) => a.id - b.id)),
    retentionSuspended: marked?.retentionSuspended,
    closedByRestore: marked?.closedByRestore,
    backup: znodes?.backup,
    standbys: znodes?.standbys,
    expiringCertificates: expiring.length === 0 ? undefined : expiring,
    unchecked: unchecked.length === 0 ? undefined : unchecked,
  };
}

function dropsBrokers(metadata: ClusterMetadata | undefined, { brokers }: ClusterSnapshot): boolean {
  const count = metadata?.brokers.length ?? 0;
  return count > 0 && count < brokers.length;
}

export function healthOf(node: NodeStatus, service: Service): Health {
  if (node.unknown?.includes(service) === true) return "unknown";
  const isUp = service === "broker" ? node.broker : node.member !== undefined;
  return isUp ? "healthy" : "down";
}

async function uncreatableIn(
  { brokers, topics }: ClusterSnapshot,
  nodeCount: number,
  probes: BrokerProbes,
): Promise<UncreatableTopic[]> {
  if (brokers.length >= nodeCount) return [];
  const live = await Promise.all(
    brokers.map(async (broker) => {
      const responds = (await probes.ask(broker)).error === undefined;
      const configs = responds ? await probes.configs(broker, broker.nodeId) : [];
      return { registered: true, rack: broker.rack ?? undefined, ...placementOf(configs) };
    }),
  );
  const down = Array.from({ length: nodeCount - brokers.length }, () => ({ registered: false, settings: {} }));
  return uncreatableTopics([...live, ...down], topics);
}

async function snapshotFrom(
  host: Host,
  target: Brokers,
  timeoutMs: number,
  probes: BrokerProbes,
): Promise<ClusterSnapshot | Error> {
  await using client = new KafkaClient({
    host,
    ...target,
    clientId: "odradek",
    requestTimeoutMs: timeoutMs,
    keepsBroker: true,
    random: host.random,
  });
  try {
    const snapshot = await takeSnapshot(client);
    const unserved = await probes.unserved(client, snapshot);
    const topics = snapshot.topics.map((topic) => ({ ...topic, unserved: unserved?.get(topic.name) ?? [] }));
    return { ...snapshot, topics: topics.map(withoutRefusingLeaders) };
  } catch (error) {
    return toError(error);
  }
}
