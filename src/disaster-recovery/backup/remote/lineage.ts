import type { Host } from "../../../host/host.ts";
import { extendCrc32c } from "../../../kafka/records/crc.ts";
import { partitionDirectory, type Manifest, type PartitionCopy, type RecordFile } from "../format/manifest.ts";
import { batchesIn, readRecordFile } from "../format/record-files.ts";

/**
 * Names something that the remote copy has and the local backup lacks, although it has not pruned it. Times cannot
 * tell that: a directory that was brought back from an old snapshot has the newer time after its next run.
 */
export async function findLacking(
  host: Host,
  root: string,
  local: Manifest,
  remote: Manifest,
): Promise<string | undefined> {
  for (const theirs of remote.topics) {
    const ours = local.topics[theirs.number - 1];
    if (ours?.name !== theirs.name) return `a copy of topic ${theirs.name}`;
    for (const [index, partition] of theirs.partitions.entries()) {
      const directory = partitionDirectory(root, ours, index);
      if (!(await continues(host, directory, ours.partitions[index], partition)))
        return `records of ${theirs.name}-${index}`;
    }
  }
  if (!hasVersionsOf(local, remote)) return "a version of the metadata";
  // A run that has just completed has the newest offsets, even if the clock was set back.
  const isUpToDate = local.completeMs === local.startedMs;
  const isOlder = (local.completeMs ?? 0) < (remote.completeMs ?? 0);
  return isOlder && !isUpToDate ? "a later complete run" : undefined;
}

function hasVersionsOf(local: Manifest, { versions: theirs }: Manifest): boolean {
  const { versions, misdatedVersions = [], overwrittenMs = 0 } = local;
  const ours = new Set([...versions, ...misdatedVersions]);
  const wasOverwritten = (sinceMs: number): boolean => sinceMs === theirs.at(-1) && sinceMs < overwrittenMs;
  const wasPruned = (sinceMs: number): boolean => sinceMs < (local.prunedVersionsMs ?? 0);
  return theirs.every((sinceMs) => ours.has(sinceMs) || wasPruned(sinceMs) || wasOverwritten(sinceMs));
}

async function continues(
  host: Host,
  directory: string,
  ours: PartitionCopy | undefined,
  theirs: PartitionCopy,
): Promise<boolean> {
  if (ours === undefined || ours.next < theirs.next) return false;
  const firstOffset = ours.prunedRecords === undefined ? 0 : (ours.files[0]?.offset ?? ours.next);
  const prunedEnd = Math.max(firstOffset, ours.compactedEnd?.offset ?? 0);
  const uploaded = theirs.files.filter(({ offset }) => offset >= prunedEnd);
  for (const file of ours.files.toReversed()) {
    // There are several if a run has merged them since.
    const parts = uploaded.splice(uploaded.findLastIndex(({ offset }) => offset < file.offset) + 1);
    if (parts.length > 0 && !(await startsWith(host, directory, file, parts))) return false;
  }
  return uploaded.length === 0;
}

/** Reads the file only if it has grown. Throws a DamagedFile. */
async function startsWith(
  host: Host,
  directory: string,
  file: RecordFile,
  parts: readonly RecordFile[],
): Promise<boolean> {
  const pending = parts.toReversed();
  let part = pending.pop();
  if (part?.offset !== file.offset) return false;
  if (pending.length === 0 && file.bytes === part.bytes) return file.crc32c === part.crc32c;
  let [crc, bytes] = [0, 0];
  for await (const chunk of readRecordFile(host, directory, file))
    for (const batch of batchesIn(chunk)) {
      crc = extendCrc32c(crc, batch);
      bytes += batch.length;
      if (bytes < part.bytes) continue;
      if (crc !== part.crc32c) return false;
      part = pending.pop();
      if (part === undefined) return true;
      [crc, bytes] = [0, 0];
    }
  return false;
}
