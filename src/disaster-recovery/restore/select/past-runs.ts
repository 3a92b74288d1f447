import { PastRun, readEntries, type HistoryEntry } from "../../backup/format/history.ts";
import {
  DamagedFile,
  type GroupOffset,
  type PartitionCopy,
  type RecordFile,
  type TopicCopy,
} from "../../backup/format/manifest.ts";
import { lastWholeCut } from "../../backup/format/whole-cut.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { GroupPosition } from "./selected-records.ts";
import type { Backup } from "./selection.ts";

/** The last run of the history that began at or before `untilMs`, and that `accepts`. The backup's last run is not among them. */
export async function findPastRun(
  backup: Backup,
  untilMs: number,
  accepts: (run: PastRun) => boolean = () => true,
): Promise<PastRun | undefined> {
  const { history = [] } = backup.manifest;
  const files = history.filter(({ offset }) => offset <= untilMs).toSorted((a, b) => b.offset - a.offset);
  for (const file of files) {
    const entries = await readIntactEntries(backup, file);
    const run = new PastRun();
    let accepted = 0;
    for (const [index, entry] of entries.entries()) {
      if (entry.startedMs > untilMs) break;
      run.advance(entry);
      if (accepts(run)) accepted = index + 1;
    }
    if (accepted > 0) return new PastRun(entries.slice(0, accepted));
  }
  return undefined;
}

/** The runs of the file that covers `untilMs`, and of the files on either side, in the order in which they ran. */
export async function entriesAround(
  backup: Backup,
  untilMs: number,
): Promise<(HistoryEntry & { readonly startsFile: boolean })[]> {
  const { history = [] } = backup.manifest;
  const coveringMs = maxOf(history.map(({ offset }) => offset).filter((ms) => ms <= untilMs));
  const at = history.findIndex(({ offset }) => offset === coveringMs);
  const files = history.slice(Math.max(at - 1, 0), at + 2);
  const entries = await Promise.all(files.map((file) => readIntactEntries(backup, file)));
  return entries.flatMap((ofFile) => ofFile.map((entry, index) => ({ ...entry, startsFile: index === 0 })));
}

function readIntactEntries({ reader, options }: Backup, file: RecordFile): Promise<HistoryEntry[]> {
  return readEntries(reader.host, options.directory, file).catch((error: unknown): HistoryEntry[] => {
    if (!(error instanceof DamagedFile)) throw error;
    reader.notice(`${error.message}. The runs in that file are passed over.`);
    return [];
  });
}

/** The last run with whole transactions that began at or before `untilMs`. */
export async function findWholeRun(backup: Backup, untilMs: number): Promise<PastRun | undefined> {
  const cut = lastWholeCut(backup.manifest);
  if (cut !== undefined && cut.startedMs <= untilMs) return PastRun.ofWholeCut(cut);
  return findPastRun(backup, untilMs, ({ whole }) => whole);
}

/** The copy with all its records, but with the run's log starts and groups. A later group is at the start, so that it skips nothing. */
export function copyAsOf(run: PastRun, copy: TopicCopy): TopicCopy {
  const { groups, zookeeperGroups } = run.groupsOf(copy);
  const current = ofSameType(copy.groups, groups);
  const later = missingFrom(groups, current).map((one) => ({ ...one, offset: 0, metadata: "", newer: undefined }));
  const inZooKeeper = [
    ...(zookeeperGroups ?? []),
    ...missingFrom(zookeeperGroups, copy.zookeeperGroups).map((one) => ({ ...one, offset: 0 })),
  ];
  return {
    ...copy,
    partitions: copy.partitions.map((one, index) =>
      withStart(one, run.boundOf(copy, index, "start") ?? 0, run.startedMs),
    ),
    groups: [...groups, ...later],
    zookeeperGroups: inZooKeeper.length === 0 ? undefined : inZooKeeper,
  };
}

/** A snapshot lacks the records before the start that the log had when it was taken. */
export function withStart(partition: PartitionCopy, start: number, atMs: number): PartitionCopy {
  if (start >= (partition.sourceStart ?? 0)) return partition;
  const snapshots = partition.snapshots?.filter(({ takenMs = Infinity }) => takenMs <= atMs);
  return { ...partition, sourceStart: start, snapshots };
}

/** Leaves out the groups whose names belong to a group of the other type among the `others`. */
export function ofSameType(groups: readonly GroupOffset[], others: readonly GroupOffset[]): GroupOffset[] {
  const types = new Map(others.map(({ group, share }) => [group, share]));
  return groups.filter(({ group, share }) => !types.has(group) || types.get(group) === share);
}

export function positionKey({ group, partition, inZooKeeper }: Omit<GroupPosition, "metadata">): string {
  return `${inZooKeeper === true ? "zookeeper" : "broker"} ${partition} ${group}`;
}

function missingFrom<T extends Omit<GroupPosition, "metadata">>(
  earlier: readonly T[] = [],
  later: readonly T[] = [],
): T[] {
  const known = new Set(earlier.map(positionKey));
  return later.filter((position) => !known.has(positionKey(position)));
}
