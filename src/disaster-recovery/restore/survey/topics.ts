import { must } from "../../../lib/assert.ts";
import type { Admin } from "../../../admin/admin.ts";
import { outcomeText, type TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { configsGroupOf, markInConfig, markInOffset } from "../../../kafka/marks/marks.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { OperationalError } from "../../../lib/error.ts";
import { locate, readLastWriters } from "../../backup/cluster-reads.ts";
import type { Manifest } from "../../backup/format/manifest.ts";
import { restorableConfigs, type Configs } from "../../backup/topic-configs.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import { POLICIES, type RestoreWay } from "../../rules/policies.ts";
import { findLosses } from "../../writer/loss-records.ts";
import type { FoundTopic, TargetSurvey, UsedPartition } from "../plan/survey.ts";
import { NO_TIME_LIMITS } from "../plan/temporary-configs.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";
import { committedOffsets } from "./group-requests.ts";
import { holdsSelection } from "./held-records.ts";
import { readExisting, requireConfigs } from "./present-topic.ts";

/** What the cluster has under the selected names, and what it allows a new topic. */

type Topics = Map<string, FoundTopic & { readonly used: UsedPartition[] }>;

interface Cluster extends Pick<TargetSurvey, "isSource" | "live"> {
  readonly listed: readonly TopicDescription[];
}

export async function surveyTopics(
  transfer: Transfer,
  selection: Selection,
  { isSource, listed, live }: Cluster,
): Promise<Pick<TargetSurvey, "topics" | "obstacles">> {
  const { admin } = transfer;
  const { way, manifest, options } = selection;
  const names = [...selection.topics, ...live].map(({ name }) => name);
  const { topics, obstacles } = await readTopics(admin, way, names, listed);
  const gone = live.find(({ name }) => !topics.has(name));
  if (gone !== undefined)
    throw new OperationalError("ERR_RESTORE", `topic ${gone.name} was deleted during the restore. Run it again`);
  if (!POLICIES[way].writesRecords) return { topics, obstacles };
  await addSavedConfigs(admin, manifest, topics);
  await addUsedPartitions(transfer, selection.topics, topics);
  const existing = way === "keep-offsets" ? selection.topics.filter(({ name }) => topics.has(name)) : [];
  const losses = await findLosses(
    admin,
    existing.map(({ name }) => name),
  );
  for (const topic of existing) {
    const found = must(topics.get(topic.name), "the topic");
    if (await holdsSelection(transfer, topic, found, { options, isSource, losses, mayBePruned: true }))
      topics.set(topic.name, { ...found, holdsSelection: true });
  }
  return { topics, obstacles };
}

async function readTopics(
  admin: Admin,
  way: RestoreWay,
  names: readonly string[],
  listed: readonly TopicDescription[],
): Promise<{ topics: Topics; obstacles: Map<string, string> }> {
  const topics: Topics = new Map();
  const obstacles = new Map<string, string>();
  for (const topic of await readExisting(admin, listed, names)) {
    const { name, id, partitions, code, overrides, effective } = topic;
    if (!POLICIES[way].skipsUnreadableTopics) requireConfigs(topic);
    const replicationFactor = partitions[0]?.replicas.length ?? 1;
    if (code === ErrorCode.NONE)
      topics.set(name, { id, partitions: partitions.length, replicationFactor, overrides, effective, used: [] });
    else obstacles.set(name, `the broker returned ${errorName(code)}`);
  }
  // The list also lacks the topics that this user may not describe.
  const unlisted = names.filter((name) => !topics.has(name) && !obstacles.has(name));
  if (POLICIES[way].skipsUnreadableTopics && unlisted.length > 0)
    for (const topic of (await admin.client.metadata(unlisted)).topics)
      if (topic.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        obstacles.set(topic.name ?? "", `this user may not describe topic ${topic.name}. Restore as a super user`);
  return { topics, obstacles };
}

async function addSavedConfigs(admin: Admin, manifest: Manifest, topics: Topics): Promise<void> {
  const wasSaved = ({ overrides }: FoundTopic): boolean => {
    const mark = markInConfig(overrides["retention.bytes"]);
    return mark?.kind === "unfinished" && mark.topic === "existing";
  };
  if (![...topics.values()].some(wasSaved)) return;
  const group = configsGroupOf(manifest);
  for (const { topic, metadata } of await committedOffsets(admin, { group })) {
    const mark = markInOffset(group, metadata);
    const found = topics.get(topic);
    if (found && wasSaved(found) && mark?.kind === "saved-configs")
      topics.set(topic, { ...found, saved: mark.configs });
  }
}

async function addUsedPartitions(
  transfer: Transfer,
  selected: readonly SelectedTopic[],
  topics: Topics,
): Promise<void> {
  const partitions = selected.flatMap(({ name: topic }) =>
    Array.from({ length: topics.get(topic)?.partitions ?? 0 }, (_, partition) => ({ topic, partition })),
  );
  const used = (await locate(transfer, partitions)).filter(({ bounds }) => bounds.end > 0);
  for (const { target, bounds, writer } of await readLastWriters(transfer, used))
    must(topics.get(target.topic), "the partition's topic").used.push({
      ...bounds,
      partition: target.partition,
      writer,
    });
}

/**
 * The most replicas that a new topic can have. Brokers that share a machine have it as their rack, and refuse two replicas
 * there. An ordinary rack may hold several replicas, so only the cluster can tell which kind it has.
 */
export async function findReplicasMax(
  admin: Admin,
  brokers: readonly { readonly rack: string | null }[],
  missing: readonly SelectedTopic[],
): Promise<number> {
  const racks = new Set(brokers.map(({ rack }) => rack));
  if (racks.has(null) || racks.size === brokers.length) return brokers.length;
  const needy = missing.find(({ copy }) => copy.replicationFactor > racks.size);
  if (needy === undefined) return brokers.length;
  const trial = { name: needy.name, partitions: 1, replicationFactor: racks.size + 1 };
  const { code } = await admin.cluster.createTopic(trial, { validateOnly: true });
  return code === ErrorCode.INVALID_REPLICATION_FACTOR ? racks.size : brokers.length;
}

export async function findRefusedConfigs(
  { cluster }: Admin,
  missing: readonly SelectedTopic[],
  replicasMax: number,
): Promise<TargetSurvey["refusedConfigs"]> {
  const validate = async (name: string, entries: readonly [string, string][]): Promise<string | undefined> => {
    const topic = { name, partitions: 1, replicationFactor: 1, configs: new Map(entries) };
    const outcome = await cluster.createTopic(topic, { validateOnly: true });
    // Any other error is not about the configs, and comes again when the topic is created.
    return outcome.code === ErrorCode.INVALID_CONFIG ? outcomeText(outcome) : undefined;
  };
  const refusedOf = async (name: string, configs: Configs): Promise<Map<string, string>> => {
    const refused = new Map<string, string>();
    const entries = Object.entries(configs);
    if (entries.length === 0 || (await validate(name, entries)) === undefined) return refused;
    for (const entry of entries) {
      const reason = await validate(name, [entry]);
      if (reason !== undefined) refused.set(entry[0], reason);
    }
    return refused;
  };
  const configsOf = ({ copy }: SelectedTopic): Configs => restorableConfigs(copy, replicasMax);
  const unknown = missing[0] === undefined ? [] : await refusedOf(missing[0].name, NO_TIME_LIMITS);
  const byTopic = new Map<string, Map<string, string>>();
  const alike = Map.groupBy(missing, (topic) => JSON.stringify(configsOf(topic)));
  await forEach([...alike.values()], REQUESTS_AT_ONCE, async (topics) => {
    const first = must(topics[0], "a topic");
    const refused = new Map([...unknown, ...(await refusedOf(first.name, configsOf(first)))]);
    for (const { name } of topics) byTopic.set(name, refused);
  });
  return byTopic;
}
