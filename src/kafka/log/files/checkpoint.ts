import { OperationalError, errorCode } from "../../../lib/error.ts";
import { readFileEagerly, type Disk } from "../../../host/disk.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { LeaderEpochs, type LeaderEpochStart } from "./leader-epochs.ts";
import { CLEAN_SHUTDOWN_FILE, LEADER_EPOCH_FILE, partitionName, RECOVERY_POINT_FILE } from "./names.ts";

/**
 * Checkpoints are text files: a line with the version (0), a line with the entry count, then one line per entry.
 * Source: kafka.server.checkpoints.{CheckpointFile,OffsetCheckpointFile,LeaderEpochCheckpointFile}.
 */
const VERSION = "0";

/** By partition name (`topic-partition`). */
export type PartitionOffsets = ReadonlyMap<string, number>;

export function offsetLine({ topic, partition }: TopicPartition, offset: number): string {
  return `${topic} ${partition} ${offset}`;
}

/** Throws ERR_CHECKPOINT if the text is malformed. Empty text has no entries. */
export function parseOffsets(text: string, path: string): Map<string, number> {
  const offsets = new Map<string, number>();
  for (const [topic = "", partition, offset] of parse(text, 3, path)) {
    offsets.set(partitionName(topic, wholeNumber(partition, path)), wholeNumber(offset, path));
  }
  return offsets;
}

/** Returns the checkpoint with this offset for the partition. Throws like `parseOffsets`. */
export function withOffset(text: string, path: string, at: TopicPartition, offset: number): string {
  return withOffsets(text, path, new Map([[at, offset]]));
}

/** Like `withOffset`, for many partitions. An undefined offset removes the partition's entry. */
export function withOffsets(
  text: string,
  path: string,
  changes: ReadonlyMap<TopicPartition, number | undefined>,
): string {
  const changed = new Set(Array.from(changes.keys(), ({ topic, partition }) => `${topic} ${partition}`));
  const others = parse(text, 3, path).filter(([topic, partition]) => !changed.has(`${topic} ${partition}`));
  const lines = [...changes].flatMap(([at, offset]) => (offset === undefined ? [] : offsetLine(at, offset)));
  return formatCheckpoint([...others.map((fields) => fields.join(" ")), ...lines]);
}

export function formatLeaderEpochs(entries: readonly LeaderEpochStart[]): string {
  return formatCheckpoint(entries.map((entry) => `${entry.epoch} ${entry.startOffset}`));
}

export function parseLeaderEpochs(text: string, path: string): LeaderEpochStart[] {
  return parse(text, 2, path).map(([epoch, offset]) => ({
    epoch: wholeNumber(epoch, path),
    startOffset: wholeNumber(offset, path),
  }));
}

/** Reads the leader epoch checkpoint in a partition's directory. */
export async function readLeaderEpochs(disk: Disk, directory: string): Promise<LeaderEpochs> {
  const path = `${directory}/${LEADER_EPOCH_FILE}`;
  return LeaderEpochs.of(parseLeaderEpochs(await readTextFile(disk, path), path));
}

export function formatCheckpoint(lines: readonly string[]): string {
  return [VERSION, String(lines.length), ...lines, ""].join("\n");
}

function parse(text: string, fields: number, path: string): string[][] {
  if (text.includes("\0")) throw broken(path, "it contains zero bytes, as after a power failure or a disk fault");
  const lines = text.split(/\r?\n/);
  if (lines.at(-1) === "") lines.pop();
  const [version, count, ...entries] = lines;
  if (version === undefined || (version === VERSION && count === undefined)) return [];
  if (version !== VERSION) throw broken(path, `unsupported version ${version}, expected ${VERSION}`);
  if (wholeNumber(count, path) !== entries.length)
    throw broken(path, `expected ${count} entries, found ${entries.length}`);
  return entries.map((line) => {
    const parts = line.split(/\s+/);
    if (parts.length !== fields) throw broken(path, `"${line}" does not have ${fields} fields`);
    return parts;
  });
}

function wholeNumber(text: string | undefined, path: string): number {
  const value = Number(text);
  if (text === undefined || !/^-?\d+$/.test(text) || !Number.isSafeInteger(value))
    throw broken(path, `"${text}" is not an integer`);
  return value;
}

function broken(path: string, why: string): OperationalError {
  // Leader epochs are rebuilt only from the segments that are recovered.
  const action = path.endsWith(LEADER_EPOCH_FILE)
    ? `Remove it, and also ${CLEAN_SHUTDOWN_FILE} and ${RECOVERY_POINT_FILE} in the log directory, ` +
      "so that the broker rebuilds it from the records"
    : "Remove it; the broker writes a new one";
  return new OperationalError("ERR_CHECKPOINT", `Malformed checkpoint file ${path}: ${why}. ${action}`);
}

/** Returns an empty string if the file does not exist. */
export async function readTextFile(disk: Disk, path: string): Promise<string> {
  try {
    return (await readFileEagerly(disk, path)).toString("utf8");
  } catch (error) {
    if (errorCode(error) === "ENOENT") return "";
    throw error;
  }
}
