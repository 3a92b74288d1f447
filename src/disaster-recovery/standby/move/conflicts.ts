import { readAllowsWithoutAcls } from "../../../admin/dead-letters/forgery-risk.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { selectorOf } from "../../backup/selection.ts";
import { streamsOwnerOf } from "../../../kafka/protocol/streams-topics.ts";
import { readAcls } from "../apply/access.ts";
import { surveyTopics } from "../apply/survey.ts";
import { movedGroups } from "../cuts.ts";
import type { CutManifest } from "../journal.ts";
import { recordsOf, type Standby } from "../site.ts";
import { aclOptions, appliesTo, movedResources } from "./access.ts";
import { lostDenials } from "./denials.ts";
import { planSchemas, type Move } from "./schemas.ts";

/** Finds what would give wrong results or access after a move. Its take-over needs consent for each line. It changes nothing. */
export async function findConflicts(move: Move & { readonly standby: Standby }): Promise<string[]> {
  const { cut, standby } = move;
  if (cut.selection === undefined) return [];
  const [schemas, streams, denials] = await Promise.all([
    planSchemas(move),
    streamsConflicts(standby, cut),
    denialConflicts(standby, cut),
  ]);
  return [...schemas.conflicts, ...streams, ...denials];
}

async function streamsConflicts(standby: Standby, cut: CutManifest): Promise<string[]> {
  const { streamsTopicsLeft = [] } = cut;
  if (streamsTopicsLeft.length === 0) return [];
  const [records, present] = await Promise.all([recordsOf(standby), surveyTopics(standby)]);
  const moves = records.filter(({ source }) => source === cut.clusterId).map(({ topics }) => selectorOf(topics));
  // The name alone proves nothing, because an application that was started here too early creates its topics empty.
  const hasOwnMove = (topic: string): boolean => present.has(topic) && moves.some((selects) => selects(topic));
  const left = streamsTopicsLeft.filter((topic) => !hasOwnMove(topic));
  const groups = new Set(movedGroups(cut));
  return Array.from(
    Map.groupBy(left, (topic) => streamsOwnerOf(topic, groups)),
    ([group, topics]) => {
      const options = topics.map((topic) => `--topic ${topic}`);
      return (
        `The move leaves the Kafka Streams topics of group ${group} behind, so that application would lose its state. ` +
        `Move them through a second directory, and take over there too: odradek standby follow DIRECTORY ${options.join(" ")}`
      );
    },
  );
}

async function denialConflicts(standby: Standby, cut: CutManifest): Promise<string[]> {
  const resources = movedResources(cut);
  const denials = cut.acls.filter(
    (acl) => acl.permission === "Deny" && resources.some((resource) => appliesTo(acl, resource)),
  );
  if (denials.length === 0) return [];
  const acls = await orFailure(readAcls(standby));
  if (acls instanceof Error)
    return [`The source denies access to the move, and it is unknown whether this cluster does: ${acls.message}.`];
  const allowsWithoutAcls =
    acls === undefined || (await readAllowsWithoutAcls(standby.admin).catch(ignoreOperational)) !== false;
  return lostDenials(denials, resources, { acls: acls ?? [], allowsWithoutAcls }).map(({ denial, allowedOn }) => {
    const { principal, operation, resourceType } = denial;
    const advice = acls === undefined ? "Give this cluster an authorizer, and add the denial" : "Add the denial";
    return (
      `The source denies ${operation} on ${resourceType.toLowerCase()} ${someOf(allowedOn)} to ${principal}, but this cluster ` +
      `allows it. ${advice}: odradek acls add ${aclOptions(denial)} --operation ${operation}`
    );
  });
}
