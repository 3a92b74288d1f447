import { checkMounted } from "../../../admin/doctor/mounts.ts";
import { problem, type Finding } from "../../../admin/finding.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { checkHalfSwapped, checkHalfUpgraded } from "../engine/full-stop.ts";
import { hasZnodes } from "../identity/stored-data.ts";
import { isServing, type SiteFacts } from "../survey/facts.ts";
import { checkEmptied, checkInPlace, checkUnreadable } from "./identity.ts";
import { checkReplacedServers } from "./replaced.ts";
import { checkOnlyCopies } from "./replicas.ts";
import { on } from "./servers.ts";

/** A restart must not start a broker or a member that has lost its data, if the others could then copy from it. */
export function checkRestart(spec: ClusterSpec, survey: SiteFacts, ids: readonly number[]): Finding[] {
  const { servers, cluster } = survey;
  const misplaced = checkInPlace(spec, survey);
  if (misplaced.length > 0) return misplaced;
  const chosen = servers.filter(({ place }) => ids.includes(place.id));
  const isAtRisk =
    !servers.some(({ place }) => isServing(cluster, place)) && servers.some(({ facts }) => hasZnodes(facts));
  const empty = servers.filter(
    ({ place, facts }) => isAtRisk && ids.includes(place.id) && facts?.units.zookeeper.isLoaded && !hasZnodes(facts),
  );
  const finding = problem(
    "empty-member",
    "its ZooKeeper member has no data, and there is no quorum, so it could outvote a member that has the data.",
    "Run odradek deploy, which starts the members in a safe order.",
  );
  const problems = [
    ...chosen.flatMap(({ place, facts }) => on(place, facts?.directories.flatMap(checkMounted) ?? [])),
    ...empty.flatMap(({ place }) => on(place, [finding])),
    ...checkOnlyCopies(spec, survey, ids),
    ...checkHalfSwapped(spec, survey),
    ...checkHalfUpgraded(survey),
    ...checkReplacedServers(survey),
  ];
  const emptied = problems.length > 0 ? [] : chosen.flatMap((visit) => on(visit.place, checkEmptied(survey, visit)));
  return [...problems, ...emptied, ...servers.flatMap((visit) => on(visit.place, checkUnreadable(visit)))];
}
