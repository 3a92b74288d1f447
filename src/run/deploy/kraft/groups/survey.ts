import { ignoreOperational } from "../../../../lib/error.ts";
import { withBrokers } from "../../survey/cluster-view.ts";
import { commonView, isServing, type SiteFacts } from "../../survey/facts.ts";
import { surveyGroups } from "../../survey/groups.ts";
import type { Reach } from "../../survey/reach.ts";
import { progressOf } from "../progress.ts";
import { unconvertedGroups } from "./carry-over.ts";
import { NO_WAITING_GROUPS, type WaitingGroups } from "./plan.ts";
import { readGroupConfigs } from "./save-configs.ts";
import { readSavedGroups, SAVED_GROUPS_TOPIC, type SavedGroup } from "./saved-groups.ts";

/** What can't be read makes the result incomplete, and does not hold up a deploy that may fix an outage. */
export async function surveyWaitingGroups(reach: Reach, survey: SiteFacts): Promise<WaitingGroups> {
  const { brokers, migration } = progressOf(reach.spec, survey);
  if (reach.spec.kraft === undefined || brokers.length === 0) return NO_WAITING_GROUPS;
  const [list, saved, inZooKeeper] = await Promise.all([
    surveyGroups(reach, survey.cluster),
    savedGroups(reach, survey).catch(ignoreOperational),
    migration === "controllers" ? configuredInZooKeeper(reach, survey).catch(ignoreOperational) : [],
  ]);
  const halfConverted = [...(saved ?? [])]
    .filter(([, { positions }]) => positions !== undefined)
    .map(([groupId]) => groupId);
  const knowsConfigs = saved !== undefined && inZooKeeper !== undefined;
  return {
    shareGroups: [...new Set([...unconvertedGroups(list), ...halfConverted])],
    configured: [...new Set([...(inZooKeeper ?? []), ...(saved?.keys() ?? [])])],
    isComplete: list.isComplete && knowsConfigs,
  };
}

async function savedGroups(reach: Reach, { cluster }: SiteFacts): Promise<Map<string, SavedGroup>> {
  const hasTopic = commonView(cluster)?.topics.some(({ name }) => name === SAVED_GROUPS_TOPIC) === true;
  return hasTopic ? withBrokers(reach, cluster, readSavedGroups) : new Map();
}

async function configuredInZooKeeper(reach: Reach, { servers, cluster }: SiteFacts): Promise<string[] | undefined> {
  if (!servers.some(({ place }) => isServing(cluster, place))) return undefined;
  return [...(await readGroupConfigs(reach)).keys()];
}
