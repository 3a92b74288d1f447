import type { Address } from "../../lib/network/address.ts";
import { errorCode, ignoreOperational, OperationalError } from "../../lib/error.ts";
import { withBrokerLogin } from "../adopt/login.ts";
import {
  brokerAt,
  brokerServices,
  hostOfBroker,
  portOf,
  serviceOfBroker,
  type Broker,
} from "../cluster-file/brokers.ts";
import { isHost } from "../cluster-file/schema.ts";
import type { ClusterSpec, HostSpec, MemberSpec } from "../cluster-file/spec.ts";
import { isCopied } from "../kraft/actions.ts";
import { hasZooKeeper } from "../kraft/versions.ts";
import { SERVICES, settingsPath } from "../layout.ts";
import type { Fleet, Place } from "../remote/fleet.ts";
import { asFound, type SecurityState } from "../security/stages.ts";
import { hasOpenZnodes } from "../security/znodes.ts";
import { storedSettings, topicMinIsr, viewCluster } from "./cluster-view.ts";
import {
  changesEngine,
  commonView,
  hasData,
  installedBrokers,
  isSameNode,
  isServing,
  isStarted,
  servicesOn,
  type ClusterView,
  type Failure,
  type Survey,
  type Visit,
} from "./facts.ts";
import type { Reach } from "./reach.ts";
import { awaitLastStep, missingTools, probePorts, surveyServer } from "./server.ts";

/** What every part of a command needs to reach the servers. The host's network is the fleet's. */
export interface Site extends Reach, SecurityState {
  readonly spec: ClusterSpec;
  readonly fleet: Fleet;
  /** The nodes that are neither read nor changed. */
  readonly skipped?: readonly MemberSpec[];
}

/** Reads all servers in parallel, then the cluster. With `locks`, no other run can change them afterwards. */
export async function surveySite(given: Site, { locks }: { readonly locks: boolean }): Promise<Survey> {
  const { site, visited } = await visitServers(given, { locks, probes: true });
  const { spec, fleet } = site;
  const view = (visits: readonly Visit[]): Promise<ClusterView> =>
    viewCluster(
      site,
      visits.flatMap(({ place, facts }) => (facts === undefined ? [] : place.address)),
      visits.flatMap(installedBrokers),
    );
  const listedView = await view(visited);
  const servers = await Promise.all(
    visited.map(async (one) =>
      one.facts !== undefined && (await fleet.login(one.place)).refusesTunnels ? failed(one.place, "tunnels") : one,
    ),
  );
  const departed = await Promise.all(
    departedPlaces(spec, servers, listedView).map(async (place) =>
      unlessReused(spec, await visit(site, place, { locks: false, peers: [] }), servers),
    ),
  );
  // One that can't be logged in to is asked through another server, since it may still be running.
  const former = departed.filter(({ failure }) => failure?.kind !== "reused");
  const registered = commonView(listedView)?.brokers ?? [];
  const isUnsure = ({ place, failure }: Visit): boolean =>
    failure?.kind === "skipped" && registered.some(({ id }) => hostOfBroker(id) === place.id);
  const addresses = [...servers, ...former].map(({ place }) => place.address);
  const brokersAt = (one: Visit): Broker[] =>
    one.facts === undefined
      ? registered
          .filter(({ id }) => hostOfBroker(id) === one.place.id)
          .map(({ id }) => brokerAt(one.place, serviceOfBroker(id)))
      : installedBrokers(one);
  const cluster =
    former.length === 0 && !servers.some(isUnsure)
      ? listedView
      : await viewCluster(site, addresses, [...servers, ...former].flatMap(brokersAt));
  const stored = changesEngine(spec.engine, servers) ? await storedSettings(site, cluster) : undefined;
  return {
    servers,
    departed,
    cluster,
    stored,
    topicMinIsr: await topicMinIsr(site, cluster),
    hasOpenZnodes: await mayHaveOpenZnodes(site, servers, cluster),
    ...(spec.kraft && { kraft: await surveyKraft(site, servers, cluster) }),
  };
}

async function surveyKraft(
  site: Site,
  servers: readonly Visit[],
  cluster: ClusterView,
): Promise<NonNullable<Survey["kraft"]>> {
  const runsKafka3 = servers.some(({ facts }) => facts?.release !== undefined && hasZooKeeper(facts.release.version));
  return {
    isCopied: servers.some(({ place }) => isServing(cluster, place)) && (await isCopied(site)),
    stored: runsKafka3 ? await storedSettings(site, cluster).catch(ignoreOperational) : undefined,
  };
}

/** Reads the listed servers, whose files tell on which ports and with which secrets the cluster is reached. */
export async function visitServers(
  given: Site,
  { locks, probes }: { readonly locks: boolean; readonly probes: boolean },
): Promise<{ site: Site; visited: Visit[] }> {
  const peersOf = (spec: ClusterSpec, { id }: MemberSpec): Address[] =>
    spec.nodes
      .filter((node) => probes && node.id === id)
      .flatMap((from) => spec.nodes.filter((to) => to !== from).flatMap((to) => portsOf(spec, from, to)));
  const found = await Promise.all(
    given.spec.nodes.map((node) => visit(given, node, { locks, peers: peersOf(given.spec, node) })),
  );
  // Without the login no broker responds. A command that needs their response then reports why.
  const loggedIn = await withBrokerLogin(given, found).catch(ignoreOperational);
  const site = asFound(loggedIn ?? given, found);
  const probeAgain = async (one: Visit): Promise<Visit> => {
    const { place, facts } = one;
    if (facts === undefined || site.spec.securing === undefined) return one;
    const peers = await probePorts(await site.fleet.login(place), peersOf(site.spec, place));
    return { ...one, facts: { ...facts, peers } };
  };
  return { site, visited: await Promise.all(found.map(probeAgain)) };
}

