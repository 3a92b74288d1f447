import type { Timers } from "../../host/clock.ts";
import { family, labels, single, type Family } from "../../lib/metrics.ts";
import { deadlineOf, decodeBackupRecord, type BackupRecord, type CopyRecord } from "../znodes/backup.ts";
import { paths } from "../znodes/paths.ts";
import { getData, sendOne } from "../znodes/requests.ts";
import type { ZooKeeperSession } from "../znodes/zookeeper-session.ts";
import { readOnScrape } from "./scraped-znode.ts";

type TimeOf = (copy: CopyRecord, maxAgeMs: number) => number | undefined;

/** What scheduled backups have reported. */
export function backupFamilies(timers: Timers, zookeeper: ZooKeeperSession): Family[] {
  let record: BackupRecord | undefined;
  const prepare = readOnScrape(
    timers,
    zookeeper,
    () => sendOne(getData(paths.backup)),
    ({ data }) => (record = decodeBackupRecord(data)),
  );
  const timestamps = (name: string, help: string, timeOf: TimeOf): Family =>
    family("gauge", name, help, function* () {
      if (record === undefined) return;
      const { maxAgeMs, local, remote } = record;
      for (const [place, copy] of Object.entries({ local, remote })) {
        const ms = copy && timeOf(copy, maxAgeMs);
        if (ms !== undefined) yield [labels({ copy: place }), ms / 1000];
      }
    });
  const ofWholeCut = (name: string, help: string, timeOf: TimeOf): Family =>
    single("gauge", name, help, () => {
      const ms = record?.wholeCut && timeOf(record.wholeCut, record.maxAgeMs);
      return ms === undefined ? undefined : ms / 1000;
    });
  return [
    {
      prepare,
      ...single(
        "gauge",
        "odradek_backup_max_age_seconds",
        "The --max-age of the scheduled backup",
        () => record && record.maxAgeMs / 1000,
      ),
    },
    timestamps(
      "odradek_backup_last_complete_timestamp_seconds",
      "Start of the last complete run that the backup's local or remote copy holds, in Unix seconds",
      ({ lastCompleteMs }) => lastCompleteMs,
    ),
    timestamps(
      "odradek_backup_deadline_timestamp_seconds",
      "When the backup's local or remote copy becomes overdue, in Unix seconds",
      deadlineOf,
    ),
    ofWholeCut(
      "odradek_backup_whole_cut_timestamp_seconds",
      "Start of the backup's last run with whole transactions, in Unix seconds",
      ({ lastCompleteMs }) => lastCompleteMs,
    ),
    ofWholeCut(
      "odradek_backup_whole_cut_deadline_timestamp_seconds",
      "When the backup's last cut with whole transactions becomes overdue, in Unix seconds",
      deadlineOf,
    ),
    single(
      "gauge",
      "odradek_backup_held_topics",
      "Topics of which the scheduled backup keeps records that the cluster may have lost",
      () => record && (record.held?.count ?? 0),
    ),
    single(
      "gauge",
      "odradek_backup_gap_topics",
      "Topics of which the scheduled backup has lately missed records, because they were deleted first",
      () => record && (record.gaps?.count ?? 0),
    ),
  ];
}
