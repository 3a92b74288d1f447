import { quorumHealth, type Health } from "../../../admin/health/health.ts";
import { brokerAt, isBroker, portOf } from "../cluster-file/brokers.ts";
import { CONTROLLER, type ClusterSpec, type Service } from "../cluster-file/spec.ts";
import {
  brokerKey,
  isRunning,
  isServing,
  isStarted,
  quorumIn,
  servicesOn,
  unitOf,
  type ClusterView,
  type SiteFacts,
  type Visit,
} from "./facts.ts";

/** The health of a deployed service, from what its server shows and what has responded through the tunnels. */

function portOfService({ ports }: ClusterSpec, service: Service): number {
  if (isBroker(service)) return portOf(ports.kafka, service);
  return service === CONTROLLER ? ports.controller : ports.zookeeper;
}

function hasResponded(cluster: ClusterView, { place }: Visit, service: Service): boolean {
  if (isBroker(service)) return cluster.brokers.has(brokerKey(brokerAt(place, service)));
  if (service === CONTROLLER) return cluster.controllers?.has(place.address) === true;
  const state = cluster.members.get(place.address);
  // No client accepts an expired certificate.
  const hasExpired = state?.kind === "unreachable" && state.code === "ERR_TLS_EXPIRED";
  return state?.kind === "serving" || state?.kind === "waiting" || hasExpired;
}

/** Whether the service runs and listens, and yet nothing was learned from it. */
function isMute(spec: ClusterSpec, cluster: ClusterView, visit: Visit, service: Service): boolean {
  const { facts } = visit;
  const listens = facts?.listeningPorts.includes(portOfService(spec, service)) === true;
  return listens && isStarted(unitOf(facts, service)) && !hasResponded(cluster, visit, service);
}

export function mutePorts(spec: ClusterSpec, cluster: ClusterView, visit: Visit): number[] {
  return servicesOn(visit.facts)
    .filter((service) => isMute(spec, cluster, visit, service))
    .map((service) => portOfService(spec, service));
}

/** Of ZooKeeper's quorum, or KRaft's. */
function votersHealth(spec: ClusterSpec, { servers, cluster }: SiteFacts): Health {
  if (quorumIn(cluster) !== undefined) return "healthy";
  return quorumHealth(
    servers.map((visit) => {
      if (isServing(cluster, visit.place)) return "healthy";
      const isUnseen = isMute(spec, cluster, visit, "zookeeper") || isMute(spec, cluster, visit, CONTROLLER);
      return isUnseen ? "unknown" : "down";
    }),
  );
}

/** `healthy` is a service that a plan stops only behind a gate. One that is `down` can be restarted at any time. */
export function serviceHealth(spec: ClusterSpec, survey: SiteFacts, visit: Visit, service: Service): Health {
  const { cluster } = survey;
  if (isRunning(cluster, visit, service)) return "healthy";
  if (!isMute(spec, cluster, visit, service)) return "down";
  if (cluster.hasExpiredCertificate === true && cluster.brokers.size === 0) return "down";
  if (!isBroker(service)) return "unknown";
  // Other brokers say that it is not among them, or there is no cluster that it could be part of.
  const isSeenOutside = cluster.brokers.size > 0 || votersHealth(spec, survey) === "down";
  return isSeenOutside ? "down" : "unknown";
}
