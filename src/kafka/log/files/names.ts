import { OperationalError } from "../../../lib/error.ts";
import { UNFINISHED_RESTORE_ADVICE } from "../../../lib/text/unfinished-restore.ts";

/** Names of directories and files below a log directory. Source: companion object of kafka.log.Log. */
export interface PartitionDirectory {
  readonly topic: string;
  readonly partition: number;
  /** `future`: being copied from another log directory. `delete`: awaiting deletion. */
  readonly kind: "current" | "future" | "delete";
}

const NAME_BYTES_MAX = 255;
const MARKED = /^\S+-\S+\.\S+-(future|delete)$/;

/** `topic-partition`; also the key of a partition in this folder's maps. */
export function partitionName(topic: string, partition: number): string {
  const slot = (partition + 31 * (topic.length + topic.charCodeAt(topic.length - 1))) & (NAME_SLOTS - 1);
  const known = recentNames[slot];
  if (known?.partition === partition && known.topic === topic) return known.name;
  const name = `${topic}-${partition}`;
  if (topic.length <= CACHED_TOPIC_LENGTH_MAX) recentNames[slot] = { topic, partition, name };
  return name;
}

/** A name is a key several times in each request, and a new string would have to be flattened and hashed first. */
const NAME_SLOTS = 256;
const CACHED_TOPIC_LENGTH_MAX = 249;
const recentNames = Array.from<{ topic: string; partition: number; name: string } | undefined>({ length: NAME_SLOTS });

/** Kafka 3 keeps these beside the logs: tiered storage's cache, and replicas that a KRaft controller did not know. */
export function isLaterKafkaDirectory(name: string): boolean {
  return name === "remote-log-index-cache" || /^\S+-\d+\.\S+-stray$/.test(name);
}

/** Holds the logs of an unfinished offline restore. It is no partition's name, so no broker of any kind starts. */
export const RESTORE_DIRECTORY = "restore-in-progress";

export function unfinishedRestore(logDirectory: string): OperationalError {
  return new OperationalError(
    "ERR_LOG_DIRECTORY_NAME",
    `${logDirectory}/${RESTORE_DIRECTORY} shows that "odradek restore --keep-offsets" has not finished. ` +
      UNFINISHED_RESTORE_ADVICE,
  );
}

/** Throws ERR_LOG_DIRECTORY_NAME if the name is not a partition directory's. No other subdirectories are allowed. */
export function parsePartitionDirectory(name: string, parent: string): PartitionDirectory {
  if (name === RESTORE_DIRECTORY) throw unfinishedRestore(parent);
  // Apache Kafka refuses it too, so accepting it would leave a directory that Apache Kafka cannot take over.
  if (name === "lost+found")
    throw new OperationalError(
      "ERR_LOG_DIRECTORY_NAME",
      `${parent}/${name} shows that this is the root of a file system, and a log directory may contain only ` +
        `partition directories. Set log.dirs to a subdirectory such as ${parent}/kafka, and move everything but lost+found into it`,
    );
  const marked = name.endsWith("-delete") || name.endsWith("-future");
  const kind = MARKED.exec(name)?.[1];
  const plain = marked ? name.slice(0, name.lastIndexOf(".")) : name;
  const match = /^(.+)-(\d+)$/.exec(plain);
  const partition = Number(match?.[2]);
  if (match?.[1] === undefined || partition > 0x7fff_ffff || (marked && kind === undefined)) {
    throw new OperationalError(
      "ERR_LOG_DIRECTORY_NAME",
      `${parent}/${name} is not named topic-partition, topic-partition.<id>-delete or topic-partition.<id>-future. ` +
        "A log directory may contain only partition directories: move it elsewhere",
    );
  }
  return { topic: match[1], partition, kind: kind === "future" || kind === "delete" ? kind : "current" };
}

/** `uniqueId` is 32 hexadecimal digits. The topic name is shortened if the result would exceed the file name limit. */
export function deletedDirectoryName(topic: string, partition: number, uniqueId: string): string {
  const suffix = `-${partition}.${uniqueId}-delete`;
  return topic.slice(0, NAME_BYTES_MAX - suffix.length) + suffix;
}

/** `uniqueId` is 32 hexadecimal digits. */
export function futureDirectoryName(topic: string, partition: number, uniqueId: string): string {
  return `${partitionName(topic, partition)}.${uniqueId}-future`;
}

/** False if the topic's name is too long for a future log. It cannot be shortened, because loading needs it. */
export function hasFutureName(topic: string, partition: number): boolean {
  return futureDirectoryName(topic, partition, "0".repeat(32)).length <= NAME_BYTES_MAX;
}

export type SegmentFileKind = "log" | "index" | "timeindex" | "txnindex" | "snapshot";

/** For example `00000000000000000042.log`. A snapshot is named after the first offset that it does not cover. */
export function segmentFileName(offset: number, kind: SegmentFileKind): string {
  return `${String(offset).padStart(20, "0")}.${kind}`;
}

/**
 * `cleaned` and `swap` are the stages in which a compacted segment replaces others. `deleted` awaits removal. A new
 * segment is `pending` until the previous one is written. It is named like a `cleaned` one, which every version of
 * Kafka discards at startup.
 */
export type SegmentStage = "live" | "pending" | "cleaned" | "swap" | "deleted";

export interface SegmentFile {
  readonly offset: number;
  readonly kind: SegmentFileKind;
  readonly stage: SegmentStage;
}

/** The file name suffix for a stage. */
export function stageSuffix(stage: SegmentStage): string {
  return stage === "live" ? "" : `.${stage === "pending" ? "cleaned" : stage}`;
}

const SEGMENT_FILE = /^(\d+)\.(log|index|timeindex|txnindex|snapshot)(?:\.(deleted|cleaned|swap))?$/;

/** Undefined for files of other kinds. */
export function parseSegmentFile(name: string): SegmentFile | undefined {
  const match = SEGMENT_FILE.exec(name);
  if (match === null) return undefined;
  const offset = Number(match[1]);
  if (!Number.isSafeInteger(offset)) return undefined;
  return { offset, kind: match[2] as SegmentFileKind, stage: (match[3] as SegmentStage | undefined) ?? "live" };
}

/** What a crash leaves of an index that was being replaced. */
export function isUnfinishedIndex(name: string): boolean {
  return /^\d+\.(?:time|txn)?index\.tmp$/.test(name);
}

export const LEADER_EPOCH_FILE = "leader-epoch-checkpoint";
/** Kafka 2.8 and later keep the topic's id in it. */
export const TOPIC_ID_FILE = "partition.metadata";
/** Lists the logs that a start has found missing, one on each line, until their losses are marked. */
export const ACTIVE_LOGS_FILE = ".active-logs";
export const MISSING_LOGS_FILE = ".missing-logs";
export const CLEAN_SHUTDOWN_FILE = ".kafka_cleanshutdown";
export const LOCK_FILE = ".lock";
export const META_PROPERTIES_FILE = "meta.properties";
export const RECOVERY_POINT_FILE = "recovery-point-offset-checkpoint";
export const LOG_START_FILE = "log-start-offset-checkpoint";
export const HIGH_WATERMARK_FILE = "replication-offset-checkpoint";
export const CLEANER_FILE = "cleaner-offset-checkpoint";
