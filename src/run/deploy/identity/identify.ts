import type { Place } from "../remote/fleet.ts";
import { isSameNode, servicesOn, unitOf, type SiteFacts, type Visit } from "../survey/facts.ts";
import { formerAddresses, hasMoved, isEntryOf } from "./addresses.ts";
import { hasAnyData, storedClusterIds, storedId } from "./stored-data.ts";

/** A server is known by its data, not by its address. What it remembers of the others is only a hint. */

export type Identity =
  /** It has its node's data, at the address that its files name. */
  | { readonly kind: "member" }
  /** A member whose address has another name in the cluster file. */
  | { readonly kind: "renamed" }
  /** Its files name another address. A clone looks the same as long as its original is not seen. */
  | { readonly kind: "moved"; readonly from: string }
  /** It has the data of a node that another server still is. */
  | { readonly kind: "clone"; readonly original: Place }
  /** It has left the cluster, and kept its data. */
  | { readonly kind: "retired" }
  /** It has the data of another cluster, or of a node that has since got its address. */
  | { readonly kind: "foreign" }
  /** The cluster has a node at its address, but it has no data. */
  | { readonly kind: "emptied" }
  | { readonly kind: "new" }
  | { readonly kind: "unreadable" };

export type Surveyed = Pick<SiteFacts, "servers" | "departed" | "foreign">;

/** Says what a surveyed server is, given all that were surveyed. */
export function identify(survey: Surveyed, visit: Visit): Identity {
  const { place, facts } = visit;
  if (facts === undefined) return { kind: "unreadable" };
  const others = [...survey.servers, ...survey.departed, ...(survey.foreign ?? [])].filter((one) => one !== visit);
  if (isForeign(survey, visit)) return { kind: "foreign" };
  if (!hasAnyData(facts)) {
    const isKnown = others.some(
      (other) => isInService(other) && other.facts?.roster.some((one) => isSameNode(one, place)),
    );
    return { kind: isKnown ? "emptied" : "new" };
  }
  const { movedFrom, formerNames } = formerAddresses(visit);
  if (movedFrom !== undefined) {
    const original = others.find((other) => isInService(other) && hasSameData(other, visit));
    return original === undefined ? { kind: "moved", from: movedFrom } : { kind: "clone", original: original.place };
  }
  // `destroy` also removes the units, but takes the roster with them.
  const isDismissed = !hasUnits(visit) && facts.roster.length > 0;
  if (isDismissed || others.some((other) => hasDropped(other, visit))) return { kind: "retired" };
  // A clone's settings may have been edited by hand, as the guide says.
  const original = others.find((other) => other.place.id === storedId(visit) && hasSameData(other, visit));
  if (original !== undefined && storedId(visit) !== place.id) return { kind: "clone", original: original.place };
  return { kind: formerNames.length > 0 ? "renamed" : "member" };
}

/** Whether the server's files describe the cluster that it is in now. */
export function isCurrent(survey: Surveyed, visit: Visit): boolean {
  const { kind } = identify(survey, visit);
  return kind === "member" || kind === "renamed" || (kind === "foreign" && !hasMoved(visit));
}

/** Whether a start with its present files would lead it to servers that the cluster file may not mean. */
export function isOutdated(survey: Surveyed, visit: Visit): boolean {
  return visit.facts !== undefined && hasAnyData(visit.facts) && !isCurrent(survey, visit);
}

/** Whether no listed server is left where the cluster was. The servers may then be clones of a cluster that still runs. */
export function haveAllMoved(survey: Surveyed): boolean {
  return survey.servers.some(hasMoved) && !survey.servers.some((visit) => isCurrent(survey, visit));
}

export function hasUnits({ facts }: Visit): boolean {
  return servicesOn(facts).some((service) => unitOf(facts, service).isLoaded);
}

function isInService(visit: Visit): boolean {
  return visit.facts !== undefined && hasUnits(visit) && hasAnyData(visit.facts) && !hasMoved(visit);
}

function lists({ facts }: Visit, other: Visit): boolean {
  return facts?.roster.some((entry) => isEntryOf(other, entry)) === true;
}

function isOfOtherCluster(visit: Visit, clusterIds: readonly string[]): boolean {
  return clusterIds.length > 0 && storedClusterIds(visit).some((id) => !clusterIds.includes(id));
}

function hasSameData(a: Visit, b: Visit): boolean {
  if (a.facts === undefined || !hasAnyData(a.facts) || a.facts.bootId === b.facts?.bootId) return false;
  return storedId(a) === storedId(b) && !isOfOtherCluster(a, storedClusterIds(b));
}

/** Whether a deploy that could not reach `server` has gone on without it on `peer`. */
function hasDropped(peer: Visit, server: Visit): boolean {
  const isNewer = (peer.facts?.rosterWrittenMs ?? 0) > (server.facts?.rosterWrittenMs ?? 0);
  if (!isNewer || !isInService(peer) || isOfOtherCluster(peer, storedClusterIds(server))) return false;
  return lists(server, server) && lists(server, peer) && !lists(peer, server);
}

function isForeign({ servers }: Surveyed, visit: Visit): boolean {
  const clusterIds = servers.flatMap(storedClusterIds);
  if (servers.includes(visit)) {
    const count = (id: string): number => clusterIds.filter((one) => one === id).length;
    return isOfOtherCluster(visit, [...new Set(clusterIds)].toSorted((a, b) => count(b) - count(a)).slice(0, 1));
  }
  if (isOfOtherCluster(visit, clusterIds) || storedId(visit) !== visit.place.id || hasMoved(visit)) return true;
  // A cluster of clones has the same ids. So has the cluster that a listed server has left.
  const hasRoster = isInService(visit) && lists(visit, visit);
  return hasRoster && !servers.some((listed) => lists(visit, listed));
}
