import type { Admin } from "../../../admin/admin.ts";
import { partitionsOf } from "../../../admin/groups.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { replicasOn } from "../../../kafka/client/admin/log-dirs.ts";
import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import { isRestoreId } from "../../../kafka/marks/marks.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { batchIsControl, batchProducerId } from "../../../kafka/records/batch.ts";
import { gapStartOf } from "../../../kafka/records/gap-marker.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { minOf, pushAll } from "../../../lib/collections/lists.ts";
import { lineIf, someOf } from "../../../lib/text/wording.ts";
import { describeBroker, locate, valuesFrom, type TopicSettings } from "../../backup/cluster-reads.ts";
import type { GroupOffset } from "../../backup/format/manifest.ts";
import { batchesIn } from "../../backup/format/record-files.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import { earlierRestoreOf, findLosses } from "../../writer/loss-records.ts";
import { committedOffsets, hasMembers, listGroups } from "./group-requests.ts";
import type { SelectedTopic } from "../select/selection.ts";
import { type PresentTopic } from "../plan/replacement.ts";

/** What a replacement asks the cluster before it changes anything. */

/** Without its groups. */
export async function readPresentTopic(
  transfer: Transfer,
  { name, id, partitions }: TopicDescription,
  { overrides, effective }: TopicSettings,
): Promise<PresentTopic> {
  const located = await locate(
    transfer,
    partitions.map(({ index }) => ({ topic: name, partition: index })),
  );
  const ranges = located.map(({ bounds }) => ({ sourceStart: bounds.start, next: bounds.end }));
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

/** By partition, on its leader. */
export async function readSizes({ client }: Admin, { name, partitions }: TopicDescription): Promise<number[]> {
  const sizes = partitions.map(() => 0);
  for (const broker of new Set(partitions.map(({ leader }) => leader)))
    for (const { topic, partition, bytes, isFuture } of await replicasOn(client, broker))
      if (topic === name && !isFuture && partitions[partition]?.leader === broker) sizes[partition] = bytes;
  return sizes;
}

/** Whether a restore that renumbers has written the topic. Its records would be taken for newer ones, and come back twice. */
export async function wasRenumbered(admin: Admin, { name: topic, partitions }: PresentTopic): Promise<boolean> {
  const partition = partitions.findIndex(({ sourceStart = 0, next }) => sourceStart < next);
  const offset = partitions[partition]?.sourceStart;
  const first = offset === undefined ? undefined : await fetchBatch(admin, { topic, partition }, offset);
  return first !== undefined && !batchIsControl(first, 0) && isRestoreId(batchProducerId(first, 0));
}

/** Whether nobody has written to the topic since a restore or a take-over. */
export async function isUnusedSinceRestore(admin: Admin, { name: topic, partitions }: PresentTopic): Promise<boolean> {
  const losses = await findLosses(admin, [topic]);
  for (const [partition, { sourceStart = 0, next }] of partitions.entries()) {
    if (earlierRestoreOf(admin, losses, { topic, partition })?.loss?.to === next) continue;
    const last = sourceStart < next ? await fetchBatch(admin, { topic, partition }, next - 1) : undefined;
    if (last === undefined || gapStartOf(last, 0, last.length) === undefined) return false;
  }
  return true;
}

async function fetchBatch({ client }: Admin, at: TopicPartition, offset: number): Promise<Buffer | undefined> {
  const { bytes } = await fetchPartition(client, {
    ...at,
    offset,
    bytesMax: 1,
    readCommitted: false,
    channel: "survey",
  });
  const [first] = batchesIn(bytes ?? Buffer.alloc(0));
  return first;
}

export interface FoundGroups {
  /** By topic. */
  readonly offsets: ReadonlyMap<string, GroupOffset[]>;
  /** The groups with members that read one of the topics, or that are to get offsets in one. */
  readonly active: readonly string[];
}

export async function readGroups(admin: Admin, topics: readonly SelectedTopic[]): Promise<FoundGroups> {
  const offsets = new Map(topics.map(({ name }): [string, GroupOffset[]] => [name, []]));
  const restored = new Set(topics.flatMap(({ copy }) => copy.groups.map(({ group }) => group)));
  const active: string[] = [];
  await forEach(await listGroups(admin), REQUESTS_AT_ONCE, async (stored) => {
    const found = (await committedOffsets(admin, stored)).filter(({ topic }) => offsets.has(topic));
    for (const { topic, partition, offset, metadata = "" } of found)
      must(offsets.get(topic), "the topic's offsets").push({ ...stored, partition, offset: Number(offset), metadata });
    if (found.length > 0 || restored.has(stored.group))
      pushAll(active, lineIf(await hasMembers(admin, stored), stored.group));
    else if (!stored.share) {
      const members = (await admin.groups.describe([stored.group])).flatMap((group) => group.members);
      const isAssigned = members.flatMap(partitionsOf).some(({ topic }) => offsets.has(topic));
      if (isAssigned) active.push(stored.group);
    }
  });
  return { offsets, active: active.toSorted() };
}

/** Why these topics cannot be deleted now. */
export async function findObstacles(admin: Admin, topics: readonly TopicDescription[]): Promise<string[]> {
  const { brokers, controllerId } = await admin.cluster.cluster();
  const replicas = new Set(topics.flatMap(({ partitions }) => partitions.flatMap((one) => one.replicas)));
  const down = [...replicas].filter((id) => !brokers.some((broker) => broker.id === id));
  const configs = controllerId < 0 ? {} : valuesFrom(await describeBroker(admin, String(controllerId)));
  return [
    ...lineIf(
      down.length > 0,
      `Broker ${someOf(down)} has a replica, and is down. Start it, because a deletion waits for it.`,
    ),
    ...lineIf(
      configs["delete.topic.enable"] === "false",
      "The brokers have delete.topic.enable=false. Restore under another name with --as.",
    ),
  ];
}
