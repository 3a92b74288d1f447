import type { Finding } from "../../../admin/finding.ts";
import { isFurther } from "../cluster-file/brokers.ts";
import type { ClusterSpec, FurtherBroker } from "../cluster-file/spec.ts";
import { wasContacted } from "../identity/departed.ts";
import { hasUnits } from "../identity/identify.ts";
import { dataDirectories } from "../layout.ts";
import { checkSshHosts } from "../preflight/identity.ts";
import { checkClusterIds, checkOwnership, holdsOtherFiles } from "../preflight/installation.ts";
import { checkAccess, on } from "../preflight/servers.ts";
import type { Place } from "../remote/fleet.ts";
import { servicesOn, type ServerFacts, type SiteFacts } from "../survey/facts.ts";

export interface Removal {
  readonly place: Place;
  readonly further: readonly FurtherBroker[];
  /** The data directories that exist, and hold only what a node puts there. */
  readonly data: readonly string[];
}

export interface Destruction {
  readonly removals: Removal[];
  /** The nodes that the named servers remember, and that may still be in use. */
  readonly spared: Place[];
  /** Whether the cluster may go on without the named servers, and so still needs its saved state and its backup alert. */
  readonly goesOn: boolean;
  readonly findings: Finding[];
}

/** Only the servers that the cluster file names are cleared. */
export function planDestroy(spec: ClusterSpec, survey: SiteFacts): Destruction {
  const servers = survey.servers.flatMap(({ place, facts }) => (facts === undefined ? [] : [{ node: place, facts }]));
  const spared = survey.departed.filter((visit) => visit.facts === undefined || hasUnits(visit));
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
    spared: spared.map(({ place }) => place),
    goesOn: spared.some((visit) => hasUnits(visit) || !wasContacted(visit)) || (survey.foreign ?? []).length > 0,
    findings: [
      ...checkAccess(spec, survey.servers, { canSkip: false }),
      ...servers.flatMap(({ node, facts }) => on(node, checkOwnership(spec, facts))),
      ...checkSshHosts(spec, survey),
      ...checkClusterIds(servers),
    ],
  };
}
