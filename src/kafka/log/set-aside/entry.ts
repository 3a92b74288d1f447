import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile, writeFileSync } from "../../../host/durable-file.ts";
import { errorCode } from "../../../lib/error.ts";
import { javaAbs, javaHash } from "../../../lib/java/java-hash.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import { readTextFile } from "../files/checkpoint.ts";
import { parseSegmentFile, partitionName } from "../files/names.ts";

/**
 * `@set-aside-N` holds a log directory's records that are no longer served, in `ID/note.json` and `ID/TOPIC-PARTITION/`.
 * Apache Kafka refuses any directory that is not named like a partition's, and loads this one as an empty log that no
 * topic can have. It also refuses the same name in two log directories, so N is a hash of the log directory's path.
 */
const PREFIX = "@set-aside-";
/** In a log directory: the partitions, one on each line, that an operator has moved back since the broker last ran. */
export const RESTORED_FILE = "restored-in-place";
const NOTE_FILE = "note.json";

export const SET_ASIDE_REASONS = {
  unassigned: "the partition belongs to other brokers, and its leader did not confirm that it has these records",
  unknown: "ZooKeeper has no such partition",
  recreated: "the topic was deleted, and its name is in use again",
  truncated: "the leader does not have these committed records",
  uncommitted: "the leader does not have these records, and they were not known to be committed",
  damaged: "the replica was damaged or stale, and was rebuilt from the leader",
  superseded: "these are old copies of segments, and a newer segment covers their offsets",
} as const;
export type SetAsideReason = keyof typeof SET_ASIDE_REASONS;

export interface SetAsideNote {
  readonly topic: string;
  readonly partition: number;
  readonly reason: SetAsideReason;
  readonly startOffset: number;
  /** Exclusive. */
  readonly endOffset: number;
  readonly highWatermark: number;
  /** Milliseconds since the epoch. */
  readonly setAsideMs: number;
}

export interface SetAsideEntry extends SetAsideNote {
  readonly path: string;
  /** Has the segments. */
  readonly directory: string;
  readonly sizeBytes: number;
}

export function isSetAsideDirectory(name: string): boolean {
  return name.startsWith(PREFIX);
}

/** False for a part of a log, such as an end that was truncated. */
export function isWholeLog({ reason }: SetAsideNote): boolean {
  return reason === "unassigned" || reason === "unknown" || reason === "recreated";
}

/** The records left by an ordinary change of leader or by a rebuild expire. The others wait for an operator. */
export function needsOperator({ reason }: Pick<SetAsideNote, "reason">): boolean {
  return reason !== "uncommitted" && reason !== "damaged";
}

/** Undefined unless it is a whole log of a coordinator's topic. */
export function coordinatorStateIn(note: SetAsideNote): "offsets" | "transactions" | undefined {
  if (!isWholeLog(note)) return undefined;
  if (note.topic === GROUP_METADATA_TOPIC) return "offsets";
  return note.topic === TRANSACTION_STATE_TOPIC ? "transactions" : undefined;
}

export function entryPath(logDirectory: string, id: string): string {
  return `${logDirectory}/${PREFIX}${javaAbs(javaHash(logDirectory))}/${id}`;
}

/** Durably creates an entry without records, and returns its path. */
export async function createEntry(disk: Disk, logDirectory: string, id: string, note: SetAsideNote): Promise<string> {
  const path = entryPath(logDirectory, id);
  await disk.makeDirectory(path);
  await replaceTextFile(disk, path, NOTE_FILE, formatNote(note));
  await disk.syncDirectory(path.slice(0, path.lastIndexOf("/")));
  await disk.syncDirectory(logDirectory);
  return path;
}

/** Creates an entry and the directory for its records, which survive a kill but perhaps not a power cut. */
export async function createUnsyncedEntry(disk: Disk, path: string, note: SetAsideNote): Promise<void> {
  await disk.makeDirectory(`${path}/${partitionName(note.topic, note.partition)}`);
  writeFileSync(disk, `${path}/${NOTE_FILE}`, Buffer.from(formatNote(note)));
}

/** Undefined unless `path` has a valid note. */
export async function readEntry(disk: Disk, path: string): Promise<SetAsideEntry | undefined> {
  const note = parseNote(await readTextFile(disk, `${path}/${NOTE_FILE}`));
  if (note === undefined) return undefined;
  const directory = `${path}/${partitionName(note.topic, note.partition)}`;
  let sizeBytes = 0;
  for (const name of await namesIn(disk, directory, "file"))
    if (parseSegmentFile(name)?.kind === "log") sizeBytes += (await disk.stat(`${directory}/${name}`))?.size ?? 0;
  return { ...note, path, directory, sizeBytes };
}

/** The paths that may be entries, oldest first. */
async function entryPaths(disk: Disk, logDirectory: string): Promise<string[]> {
  const paths: string[] = [];
  // A log directory that has been moved has more than one.
  for (const parent of (await namesIn(disk, logDirectory, "directory")).filter(isSetAsideDirectory))
    for (const name of (await namesIn(disk, `${logDirectory}/${parent}`, "directory")).toSorted())
      paths.push(`${logDirectory}/${parent}/${name}`);
  return paths;
}

/** The entries that have records, oldest first. */
export async function listEntries(disk: Disk, logDirectory: string): Promise<SetAsideEntry[]> {
  const entries: SetAsideEntry[] = [];
  for (const path of await entryPaths(disk, logDirectory)) {
    const entry = await readEntry(disk, path);
    if (entry !== undefined && entry.sizeBytes > 0) entries.push(entry);
  }
  return entries;
}

async function namesIn(disk: Disk, directory: string, kind: "file" | "directory"): Promise<string[]> {
  try {
    return (await disk.readDirectory(directory)).filter((entry) => entry.kind === kind).map(({ name }) => name);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw error;
  }
}

function formatNote(note: SetAsideNote): string {
  return `${JSON.stringify({ version: 1, ...note })}\n`;
}

function parseNote(text: string): SetAsideNote | undefined {
  try {
    const { topic, partition, reason, startOffset, endOffset, highWatermark, setAsideMs } = JSON.parse(
      text,
    ) as SetAsideNote;
    const isValid =
      typeof topic === "string" &&
      !topic.includes("/") &&
      Object.hasOwn(SET_ASIDE_REASONS, reason) &&
      [partition, startOffset, endOffset, highWatermark, setAsideMs].every((one) => Number.isSafeInteger(one));
    return isValid ? { topic, partition, reason, startOffset, endOffset, highWatermark, setAsideMs } : undefined;
  } catch {
    return undefined;
  }
}
