import { hasRestoreMark } from "../../marks/marks.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { partitionName } from "../../admin/partitions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { counted } from "../../lib/text/wording.ts";
import { readBounds, readLastWriter, readSettings, type Bounds, type TopicSettings } from "../../backup/cluster-reads.ts";
import { endPositionOf } from "../../backup/copies.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { markOf } from "../../backup/unfinished-restores.ts";
import type { Transfer } from "../../backup/transfer.ts";
import type { TargetPartition } from "../client/fill-partition.ts";
import {
  conflictWith,
  decodeNumbering,
  encodeNumbering,
  placeBehind,
  placeFirst,
  type Numbering,
  type Placement,
} from "./placement.ts";
import type { TopicPlan } from "../select/select.ts";
import { MERGED_BYTES_MAX } from "../client/rebatcher.ts";
import type { RestoredEnds } from "../../backup/restore/restored-ends.ts";

/** Finds what the target cluster has of the topics to restore, and refuses if any of it is not from this backup. */

export interface TargetTopic {
  readonly plan: TopicPlan;
  readonly existing:
    | { readonly partitions: number; readonly replicationFactor: number; readonly settings: TopicSettings }
    | undefined;
  readonly needsRecords: boolean;
}

/** A topic that is restored whole. */
export interface PlacedTopic extends TargetTopic {
  readonly placements: readonly Placement[];
}

export interface Located<Target> {
  readonly target: Target;
  readonly bounds: Bounds;
}

interface TargetCluster {
  /** Whether the backup is of this cluster. */
  readonly isSource: boolean;
  readonly ends: RestoredEnds;
}

interface ExistingPartition extends TopicPartition {
  readonly plan: TopicPlan;
  readonly isMarked: boolean;
}

/** Changes nothing. Throws ERR_RESTORE, naming every topic that is in the way. */
export async function surveyTarget(
  transfer: Transfer,
  plans: readonly TopicPlan[],
  cluster: TargetCluster,
): Promise<PlacedTopic[]> {
  const conflicts = new Map<string, string>();
  const topics = await describeTopics(transfer, plans);
  const placed = new Map<string, Placement>();
  const present: ExistingPartition[] = [];
  for (const { plan, existing } of topics) {
    if (existing === undefined) continue;
    const { name } = plan;
    const isMarked = markOf(plan, existing.settings) !== undefined;
    // Its own configs are known only to that restore.
    if (hasRestoreMark(existing.settings.overrides) && !isMarked)
      conflicts.set(name, `${name} has the temporary configs of an unfinished restore of another backup or copy`);
    else if (existing.partitions > plan.partitions.length)
      conflicts.set(name, `${name} has ${existing.partitions} partitions, and ${plan.partitions.length} in the backup`);
    else
      for (let partition = 0; partition < existing.partitions; partition++)
        present.push({ topic: name, partition, plan, isMarked });
  }
  const used = (await locate(transfer, present)).filter(({ bounds }) => bounds.end > 0);
  await transfer.inLanes(used, async (located, channel) => {
    const name = partitionName(located.target);
    const result = await place(transfer, cluster, located, channel);
    if (typeof result === "string") conflicts.set(located.target.topic, `${name} ${result}`);
    else placed.set(name, result);
  });
  if (conflicts.size > 0) throw refusal([...conflicts.values()], cluster);
  for (const [name, { missed }] of placed)
    if (missed > 0)
      transfer.problems.push(
        `${name} goes on without ${counted(missed, "record")} that the backup has pruned since the last restore. ` +
          "No later run can add them. Restore more often, or raise the backup's --keep.",
      );
  return topics.map(({ plan, existing }) => {
    const placements = plan.partitions.map(
      (one, partition) => placed.get(partitionName({ topic: plan.name, partition })) ?? placeFirst(one),
    );
    return { plan, existing, placements, needsRecords: placements.some(({ found, end }) => found.end < end) };
  });
}

