import {
  brokerAt,
  brokersOf,
  FURTHER_BROKERS,
  hostOfBroker,
  isMemberOnly,
  type Broker,
} from "../cluster-file/brokers.ts";
import type { ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { hasData } from "../identity/stored-data.ts";
import {
  installedBrokers,
  isStarted,
  knownBrokerIds,
  unitOf,
  type ClusterView,
  type SiteFacts,
  type Visit,
} from "../survey/facts.ts";

/** How the hosts' several brokers differ between the servers and the cluster file. */

const MIB = 2 ** 20;
const SHARE_MIB = { step: 256, max: 8192 };

/** Whether the running cluster has further brokers, and so has the racks that keep their replicas apart. */
export function hasFurtherBrokers({ servers, departed, cluster }: SiteFacts): boolean {
  const visits = [...servers, ...departed];
  const known = new Set(knownBrokerIds(cluster));
  return visits.some(({ place, facts }) =>
    FURTHER_BROKERS.some((service) => unitOf(facts, service).isLoaded || known.has(brokerAt(place, service).id)),
  );
}

/** The brokers that the listed servers have, and the file no longer asks for. */
export function surplusBrokers(spec: ClusterSpec, { servers, cluster }: SiteFacts): Broker[] {
  const wanted = new Set(brokersOf(spec).map(({ id }) => id));
  const inUse = servers.filter(
    (visit) => !(isMemberOnly(spec, visit.place.id) && hasOnlyUnusedBrokers(cluster, visit)),
  );
  return inUse.flatMap(installedBrokers).filter(({ id }) => !wanted.has(id));
}

/** Whether its brokers are mere units with nothing to drain, as on a clone that has been emptied. */
export function hasOnlyUnusedBrokers(cluster: ClusterView, visit: Visit): boolean {
  const { facts } = visit;
  if (facts === undefined) return false;
  return installedBrokers(visit).every(
    ({ id, service = "kafka" as const }) =>
      !isStarted(unitOf(facts, service)) && !hasData(facts, service) && !knownBrokerIds(cluster).includes(id),
  );
}

/** The ids of these hosts' further brokers, as far as the file or the cluster has them. */
export function furtherIdsOn(
  hostIds: readonly number[],
  spec: ClusterSpec,
  { servers, departed, cluster }: SiteFacts,
): number[] {
  const brokers = [...brokersOf(spec), ...[...servers, ...departed].flatMap(installedBrokers)];
  const ids = new Set([...brokers.map(({ id }) => id), ...knownBrokerIds(cluster)]);
  return [...ids].filter((id) => hostOfBroker(id) !== id && hostIds.includes(hostOfBroker(id)));
}

/** By itself, each broker would plan with up to half of its machine's memory. Several share that half. */
export function withMemoryShares(spec: ClusterSpec, { servers }: SiteFacts): ClusterSpec {
  if (spec.engine !== "odradek" || spec.environment.kafka.has("ODRADEK_MEMORY")) return spec;
  const withShare = (node: HostSpec, index: number): HostSpec => {
    const bytes = servers[index]?.facts?.memoryBytes;
    if (node.brokers <= 1 || bytes === undefined) return node;
    const steps = Math.floor(bytes / MIB / 2 / node.brokers / SHARE_MIB.step);
    return { ...node, brokerMemory: `${Math.min(Math.max(steps, 1) * SHARE_MIB.step, SHARE_MIB.max)}m` };
  };
  return { ...spec, nodes: spec.nodes.map(withShare) };
}
