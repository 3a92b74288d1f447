import { createHash } from "node:crypto";
import {
  partitionDirectory,
  recordFilePath,
  type GroupOffset,
  type PartitionCopy,
  type RecordFile,
  type TopicCopy,
} from "../../backup/format/manifest.ts";
import { readLastEpoch } from "../../backup/format/record-files.ts";
import type { BackupReader } from "../../backup/transfer.ts";
import type { ZooKeeperOffset } from "../../backup/zookeeper-offsets.ts";
import type { Host } from "../../../host/host.ts";
import { BATCH_PREFIX_BYTES, batchBaseOffset } from "../../../kafka/records/batch.ts";
import { must } from "../../../lib/assert.ts";
import { selectTopics } from "../select/select.ts";
import { storedOffset, type RestoreOptions, type SelectedTopic, type Selection } from "../select/selection.ts";
import { readSelectedManifest } from "../select/whole-cut.ts";

/** What the options select of a backup, by the source's offsets. */

export interface SourceLog {
  readonly directory: string;
  readonly files: readonly RecordFile[];
  readonly startOffset: number;
  readonly endOffset: number;
  readonly records: number;
  readonly bytes: number;
  /** The leader epoch of the source's last stored batch. */
  readonly sourceEpoch: number;
}

export interface SourceTopic {
  /** Its name in the cluster. */
  readonly name: string;
  readonly copy: TopicCopy;
  readonly partitions: readonly SourceLog[];
  /** Each offset is within its restored partition. */
  readonly groups: readonly GroupOffset[];
  readonly zookeeperGroups: readonly ZooKeeperOffset[];
}

export interface DiskSelection {
  /** The same in every run that would write the same topics, groups, users, ACLs and quotas. */
  readonly id: string;
  readonly topics: readonly SourceTopic[];
  /** The planner's input. */
  readonly selected: Selection;
}

/** Verifies the selected files. Throws ERR_BACKUP_DAMAGED or ERR_BACKUP_INCOMPLETE. */
export async function selectFromBackup(reader: BackupReader, options: RestoreOptions): Promise<DiskSelection> {
  const manifest = await readSelectedManifest(reader, options);
  const selected = await selectTopics(reader, "keep-offsets", manifest, options);
  const topics: SourceTopic[] = [];
  const hash = createHash("sha256");
  const { keepRecords = false, newestOffsets = false, topics: named } = options;
  hash.update(JSON.stringify([manifest.id, keepRecords, newestOffsets, named === undefined]));
  const { users, acls, quotas, groupConfigs } = selected.access;
  hash.update(JSON.stringify([users, acls, quotas, groupConfigs]));
  for (const one of selected.topics) {
    const topic = await selectTopic(reader.host, one, options);
    const ranges = topic.partitions.map(({ startOffset, endOffset }) => [startOffset, endOffset]);
    hash.update(JSON.stringify([topic.name, topic.copy.number, topic.copy.configs, ranges, topic.groups]));
    // Unfinished restores store the ID, so these add nothing to the hash of a selection that lacks them.
    for (const group of topic.zookeeperGroups) hash.update(JSON.stringify(group));
    if (one.withoutSnapshots !== undefined) hash.update(JSON.stringify(topic.partitions.map(({ records }) => records)));
    topics.push(topic);
  }
  return { id: hash.digest("hex").slice(0, 16), topics, selected };
}

async function selectTopic(host: Host, topic: SelectedTopic, options: RestoreOptions): Promise<SourceTopic> {
  const { copy, name } = topic;
  const partitions: SourceLog[] = [];
  for (const [index, planned] of topic.partitions.entries()) {
    const stored = must(copy.partitions[index], "the partition's copy");
    const directory = partitionDirectory(options.directory, copy, index);
    const { records, bytes, cutOffset: endOffset = stored.next } = planned;
    const storedStart = logStartOf(copy, stored, await readFirstOffset(host, directory, stored));
    const startOffset = Math.min(Math.max(storedStart, planned.startOffset), endOffset);
    const sourceEpoch = await readLastEpoch(host, directory, stored);
    partitions.push({ directory, files: stored.files, startOffset, endOffset, records, bytes, sourceEpoch });
  }
  const withinLog = <T extends Pick<GroupOffset, "partition" | "offset">>(group: T): T[] => {
    const range = partitions[group.partition];
    if (range === undefined) return [];
    return [{ ...group, offset: Math.min(Math.max(group.offset, range.startOffset), range.endOffset) }];
  };
  const groups = copy.groups.flatMap((stored) => withinLog(storedOffset(stored, options)));
  const zookeeperGroups = copy.zookeeperGroups?.flatMap((stored) => withinLog({ ...stored, topic: name })) ?? [];
  return { name, copy, partitions, groups, zookeeperGroups };
}

/** The source's log may have begun with a gap. A consumer whose offset is in that gap must not be out of range. */
function logStartOf({ configs, inherited }: TopicCopy, { sourceStart }: PartitionCopy, firstOffset: number): number {
  if (sourceStart !== undefined) return Math.min(sourceStart, firstOffset);
  const policy = configs["cleanup.policy"] ?? inherited["cleanup.policy"] ?? "";
  return policy.includes("compact") ? 0 : firstOffset;
}

/** The partition's end if it has no records. */
async function readFirstOffset({ disk }: Host, directory: string, { files, next }: PartitionCopy): Promise<number> {
  if (files[0] === undefined) return next;
  const file = await disk.open(recordFilePath(directory, files[0]), "read");
  try {
    const prefix = Buffer.alloc(BATCH_PREFIX_BYTES);
    await file.read(prefix, 0);
    return batchBaseOffset(prefix, 0);
  } finally {
    await file.close();
  }
}
