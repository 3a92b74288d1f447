import type { Finding } from "../../admin/finding.ts";
import { isFurther } from "../cluster-file/brokers.ts";
import type { ClusterSpec, FurtherBroker } from "../cluster-file/spec.ts";
import { dataDirectories } from "../layout.ts";
import { checkClusterIds, checkOwnership, holdsOtherFiles } from "../preflight/installation.ts";
import { checkAccess, on } from "../preflight/servers.ts";
import type { Place } from "../remote/fleet.ts";
import { servicesOn, type ServerFacts, type Survey } from "../survey/facts.ts";
import { leavers } from "./ensemble.ts";

export interface Removal {
  readonly place: Place;
  readonly further: readonly FurtherBroker[];
  /** The data directories that exist, and hold only what a node puts there. */
  readonly data: readonly string[];
}

/** The servers that `destroy` clears, and what keeps it from doing so. */
export function planDestroy(spec: ClusterSpec, survey: Survey): { removals: Removal[]; findings: Finding[] } {
  const servers = [...survey.servers, ...leavers(survey)].flatMap(({ place, facts }) =>
    facts === undefined ? [] : [{ node: place, facts }],
  );
  const named = (facts: ServerFacts): string[] =>
    servicesOn(facts).flatMap((service) => dataDirectories(spec, service));
  return {
    removals: servers.map(({ node: { id, address, sshHost }, facts }) => ({
      place: { id, address, sshHost },
      further: servicesOn(facts).filter(isFurther),
      data: facts.directories
        .filter((one) => one.exists && named(facts).includes(one.path) && !holdsOtherFiles(one))
        .map(({ path }) => path),
    })),
    findings: [
      ...checkAccess(spec, survey.servers, { canSkip: false }),
      ...servers.flatMap(({ node, facts }) => on(node, checkOwnership(spec, facts))),
      ...checkClusterIds(servers),
    ],
  };
}
