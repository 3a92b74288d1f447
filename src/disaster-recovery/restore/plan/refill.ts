import { partitionName } from "../../../admin/partitions.ts";
import { topicRefillId } from "../../../kafka/marks/marks.ts";
import { must } from "../../../lib/assert.ts";
import { maxOf, pushAll } from "../../../lib/collections/lists.ts";
import { counted } from "../../../lib/text/wording.ts";
import { copyOptions } from "../../backup/copies.ts";
import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { possibleLosses } from "../../backup/losses.ts";
import { missingValuesOf } from "../../backup/prune/holds.ts";
import { hasCompaction } from "../../backup/topic-configs.ts";
import type { Findings } from "../../backup/transfer.ts";
import { isRepartitionTopic } from "../../../kafka/protocol/streams-topics.ts";
import { noticeDeleted } from "../select/deleted-records.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import type { RestoreOptions, SelectedTopic } from "../select/selection.ts";
import type { PartitionRefill, Planning, RestorePlan } from "./actions.ts";
import { RefillOffsets } from "./refill-groups.ts";
import { nextPosition, type FoundTopic, type LivePartition, type LiveTopic, type Loss } from "./survey.ts";
import { planOpenWrite } from "./temporary-configs.ts";

/** Decides for each partition of a live topic whether it is refilled, and tells the operator why if it is not. */

export function planRefills(planning: Planning): void {
  const { plan, survey, manifest, options } = planning;
  if (survey.live.length === 0) return;
  const offsets = new RefillOffsets(planning);
  const refilled: Required<Loss>[] = [];
  for (const topic of survey.live) {
    const { name, copies } = topic;
    const found = must(survey.topics.get(name), "the live topic");
    const count = maxOf(copies.map((copy) => copy.partitions.length));
    const partitions = Array.from({ length: count }, () => new SelectedRecords([]));
    const refills: PartitionRefill[] = [];
    for (const live of topic.partitions) {
      const { loss, doubtful } = live;
      offsets.reportDeferred(live);
      if (loss === undefined) {
        if (doubtful !== undefined) plan.problems.push(doubtfulLine(live, doubtful));
        else if (topic.shortfall === undefined) reportWithoutTruncation(plan, live);
        offsets.stageIntact(topic, live);
      } else if (judgeLoss(plan, { topic, found, live, loss }, options)) {
        const { target } = loss;
        const overlap = { ...loss.overlap, position: nextPosition(loss) };
        const scan = must(loss.scan, "the scan of the lost records");
        offsets.stageTranslated(live, loss, scan);
        partitions[live.partition] = scan.selected;
        refilled.push({ ...loss, scan });
        refills.push({ target, overlap, mayReorder: options.append === true && !isCompacted(topic, found) });
      }
    }
    if (topic.shortfall === undefined) reportUnusedRecords(plan, manifest, topic);
    else
      plan.problems.push(
        `Topic ${name} lacks records of the backup, and was not replaced, because ${topic.shortfall}.`,
      );
    noticeDeleted({ notice: (line) => plan.notices.push(line) }, name, partitions);
    const copy = must(copies[0], "the newest copy");
    const restoreId = topicRefillId(manifest, name);
    const selected: SelectedTopic = { way: "refill", name, directory: options.directory, copy, restoreId, partitions };
    plan.topics.push({ kind: "refill", ...planOpenWrite(planning, selected, refills.length > 0), refills });
  }
  const blocked = offsets.planMoves();
  for (const loss of refilled) describeRefill(plan, loss, blocked);
  if (refilled.some(({ copy, target }) => copy.partitions[target.partition]?.hasTransactions === true))
    plan.notices.push(
      "Transactions since the last backup are not known to be whole: only the other partitions have their part.",
    );
  pushAll(plan.notices, possibleLosses(manifest, [...new Set(refilled.map(({ copy }) => copy))]));
}

