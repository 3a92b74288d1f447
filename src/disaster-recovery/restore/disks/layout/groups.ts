import type { ShareStartOffset } from "../../../../kafka/client/admin/share-group-admin.ts";
import { encodeRecord } from "../../../../kafka/coordinators/group/group-records.ts";
import { shareGroupRecords } from "../../../../kafka/coordinators/group/share/records.ts";
import type { StoredRecord } from "../../../../kafka/coordinators/group/types.ts";
import { offsetRetentionMsOf } from "../../../../kafka/protocol/dead-letters.ts";
import { GROUP_METADATA_TOPIC, partitionForKey } from "../../../../kafka/protocol/internal-topics.ts";
import { BatchBuilder } from "../../../../kafka/records/batch-builder.ts";
import { Codec, NO_LEADER_EPOCH } from "../../../../kafka/records/batch.ts";
import { must } from "../../../../lib/assert.ts";
import { grouped } from "../../../../lib/collections/lists.ts";
import { mostComplete, nameOf } from "../../../recover/elections.ts";
import { listing } from "../../../recover/plan/text.ts";
import { shareGroupsIn } from "../../select/share-groups.ts";
import { hasHadRecords, type TargetCluster } from "../cluster.ts";
import type { SourceTopic } from "../selection.ts";
import { restoreError } from "../steps.ts";
import { assignReplicas, type PlannedLog, type PlannedTopic } from "./topics.ts";

/** Appends the groups' offsets to the offsets topic, as their coordinators would. */

const BATCH_BYTES = 16 * 1024;

/** Empty if no group has an offset. `leaderEpoch` must be higher than any in the topic's logs. */
export function planOffsetsTopic(
  target: TargetCluster,
  topics: readonly SourceTopic[],
  leaderEpoch: number,
  wallMs: number,
): PlannedTopic[] {
  if (topics.every(({ groups }) => groups.length === 0)) return [];
  const topic = GROUP_METADATA_TOPIC;
  const { settings, offsetsTopicReplicas } = target.model;
  const spec = must(
    settings.internalTopics.find(({ name }) => name === topic),
    "the offsets topic's settings",
  );
  const configs = target.metadata.topics.find(({ name }) => name === topic)?.configs ?? spec.configs;
  const count = target.partitions.get(topic)?.length ?? spec.numPartitions;
  const replicas = assignReplicas(target, topic, count, offsetsTopicReplicas, 0);
  const logs = Array.from(commitsOf(topics, count, wallMs), ([partition, builders]): PlannedLog => {
    const { brokers, startOffset } = appendPoint(target, partition, must(replicas[partition], "replicas"));
    const batches: Buffer[] = [];
    let endOffset = startOffset;
    for (const builder of builders) {
      batches.push(builder.finish({ baseOffset: endOffset }));
      endOffset += builder.count;
    }
    return {
      log: { topic, partition, startOffset, endOffset, leaderEpoch, configs, isAppended: startOffset > 0 },
      brokers,
      bytes: batches.reduce((sum, { length }) => sum + length, 0),
      content: { kind: "commits", batches },
    };
  });
  return [{ name: topic, configs, replicas, logs, warnings: namesakeWarnings(topics, logs, count) }];
}

/** By partition of the offsets topic. They are committed now, so that they do not expire at once. */
function commitsOf(topics: readonly SourceTopic[], count: number, wallMs: number): Map<number, BatchBuilder[]> {
  const commits = new Map<number, BatchBuilder[]>();
  for (const stored of recordsOf(topics, wallMs)) {
    const record = must(encodeRecord(stored), "a stored offset's record");
    const home = partitionForKey(stored.groupId, count);
    const builders = commits.get(home) ?? [];
    commits.set(home, builders);
    let builder = builders.at(-1);
    if (builder === undefined || builder.uncompressedBytes >= BATCH_BYTES) {
      builder = new BatchBuilder(Codec.none);
      builders.push(builder);
    }
    builder.add(builder.count, wallMs, record.key, record.value);
  }
  return commits;
}

function* recordsOf(topics: readonly SourceTopic[], wallMs: number): Generator<StoredRecord> {
  const starts: (ShareStartOffset & { readonly groupId: string })[] = [];
  for (const { name: topic, groups } of topics) {
    for (const { group: groupId, share, partition, offset, metadata } of groups) {
      if (share) {
        starts.push({ groupId, topic, partition, startOffset: offset });
        continue;
      }
      const retentionMs = offsetRetentionMsOf(groupId);
      const expireWallMs = retentionMs === undefined ? undefined : wallMs + retentionMs;
      const value = { offset, metadata, leaderEpoch: NO_LEADER_EPOCH, commitWallMs: wallMs, expireWallMs };
      yield { kind: "offset", groupId, topic, partition, value };
    }
  }
  for (const [groupId, own] of grouped(starts, (one) => one.groupId)) yield* shareGroupRecords(groupId, own, wallMs);
}

/** The nodes do not report their groups. But only a partition that has records can hold one with a share group's name. */
function namesakeWarnings(topics: readonly SourceTopic[], logs: readonly PlannedLog[], count: number): string[] {
  const used = new Set(logs.filter(({ log }) => log.isAppended).map(({ log }) => log.partition));
  const exposed = [...shareGroupsIn(topics)].filter((group) => used.has(partitionForKey(group, count)));
  return listing(
    "A consumer group of this cluster becomes a share group if it has one of these names",
    "group",
    exposed,
  );
}

/** The commits follow the best in-sync log, on every replica that is level with it. The others catch up as followers. */
function appendPoint(
  target: TargetCluster,
  partition: number,
  replicas: readonly number[],
): { readonly brokers: readonly number[]; readonly startOffset: number } {
  const name = nameOf({ topic: GROUP_METADATA_TOPIC, partition });
  const logs = (target.logs.get(name) ?? []).filter(({ broker }) => replicas.includes(broker));
  if (!logs.some(hasHadRecords)) return { brokers: replicas, startOffset: 0 };
  const isr = target.partitions.get(GROUP_METADATA_TOPIC)?.[partition]?.isr ?? [];
  const intact = logs.filter(({ isDamaged }) => !isDamaged);
  const best = mostComplete(intact.filter(({ broker }) => isr.includes(broker)));
  // The logs of running brokers are read at different moments. The plan is made again once all have stopped.
  const isStopped = target.brokers.every(({ isRunning }) => !isRunning);
  const lacksCommitted = isStopped && logs.some(({ highWatermark }) => highWatermark > (best?.offset ?? 0));
  if (best === undefined || lacksCommitted)
    throw restoreError(
      `${name} has no complete in-sync replica. Start the cluster, wait until it is healthy, and run the command again`,
    );
  const level = intact.filter(({ offset, epoch }) => offset === best.offset && epoch === best.epoch);
  return { brokers: level.map(({ broker }) => broker), startOffset: best.offset };
}
