import type { Timers } from "../../host/clock.ts";
import { within } from "../../host/wait.ts";
import { family, labels, single, type Family } from "../../lib/metrics.ts";
import { deadlineOf, decodeBackupRecord, type BackupRecord, type CopyRecord } from "../znodes/backup.ts";
import { paths } from "../znodes/paths.ts";
import { getData, sendOne } from "../znodes/requests.ts";
import { isOutage, type ZooKeeperSession } from "../znodes/zookeeper-session.ts";

/** How long a scrape waits for ZooKeeper. */
const WAIT_MS_MAX = 500;

/**
 * What scheduled backups have reported. Every broker reads the znode when it is scraped, so there is no watch to renew
 * and no role to hand over. While ZooKeeper does not respond, the values stay as they were.
 */
export function backupFamilies(timers: Timers, zookeeper: ZooKeeperSession): Family[] {
  let record: BackupRecord | undefined;
  let reading: Promise<unknown> | undefined;
  const read = async (): Promise<void> => {
    try {
      // Without a sync, which would make the broker's own requests wait for ZooKeeper's leader.
      const { data } = await zookeeper.run(sendOne(getData(paths.backup)));
      record = decodeBackupRecord(data);
    } catch (error) {
      if (!isOutage(error)) throw error;
    } finally {
      reading = undefined;
    }
  };
  // Scrapes share one request and its time limit, so an outage delays only the first of them.
  const prepare = (): Promise<unknown> => (reading ??= within(timers, WAIT_MS_MAX, read()));
  const timestamps = (
    name: string,
    help: string,
    timeOf: (copy: CopyRecord, maxAgeMs: number) => number | undefined,
  ): Family =>
    family("gauge", name, help, function* () {
      if (record === undefined) return;
      const { maxAgeMs, local, remote } = record;
      for (const [place, copy] of Object.entries({ local, remote })) {
        const ms = copy && timeOf(copy, maxAgeMs);
        if (ms !== undefined) yield [labels({ copy: place }), ms / 1000];
      }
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
    single(
      "gauge",
      "odradek_backup_held_topics",
      "Topics of which the scheduled backup keeps records that the cluster may have lost",
      () => record && (record.held?.count ?? 0),
    ),
  ];
}