function describeRefill({ notices, forecast }: RestorePlan, loss: Required<Loss>, blocked: ReadonlySet<string>): void {
  const { copy, target, scan } = loss;
  const name = partitionName(target);
  const { complete, next } = must(copy.partitions[target.partition], "the partition's copy");
  // That is usual, since runs fail while a partition is offline, and no later run can complete the copy.
  if (!complete)
    notices.push(`The last backup of ${name} did not finish, so it lacks any records from offset ${next} on.`);
  if (blocked.has(name)) return void forecast.problems.push(blockedLine(name));
  const records = target.records - nextPosition(loss);
  forecast.notices.push(`${name} would be refilled with ${counted(records, "record")}.`);
  forecast.counts.records += records;
  forecast.counts.bytes += scan.selected.estimateBytes(records);
}

export function blockedLine(partition: string): string {
  return `${partition} was not refilled, because its groups must get their offsets first.`;
}

interface LostPartition {
  readonly topic: LiveTopic;
  readonly found: FoundTopic;
  readonly live: LivePartition;
  readonly loss: Loss;
}

/** Returns whether the partition is refilled, and otherwise tells the operator why not. */
export function judgeLoss(findings: Findings, lost: LostPartition, options: RestoreOptions): boolean {
  const { live, loss } = lost;
  const name = partitionName(live);
  reportAborted(findings, loss);
  const conflict = conflictWithEarlierRun(loss, options.skipDeleted !== false);
  const obstacle = obstacleOf(lost, options) ?? keyObstacleOf(loss);
  const lacking = counted(loss.target.records - nextPosition(loss), "record");
  if (conflict !== undefined) findings.problems.push(`${name} is left as it is, because ${conflict}.`);
  else if (wasRefilled(live, loss)) findings.notices.push(`${name} has been refilled already.`);
  else if (obstacle === undefined) return true;
  else findings.problems.push(`${name} lacks ${lacking} of the backup, and was not refilled: ${obstacle}.`);
  return false;
}

/** A refill that has begun must go on without a gap, because its groups already have their offsets. */
function conflictWithEarlierRun({ target, copy, overlap, first }: Loss, skipsDeleted: boolean): string | undefined {
  if (!overlap.hasBegun) return undefined;
  if (overlap.position < target.firstSequence)
    return `the backup has pruned the next records of its refill. To read the rest, restore with ${copyOptions(copy)} --as NAME`;
  if (skipsDeleted && overlap.firstRefilled < first)
    return "its refill has already written records that the source had deleted. Add --no-skip-deleted";
  if (!skipsDeleted && overlap.skippedRecords > 0)
    return "its refill has left out the records that the source had deleted. Leave out --no-skip-deleted";
  return undefined;
}

/** A partition that has its last record may still have lost earlier ones. */
function reportWithoutTruncation({ notices, problems }: Findings, live: LivePartition): void {
  for (const copy of live.intact) {
    const missing = missingValuesOf(copy).find(({ partition }) => partition === live.partition);
    if (missing === undefined) continue;
    const { span: lost, mayLackTombstones } = missing;
    if (mayLackTombstones)
      return void notices.push(
        `${partitionName(live)} is left as it is. It lacks ${counted(lost.offsets, "record")} of the backup, ` +
          "whose tombstones may have expired between two runs.",
      );
    return void problems.push(
      `${partitionName(live)} is left as it is, but a backup run found that it lacked ${counted(lost.offsets, "record")} ` +
        `before its end. Restore with ${copyOptions(copy)} --as NAME, and copy the missing keys.`,
    );
  }
  notices.push(intactLine(live));
}

function intactLine(live: LivePartition): string {
  const { start } = live.bounds;
  if (start === 0) return `${partitionName(live)} has lost nothing that the backup holds, and is left as it is.`;
  return `${partitionName(live)} is left as it is. Retention or a client has deleted its records before offset ${start}.`;
}

function doubtfulLine(live: LivePartition, copy: TopicCopy): string {
  return (
    `${partitionName(live)} is left as it is, but a backup run found that it had lost records. It has been compacted since. ` +
    `Unless you have refilled it already, restore with ${copyOptions(copy)} --as NAME, and copy the missing keys.`
  );
}

