import type { Clock } from "../../host/clock.ts";
import type { Disk, File } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import { long, juteRecord } from "../../codec/jute.ts";
import { WORK_KINDS } from "../../host/scheduler/work-kinds.ts";
import { OperationalError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import type { Zxid } from "../protocol/ids.ts";
import { fileHeader } from "../protocol/transactions.ts";
import { pathRecord } from "../protocol/records.ts";
import type { DataTree } from "../tree/tree.ts";
import { Adler32 } from "./adler32.ts";
import { fileName, listSnapshots, type NumberedFile } from "./file-names.ts";
import { TreeReader, TreeWriter } from "./snapshot-format.ts";

/** Snapshot files: a header, the tree, its checksum and an end marker. Source: FileSnap. */

const SNAPSHOT_MAGIC = 0x5a4b534e;
const SNAPSHOT_VERSION = 2;
const SNAPSHOT_DBID = -1;
const HEADER_BYTES = 16;

const seal = juteRecord("Seal", { checksum: long(), ...pathRecord.fields });
/** The last five bytes of every complete snapshot. */
const END = pathRecord.encode({ path: "/" });
const COMPLETE_BYTES_MIN = 10;

const CHUNK_BYTES = 256 * 1024;
/** Bytes serialized between two clock checks. */
const STEP_BYTES = 16 * 1024;
/** Only this many of the newest snapshots are tried. */
const CANDIDATES_MAX = 100;

export interface LoadedSnapshot {
  readonly tree: DataTree;
  readonly zxid: Zxid;
  /** Newer snapshots that are compressed, or look complete but could not be read. */
  readonly corrupt: readonly Zxid[];
}

/**
 * Loads the newest readable snapshot. Returns undefined if none looks complete, and rejects with ZK_SNAPSHOT if some
 * look complete but none is readable.
 */
export async function loadNewestSnapshot(
  host: Host,
  directory: string,
  options: { readonly fieldBytesMax: number; newTree(): DataTree },
): Promise<LoadedSnapshot | undefined> {
  const candidates: NumberedFile[] = [];
  const { plain, compressed } = await listSnapshots(host.disk, directory);
  for (const file of plain.toReversed()) {
    if (candidates.length === CANDIDATES_MAX) break;
    if (await isComplete(host.disk, `${directory}/${file.name}`)) candidates.push(file);
    else
      host.log.warn("Skipping incomplete snapshot", {
        path: `${directory}/${file.name}`,
      });
  }
  for (const [index, { name, zxid }] of candidates.entries()) {
    const path = `${directory}/${name}`;
    const tree = options.newTree();
    const problem = await load(host, path, tree, zxid, options.fieldBytesMax);
    const newer = [...candidates.slice(0, index), ...compressed.filter((file) => file.zxid > zxid)];
    if (problem === undefined) return { tree, zxid, corrupt: newer.map((file) => file.zxid) };
    host.log.error("Snapshot is corrupt; trying an older one", { path, problem });
  }
  if (candidates.length === 0 && compressed.length === 0) return undefined;
  throw new OperationalError(
    "ZK_SNAPSHOT",
    `no readable snapshot in ${directory}: ${compressed.length > 0 ? "decompress the newest" : "restore the snapshots"}, ` +
      "or empty this member's data directories so that it resyncs from the ensemble. If no other member has the data, run odradek recover",
  );
}

/**
 * Writes a fuzzy snapshot of `tree`, and resolves to its zxid once it is durable under its final name. If `wanted`
 * turns false before the whole tree is written, removes the file and resolves to undefined.
 */
export async function writeSnapshot(
  host: Host,
  directory: string,
  tree: DataTree,
  wanted: () => boolean,
): Promise<Zxid | undefined> {
  const { disk } = host;
  const writer = new TreeWriter(tree);
  const path = `${directory}/${fileName("snapshot", writer.zxid)}`;
  const temporary = `${path}.tmp`;
  let aborted = false;
  try {
    const file = await disk.open(temporary, "truncate");
    try {
      if (await writeAll(host, file, writer, wanted)) await file.sync();
      else aborted = true;
    } finally {
      await file.close();
    }
  } finally {
    writer.close();
  }
  if (aborted) {
    await disk.remove(temporary);
    return undefined;
  }
  await disk.rename(temporary, path);
  await disk.syncDirectory(directory);
  return writer.zxid;
}

/** Removes temporary snapshot files left by a crash. */
export async function removeUnfinishedSnapshots(disk: Disk, directory: string): Promise<void> {
  for (const { name } of await disk.readDirectory(directory))
    if (/^snapshot\.[0-9a-f]+\.tmp$/.test(name)) await disk.remove(`${directory}/${name}`);
}

/** Returns false if the snapshot was aborted. */
async function writeAll(host: Host, file: File, writer: TreeWriter, wanted: () => boolean): Promise<boolean> {
  const checksum = new Adler32();
  let position = 0;
  const write = async (chunks: readonly Buffer[]): Promise<void> => {
    await file.write(chunks, position);
    for (const chunk of chunks) position += chunk.length;
  };
  const header = fileHeader.encode({ magic: SNAPSHOT_MAGIC, version: SNAPSHOT_VERSION, dbid: SNAPSHOT_DBID });
  checksum.update(header);
  await write([header]);
  while (wanted()) {
    const slice = nextSlice(host.clock, writer);
    if (slice === undefined) {
      await write([seal.encode({ checksum: checksum.value, path: "/" })]);
      return true;
    }
    for (const chunk of slice) checksum.update(chunk);
    await write(slice);
  }
  return false;
}

/** Serializes for one time slice, or about one chunk if that comes first. Returns undefined at the end. */
export function nextSlice(clock: Clock, writer: TreeWriter): Buffer[] | undefined {
  const slice: Buffer[] = [];
  const until = clock.monotonicMs() + WORK_KINDS.snapshot.msEach;
  let bytes = 0;
  do {
    const chunks = writer.next(STEP_BYTES);
    if (chunks === undefined) return slice.length === 0 ? undefined : slice;
    for (const chunk of chunks) bytes += chunk.length;
    pushAll(slice, chunks);
  } while (bytes < CHUNK_BYTES && clock.monotonicMs() < until);
  return slice;
}

async function isComplete(disk: Disk, path: string): Promise<boolean> {
  const file = await disk.open(path, "read");
  try {
    const size = file.sizeSync();
    if (size < COMPLETE_BYTES_MIN) return false;
    const last = Buffer.alloc(END.length);
    const read = await file.read(last, size - END.length);
    return read === END.length && last.equals(END);
  } finally {
    await file.close();
  }
}

/** Returns what is wrong with the file, if anything is. */
async function load(
  host: Host,
  path: string,
  tree: DataTree,
  zxid: Zxid,
  fieldBytesMax: number,
): Promise<string | undefined> {
  const file = await host.disk.open(path, "read");
  try {
    const head = Buffer.alloc(HEADER_BYTES);
    await file.read(head, 0);
    if (fileHeader.decode(head)?.magic !== SNAPSHOT_MAGIC) return "invalid snapshot header";
    const checksum = new Adler32().update(head);
    const reader = new TreeReader(tree, fieldBytesMax);
    let position = HEADER_BYTES;
    while (!reader.done) {
      const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
      const read = await file.read(chunk, position);
      if (read === 0) return "unexpected end of file";
      position += read;
      checksum.update(reader.push(chunk.subarray(0, read)));
      if (reader.problem !== undefined) return reader.problem;
    }
    const rest = reader.rest();
    const tail = Buffer.alloc(seal.encode({ checksum: 0, path: "/" }).length);
    const copied = rest.copy(tail);
    await file.read(tail.subarray(copied), position);
    if (seal.decode(tail)?.checksum !== checksum.value) return "checksum mismatch";
    if (reader.unknownAcls > 0)
      host.log.warn("Snapshot refers to unlisted ACLs; relying on log replay to restore them", {
        path,
        znodes: reader.unknownAcls,
      });
    reader.finish(zxid);
    return undefined;
  } finally {
    await file.close();
  }
}
