import { counted, someOf } from "../../../lib/text/wording.ts";
import type { BackupReader } from "../../backup/transfer.ts";
import type { SelectedRecords } from "./selected-records.ts";

/** Names the records that the backup has kept after the source deleted them. */
export function noticeDeleted(
  reader: Pick<BackupReader, "notice">,
  topic: string,
  partitions: readonly SelectedRecords[],
): void {
  const toSkipIn = partitions.filter((plan) => plan.skipsDeleted && plan.records > 0);
  if (toSkipIn.some(({ knowsSourceStart }) => !knowsSourceStart))
    reader.notice(
      `Topic ${topic}: deleted records may come back, because the backup does not say which the source had deleted.`,
    );
  const records = partitions.reduce((sum, { deletedRecords }) => sum + deletedRecords, 0);
  if (records === 0) return;
  const places = partitions.flatMap(({ deletedRecords, sourceStart }, index) =>
    deletedRecords > 0 ? `${topic}-${index} before offset ${sourceStart}` : [],
  );
  const outcome = partitions.some(({ skipsDeleted }) => skipsDeleted)
    ? "They are left out, unless you add --no-skip-deleted."
    : "They are restored too.";
  reader.notice(
    `Topic ${topic}: the backup has ${counted(records, "record")} that had been deleted from the source (${someOf(places)}). ${outcome}`,
  );
}

/** For a restore with --until. The backup does not know which of the pruned records the source still had at that time. */
export function noticePruned(reader: BackupReader, topic: string, partitions: readonly SelectedRecords[]): void {
  const records = partitions.reduce((sum, { prunedRecords }) => sum + prunedRecords, 0);
  if (records === 0) return;
  reader.notice(
    `Topic ${topic}: the backup has pruned its oldest ${counted(records, "record")}, so the restore may lack ` +
      "some or all of what the topic had at the time of --until.",
  );
}
