import type { Finding } from "../../../admin/finding.ts";
import { groupTypeProblems, lostGroupTypes } from "../engine/group-types.ts";
import { brokerKey, commonView, installedBrokers, type Release, type SiteFacts } from "../survey/facts.ts";
import { surveyGroups } from "../survey/groups.ts";
import type { Reach } from "../survey/reach.ts";
import { engineFindings } from "./release.ts";

/** Asks the brokers only if `release` lacks a type of group that they serve. */
export async function checkGroupTypes(reach: Reach, survey: SiteFacts, release: Release): Promise<Finding[]> {
  const types = lostGroupTypes(survey.servers, release);
  if (types.length === 0) return [];
  const list = await surveyGroups(reach, survey.cluster);
  return engineFindings(groupTypeProblems(types, list, release, hasOutage(survey)));
}

function hasOutage({ servers, cluster }: SiteFacts): boolean {
  const hasDeadBroker = servers.flatMap(installedBrokers).some((broker) => !cluster.brokers.has(brokerKey(broker)));
  const partitions = commonView(cluster)?.topics.flatMap((topic) => topic.partitions) ?? [];
  return hasDeadBroker || partitions.some(({ leader }) => leader < 0);
}
