import type { TopicCopy } from "../../backup/format/manifest.ts";
import { acceptDynamic, isDynamic } from "../../../kafka/config/dynamic.ts";
import { isTopicKey } from "../../../kafka/config/topic-config.ts";
import { isInternalTopic } from "../../../kafka/protocol/internal-topics.ts";
import { isScram } from "../../../kafka/security/sasl/mechanism.ts";
import { sanitizeName } from "../../../kafka/znodes/names.ts";
import { configEntityOf, quotaValuesOf } from "../../../kafka/znodes/quotas.ts";
import { userEntity } from "../../../kafka/znodes/users.ts";
import { grouped } from "../../../lib/collections/lists.ts";
import { nameOf } from "../../recover/elections.ts";
import type { FoundAccess, FoundTopic, TargetSurvey } from "../plan/survey.ts";
import { asTopicConfigs } from "../../rules/defaults.ts";
import type { SelectedAccess, Selection } from "../select/selection.ts";
import { entityConfigsIn, hasHadRecords, replicasMaxOf, type TargetCluster } from "./cluster.ts";

/** Turns the nodes' reports into what the planner must know. They say nothing of groups, or of who wrote a log. */
export function surveyOf(target: TargetCluster, selection: Selection, wallMs: number): TargetSurvey {
  const { metadata, model } = target;
  const defaults = {
    ...model.settings.retention,
    ...metadata.retention,
    ...asTopicConfigs(metadata.clusterDefaults ?? {}),
    "min.insync.replicas": String(metadata.minInsyncReplicas ?? model.minInsyncReplicas),
  };
  const logs = grouped([...target.logs.values()].flat(), ({ topic }) => topic);
  const topics = new Map<string, FoundTopic>();
  for (const { name, configs: overrides } of metadata.topics) {
    const partitions = target.partitions.get(name) ?? [];
    const used = logs.get(name)?.filter(hasHadRecords) ?? [];
    topics.set(name, {
      partitions: partitions.length,
      replicationFactor: partitions[0]?.replicas.length ?? replicasMaxOf(target),
      overrides,
      effective: { ...defaults, ...overrides },
      used: used.map(({ partition, offset }) => ({ partition, start: 0, end: offset, writer: "other" })),
    });
  }
  const unknownKeys = ({ configs }: TopicCopy): Map<string, string> =>
    new Map(
      Object.keys(configs).flatMap((key) => (isTopicKey(key) ? [] : [[key, "its brokers do not know the key."]])),
    );
  const selected = new Set(selection.topics.map(({ name }) => name));
  const copiedDefaults = new Map(Object.entries(selection.clusterDefaults ?? {}));
  const { accepted } = acceptDynamic(copiedDefaults, "cluster default");
  return {
    wallMs,
    isSource: metadata.clusterId === selection.manifest.clusterId,
    replicasMax: replicasMaxOf(target),
    defaults,
    // Without the access settings, no existing config znode is changed.
    dynamicDefaults: metadata.access && metadata.clusterDefaults,
    refusedDefaults: [...copiedDefaults.keys()].filter((key) => !isDynamic(key) || !accepted.has(key)),
    hasOtherTopics: metadata.topics.some(({ name }) => !selected.has(name) && !isInternalTopic(name)),
    topics,
    obstacles: obstaclesOf(target, selection, topics),
    refusedConfigs: new Map(selection.topics.map(({ name, copy }) => [name, unknownKeys(copy)])),
    live: [],
    groups: new Map(),
    access: accessOf(target, selection.access),
  };
}

/** What a running controller would refuse or clear away by itself. */
function obstaclesOf(
  { metadata, logs }: TargetCluster,
  selection: Selection,
  topics: TargetSurvey["topics"],
): Map<string, string> {
  const obstacles = new Map<string, string>();
  // Kafka's metrics cannot tell a dot from an underscore, so it refuses names that differ only in those.
  const byMetricName = new Map(metadata.topics.map(({ name }) => [name.replaceAll(".", "_"), name]));
  for (const { name } of selection.topics) {
    const namesake = byMetricName.get(name.replaceAll(".", "_")) ?? name;
    if (namesake !== name) obstacles.set(name, `${name} collides with topic ${namesake}`);
  }
  for (const log of [...logs.values()].flat()) {
    const isLeftOver = !topics.has(log.topic) && hasHadRecords(log);
    if (isLeftOver) obstacles.set(log.topic, `${nameOf(log)} has or had records on broker ${log.broker}`);
    if (log.isDamaged) obstacles.set(log.topic, `${nameOf(log)} is being repaired on broker ${log.broker}`);
  }
  for (const name of metadata.deleting) obstacles.set(name, `${name} is still being deleted`);
  return obstacles;
}

function accessOf({ metadata, model }: TargetCluster, wanted: SelectedAccess): FoundAccess | undefined {
  if (metadata.access === undefined) return undefined;
  const configOf = entityConfigsIn(metadata);
  return {
    acceptsPasswords: true,
    users: wanted.users.map(({ name }) => name).filter((name) => Object.keys(configOf(userEntity(name))).some(isScram)),
    quotas: wanted.quotas.map(({ entity }) => ({
      entity,
      values: quotaValuesOf(entity, new Map(Object.entries(configOf(configEntityOf(entity))))),
    })),
    groupConfigs: new Map(
      wanted.groupConfigs.map(({ group }) => [group, configOf({ type: "groups", name: sanitizeName(group) })]),
    ),
    acls: model.settings.authorizer === undefined ? "unsupported" : metadata.access.acls,
  };
}
