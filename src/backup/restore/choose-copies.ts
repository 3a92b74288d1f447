import type { Host } from "../../host/host.ts";
import { batchMaxTimestamp, declaredBatchSize } from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import { counted } from "../../lib/text/wording.ts";
import { ignoreDamage, partitionDirectory, type Manifest, type TopicCopy } from "../format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX, readLastBatch, readRecordFile } from "../format/record-files.ts";
import type { BackupReader, TransferOptions } from "../transfer.ts";

/** Of each topic, the copy that was current at the time to restore. Names the copies that the user may have meant. */
export async function chooseCopies(
  reader: BackupReader,
  manifest: Manifest,
  { topics, directory, untilMs = Number.MAX_VALUE }: TransferOptions & { readonly untilMs?: number | undefined },
): Promise<TopicCopy[]> {
  const byName = new Map<string, TopicCopy[]>();
  for (const copy of manifest.topics)
    if (topics?.includes(copy.name) ?? true) byName.set(copy.name, [...(byName.get(copy.name) ?? []), copy]);
  const chosen: TopicCopy[] = [];
  for (const copies of byName.values()) {
    let hint: string | undefined;
    for (const [index, copy] of copies.entries()) {
      const { name, retiredMs } = copy;
      const next = copies[index + 1];
      const endMs = await endOf(reader.host, directory, copy, next);
      if (next !== undefined && endMs <= untilMs) {
        const records = copy.partitions.flatMap(({ files }) => files).reduce((sum, file) => sum + file.records, 0);
        if (records > 0)
          hint =
            `Topic ${name} was recreated or truncated, and its earlier copy, with ${counted(records, "record")}, is ` +
            `left out. --topic ${name} --until ${timeText(endMs - 1)} restores that one instead.`;
        continue;
      }
      const isRestored = topics !== undefined || endMs > untilMs;
      if (isRestored) chosen.push(copy);
      if (retiredMs !== undefined)
        reader.notice(
          isRestored
            ? `Topic ${name} is restored as it was before the backup of ${timeText(retiredMs)} found it deleted or changed.`
            : `Topic ${name} is left out: it had been deleted by ${timeText(retiredMs)}. --topic ${name} restores it.`,
        );
      break;
    }
    if (hint !== undefined) reader.notice(hint);
  }
  return chosen;
}

/**
 * When a copy stopped being current. A backup run finds that out only later, so the next copy's first record counts,
 * unless this copy is known to have outlived it: a truncated or refilled topic has old timestamps. Damage is
 * reported when the chosen copy is verified, and must not keep another from being restored.
 */
async function endOf(host: Host, root: string, copy: TopicCopy, next: TopicCopy | undefined): Promise<number> {
  const { retiredMs = Infinity, seenMs } = copy;
  if (next === undefined) return retiredMs;
  let [aliveMs, firstMs] = [seenMs, Infinity];
  for (const [index, partition] of copy.partitions.entries()) {
    const batch = await readLastBatch(host, partitionDirectory(root, copy, index), partition).catch(ignoreDamage);
    if (batch === undefined) continue;
    aliveMs = Math.max(aliveMs, Number(batchMaxTimestamp(batch, 0)));
    host.buffers.release(batch);
  }
  for (const index of next.partitions.keys())
    firstMs = Math.min(firstMs, (await firstTimestamp(host, root, next, index).catch(ignoreDamage)) ?? -Infinity);
  return Math.min(retiredMs, Math.max(aliveMs + 1, firstMs));
}

/** Infinity if the partition has no records. */
async function firstTimestamp(host: Host, root: string, copy: TopicCopy, partition: number): Promise<number> {
  const [file] = copy.partitions[partition]?.files ?? [];
  if (file === undefined) return Infinity;
  for await (const chunk of readRecordFile(host, partitionDirectory(root, copy, partition), file)) {
    const reader = new RecordReader();
    reader.open(chunk, 0, declaredBatchSize(chunk, 0, chunk.length), DECOMPRESSED_BYTES_MAX);
    const timestamp = Number(reader.next() ? reader.timestamp : batchMaxTimestamp(chunk, 0));
    host.buffers.release(chunk);
    return timestamp;
  }
  return Infinity;
}

function timeText(ms: number): string {
  return new Date(ms).toISOString();
}
