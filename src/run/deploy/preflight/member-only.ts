import { problem, type Finding } from "../../../admin/finding.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { CONTROLLER, type ClusterSpec } from "../cluster-file/spec.ts";
import { hasUnits } from "../identity/identify.ts";
import { hasData, hasZnodes } from "../identity/stored-data.ts";
import { isEstablished } from "../plan/ensemble.ts";
import type { ServerFacts, SiteFacts, Visit } from "../survey/facts.ts";
import { freshCommands } from "./identity.ts";
import { on } from "./servers.ts";

/** The checks of the hosts with `brokers: 0`. */
export function checkMemberOnlyHosts(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  if (survey.isRecovered === true) return [];
  return survey.servers
    .filter((_, index) => spec.nodes[index]?.brokers === 0)
    .flatMap((visit) => {
      const undrained = checkUndrained(spec, survey, visit);
      return on(visit.place, undrained.length > 0 ? undrained : checkLastSurvivor(spec, survey, visit));
    });
}

function checkUndrained({ file, paths }: ClusterSpec, { cluster }: SiteFacts, visit: Visit): Finding[] {
  const { facts } = visit;
  if (facts === undefined || cluster.brokers.size > 0) return [];
  const isDrained = hasUnits(visit) && !facts.units.kafka.isLoaded;
  const used = facts.directories.filter(
    ({ path, hasSegments }) => paths.logDirs.includes(path) && hasSegments === true,
  );
  if (isDrained || used.length === 0) return [];
  return [
    problem(
      "brokers-stopped",
      "it has a broker's data, and only a running cluster can be drained.",
      `Deploy with "brokers: 1" and "zookeeper: true" for it in ${file}, and lower that afterwards. ` +
        `If the data in ${someOf(used.map(({ path }) => path))} is left over, delete it.`,
    ),
  ];
}

/** Its metadata would either bring back topics without their records, or keep it out of the new quorum. */
function checkLastSurvivor(spec: ClusterSpec, survey: SiteFacts, { place, facts }: Visit): Finding[] {
  if (facts === undefined || isEstablished(survey) || !hasMetadata(facts)) return [];
  const voters = survey.servers.filter((_, index) => spec.nodes[index]?.isMember || spec.nodes[index]?.isController);
  if (2 * voters.filter((one) => hasMetadata(one.facts)).length > voters.length) return [];
  return [
    problem(
      "brokers-lost",
      "it has a cluster's metadata, but no server has a broker's data.",
      `List a server that has such data in ${spec.file}. To start a new cluster, delete the metadata, as root on ${place.address}:`,
      ...freshCommands(spec, facts),
    ),
  ];
}

function hasMetadata(facts: ServerFacts | undefined): boolean {
  return facts !== undefined && (hasZnodes(facts) || hasData(facts, CONTROLLER));
}
