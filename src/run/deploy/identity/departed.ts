import { hostOfBroker } from "../cluster-file/brokers.ts";
import { isHost } from "../cluster-file/schema.ts";
import type { ClusterSpec, MemberSpec } from "../cluster-file/spec.ts";
import { SERVICES, settingsPath } from "../layout.ts";
import type { Place } from "../remote/fleet.ts";
import { commonView, failedVisit, isSameNode, isStarted, type ClusterView, type Visit } from "../survey/facts.ts";
import { formerAddresses, isEntryOf } from "./addresses.ts";
import { identify, isCurrent, isOutdated, type Surveyed } from "./identify.ts";

/** Finds the nodes that the listed servers remember and the cluster file lacks, and decides which may be contacted. */

/** The remembered nodes that a survey logs in to. */
export function placesToVisit(servers: readonly Visit[], cluster: ClusterView): Place[] {
  return isRosterConfirmed(servers) ? rememberedPlaces(servers, cluster) : [];
}

/**
 * Whether some listed server is just where the last deploy found it. Otherwise they may all be clones, even with the same
 * addresses in a network of their own, and the roster would lead to the originals.
 */
export function isRosterConfirmed(servers: readonly Visit[]): boolean {
  return currentAmong(servers).some(({ place, facts, isRosterMachine }) => {
    if (isRosterMachine === true) return true;
    const roster = facts?.roster ?? [];
    return roster.length === 0 || roster.some((one) => one.address === place.address && one.sshHost === place.sshHost);
  });
}

/** Whether a running node is to be removed, although the roster that would lead to it is not confirmed. */
export function needsConfirmation(servers: readonly Visit[], cluster: ClusterView): boolean {
  const registered = commonView(cluster)?.brokers.map(({ id }) => id) ?? [];
  return !isRosterConfirmed(servers) && rememberedPlaces(servers, cluster).some(({ id }) => registered.includes(id));
}

/** `visited` are the servers at `placesToVisit`. */
export function withDeparted(
  spec: ClusterSpec,
  listed: readonly Visit[],
  cluster: ClusterView,
  visited: readonly Visit[],
): Required<Surveyed> {
  if (!isRosterConfirmed(listed)) {
    const kind = currentAmong(listed).length > 0 ? "unconfirmed" : "left-alone";
    const departed = rememberedPlaces(listed, cluster).map((place) => failedVisit(place, kind));
    return { servers: listed, departed, foreign: [] };
  }
  const servers = listed.map((server) => {
    const aliases = visited.filter((one) => isSameServer(one, server)).map(({ place }) => place.address);
    return aliases.length === 0 ? server : { ...server, aliases };
  });
  const others = visited.filter((one) => !listed.some((server) => isSameServer(one, server)));
  const foreign = others.filter((one) => identify({ servers, departed: others }, one).kind === "foreign");
  const departed = others.map(
    (one) => ofOtherInstallation(spec, one) ?? (foreign.includes(one) ? failedVisit(one.place, "reused") : one),
  );
  return { servers, departed, foreign };
}

/** Whether its services may be asked through a listed server. One that can't be logged in to may still be running. */
export function mayBeAsked({ failure }: Visit): boolean {
  return failure?.kind !== "reused" && failure?.kind !== "left-alone";
}

export function wasContacted({ failure }: Visit): boolean {
  return failure?.kind !== "unconfirmed" && failure?.kind !== "left-alone";
}

export function currentAmong(servers: readonly Visit[]): Visit[] {
  return servers.filter((visit) => isCurrent({ servers, departed: [] }, visit));
}

function isSameServer(a: Visit, b: Visit): boolean {
  return a.place.id === b.place.id && a.facts !== undefined && a.facts.bootId === b.facts?.bootId;
}

function rememberedPlaces(servers: readonly Visit[], cluster: ClusterView): Place[] {
  const current = currentAmong(servers);
  const witnesses = current.length > 0 ? current : servers.filter((one) => isOutdated({ servers, departed: [] }, one));
  // The settings of a server that was moved by hand are newer than its roster.
  const hasStaleRoster = (visit: Visit): boolean =>
    current.includes(visit) && visit.facts?.roster.some((entry) => isEntryOf(visit, entry)) !== true;
  const roster = witnesses.flatMap((visit) => (hasStaleRoster(visit) ? [] : (visit.facts?.roster ?? [])));
  const members = witnesses.flatMap(({ facts }) =>
    facts?.units.zookeeper.isLoaded ? (facts.setup.members ?? []) : [],
  );
  // A running broker may advertise another address than its node's.
  const isListed = ({ id }: MemberSpec): boolean =>
    servers.some((one) => one.place.id === id && (one.facts === undefined || isStarted(one.facts.units.kafka)));
  // Only a deploy sets up further brokers, and it has first written their hosts in the roster.
  const isFurther = ({ id }: MemberSpec): boolean =>
    hostOfBroker(id) !== id && witnesses.some(({ facts }) => facts?.roster.some((one) => one.id === hostOfBroker(id)));
  const brokers = commonView(cluster)?.brokers.filter((broker) => !isListed(broker) && !isFurther(broker)) ?? [];

  const known = [...roster, ...[...members, ...brokers].map(({ id, address }) => ({ id, address, sshHost: address }))];
  const named = servers.flatMap((visit) => [visit.place, ...formerPlaces(visit)]);
  return known
    .filter((place, index) => known.findIndex((other) => isSameNode(other, place)) === index)
    .filter((place) => place.address !== "0.0.0.0" && isHost(place.address) && isHost(place.sshHost))
    .filter((place) => !named.some((node) => isSameNode(node, place)))
    .toSorted((a, b) => a.id - b.id);
}

/** A renamed server under its former names. */
export function formerPlaces(visit: Visit): Place[] {
  const { id, sshHost } = visit.place;
  return formerAddresses(visit).formerNames.map((address) => ({ id, address, sshHost }));
}

function ofOtherInstallation(spec: ClusterSpec, { place, facts }: Visit): Visit | undefined {
  const other = SERVICES.find(
    (name) => facts?.units[name].isLoaded === true && !facts.units[name].command.includes(settingsPath(spec, name)),
  );
  return other && failedVisit(place, "survey", `its ${other}.service belongs to another installation`);
}
