import { chosenConfigs, hasOwnConfigs, type Configs } from "../../backup/topic-configs.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { unfinishedBy } from "../../../kafka/marks/marks.ts";
import { asTopicConfigs, configsText, defaultMayDeleteMore, fitsCluster, mayDeleteMore } from "../../rules/defaults.ts";
import { merge, withKeys } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { SelectedTopic } from "../select/selection.ts";
import type { Planning } from "./actions.ts";
import type { FoundTopic } from "./survey.ts";

/** Decides whether the source's defaults return as the cluster's, or as configs of the restored topics. */

/** Assumed for a cluster whose defaults this user may not see. */
const KAFKA_DEFAULTS: Configs = { "cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1" };

/** Returns the input for the other rules, in which the cluster and the topics already have what this one gives them. */
export function planDefaults(planning: Planning): Planning {
  const { survey, plan } = planning;
  const added = defaultsToAdd(planning);
  plan.defaults = added;
  if (planning.options.topics === undefined) reportLeftOut(planning, added);

  const defaults = { ...survey.defaults, ...asTopicConfigs(added) };
  const pinned = planning.topics.map((topic) => ({ topic, pins: pinsOf(planning, topic, defaults) }));
  // A restore of metadata names each change itself.
  if (planning.way !== "metadata-only")
    for (const [text, alike] of Map.groupBy(pinned, ({ pins }) => configsText(pins)))
      if (text !== "")
        plan.notices.push(
          `This cluster has other defaults than the source, so ${text} is set on ${counted(alike.length, "topic")} ` +
            `(${someOf(alike.map(({ topic }) => topic.name))}).`,
        );
  const topics = pinned.map(({ topic, pins }) => ({
    ...topic,
    copy: { ...topic.copy, configs: { ...pins, ...topic.copy.configs } },
  }));
  const withAdded = (one: FoundTopic): FoundTopic => ({
    ...one,
    effective: { ...one.effective, ...withKeys(asTopicConfigs(added), (key) => !(key in one.overrides)) },
  });
  const found = new Map([...survey.topics].map(([name, one]) => [name, withAdded(one)]));
  return { ...planning, topics, survey: { ...survey, defaults, topics: found } };
}

function defaultsToAdd({ way, survey, options, clusterDefaults: copied = {} }: Planning): Configs {
  const { dynamicDefaults: present, hasOtherTopics, defaults } = survey;
  const hasRecords = [...survey.topics.values()].some(({ used }) => used.length > 0);
  if (present === undefined || options.topics !== undefined || hasOtherTopics || hasRecords) return {};
  const isSafe = ([key, value]: [string, string]): boolean => {
    if (!fitsCluster(survey, key, value)) return false;
    // Its topics have records, and retention can be suspended only for a topic.
    return POLICIES[way].defaults === "all" || !defaultMayDeleteMore(key, value, defaults);
  };
  return Object.fromEntries(Object.entries(merge(POLICIES[way].access, { present, copied }).taken).filter(isSafe));
}

function reportLeftOut({ plan, survey, manifest, clusterDefaults = {} }: Planning, added: Configs): void {
  const final = { ...survey.dynamicDefaults, ...added };
  const missing = configsText(withKeys(clusterDefaults, (key) => final[key] !== clusterDefaults[key]));
  const advice = "If you want them, set them with kafka-configs.sh --entity-type brokers";
  if (missing !== "")
    plan.notices.push(
      `These defaults of the source are not set for the whole cluster: ${missing}. ${advice} --entity-default.`,
    );
  for (const [id, configs] of Object.entries(manifest.brokerConfigs ?? {}))
    plan.notices.push(`The dynamic configs of broker ${id} are not restored: ${configsText(configs)}. ${advice}.`);
}

/** The source's defaults that the topic gets as its own configs, in a cluster with these `defaults`. */
function pinsOf({ way, survey, clusterDefaults = {} }: Planning, topic: SelectedTopic, defaults: Configs): Configs {
  const { copy } = topic;
  const found = survey.topics.get(topic.name);
  const existed = found !== undefined && unfinishedBy(topic.restoreId, found.overrides) !== "created";
  const keepsItsConfigs = existed && POLICIES[topic.way].topicConfigs === "cluster-only";
  if (keepsItsConfigs || !hasOwnConfigs(copy)) return {};

  const own = { ...copy.configs, ...(existed && chosenConfigs(found.overrides)) };
  const dynamic = asTopicConfigs(withKeys(clusterDefaults, (key) => fitsCluster(survey, key, clusterDefaults[key])));
  const chosenHere = asTopicConfigs(survey.dynamicDefaults ?? {});
  const isNeeded = ([key, value]: [string, string]): boolean => {
    if (key in own || value === defaults[key]) return false;
    if (key in dynamic && !(key in chosenHere)) return true;
    const present = defaults[key] ?? KAFKA_DEFAULTS[key];
    return POLICIES[way].writesRecords && present !== undefined && mayDeleteMore(key, present, value);
  };
  return Object.fromEntries(Object.entries({ ...dynamic, ...copy.inherited }).filter(isNeeded));
}