async function describeTopics(
  { admin }: Transfer,
  plans: readonly TopicPlan[],
): Promise<Pick<TargetTopic, "plan" | "existing">[]> {
  const listed = new Map((await admin.cluster.topics({ internal: true })).map((topic) => [topic.name, topic]));
  const names = plans.map(({ name }) => name).filter((name) => listed.has(name));
  const allSettings = await readSettings(admin, names);
  return plans.map((plan) => {
    const [found, settings] = [listed.get(plan.name), allSettings.get(plan.name)];
    if (found === undefined || settings === undefined) return { plan, existing: undefined };
    if (settings.code !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${plan.name}`, settings.code);
    const replicationFactor = found.partitions[0]?.replicas.length ?? 1;
    return { plan, existing: { partitions: found.partitions.length, replicationFactor, settings } };
  });
}

/** For a partition that has had records. Returns the conflict if the restore cannot go on there. */
async function place(
  transfer: Transfer,
  cluster: TargetCluster,
  located: Located<ExistingPartition>,
  channel: string,
): Promise<Placement | string> {
  const { target, bounds } = located;
  const plan = must(target.plan.partitions[target.partition], "the partition's plan");
  const isEmptied = bounds.start === bounds.end;
  const earlier = await findNumbering(transfer, cluster, located, channel);
  if (earlier === undefined)
    return isEmptied
      ? "has held records before"
      : "holds records that are not from this backup, or are from another copy or a restore with --keep-offsets";
  const conflict = conflictWith(plan, earlier, bounds);
  if (conflict !== undefined) return conflict;
  if (isEmptied)
    transfer.notice(
      `${partitionName(target)} was restored before, and its records have been deleted since. It gets only newer ones.`,
    );
  return placeBehind(plan, earlier, bounds);
}

/** Undefined unless restores of this copy wrote the partition's records. */
async function findNumbering(
  { admin }: Transfer,
  { isSource, ends }: TargetCluster,
  { target, bounds }: Located<ExistingPartition>,
  channel: string,
): Promise<Numbering | undefined> {
  const { plan, partition, isMarked } = target;
  let writer = await readLastWriter(admin, target, bounds, channel);
  if (writer === "unknown" && !isSource) writer = await ends.writerBefore(target, bounds.end);
  if (writer === "other") return undefined;
  const stored = must(plan.copy.partitions[partition], "the partition's copy");
  if (writer !== "unknown") return decodeNumbering(plan.producerId, writer, endPositionOf(stored));
  // Restores up to 0.6.0 stored no ends, and skipped no records.
  const { prunedRecords, deletedRecords, end } = must(plan.partitions[partition], "the partition's plan");
  const isComplete = !isSource && bounds.end === end;
  const isUnambiguous = isMarked && prunedRecords + deletedRecords === 0;
  return isComplete || isUnambiguous ? { skipped: 0, skipsDeleted: false } : undefined;
}

function refusal(conflicts: readonly string[], { isSource }: TargetCluster): OperationalError {
  const alternatives = isSource
    ? "To refill a topic's lost partitions, name it with --topic and leave out --until and --copy. For configs, users and " +
      "ACLs, use --metadata-only."
    : "To restore only other topics, name them with --topic.";
  const summary =
    `nothing was restored, because a restore never overwrites. ${alternatives} Restore each of these topics under an ` +
    "unused name with --topic and --as, or delete it first if you need none of its records:";
  return new OperationalError("ERR_RESTORE", joined([summary, ...conflicts.toSorted()], "\n  "));
}

export function targetsOf(
  transfer: Transfer,
  { plan, placements }: PlacedTopic,
): (TargetPartition & Pick<Placement, "found">)[] {
  return placements.map((placement, partition) => {
    const producerId = encodeNumbering(plan.producerId, placement);
    const target = targetOf(transfer, plan.copy, { partition, producerId, records: placement.end });
    return {
      ...target,
      topic: plan.name,
      firstSequence: target.firstSequence - placement.skipped,
      found: placement.found,
    };
  });
}

/** Each record's sequence number is its position in the copy. */
export function targetOf(
  { options }: Transfer,
  copy: TopicCopy,
  part: Pick<TargetPartition, "partition" | "producerId" | "records">,
): TargetPartition {
  const batchBytesMax = Number(copy.configs["max.message.bytes"] ?? copy.inherited["max.message.bytes"] ?? Infinity);
  const { files, prunedRecords = 0 } = must(copy.partitions[part.partition], "the partition's copy");
  return {
    ...part,
    topic: copy.name,
    directory: partitionDirectory(options.directory, copy, part.partition),
    files,
    firstSequence: prunedRecords,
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
  const trial = { name: needy.plan.name, partitions: 1, replicationFactor: racks.size + 1 };
  const { code } = await admin.cluster.createTopic(trial, { validateOnly: true });
  return code === ErrorCode.INVALID_REPLICATION_FACTOR ? racks.size : brokers.length;
}

/** Waits for each partition's leader, and reads its offsets. */
export async function locate<Target extends TopicPartition>(
  { admin }: Transfer,
  targets: readonly Target[],
): Promise<Located<Target>[]> {
  return (await readBounds(admin, targets, { readCommitted: false })).map((bounds, index) => {
    const target = must(targets[index], "the partition");
    if (bounds.code === ErrorCode.NONE) return { target, bounds };
    throw brokerError(`failed to find the end of ${target.topic}-${target.partition}`, bounds.code);
  });
}
