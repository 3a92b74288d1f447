import { readOrderedDeletions } from "../../../admin/health/survey-deletions.ts";
import type { Address } from "../../../lib/network/address.ts";
import { errorCode, ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { withBrokerLogin } from "../adopt/login.ts";
import {
  brokerAt,
  brokerServices,
  hostOfBroker,
  portOf,
  serviceOfBroker,
  type Broker,
} from "../cluster-file/brokers.ts";
import type { ClusterSpec, HostSpec, MemberSpec } from "../cluster-file/spec.ts";
import { mayBeAsked, needsConfirmation, placesToVisit, withDeparted } from "../identity/departed.ts";
import { haveAllMoved } from "../identity/identify.ts";
import { withPresentMembers } from "../identity/present-members.ts";
import { changesEngine } from "../identity/stored-data.ts";
import { isCopied } from "../kraft/actions.ts";
import { hasZooKeeper } from "../kraft/versions.ts";
import { internalPort } from "../node-files/securing.ts";
import type { Fleet, Place } from "../remote/fleet.ts";
import { SilentServer } from "../remote/ssh.ts";
import { SudoPasswordError } from "../remote/sudo.ts";
import { asFound, type SecurityState } from "../security/stages.ts";
import { hasOpenZnodes, withEnsemble } from "../security/znodes.ts";
import { requireOwnNames, withConfirmedMachine } from "./clones.ts";
import { storedSettings, topicMinIsr, viewCluster } from "./cluster-view.ts";
import {
  commonView,
  failedVisit,
  installedBrokers,
  isSameNode,
  isServing,
  type ClusterView,
  type Failure,
  type SiteFacts,
  type Visit,
} from "./facts.ts";
import { mutePorts } from "./health.ts";
import type { Scope } from "./questions.ts";
import type { Reach } from "./reach.ts";
import { awaitLastStep, missingTools, probePorts, surveyServer } from "./server.ts";
import { tunnelError } from "./tunnels.ts";

/** What every part of a command needs to reach the servers. The host's network is the fleet's. */
export interface Site extends Reach, SecurityState {
  readonly spec: ClusterSpec;
  readonly fleet: Fleet;
  /** The nodes that are neither read nor changed. */
  readonly skipped?: readonly MemberSpec[];
}

/** Reads all servers in parallel, then the cluster. With `locks`, no other run can change them afterwards. */
export async function surveySite(given: Site, { locks }: { readonly locks: boolean }): Promise<SiteFacts> {
  const { site, visited } = await visitServers(given, { locks, scope: "everything" });
  const { spec, fleet } = site;
  const view = (visits: readonly Visit[]): Promise<ClusterView> =>
    viewCluster(
      site,
      visits.flatMap(({ place, facts }) => (facts === undefined ? [] : place.address)),
      visits.flatMap(installedBrokers),
    );
  // What runs on clones would pass the questions on to the originals.
  const listedView = await view(haveAllMoved({ servers: visited, departed: [] }) ? [] : visited);
  const tunnelled = await Promise.all(
    visited.map(async (one) =>
      (await refusesTunnels(site, one, listedView)) ? failedVisit(one.place, "tunnels") : one,
    ),
  );
  const listed = needsConfirmation(tunnelled, listedView) ? await withConfirmedMachine(fleet, tunnelled) : tunnelled;
  const others = await Promise.all(
    placesToVisit(listed, listedView).map((place) => visit(site, place, { lock: "none", peers: [] })),
  );
  const { servers, departed, foreign } = withDeparted(spec, listed, listedView, others);
  const former = departed.filter(mayBeAsked);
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
    foreign,
    cluster,
    stored,
    ...(stored && spec.engine === "apache" && { missedDeletions: await missedDeletions(site, servers, cluster) }),
    topicMinIsr: await topicMinIsr(site, cluster),
    hasOpenZnodes: await mayHaveOpenZnodes(site, servers, cluster),
    ...(spec.kraft && { kraft: await surveyKraft(site, servers, cluster) }),
  };
}

/** Tries the ports that are open on the server, and on which nothing has responded. */
async function refusesTunnels({ spec, fleet }: Site, visited: Visit, cluster: ClusterView): Promise<boolean> {
  const { place, facts } = visited;
  if (facts === undefined) return false;
  const ssh = await fleet.login(place);
  if (ssh.hasLoggedRefusal) return true;
  const errors = await Promise.all(
    mutePorts(spec, cluster, visited).map((port) =>
      tunnelError(ssh, { host: place.address, port }).catch(ignoreOperational),
    ),
  );
  return errors.includes("ERR_SSH_TUNNEL");
}

async function surveyKraft(
  site: Site,
  servers: readonly Visit[],
  cluster: ClusterView,
): Promise<NonNullable<SiteFacts["kraft"]>> {
  const runsKafka3 = servers.some(({ facts }) => facts?.release !== undefined && hasZooKeeper(facts.release.version));
  return {
    isCopied: servers.some(({ place }) => isServing(cluster, place)) && (await isCopied(site)),
    stored: runsKafka3 ? await storedSettings(site, cluster).catch(ignoreOperational) : undefined,
  };
}

