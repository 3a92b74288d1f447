import { fetchPartition } from "../../kafka/client/fetch-partition.ts";
import { batchRecordCount } from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import { must } from "../../lib/assert.ts";
import { counted } from "../../lib/text/wording.ts";
import { copyOptions } from "../../backup/copies.ts";
import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../backup/format/record-files.ts";
import { possibleLosses } from "../../backup/losses.ts";
import { noticeDeleted } from "../select/deleted-records.ts";
import { PartitionPlan } from "../select/selected-records.ts";
import type { RestoreOptions } from "../select/select.ts";
import type { TargetTopic } from "./topics.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { nameOf, positionAt, storedBatches } from "../client/comparison.ts";
import { RefillOffsets } from "./refill-groups.ts";
import type { LivePartition, LiveTopic, Loss } from "../client/survey-losses.ts";

/** Decides for each partition of a live topic whether it is refilled, and tells the operator why if it is not. */

export interface Refill extends Loss {
  /** Whether the old records may be written behind and between newer ones. */
  readonly mayReorder: boolean;
  readonly selected: PartitionPlan;
}

export interface RefillPlan {
  readonly topics: TargetTopic[];
  readonly refills: Refill[];
  readonly offsets: RefillOffsets;
}

/** Changes nothing, and verifies the files that will be used. Throws a DamagedFile. */
export async function planRefill(
  transfer: Transfer,
  manifest: Manifest,
  topics: readonly LiveTopic[],
  options: RestoreOptions,
): Promise<RefillPlan> {
  const plan: RefillPlan = { topics: [], refills: [], offsets: new RefillOffsets(transfer, options) };
  if (topics.length === 0) return plan;
  await plan.offsets.read(topics);
  for (const topic of topics) {
    const sizes = new Map<number, PartitionPlan>();
    for (const live of topic.partitions) {
      const { loss, doubtful } = live;
      plan.offsets.reportHeldBack(live);
      if (loss === undefined) {
        if (doubtful === undefined) transfer.notice(intactLine(live));
        else transfer.problems.push(doubtfulLine(live, doubtful));
        plan.offsets.stageIntact(topic, live);
      } else if (await prepareRefill(transfer, topic, live, loss, options)) {
        const selected = await verifyAndTranslate(transfer, plan.offsets, live, loss, options);
        sizes.set(live.partition, selected);
        plan.refills.push({ ...loss, selected, mayReorder: options.append === true && !isCompacted(topic) });
      }
    }
    reportUnusedRecords(transfer, manifest, topic);
    const target = targetTopicOf(topic, sizes);
    noticeDeleted(transfer, target.plan.name, target.plan.partitions);
    plan.topics.push(target);
  }
  for (const line of possibleLosses(manifest, [...new Set(plan.refills.map(({ copy }) => copy))]))
    transfer.notice(line);
  return plan;
}

/** Moves the comparison to the first record to write. Returns false, and tells the operator why, if none is written. */
async function prepareRefill(
  transfer: Transfer,
  topic: LiveTopic,
  live: LivePartition,
  loss: Loss,
  options: RestoreOptions,
): Promise<boolean> {
  const { target, comparison } = loss;
  reportAborted(transfer, loss);
  const skipsDeleted = options.skipDeleted === true;
  const sourceStart = loss.copy.partitions[live.partition]?.sourceStart ?? 0;
  const first = skipsDeleted ? await positionAt(transfer, target, sourceStart) : target.firstSequence;
  const conflict = conflictWithEarlierRun(loss, first, skipsDeleted);
  if (conflict !== undefined) {
    transfer.problems.push(`${nameOf(live)} is left as it is, because ${conflict}.`);
    return false;
  }
  if (wasRefilled(live, loss)) {
    transfer.notice(`${nameOf(live)} has been refilled already.`);
    return false;
  }
  comparison.skipTo(first);
  const obstacle =
    (await obstacleOf(transfer, topic, live, loss, options)) ?? (await keyObstacleOf(transfer, topic, loss));
  if (obstacle === undefined) return true;
  const lacking = counted(target.records - comparison.position, "record");
  transfer.problems.push(`${nameOf(live)} lacks ${lacking} of the backup, and was not refilled: ${obstacle}.`);
  return false;
}

