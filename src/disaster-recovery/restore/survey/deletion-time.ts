import { batchBaseOffset, batchMaxTimestamp } from "../../../kafka/records/batch.ts";
import { PastRun } from "../../backup/format/history.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { metadataAt, readVersion } from "../../backup/format/metadata.ts";
import { visitBatches } from "../../backup/format/record-files.ts";
import { effectiveConfigs, hasCompaction, hasOwnConfigs, type Configs } from "../../backup/topic-configs.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { explainsDeletion, isStricter } from "../plan/mistakes.ts";
import type { PresentTopic } from "../plan/survey.ts";
import { copyAsOf, findPastRun } from "../select/past-runs.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import type { Backup } from "../select/selection.ts";
import { visitCommitted } from "./fetches.ts";

/** Tells a mistake that has deleted a topic's records from its usual retention and compaction. */

/** `timeMs` is that of a backup run before the mistake. Undefined if the topic lacks nothing that its usual configs would have kept. */
export async function findDeletion(
  backup: Backup & { readonly transfer: Transfer },
  copy: TopicCopy,
  present: PresentTopic,
): Promise<{ timeMs: number; hasHoles: boolean } | undefined> {
  const beforeDeletion = await findTimeBeforeDeletion(backup, copy, present);
  const uncompactedMs = hasCompaction(effectiveConfigs(copy))
    ? await findTimeBeforeChange(backup, copy, Infinity, (_, earlier) => !hasCompaction(earlier))
    : backup.manifest.startedMs;
  if (uncompactedMs !== undefined && (await lacksInnerRecords(backup.transfer, copy, present)))
    return { timeMs: Math.min(beforeDeletion ?? Infinity, uncompactedMs), hasHoles: true };
  return beforeDeletion === undefined ? undefined : { timeMs: beforeDeletion, hasHoles: false };
}

/** Counts the records at the offsets that both have, because a config that was set and unset between two runs leaves no other trace. */
async function lacksInnerRecords(transfer: Transfer, copy: TopicCopy, present: PresentTopic): Promise<boolean> {
  const { directory } = transfer.options;
  let lacks = false;
  await transfer.inLanes([...copy.partitions.entries()], async ([partition, { files, next }], channel) => {
    const { sourceStart = 0, next: end = 0 } = present.partitions[partition] ?? {};
    if (lacks || end < next || sourceStart >= next) return;
    const stored = new SelectedRecords([], Infinity, { sourceStart, skipDeleted: true, chosenEnd: next });
    const held = stored.sameSelectionOf({ sourceStart });
    await visitBatches(transfer.host, partitionDirectory(directory, copy, partition), files, stored.visit);
    const range = { topic: present.name, partition, from: sourceStart, wants: (offset: number) => offset < next };
    const isRead = (await visitCommitted(transfer, range, channel, held.visit)) !== undefined;
    if (isRead && held.records < stored.records) lacks = true;
  });
  return lacks;
}

async function findTimeBeforeDeletion(
  backup: Backup,
  copy: TopicCopy,
  present: PresentTopic,
): Promise<number | undefined> {
  const { reader, manifest } = backup;
  // Below these offsets, the backup may hold records that the topic has lost.
  const lostEnds = copy.partitions.map(({ files, next }, index) => {
    const end = Math.min(next, present.partitions[index]?.sourceStart ?? 0);
    return end > (files[0]?.offset ?? Infinity) ? end : 0;
  });
  const hadLost = (startOf: (partition: number) => number | undefined): boolean =>
    lostEnds.some((end, partition) => (startOf(partition) ?? end) < end);
  if (lostEnds.every((end) => end === 0)) return undefined;
  const pastRun = hadLost((partition) => copy.partitions[partition]?.sourceStart ?? 0)
    ? manifest
    : await findPastRun(backup, Infinity, (run) => hadLost((partition) => run.boundOf(copy, partition, "start")));
  const timeMs = pastRun?.startedMs ?? manifest.startedMs;
  const before = await copyAtTime(backup, copy, timeMs);
  for (const [partition, end] of lostEnds.entries()) {
    if (pastRun === undefined || (before.partitions[partition]?.sourceStart ?? 0) >= end) continue;
    const ageMs = reader.host.clock.wallMs() - (await newestTimestampBefore(backup, copy, partition, end));
    if (!explainsDeletion(effectiveConfigs(before), { ageMs, bytes: present.partitions[partition]?.bytes ?? 0 }))
      return timeMs;
  }
  return findTimeBeforeChange(backup, copy, timeMs, isStricter);
}

/** The copy with all its records, but with the log starts, groups and configs of the last run at or before `timeMs`. */
export async function copyAtTime(backup: Backup, copy: TopicCopy, timeMs: number): Promise<TopicCopy> {
  const { reader, options, manifest } = backup;
  if (timeMs >= manifest.startedMs) return copy;
  const version = await metadataAt(reader.host.disk, options.directory, manifest, timeMs);
  const { configs, inherited } = version?.manifest.topics.find(({ number }) => number === copy.number) ?? copy;
  const run = await findPastRun(backup, timeMs);
  // Without a history, every record that the backup holds comes back, and the groups begin with the first.
  return { ...copyAsOf(run ?? new PastRun(), copy), configs, inherited };
}

/**
 * The last run before the latest change, up to `timeMs`, after which the topic's configs delete more. Undefined if even the earlier
 * retention would have deleted all records of that run by now.
 */
async function findTimeBeforeChange(
  backup: Backup,
  copy: TopicCopy,
  timeMs: number,
  deletesMore: (later: Configs, earlier: Configs) => boolean,
): Promise<number | undefined> {
  const { reader, options, manifest } = backup;
  let later: Configs | undefined;
  for (const sinceMs of manifest.versions.filter((ms) => ms <= timeMs).toReversed()) {
    const { topics, lastMs } = await readVersion(reader.host.disk, options.directory, manifest, sinceMs);
    const topic = topics.find(({ number }) => number === copy.number);
    if (topic === undefined) return undefined;
    if (!hasOwnConfigs(topic)) continue;
    const earlier = effectiveConfigs(topic);
    if (later !== undefined && deletesMore(later, earlier))
      return explainsDeletion(earlier, { ageMs: reader.host.clock.wallMs() - lastMs, bytes: 0 }) ? undefined : lastMs;
    later = earlier;
  }
  return undefined;
}

/** Of the stored records before the offset `end`. -Infinity if they have no timestamps. */
async function newestTimestampBefore(backup: Backup, copy: TopicCopy, partition: number, end: number): Promise<number> {
  const files = copy.partitions[partition]?.files.filter(({ offset }) => offset < end).slice(-1) ?? [];
  let newestMs = -Infinity;
  const directory = partitionDirectory(backup.options.directory, copy, partition);
  await visitBatches(backup.reader.host, directory, files, (bytes, at) => {
    const timestamp = Number(batchMaxTimestamp(bytes, at));
    if (batchBaseOffset(bytes, at) < end && timestamp >= 0) newestMs = Math.max(newestMs, timestamp);
  });
  return newestMs;
}
