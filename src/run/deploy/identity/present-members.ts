import { hasSeveralRacks, withVoters } from "../cluster-file/racks.ts";
import { CONTROLLER, type ClusterSpec } from "../cluster-file/spec.ts";
import type { Visit } from "../survey/facts.ts";
import { currentAmong } from "./departed.ts";
import { hasData, storedId } from "./stored-data.ts";

/**
 * A cluster file with several racks gives the members of a new cluster. An existing one keeps those that its servers' files
 * name, so every command applies this to what it has surveyed. Returns `site` itself if they are the same.
 */
export function withPresentMembers<Site extends { readonly spec: ClusterSpec }>(
  site: Site,
  servers: readonly Visit[],
): Site {
  const { spec } = site;
  if (!hasSeveralRacks(spec.nodes)) return site;
  const nodes = withVoters(spec.nodes, { usesKraft: spec.kraft !== undefined, presentIds: presentIds(servers) });
  const isSame = nodes.every(({ isMember, isController }, index) => {
    const given = spec.nodes[index];
    return isMember === given?.isMember && isController === given.isController;
  });
  return isSame ? site : { ...site, spec: { ...spec, nodes } };
}

function presentIds(servers: readonly Visit[]): number[] {
  const current = currentAmong(servers);
  const witnesses = current.length > 0 ? current : servers;
  // A former member keeps its file, so one without a unit counts last.
  const sources = [
    witnesses.filter(({ facts }) => facts?.units.zookeeper.isLoaded).flatMap(idsInMemberFile),
    witnesses.flatMap((visit) => idsInUse(visit, servers)),
    witnesses.filter(({ facts }) => facts !== undefined && hasData(facts, "zookeeper")).flatMap(idsInMemberFile),
  ];
  return sources.find((ids) => ids.length > 0) ?? [];
}

function idsInMemberFile(visit: Visit): number[] {
  const members = visit.facts?.setup.members;
  return members?.length === 0 ? [storedId(visit)] : (members ?? []).map(({ id }) => id);
}

/** The members or controllers that a server's broker connects to, and its own controller. */
function idsInUse({ place, facts }: Visit, servers: readonly Visit[]): number[] {
  if (facts === undefined) return [];
  const { setup, roster, units } = facts;
  const known = [...roster, ...(setup.members ?? []), ...servers.map((one) => one.place)];
  const ids = [...setup.connectHosts, ...setup.controllerHosts].flatMap(
    (host) => known.find(({ address }) => address === host)?.id ?? [],
  );
  return units[CONTROLLER].isLoaded ? [...ids, place.id] : ids;
}
