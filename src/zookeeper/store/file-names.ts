import type { DirectoryEntry, Disk } from "../../host/disk.ts";
import { errorCode } from "../../lib/error.ts";
import { toHex, zxid, type Zxid } from "../protocol/ids.ts";

/**
 * A log is named after its first zxid, and a snapshot after the last zxid before it began. Source: persistence/Util.
 */
export type FileKind = "log" | "snapshot";

export interface NumberedFile {
  readonly name: string;
  readonly zxid: Zxid;
}

export const VERSION_DIRECTORY = "version-2";

/** Names a directory beside VERSION_DIRECTORY that holds another history. Members ignore it. */
export function copyName(why: "before" | "after" | "discarded" | "recovered", wallMs: number): string {
  return `${VERSION_DIRECTORY}.${why}-${new Date(wallMs).toISOString().replaceAll(/\W/g, "")}`;
}

export function fileName(kind: FileKind, id: Zxid): string {
  return `${kind}.${toHex(id)}`;
}

/** Lists files by ascending zxid. Ignores other names, such as compressed snapshots and temporary files. */
export async function listFiles(disk: Disk, directory: string, kind: FileKind): Promise<NumberedFile[]> {
  return numbered(await entriesOf(disk, directory), kind, NAME);
}

/** ZooKeeper 3.6 and later compress them if snapshot.compression.method is set. Source: SnapStream. */
export async function listSnapshots(
  disk: Disk,
  directory: string,
): Promise<Record<"plain" | "compressed", NumberedFile[]>> {
  const entries = await entriesOf(disk, directory);
  return { plain: numbered(entries, "snapshot", NAME), compressed: numbered(entries, "snapshot", COMPRESSED_NAME) };
}

function numbered(entries: readonly DirectoryEntry[], kind: FileKind, pattern: RegExp): NumberedFile[] {
  const files: NumberedFile[] = [];
  for (const { name } of entries) {
    const match = pattern.exec(name);
    if (match?.[1] === kind && match[2] !== undefined) files.push({ name, zxid: zxid(Number.parseInt(match[2], 16)) });
  }
  return files.toSorted((a, b) => a.zxid - b.zxid);
}

/** Whether any name in the directory starts with this kind's prefix. */
export async function containsAny(disk: Disk, directory: string, kind: FileKind): Promise<boolean> {
  return (await entriesOf(disk, directory)).some(({ name }) => name.startsWith(`${kind}.`));
}

async function entriesOf(disk: Disk, directory: string): Promise<DirectoryEntry[]> {
  try {
    return await disk.readDirectory(directory);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw error;
  }
}

/** At most 13 hex digits (52 bits), so that the zxid is a safe integer. Longer names are ignored. */
const NAME = /^(log|snapshot)\.([0-9a-fA-F]{1,13})$/;
const COMPRESSED_NAME = /^(snapshot)\.([0-9a-fA-F]{1,13})\.(?:gz|snappy)$/;

/** The files that may contain `from` or later transactions, starting with the last one that begins before `from`. */
export function filesFrom(files: readonly NumberedFile[], from: Zxid): readonly NumberedFile[] {
  const below = files.findLastIndex((file) => file.zxid < from);
  return files.slice(Math.max(below, 0));
}