/** A refill that has begun must go on without a gap, because its groups already have their offsets. */
function conflictWithEarlierRun(
  { target, copy, comparison }: Loss,
  first: number,
  skipsDeleted: boolean,
): string | undefined {
  if (!comparison.hasBegun) return undefined;
  if (comparison.position < target.firstSequence)
    return `the backup has pruned the next records of its refill. To read the rest, restore with ${copyOptions(copy)} --as NAME`;
  if (skipsDeleted && comparison.firstRefilled < first)
    return "its refill has already written records that the source had deleted. Leave out --skip-deleted";
  if (!skipsDeleted && comparison.skippedRecords > 0)
    return "its refill has left out the records that the source had deleted. Add --skip-deleted";
  return undefined;
}

function intactLine(live: LivePartition): string {
  const { start } = live.bounds;
  const line = `${nameOf(live)} has lost nothing that the backup holds, and is left as it is.`;
  return start === 0 ? line : `${line} Retention or a client has deleted its records before offset ${start}.`;
}

function doubtfulLine(live: LivePartition, copy: TopicCopy): string {
  return (
    `${nameOf(live)} is left as it is, but a backup run found that it had lost records. It has been compacted since. ` +
    `Unless you have refilled it already, restore with ${copyOptions(copy)} --as NAME, and copy the missing keys.`
  );
}

function reportAborted({ problems }: Transfer, { target, copy, comparison }: Loss): void {
  if (comparison.abortedRecords === 0) return;
  problems.push(
    `${nameOf(target)} has aborted ${counted(comparison.abortedRecords, "record")} that the backup holds as committed. ` +
      "A refill leaves these out, because later records have survived. To read them, restore with " +
      `${copyOptions(copy)} --as NAME.`,
  );
}

function wasRefilled({ intact }: LivePartition, { target, comparison }: Loss): boolean {
  if (comparison.position >= target.records) return true;
  const isFromLaterCopy = intact.length > 0 && comparison.hasOtherRestore;
  return isFromLaterCopy && !comparison.hasBegun;
}

/** The copies count too, because a recovery may have lost the topic's policy. */
function isCompacted({ settings, copies }: LiveTopic): boolean {
  const all = [settings.effective, ...copies.flatMap(({ configs, inherited }) => [configs, inherited])];
  return all.some((configs) => configs["cleanup.policy"]?.includes("compact") === true);
}

async function obstacleOf(
  transfer: Transfer,
  topic: LiveTopic,
  live: LivePartition,
  { comparison }: Loss,
  { append }: RestoreOptions,
): Promise<string | undefined> {
  if (comparison.newerRecords > 0) {
    const newer = `it has ${counted(comparison.newerRecords, "newer record")}`;
    if (isCompacted(topic))
      return (
        `${newer}, which compaction would replace with older values. ` +
        "Restore the topic under another name with --as, and copy the missing keys"
      );
    return append === true ? undefined : `${newer}. Add --append to write the old records behind the newer ones`;
  }
  if (comparison.hasBegun) return undefined;
  const exists = live.partition < topic.description.partitions.length;
  if (exists && (await hasRecordsBehind(transfer, live, comparison.end)))
    return "its leader has records that cannot be read yet. Stop its producers, and wait for its replicas";
  const mayHaveExpired = live.bounds.start > 0 && !comparison.hasSurvivors;
  if (mayHaveExpired && append !== true)
    return "its records have been deleted, perhaps after an earlier refill. Add --append to refill it anyway";
  return undefined;
}

/** The applications of a live topic rely on its policy, so only the operator changes that. */
async function keyObstacleOf(transfer: Transfer, { settings }: LiveTopic, loss: Loss): Promise<string | undefined> {
  const needsKeys = settings.effective["cleanup.policy"]?.includes("compact") === true;
  if (!needsKeys || !(await hasLostKeylessRecord(transfer, loss))) return undefined;
  return (
    "some have no key, which a compacted topic refuses. Note the topic's configs, and run " +
    `"odradek topics alter ${loss.target.topic} --set retention.ms=-1 --set retention.bytes=-1 --set cleanup.policy=delete". ` +
    "Then restore again, and set the configs back. Compaction will delete the records without a key"
  );
}

