import { logDirsOf } from "../../../kafka/client/admin/log-dirs.ts";
import type { Admin } from "../../../admin/admin.ts";
import { partitionsOf } from "../../../admin/groups.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { isRestoreId } from "../../../kafka/marks/marks.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { batchIsControl, batchProducerId } from "../../../kafka/records/batch.ts";
import { gapStartOf } from "../../../kafka/records/gap-marker.ts";
import { readZooKeeperOffsets } from "../../../kafka/znodes/consumer-offsets.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { minOf, pushAll } from "../../../lib/collections/lists.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { fetchBatch, locate, readSettings, type TopicSettings } from "../../backup/cluster-reads.ts";
import type { GroupOffset } from "../../backup/format/manifest.ts";
import { REQUESTS_AT_ONCE, SHORT_TIMEOUT_MS, type Transfer } from "../../backup/transfer.ts";
import { earlierRestoreOf, findLosses } from "../../writer/loss-records.ts";
import type { PresentTopic } from "../plan/survey.ts";
import type { SelectedTopic } from "../select/selection.ts";
import { committedOffsets, hasMembers, listGroups } from "./group-requests.ts";

/** What a restore asks about a topic that exists, before it decides whether to replace it. */

export type ExistingTopic = TopicDescription & TopicSettings;

/** Those of the `listed` topics that have one of the names, in the order of the list. */
export async function readExisting(
  admin: Admin,
  listed: readonly TopicDescription[],
  names: readonly string[],
): Promise<ExistingTopic[]> {
  const wanted = new Set(names);
  const topics = new Map(listed.filter(({ name }) => wanted.has(name)).map((topic) => [topic.name, topic]));
  const settings = await readSettings(admin, [...topics.keys()]);
  return Array.from(topics, ([name, topic]) => ({ ...topic, ...must(settings.get(name), "the topic's configs") }));
}

export function requireConfigs({ name, code }: ExistingTopic): void {
  if (code !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${name}`, code);
}

/** Without its groups. */
export async function readPresentTopic(transfer: Transfer, topic: ExistingTopic): Promise<PresentTopic> {
  const { name, id, partitions, overrides, effective } = topic;
  const { sizes } = await readDisks(transfer.admin, topic);
  const located = await locate(
    transfer,
    partitions.map(({ index }) => ({ topic: name, partition: index })),
  );
  const ranges = located.map(({ bounds }, index) => ({
    sourceStart: bounds.start,
    next: bounds.end,
    bytes: sizes.get(index) ?? 0,
  }));
  const replicationFactor = minOf(partitions.map(({ replicas }) => replicas.length));
  const settings = { replicationFactor, configs: overrides, inherited: effective };
  return { name, topicId: id, ...settings, partitions: ranges, groups: [] };
}

export async function isRestoredTopic(admin: Admin, { name: topic }: PresentTopic): Promise<boolean> {
  return earlierRestoreOf(admin, await findLosses(admin, [topic]), { topic, partition: 0 }) !== undefined;
}

export async function hasTransactionalProducer(admin: Admin, { name, partitions }: PresentTopic): Promise<boolean> {
  const producers = await admin.transactions.producers(partitions.map((_, partition) => ({ topic: name, partition })));
  const applications = producers.filter(({ producerId }) => !isRestoreId(producerId));
  return applications.some((one) => one.coordinatorEpoch >= 0 || one.currentTxnStartOffset >= 0);
}

/** The sizes of a topic's largest replicas, and the free space of all brokers. A broker that does not respond tells nothing. */
export async function readDisks(
  { client, cluster }: Admin,
  topic?: TopicDescription,
): Promise<{ sizes: Map<number, number>; usableBytes: number }> {
  const disks = { sizes: new Map<number, number>(), usableBytes: 0 };
  await forEach((await cluster.cluster()).brokers, REQUESTS_AT_ONCE, async ({ id }) => {
    const directories = await logDirsOf(client, id, { retryTimeoutMs: SHORT_TIMEOUT_MS }).catch(ignoreOperational);
    for (const { usableBytes, topics } of directories ?? [{ usableBytes: -1, topics: [] }]) {
      disks.usableBytes += usableBytes < 0 ? Infinity : usableBytes;
      for (const { partitionIndex, partitionSize } of topics.find(({ name }) => name === topic?.name)?.partitions ?? [])
        disks.sizes.set(partitionIndex, Math.max(partitionSize, disks.sizes.get(partitionIndex) ?? 0));
    }
  });
  return disks;
}

/** Whether a restore that renumbers has written the topic. Its records would be taken for newer ones, and come back twice. */
export async function wasRenumbered(admin: Admin, { name: topic, partitions }: PresentTopic): Promise<boolean> {
  const partition = partitions.findIndex(({ sourceStart = 0, next }) => sourceStart < next);
  const offset = partitions[partition]?.sourceStart;
  const first = offset === undefined ? undefined : await fetchBatch(admin.client, { topic, partition }, offset);
  return first !== undefined && !batchIsControl(first, 0) && isRestoreId(batchProducerId(first, 0));
}

/** Whether nobody has written to the topic since a restore or a take-over. */
export async function isUnusedSinceRestore(admin: Admin, { name: topic, partitions }: PresentTopic): Promise<boolean> {
  const losses = await findLosses(admin, [topic]);
  for (const [partition, { sourceStart = 0, next }] of partitions.entries()) {
    if (earlierRestoreOf(admin, losses, { topic, partition })?.loss?.to === next) continue;
    const last = sourceStart < next ? await fetchBatch(admin.client, { topic, partition }, next - 1) : undefined;
    if (last === undefined || gapStartOf(last, 0, last.length) === undefined) return false;
  }
  return true;
}

/** The groups' offsets in the topic, and the groups with members that read it or that are to get offsets in it. */
export async function readGroupsOf(
  admin: Admin,
  { name, copy }: SelectedTopic,
): Promise<{ groups: GroupOffset[]; active: string[] }> {
  const restored = new Set(copy.groups.map(({ group }) => group));
  const [groups, active]: [GroupOffset[], string[]] = [[], []];
  await forEach(await listGroups(admin), REQUESTS_AT_ONCE, async (stored) => {
    const found = (await committedOffsets(admin, stored)).filter(({ topic }) => topic === name);
    for (const { partition, offset, metadata = "" } of found)
      groups.push({ ...stored, partition, offset: Number(offset), metadata });
    if (found.length > 0 || restored.has(stored.group))
      pushAll(active, lineIf(await hasMembers(admin, stored), stored.group));
    else if (!stored.share) {
      const members = (await admin.groups.describe([stored.group])).flatMap((group) => group.members);
      if (members.flatMap(partitionsOf).some(({ topic }) => topic === name)) active.push(stored.group);
    }
  });
  return { groups, active };
}

/** Those that saving the topic will find. If ZooKeeper cannot be read, that finds none either. */
export async function readZooKeeperGroupsOf(
  { admin, options }: Transfer,
  { name, partitions }: PresentTopic,
): Promise<PresentTopic["zookeeperGroups"]> {
  const { clusterId } = await admin.cluster.cluster();
  const reading = options.zookeeper?.run(inCluster(clusterId, readZooKeeperOffsets([name])));
  const found = await reading?.catch(ignoreOperational);
  return found?.offsets.filter(({ group, partition }) => partition < partitions.length && !found.hidden.has(group));
}
