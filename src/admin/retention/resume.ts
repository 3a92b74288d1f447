import { isDeepStrictEqual } from "node:util";
import {
  outcomeText,
  type ClusterAdmin,
  type ConfigChange,
  type ConfigResult,
} from "../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { resumeRetention, suspendedKeys } from "../../kafka/marks/suspended-retention.ts";
import { must } from "../../lib/assert.ts";
import type { Forecast, TopicProblem } from "./forecast.ts";
import { describeRetention, ownTopicConfigs } from "./topic-configs.ts";

const TOPICS_AT_ONCE = 50;

/** Resumes each topic in one atomic change. Returns the topics that stay suspended. */
export async function resumeTopics(
  cluster: ClusterAdmin,
  topics: readonly Forecast[],
  onProgress: (doneCount: number) => void,
): Promise<TopicProblem[]> {
  const problems: TopicProblem[] = [];
  for (let from = 0; from < topics.length; from += TOPICS_AT_ONCE) {
    const batch = topics.slice(from, from + TOPICS_AT_ONCE);
    const current = await describeRetention(cluster, batch);
    const resuming = batch.map(async (topic, index) => {
      const error = await resumeTopic(cluster, topic, must(current[index], "the topic's configs"));
      if (error !== undefined) problems.push({ name: topic.name, error });
    });
    await Promise.all(resuming);
    onProgress(from + batch.length);
  }
  return problems;
}

/** Returns the reason if it fails. */
async function resumeTopic(
  cluster: ClusterAdmin,
  planned: Forecast,
  current: ConfigResult,
): Promise<string | undefined> {
  if (current.code !== ErrorCode.NONE) return outcomeText(current);
  const own = ownTopicConfigs(current.entries);
  const resumed = resumeRetention(own);
  // The operator may have changed a setting while the command waited for an answer.
  const isAsPlanned = isDeepStrictEqual(resumed, resumeRetention(planned.own));
  if (!isAsPlanned) return "its settings have changed since the plan was made. Run the command again";

  const changes = suspendedKeys(own).map((name): ConfigChange => {
    const value = resumed[name];
    return value === undefined ? { kind: "delete", name } : { kind: "set", name, value };
  });
  const outcome = await cluster.alterConfigs(current.resource, changes);
  return outcome.code === ErrorCode.NONE ? undefined : outcomeText(outcome);
}
