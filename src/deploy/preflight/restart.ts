import { problem, type Finding } from "../../admin/finding.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { checkHalfSwapped } from "../engine/full-stop.ts";
import { hasZnodes, isServing, type Survey } from "../survey/facts.ts";
import { checkOnlyCopies } from "./replicas.ts";
import { on } from "./servers.ts";

/** A restart must not start a broker or a member that has lost its data, if the others could then copy from it. */
export function checkRestart(spec: ClusterSpec, survey: Survey, ids: readonly number[]): Finding[] {
  const { servers, cluster } = survey;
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
  return [
    ...empty.flatMap(({ place }) => on(place, [finding])),
    ...checkOnlyCopies(spec, survey, ids),
    ...checkHalfSwapped(spec, survey),
  ];
}
