import { batchBaseOffset, batchMaxTimestamp } from "../../../kafka/records/batch.ts";
import { PastRun } from "../../backup/format/history.ts";
import { partitionDirectory, type Manifest, type TopicCopy } from "../../backup/format/manifest.ts";
import { metadataAt, readVersion } from "../../backup/format/metadata.ts";
import { visitBatches } from "../../backup/format/record-files.ts";
import { effectiveConfigs, hasOwnConfigs } from "../../backup/topic-configs.ts";
import type { BackupReader } from "../../backup/transfer.ts";
import { copyAsOf, findPastRun } from "../select/past-runs.ts";
import { explainsDeletion, isStricter, type PresentTopic } from "../plan/replacement.ts";

/** Tells a mistake that has deleted a topic's oldest records from its usual retention. */

interface Backup {
  readonly reader: BackupReader;
  readonly directory: string;
  readonly manifest: Manifest;
}

/** The time of a backup run before the mistake. Undefined if the topic lacks nothing that its usual retention would have kept. */
export async function findTimeBeforeDeletion(
  backup: Backup,
  copy: TopicCopy,
  present: PresentTopic,
  readSizes: () => Promise<number[]>,
): Promise<number | undefined> {
  const { reader, directory, manifest } = backup;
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
    : await findPastRun(reader, manifest, { directory, untilMs: Infinity }, (run) =>
        hadLost((partition) => run.boundOf(copy, partition, "start")),
      );
  const timeMs = pastRun?.startedMs ?? manifest.startedMs;
  const before = await copyAtTime(backup, copy, timeMs);
  const sizes = await readSizes();
  for (const [partition, end] of lostEnds.entries()) {
    if (pastRun === undefined || (before.partitions[partition]?.sourceStart ?? 0) >= end) continue;
    const ageMs = reader.host.clock.wallMs() - (await newestTimestampBefore(backup, copy, partition, end));
    if (!explainsDeletion(effectiveConfigs(before), { ageMs, bytes: sizes[partition] ?? 0 })) return timeMs;
  }
  return findTimeBeforeShortening(backup, copy, timeMs);
}

/** The copy with all its records, but with the log starts, groups and configs of the last run at or before `timeMs`. */
export async function copyAtTime(backup: Backup, copy: TopicCopy, timeMs: number): Promise<TopicCopy> {
  const { reader, directory, manifest } = backup;
  if (timeMs >= manifest.startedMs) return copy;
  const version = await metadataAt(reader.host.disk, directory, manifest, timeMs);
  const { configs, inherited } = version?.manifest.topics.find(({ number }) => number === copy.number) ?? copy;
  const run = await findPastRun(reader, manifest, { directory, untilMs: timeMs });
  // Without a history, every record that the backup holds comes back, and the groups begin with the first.
  return { ...copyAsOf(run ?? new PastRun(), copy), configs, inherited };
}

/**
 * The last run before the latest change, up to `timeMs`, that made the topic's retention stricter. Undefined if even the earlier
 * retention would have deleted all records of that run by now.
 */
async function findTimeBeforeShortening(backup: Backup, copy: TopicCopy, timeMs: number): Promise<number | undefined> {
  const { reader, directory, manifest } = backup;
  let later: ReturnType<typeof effectiveConfigs> | undefined;
  for (const sinceMs of manifest.versions.filter((ms) => ms <= timeMs).toReversed()) {
    const { topics, lastMs } = await readVersion(reader.host.disk, directory, manifest, sinceMs);
    const topic = topics.find(({ number }) => number === copy.number);
    if (topic === undefined) return undefined;
    if (!hasOwnConfigs(topic)) continue;
    const earlier = effectiveConfigs(topic);
    if (later !== undefined && isStricter(later, earlier))
      return explainsDeletion(earlier, { ageMs: reader.host.clock.wallMs() - lastMs, bytes: 0 }) ? undefined : lastMs;
    later = earlier;
  }
  return undefined;
}

/** Of the stored records before the offset `end`. -Infinity if they have no timestamps. */
async function newestTimestampBefore(backup: Backup, copy: TopicCopy, partition: number, end: number): Promise<number> {
  const files = copy.partitions[partition]?.files.filter(({ offset }) => offset < end).slice(-1) ?? [];
  let newestMs = -Infinity;
  await visitBatches(backup.reader.host, partitionDirectory(backup.directory, copy, partition), files, (bytes, at) => {
    const timestamp = Number(batchMaxTimestamp(bytes, at));
    if (batchBaseOffset(bytes, at) < end && timestamp >= 0) newestMs = Math.max(newestMs, timestamp);
  });
  return newestMs;
}
