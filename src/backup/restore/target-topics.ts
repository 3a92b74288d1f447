import { hasRestoreMark } from "../../admin/retention/restore-ids.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { readBounds, readSettings, type Bounds, type TopicSettings } from "../cluster-reads.ts";
import { partitionDirectory, type TopicCopy } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import { writerOf, type TargetPartition } from "./fill-partition.ts";
import type { TopicPlan } from "./plan.ts";
import { MERGED_BYTES_MAX } from "./rebatcher.ts";

/** Finds what the target cluster has of the topics to restore, and refuses if any of it is not from this backup. */

export interface TargetTopic {
  readonly plan: TopicPlan;
  readonly existing:
    | { readonly partitions: number; readonly replicationFactor: number; readonly settings: TopicSettings }
    | undefined;
  readonly needsRecords: boolean;
}

export interface Placed {
  readonly target: TargetPartition;
  readonly bounds: Bounds;
}

/**
 * Whether a restore of this copy has begun and not finished. The mark is a `retention.bytes` of petabytes, which comes
 * and goes in one step with the other temporary configs. It also says whether the restore created the topic.
 */
export function markOf(
  { producerId }: Pick<TopicPlan, "producerId">,
  { overrides }: TopicSettings,
): "created" | "existing" | undefined {
  return (["created", "existing"] as const)[Number(overrides["retention.bytes"]) - producerId];
}

/** Changes nothing. Throws ERR_RESTORE, naming every topic that is in the way. */
export async function surveyTarget(
  transfer: Transfer,
  plans: readonly TopicPlan[],
  isSource: boolean,
): Promise<TargetTopic[]> {
  const { admin } = transfer;
  const listed = new Map((await admin.cluster.topics({ internal: true })).map((topic) => [topic.name, topic]));
  const names = plans.map(({ copy }) => copy.name).filter((name) => listed.has(name));
  const allSettings = await readSettings(admin, names);
  const conflicts = new Map<string, string>();
  const topics = plans.map((plan) => {
    const { name } = plan.copy;
    const [found, settings] = [listed.get(name), allSettings.get(name)];
    if (found === undefined || settings === undefined) return { plan, existing: undefined, needsRecords: true };
    if (settings.code !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${name}`, settings.code);
    const partitions = found.partitions.length;
    if (partitions > plan.partitions.length)
      conflicts.set(name, `${name} has ${partitions} partitions, and ${plan.partitions.length} in the backup`);
    // Its own configs are known only to that restore.
    if (hasRestoreMark(settings.overrides) && markOf(plan, settings) === undefined)
      conflicts.set(name, `${name} has the temporary configs of an unfinished restore of another backup or copy`);
    const existing = { partitions, replicationFactor: found.partitions[0]?.replicas.length ?? 1, settings };
    return { plan, existing, needsRecords: plan.partitions.slice(partitions).some(({ records }) => records > 0) };
  });
  const byName = new Map(topics.map((topic) => [topic.plan.copy.name, topic]));
  const present = topics.flatMap(({ plan, existing }) => targetsOf(transfer, plan).slice(0, existing?.partitions ?? 0));
  await transfer.inLanes(await locate(transfer, present), async ({ target, bounds }, channel) => {
    const topic = must(byName.get(target.topic), "the partition's topic");
    const name = `${target.topic}-${target.partition}`;
    const isMarked = markOf(topic.plan, must(topic.existing, "the topic").settings) !== undefined;
    const writer = await writerOf(admin.client, target, bounds, channel);
    if (writer === "other") conflicts.set(target.topic, `${name} holds records that are not from this backup`);
    else if (writer === "unknown" && !isMarked) {
      if (isSource || bounds.end !== target.records) conflicts.set(target.topic, `${name} has held records before`);
      else
        transfer.notice(`${name} was restored before, and its records have been deleted since. It is left as it is.`);
    } else if (bounds.end > target.records)
      conflicts.set(
        target.topic,
        `${name} holds ${bounds.end} restored records, and only ${target.records} are selected`,
      );
    topic.needsRecords ||= bounds.end < target.records;
  });
  if (conflicts.size === 0) return topics;
  const advice = isSource
    ? "To refill a topic's lost partitions, name it with --topic and leave out --until. For configs, users and ACLs, use " +
      "--metadata-only. These topics can be restored whole only into another cluster, or after they are deleted:"
    : "Delete these topics, or choose others with --topic:";
  const summary = `nothing was restored, because a restore never overwrites. ${advice}`;
  throw new OperationalError("ERR_RESTORE", joined([summary, ...[...conflicts.values()].toSorted()], "\n  "));
}

export function targetsOf(transfer: Transfer, { copy, partitions, producerId }: TopicPlan): TargetPartition[] {
  return partitions.map(({ records }, partition) => targetOf(transfer, copy, { partition, producerId, records }));
}

export function targetOf(
  { options }: Transfer,
  copy: TopicCopy,
  part: Pick<TargetPartition, "partition" | "producerId" | "records">,
): TargetPartition {
  const batchBytesMax = Number(copy.configs["max.message.bytes"] ?? copy.inherited["max.message.bytes"] ?? Infinity);
  return {
    ...part,
    topic: copy.name,
    directory: partitionDirectory(options.directory, copy, part.partition),
    files: must(copy.partitions[part.partition], "the partition's copy").files,
    mergedBytesMax: Math.min(MERGED_BYTES_MAX, batchBytesMax / 2),
    shift: 0,
  };
}

/**
 * The most replicas that a new topic can have. Brokers that share a machine have it as their rack, and refuse two replicas
 * there. An ordinary rack may hold several replicas, so only the cluster can tell which kind it has.
 */
export async function findReplicasMax(
  { admin }: Transfer,
  brokers: readonly { readonly rack: string | null }[],
  topics: readonly TargetTopic[],
): Promise<number> {
  const racks = new Set(brokers.map(({ rack }) => rack));
  if (racks.has(null) || racks.size === brokers.length) return brokers.length;
  const needy = topics.find(({ plan, existing }) => existing === undefined && plan.copy.replicationFactor > racks.size);
  if (needy === undefined) return brokers.length;
  const trial = { name: needy.plan.copy.name, partitions: 1, replicationFactor: racks.size + 1 };
  const { code } = await admin.cluster.createTopic(trial, { validateOnly: true });
  return code === ErrorCode.INVALID_REPLICATION_FACTOR ? racks.size : brokers.length;
}

/** Waits for each partition's leader, and reads its offsets. */
export async function locate({ admin }: Transfer, targets: readonly TargetPartition[]): Promise<Placed[]> {
  return (await readBounds(admin, targets, { readCommitted: false })).map((bounds, index) => {
    const target = must(targets[index], "the partition");
    if (bounds.code === ErrorCode.NONE) return { target, bounds };
    throw brokerError(`failed to find the end of ${target.topic}-${target.partition}`, bounds.code);
  });
}
