import type { Finding } from "../../../admin/finding.ts";
import { groupTypeProblems, losesGroupTypes } from "../engine/group-types.ts";
import type { Release, SiteFacts } from "../survey/facts.ts";
import { surveyGroups } from "../survey/groups.ts";
import type { Reach } from "../survey/reach.ts";
import { engineFindings } from "./release.ts";

/** Asks the brokers only if `release` lacks a type of group that they serve. */
export async function checkGroupTypes(reach: Reach, survey: SiteFacts, release: Release): Promise<Finding[]> {
  if (!losesGroupTypes(survey.servers, release)) return [];
  return engineFindings(groupTypeProblems(await surveyGroups(reach, survey.cluster), release));
}