async function hasLostKeylessRecord(transfer: Transfer, { target, comparison }: Loss): Promise<boolean> {
  const reader = new RecordReader();
  let batchPosition = target.firstSequence;
  for await (const batch of storedBatches(transfer, target)) {
    reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
    for (let position = batchPosition; reader.next(); position++)
      if (position >= comparison.position && reader.keyLength < 0) return true;
    batchPosition += batchRecordCount(batch, 0);
  }
  return false;
}

/** After a restart, the high watermark can be below records that the log still has. */
async function hasRecordsBehind(
  { admin }: Transfer,
  { topic, partition }: LivePartition,
  end: number,
): Promise<boolean> {
  const query = { topic, partition, offset: end + 1, bytesMax: 1, readCommitted: false, channel: "survey" };
  return (await fetchPartition(admin.client, query)).bytes !== undefined;
}

async function verifyAndTranslate(
  transfer: Transfer,
  offsets: RefillOffsets,
  live: LivePartition,
  loss: Loss,
  { skipDeleted }: RestoreOptions,
): Promise<PartitionPlan> {
  const outdated = offsets.findOutdated(live, loss);
  const { complete, next, prunedRecords, sourceStart } = must(
    loss.copy.partitions[live.partition],
    "the partition's copy",
  );
  const mayLackDeleted = sourceStart === undefined || loss.comparison.survivedEnd < sourceStart;
  const plan = new PartitionPlan(outdated, Infinity, {
    prunedRecords,
    skipDeleted,
    sourceStart: mayLackDeleted ? sourceStart : 0,
  });
  for await (const batch of storedBatches(transfer, loss.target)) plan.visit(batch, 0, batch.length);
  offsets.stageTranslated(live, loss, outdated, plan.groups);
  // That is usual, since runs fail while a partition is offline, and no later run can complete the copy.
  if (!complete)
    transfer.notice(
      `The last backup of ${nameOf(live)} did not finish, so it lacks any records from offset ${next} on.`,
    );
  return plan;
}

/** If nothing was lost, the operator has probably come for records that a refill does not bring back. */
function reportUnusedRecords(
  transfer: Transfer,
  manifest: Manifest,
  { description, copies, partitions }: LiveTopic,
): void {
  const { name } = description;
  const hasLoss = partitions.some(({ loss }) => loss !== undefined);
  const hasDeleted = partitions.some(({ bounds }) => bounds.start > 0);
  const namesakes = manifest.topics.filter((copy) => copy.name === name && copy.prunedMs === undefined);
  const wasRecreated = namesakes.some((copy) => !copies.includes(copy));
  const hasOlderCopy = partitions.some(({ loss }) => loss !== undefined && loss.copy !== copies.at(-1));
  const advice = "To read them, restore the topic under another name with --as";
  if (!hasLoss && hasDeleted)
    transfer.problems.push(
      `No records of topic ${name} were restored: a refill does not bring back deleted records. ${advice}.`,
    );
  if (wasRecreated || hasOlderCopy) {
    const line = `The records of an earlier copy of topic ${name} are left out. ${advice}, and choose the copy with --copy.`;
    if (hasLoss) transfer.notice(line);
    else transfer.problems.push(line);
  }
}

function targetTopicOf(topic: LiveTopic, sizes: ReadonlyMap<number, PartitionPlan>): TargetTopic {
  const { description, settings, copies, markId } = topic;
  const count = copies.reduce((most, { partitions }) => Math.max(most, partitions.length), 0);
  const partitions = Array.from({ length: count }, (_, index) => sizes.get(index) ?? new PartitionPlan([]));
  const replicationFactor = description.partitions[0]?.replicas.length ?? 1;
  return {
    plan: {
      name: description.name,
      copy: must(copies[0], "the newest copy"),
      producerId: markId,
      partitions,
      isRefill: true,
    },
    existing: { partitions: description.partitions.length, replicationFactor, settings },
    needsRecords: sizes.size > 0,
  };
}
