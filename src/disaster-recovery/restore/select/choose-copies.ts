import type { Host } from "../../../host/host.ts";
import { batchMaxTimestamp, declaredBatchSize } from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { counted, someOf, timeText } from "../../../lib/text/wording.ts";
import { copyOptions, storedRecordsOf } from "../../backup/copies.ts";
import { ignoreDamage, partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX, readLastBatch, readRecordFile } from "../../backup/format/record-files.ts";
import { isFragment } from "../../backup/unfinished-restores.ts";
import { backupRefusal } from "./refusal.ts";
import type { Backup, RestoreOptions } from "./selection.ts";

/**
 * Of each topic, the copy with the given number, or else the one that was current at the time to restore. Names the
 * copies that the user may have meant. Throws ERR_BACKUP if the user asks for a copy that the backup lacks.
 */
export async function chooseCopies(backup: Backup): Promise<TopicCopy[]> {
  const { manifest, options } = backup;
  const { topics, directory } = options;
  const byName = new Map<string, TopicCopy[]>();
  for (const copy of manifest.topics)
    if (topics?.includes(copy.name) ?? true) byName.getOrInsert(copy.name, []).push(copy);
  const chosen: TopicCopy[] = [];
  for (const copies of byName.values()) {
    const copy =
      options.copy === undefined
        ? await chooseByTime(backup, withoutFragments(backup, copies))
        : chooseByNumber(copies, options);
    if (copy === undefined) continue;
    if (copy.prunedMs !== undefined)
      throw backupRefusal(
        `copy ${copy.number} of topic ${copy.name} was pruned at ${timeText(copy.prunedMs)}. ` +
          `Choose others with --topic and --copy, from odradek backup ${directory} --list`,
      );
    chosen.push(copy);
  }
  return chosen;
}

function chooseByNumber(copies: readonly TopicCopy[], { copy: wanted, directory }: RestoreOptions): TopicCopy {
  const found = copies.find(({ number }) => number === wanted);
  if (found !== undefined) return found;
  const { name } = must(copies[0], "the topic's first copy");
  throw new OperationalError(
    "ERR_BACKUP",
    `--copy ${wanted}: topic ${name} has only copy ${someOf(copies.map(({ number }) => number))}. ` +
      `See odradek backup ${directory} --list`,
  );
}

/** A fragment does not replace the copy before it, which then counts as current for as long as the fragment does. */
function withoutFragments({ reader, manifest }: Backup, copies: readonly TopicCopy[]): TopicCopy[] {
  const kept: TopicCopy[] = [];
  for (const copy of copies) {
    const before = kept.at(-1);
    const hasAlternative = before !== undefined && before.prunedMs === undefined;
    if (hasAlternative && isFragment(manifest, copy)) {
      kept[kept.length - 1] = { ...before, retiredMs: copy.retiredMs };
      reader.notice(
        `Copy ${copy.number} of topic ${copy.name} is left out, because it was taken during an unfinished restore. ` +
          `To read what producers wrote meanwhile, restore with ${copyOptions(copy)} --allow-incomplete --as NAME`,
      );
    } else kept.push(copy);
  }
  return kept;
}

/** Undefined if the topic had been deleted by then, and the user has not named it. */
async function chooseByTime({ reader, options }: Backup, copies: readonly TopicCopy[]): Promise<TopicCopy | undefined> {
  const { topics, directory, untilMs = Number.MAX_VALUE } = options;
  let copy = must(copies[0], "the topic's first copy");
  let earlier: TopicCopy | undefined;
  for (const next of copies.slice(1)) {
    if ((await endOf(reader.host, directory, copy, next)) > untilMs) break;
    if (storedRecordsOf(copy) > 0) earlier = copy;
    copy = next;
  }
  const { name, retiredMs = Infinity } = copy;
  const isRestored = topics !== undefined || retiredMs > untilMs;
  if (copy.retiredMs !== undefined && copy.prunedMs === undefined)
    reader.notice(
      isRestored
        ? `Topic ${name} is restored as it was before the backup of ${timeText(retiredMs)} found it deleted or changed.`
        : `Topic ${name} is left out: it had been deleted by ${timeText(retiredMs)}. --topic ${name} restores it.`,
    );
  if (earlier !== undefined)
    reader.notice(
      `Topic ${name} was recreated or truncated, and its earlier copy, with ${counted(storedRecordsOf(earlier), "record")}, ` +
        `is left out. ${copyOptions(earlier)} restores that one instead.`,
    );
  return isRestored ? copy : undefined;
}

/**
 * When a copy stopped being current. A backup run finds that out only later, so the next copy's first record counts,
 * unless this copy is known to have outlived it: a truncated or refilled topic has old timestamps. Damage is
 * reported when the chosen copy is verified, and must not keep another from being restored.
 */
async function endOf(host: Host, root: string, copy: TopicCopy, next: TopicCopy): Promise<number> {
  const { retiredMs = Infinity, seenMs } = copy;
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