async function mayHaveOpenZnodes(site: Site, servers: readonly Visit[], cluster: ClusterView): Promise<boolean> {
  if (!site.spec.security || site.spec.kraft !== undefined) return false;
  const found = servers.some(({ place }) => isServing(cluster, place)) ? await hasOpenZnodes(site) : undefined;
  return found ?? servers.some(({ facts }) => facts?.directories.some(({ entries }) => entries.includes("version-2")));
}

function portsOf({ ports, securing }: ClusterSpec, from: HostSpec, to: HostSpec): Address[] {
  const numbers = [
    ...brokerServices(to).flatMap((service) =>
      [...new Set([ports.kafka, securing?.securePort ?? ports.kafka])].map((port) => portOf(port, service)),
    ),
    ...(to.isController ? [ports.controller] : []),
    ...(to.isMember ? [ports.zookeeper] : []),
    ...(to.isMember && from.isMember ? [ports.quorum, ports.election] : []),
  ];
  return numbers.map((port) => ({ host: to.address, port }));
}

function failed(place: Place, kind: Failure["kind"], detail = ""): Visit {
  return { place, facts: undefined, failure: { kind, detail } };
}

async function visit(
  { spec, fleet, host, skipped = [] }: Site,
  place: Place,
  { locks, peers }: { readonly locks: boolean; readonly peers: readonly Address[] },
): Promise<Visit> {
  if (skipped.some((node) => isSameNode(node, place))) return failed(place, "skipped");
  let stage: Failure["kind"] = "sudo";
  try {
    const ssh = await fleet.login(place);
    const missing = await missingTools(ssh);
    if (missing.length > 0) return failed(place, "tools", missing.join(", "));
    stage = "survey";
    if (locks) {
      if (!(await fleet.lock(place))) return failed(place, "locked");
      await awaitLastStep(ssh);
    }
    const brokers = spec.nodes.find((node) => isSameNode(node, place))?.brokers ?? 1;
    return { place, facts: await surveyServer(ssh, spec, { clock: host.clock, peers, brokers }), failure: undefined };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return failed(place, errorCode(error) === "ERR_SSH" ? "ssh" : stage, error.message.replaceAll(/\n */g, " "));
  }
}

/** The nodes that the servers or the cluster know of, and the file does not have. */
export function departedPlaces(spec: ClusterSpec, servers: readonly Visit[], cluster: ClusterView): Place[] {
  // A server without data may be a clone, whose files name the nodes of another cluster.
  const facts = servers
    .flatMap((one) => one.facts ?? [])
    .filter((one) => servicesOn(one).some((name) => hasData(one, name)));
  // A running broker may advertise another address than its node's.
  const isListed = ({ id }: MemberSpec): boolean =>
    servers.some((one) => one.place.id === id && (one.facts === undefined || isStarted(one.facts.units.kafka)));
  const roster = facts.flatMap((one) => one.roster);
  // Only a deploy sets up further brokers, and it has first written their hosts in the roster.
  const isFurther = ({ id }: MemberSpec): boolean =>
    hostOfBroker(id) !== id && roster.some((one) => one.id === hostOfBroker(id));
  const known = [
    ...roster,
    ...[
      ...facts.flatMap(({ setup, units }) => (units.zookeeper.isLoaded ? (setup.members ?? []) : [])),
      ...(commonView(cluster)?.brokers.filter((broker) => !isListed(broker) && !isFurther(broker)) ?? []),
    ].map(({ id, address }) => ({ id, address, sshHost: address })),
  ];
  return known
    .filter((place, index) => known.findIndex((other) => isSameNode(other, place)) === index)
    .filter((place) => place.address !== "0.0.0.0" && isHost(place.address) && isHost(place.sshHost))
    .filter((place) => !spec.nodes.some((node) => isSameNode(node, place)))
    .toSorted((a, b) => a.id - b.id);
}

/** A former node's address may since have gone to a server that is none of this cluster's business. */
function unlessReused(spec: ClusterSpec, departed: Visit, servers: readonly Visit[]): Visit {
  const { place, facts: found } = departed;
  const other = SERVICES.find(
    (name) => found?.units[name].isLoaded === true && !found.units[name].command.includes(settingsPath(spec, name)),
  );
  if (other !== undefined) return failed(place, "survey", `its ${other}.service belongs to another installation`);
  const ownersOf = ({ facts }: Visit) => facts?.directories.flatMap(({ owner }) => owner ?? []) ?? [];
  const clusterIds = servers.flatMap(ownersOf).flatMap(({ clusterId }) => clusterId ?? []);
  const isForeign = ownersOf(departed).some(
    ({ brokerId, clusterId }) =>
      (brokerId !== place.id && hostOfBroker(brokerId) !== place.id) ||
      (clusterId !== undefined && clusterIds.length > 0 && !clusterIds.includes(clusterId)),
  );
  return isForeign ? failed(place, "reused") : departed;
}