function reportAborted({ problems }: Findings, { target, copy, overlap }: Loss): void {
  if (overlap.abortedRecords === 0) return;
  problems.push(
    `${partitionName(target)} has aborted ${counted(overlap.abortedRecords, "record")} that the backup holds as committed. ` +
      "A refill leaves these out, because later records have survived. To read them, restore with " +
      `${copyOptions(copy)} --as NAME.`,
  );
}

function wasRefilled({ intact }: LivePartition, { target, overlap }: Loss): boolean {
  if (overlap.position >= target.records) return true;
  const isFromLaterCopy = intact.length > 0 && overlap.hasOtherRestore;
  return isFromLaterCopy && !overlap.hasBegun;
}

/** The copies count too, because a recovery may have lost the topic's policy. */
function isCompacted({ copies }: LiveTopic, { effective }: FoundTopic): boolean {
  return [effective, ...copies.flatMap(({ configs, inherited }) => [configs, inherited])].some(hasCompaction);
}

function obstacleOf({ topic, found, live, loss }: LostPartition, { append }: RestoreOptions): string | undefined {
  const { overlap } = loss;
  if (overlap.newerRecords > 0) {
    const newer = `it has ${counted(overlap.newerRecords, "newer record")}`;
    if (isCompacted(topic, found))
      return (
        `${newer}, which compaction would replace with older values. ` +
        "Restore the topic under another name with --as, and copy the missing keys"
      );
    return append === true ? undefined : `${newer}. Add --append to write the old records behind the newer ones`;
  }
  if (overlap.hasBegun) return undefined;
  if (loss.hasUnreadable)
    return "its leader has records that cannot be read yet. Stop its producers, and wait for its replicas";
  const mayHaveExpired = live.bounds.start > 0 && !overlap.hasSurvivors;
  if (mayHaveExpired && append !== true)
    return "its records have been deleted, perhaps after an earlier refill. Add --append to refill it anyway";
  return undefined;
}

/** The applications of a live topic rely on its policy, so only the operator changes that. */
function keyObstacleOf(loss: Loss): string | undefined {
  if (loss.scan?.lacksKeys !== true) return undefined;
  return (
    "some have no key, which a compacted topic refuses. Note the topic's configs, and run " +
    `"odradek topics alter ${loss.target.topic} --set retention.ms=-1 --set retention.bytes=-1 --set cleanup.policy=delete". ` +
    "Then restore again, and set the configs back. Compaction will delete the records without a key"
  );
}

/** If nothing was lost, the operator has probably come for records that a refill does not bring back. */
function reportUnusedRecords(findings: Findings, manifest: Manifest, { name, copies, partitions }: LiveTopic): void {
  const hasLoss = partitions.some(({ loss }) => loss !== undefined);
  const hasDeleted = partitions.some(({ partition, bounds }) =>
    copies.some((copy) => bounds.start > (copy.partitions[partition]?.files[0]?.offset ?? Infinity)),
  );
  const namesakes = manifest.topics.filter((copy) => copy.name === name && copy.prunedMs === undefined);
  // A later one is of a topic that a restore has replaced.
  const wasRecreated = namesakes.some((copy) => copies.every(({ number }) => copy.number < number));
  const hasOlderCopy = partitions.some(({ loss }) => loss !== undefined && loss.copy !== copies.at(-1));
  const advice = "To read them, restore the topic under another name with --as";
  if (!hasLoss && hasDeleted && !isRepartitionTopic(name))
    findings.problems.push(
      `No records of topic ${name} were restored: a refill does not bring back deleted records. ${advice} and --no-skip-deleted.`,
    );
  if (wasRecreated || hasOlderCopy) {
    const line =
      `The records of an earlier copy of topic ${name} are left out. Choose that copy with --copy, from odradek backup --list. ` +
      "It then replaces the topic, unless you give it another name with --as.";
    if (hasLoss) findings.notices.push(line);
    else findings.problems.push(line);
  }
}
