import { DamagedFile, partitionDirectory } from "../../backup/format/manifest.ts";
import { visitBatches } from "../../backup/format/record-files.ts";
import { fromSnapshot, usableSnapshots } from "../../backup/format/snapshots.ts";
import { proveSnapshot } from "../../backup/prune/prove-snapshot.ts";
import type { BackupReader } from "../../backup/transfer.ts";
import { must } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { SelectedTopic } from "./selection.ts";

/** Leaves out what compaction had removed from the source, as far as the backup's snapshots show it. */
export async function withSnapshots(reader: BackupReader, topic: SelectedTopic): Promise<SelectedTopic> {
  const stored = [...topic.copy.partitions];
  const partitions = [...topic.partitions];
  for (const [index, all] of topic.partitions.entries()) {
    const partition = must(stored[index], "the partition's copy");
    const snapshot = usableSnapshots(partition, all.cutOffset).at(-1);
    if (snapshot === undefined) continue;
    const compacted = fromSnapshot(partition, snapshot);
    const selected = all.sameSelectionOf(compacted);
    const directory = partitionDirectory(topic.directory, topic.copy, index);
    const range = { directory, files: partition.files, start: all.sourceStart, end: all.cutOffset };
    const noticeUnused = (reason: string): void =>
      reader.notice(`${reason}. So ${topic.name}-${index} also gets the records that compaction had removed.`);
    try {
      if (!(await proveSnapshot(reader.host, range, snapshot))) {
        noticeUnused(`The snapshot in ${directory} lacks records that the source may have lost`);
        continue;
      }
      await visitBatches(reader.host, directory, compacted.files, selected.visit);
      stored[index] = compacted;
      partitions[index] = selected;
    } catch (error) {
      if (!(error instanceof DamagedFile)) throw error;
      noticeUnused(error.message);
    }
  }
  const removed = sumOf(topic.partitions, ({ records }) => records) - sumOf(partitions, ({ records }) => records);
  if (removed === 0) return topic;
  reader.notice(
    `Topic ${topic.copy.name}: the backup has ${counted(removed, "record")} that compaction had removed from the source. ` +
      "They are left out, unless you add --no-skip-deleted.",
  );
  return { ...topic, copy: { ...topic.copy, partitions: stored }, partitions, withoutSnapshots: topic };
}