/**
 * Reads the listed servers, whose files tell on which ports and with which secrets the cluster is reached. With the scope
 * `identity`, borrowing a broker's login is left to the caller.
 */
export async function visitServers(
  given: Site,
  { locks, scope }: { readonly locks: boolean; readonly scope: Scope },
): Promise<{ site: Site; visited: Visit[] }> {
  const peersOf = (spec: ClusterSpec, { id }: MemberSpec): Address[] =>
    spec.nodes
      .filter((node) => scope === "everything" && node.id === id)
      .flatMap((from) => spec.nodes.filter((to) => to !== from).flatMap((to) => portsOf(spec, from, to)));
  const unlocked = locks ? await lockServers(given) : [];
  const found = await Promise.all(
    given.spec.nodes.map((node) => {
      const lock = unlocked.includes(node) ? "refused" : "held";
      return visit(given, node, { lock: locks ? lock : "none", peers: peersOf(given.spec, node), scope });
    }),
  );
  await requireOwnNames(given.fleet, given.spec, found);
  // Without the login no broker responds. A command that needs their response then reports why.
  const loggedIn = scope === "identity" ? given : await withBrokerLogin(given, found).catch(ignoreOperational);
  const site = asFound(withPresentMembers(loggedIn ?? given, found), found);
  const hasOtherPorts =
    site.spec.securing !== undefined ||
    internalPort(site.spec) !== internalPort(given.spec) ||
    site.spec.nodes !== given.spec.nodes;
  const probeAgain = async (one: Visit): Promise<Visit> => {
    const { place, facts } = one;
    if (facts === undefined || !hasOtherPorts) return one;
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

async function missedDeletions(
  site: Site,
  servers: readonly Visit[],
  cluster: ClusterView,
): Promise<NonNullable<SiteFacts["missedDeletions"]>> {
  if (!servers.some(({ place }) => isServing(cluster, place))) return "unknown";
  return (await withEnsemble(site, (client) => readOrderedDeletions(client, "")).catch(ignoreOperational)) ?? "unknown";
}

function portsOf(spec: ClusterSpec, from: HostSpec, to: HostSpec): Address[] {
  const { ports, securing } = spec;
  const numbers = [
    ...brokerServices(to).flatMap((service) =>
      [...new Set([ports.kafka, securing?.securePort ?? ports.kafka, internalPort(spec) ?? ports.kafka])].map((port) =>
        portOf(port, service),
      ),
    ),
    ...(to.isController ? [ports.controller] : []),
    ...(to.isMember ? [ports.zookeeper] : []),
    ...(to.isMember && from.isMember ? [ports.quorum, ports.election] : []),
  ];
  return numbers.map((port) => ({ host: to.address, port }));
}

/**
 * Returns the nodes that it has not locked. All runs take the locks in the same order and stop at the first
 * that is taken, so of two that start at once, one gets them all.
 */
async function lockServers(site: Site): Promise<Place[]> {
  const { spec, fleet } = site;
  const nodes = spec.nodes.filter((node) => !isSkipped(site, node)).toSorted((a, b) => a.id - b.id);
  // The visit reports why a server is of no use.
  const missing = await Promise.all(nodes.map((node) => fleet.login(node).then(missingTools).catch(ignoreOperational)));
  const unlocked: Place[] = [];
  let isRefused = false;
  for (const [index, node] of nodes.entries()) {
    const isUsable = missing[index]?.length === 0;
    if (isUsable && !isRefused) isRefused = !(await fleet.lock(node));
    if (!isUsable || isRefused) unlocked.push(node);
  }
  return unlocked;
}

function isSkipped({ skipped = [] }: Site, place: Place): boolean {
  return skipped.some((node) => isSameNode(node, place));
}

interface VisitOptions {
  readonly lock: "none" | "held" | "refused";
  readonly peers: readonly Address[];
  readonly scope?: Scope;
}

async function visit(site: Site, place: Place, { lock, peers, scope = "everything" }: VisitOptions): Promise<Visit> {
  const { spec, fleet, host } = site;
  if (isSkipped(site, place)) return failedVisit(place, "skipped");
  let stage: Failure["kind"] = "sudo";
  try {
    const ssh = await fleet.login(place);
    const missing = await missingTools(ssh);
    if (missing.length > 0) return failedVisit(place, "tools", missing.join(", "));
    stage = "survey";
    if (lock === "refused") return failedVisit(place, "locked");
    if (lock === "held") await awaitLastStep(ssh);
    const brokers = spec.nodes.find((node) => isSameNode(node, place))?.brokers ?? 1;
    return {
      place,
      facts: await surveyServer(ssh, spec, { clock: host.clock, peers, brokers, scope }),
      failure: undefined,
    };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    if (error instanceof SilentServer) return failedVisit(place, "survey", error.message);
    if (error instanceof SudoPasswordError) return failedVisit(place, "sudo-password", error.message);
    return failedVisit(place, errorCode(error) === "ERR_SSH" ? "ssh" : stage, error.message.replaceAll(/\n */g, " "));
  }
}
