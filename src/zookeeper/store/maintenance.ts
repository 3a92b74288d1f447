import type { Disk, File } from "../../host/disk.ts";
import { replaceFile } from "../../host/durable-file.ts";
import type { Host } from "../../host/host.ts";
import { OperationalError } from "../../lib/error.ts";
import { toHex, type Zxid } from "../protocol/ids.ts";
import { adler32 } from "./adler32.ts";
import { fileName, filesFrom, listFiles, type NumberedFile } from "./file-names.ts";
import {
  BATCH_BYTES_MAX,
  CLOSING_BYTE,
  ENTRY_FRAMING_BYTES,
  ENTRY_HEAD_BYTES,
  LOG_HEADER_BYTES,
  LogFileReader,
  logHeader,
} from "./log-format.ts";

/** What is done to whole files: mending, cutting, throwing away. */

export interface Directories {
  readonly snapshots: string;
  readonly logs: string;
}

export interface DamagedLog {
  /** Where the last good entry ends; 0 where not even the header is good. */
  readonly validBytes: number;
  /** Whether no later log file exists. */
  readonly last: boolean;
  readonly what: string;
  readonly entryBytesMax: number;
}

/**
 * What a power loss left of the last batch, which nobody was told of, may go. Anything else is damage to what others
 * rely on: ZK_LOG.
 */
export async function refuseDamage(host: Host, path: string, damage: DamagedLog): Promise<void> {
  const file = await host.disk.open(path, "read");
  try {
    const payloadBytes = await soundEntryAt(file, damage.validBytes);
    if (payloadBytes !== undefined) {
      throw new OperationalError(
        "ZK_LOG",
        `${path} holds a transaction of ${payloadBytes} bytes at byte ${damage.validBytes}, which is whole and which this member can't take: ${damage.what}. It may be larger than jute.maxbuffer allows (Apache's server has it as -Djute.maxbuffer), or of a later ZooKeeper`,
      );
    }
    const torn =
      damage.last && (await endOfContent(file)) - damage.validBytes <= BATCH_BYTES_MAX + damage.entryBytesMax;
    if (!torn) {
      throw new OperationalError(
        "ZK_LOG",
        `${path} is damaged behind byte ${damage.validBytes}: ${damage.what}. Restore it, or empty this member's directories so that it takes its data from the others`,
      );
    }
  } finally {
    await file.close();
  }
  host.log.warn("cut off a torn write at the end of the transaction log", {
    path,
    validBytes: damage.validBytes,
    what: damage.what,
  });
}

/**
 * Makes the last log durable as it was read, and no longer. Its last batch may not be on the disk, and no sync of this
 * file may bring it there: after one that failed, in an earlier process, the page cache goes on showing what was lost.
 * So it is written anew, into a file of its own where more is before it. A log without any entry goes.
 */
export async function renewEnd(
  disk: Disk,
  directory: string,
  name: string,
  { tail, position }: Pick<LogFileReader, "tail" | "position">,
): Promise<void> {
  if (tail === undefined) {
    await disk.remove(`${directory}/${name}`);
    await disk.syncDirectory(directory);
    return;
  }
  const file = await disk.open(`${directory}/${name}`, "write");
  try {
    const entries = Buffer.allocUnsafeSlow(position - tail.position);
    await file.read(entries, tail.position);
    const renewed = fileName("log", tail.zxid);
    await replaceFile(disk, directory, renewed, [logHeader(), entries]);
    if (renewed === name) return;
    await file.truncate(tail.position);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** What a crash in `renewEnd` has left behind `position`, where the next file begins: Apache's server would read it twice. */
export async function cutOverlap(disk: Disk, path: string, position: number): Promise<void> {
  const file = await disk.open(path, "write");
  try {
    const head = Buffer.alloc(LOG_HEADER_BYTES);
    await file.read(head, position);
    if (head.every((byte) => byte === 0)) return;
    await file.truncate(position);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** The length of an entry's payload where the whole entry is there as it was written, whatever it says. */
async function soundEntryAt(file: File, position: number): Promise<number | undefined> {
  const head = Buffer.alloc(ENTRY_HEAD_BYTES);
  await file.read(head, position);
  const length = head.readInt32BE(8);
  if (position < LOG_HEADER_BYTES || length <= 0 || position + ENTRY_FRAMING_BYTES + length > file.sizeSync())
    return undefined;
  const payload = Buffer.allocUnsafeSlow(length + 1);
  await file.read(payload, position + ENTRY_HEAD_BYTES);
  const isWhole =
    payload[length] === CLOSING_BYTE &&
    head.readUInt32BE(0) === 0 &&
    head.readUInt32BE(4) === adler32(payload.subarray(0, length));
  return isWhole ? length : undefined;
}

/** Behind the last byte that is not zero. */
async function endOfContent(file: File): Promise<number> {
  const chunk = Buffer.allocUnsafeSlow(SCAN_BYTES);
  for (let end = file.sizeSync(); end > 0;) {
    const start = Math.max(0, end - SCAN_BYTES);
    const read = await file.read(chunk.subarray(0, end - start), start);
    for (let at = read - 1; at >= 0; at--) if (chunk[at] !== 0) return start + at + 1;
    end = start;
  }
  return 0;
}

const SCAN_BYTES = 1024 * 1024;

/**
 * Removes every transaction after `zxid` from the logs, and the snapshots that hold any: a member that has taken
 * a snapshot at its start, before a leader told it to go back, must not find it again. ZK_TRUNCATE where `zxid`
 * itself is not there to end with. Source: FileTxnLog.truncate.
 */
export async function truncateLogs(
  disk: Disk,
  directories: Directories,
  zxid: Zxid,
  payloadBytesMax: number,
): Promise<void> {
  const { snapshots, logs } = directories;
  const taken = await listFiles(disk, snapshots, "snapshot");
  const cut = await findCut(disk, logs, await listFiles(disk, logs, "log"), zxid, payloadBytesMax);
  if (!taken.some((file) => file.zxid <= zxid)) throw cannotTruncate(zxid, `every snapshot in ${snapshots} is newer`);
  if (cut?.last !== zxid && !taken.some((file) => file.zxid === zxid))
    throw cannotTruncate(zxid, `${logs} does not hold it`);
  await dropAfter(disk, directories, zxid, payloadBytesMax);
}

/**
 * What is after `zxid` goes, from the newest on, logs before the snapshots that stand in for them: a crash on the way
 * leaves more than is wanted, but no gap.
 */
export async function dropAfter(
  disk: Disk,
  { snapshots, logs }: Directories,
  zxid: Zxid,
  payloadBytesMax: number,
): Promise<void> {
  const files = await listFiles(disk, logs, "log");
  await removeAll(disk, logs, files.filter((file) => file.zxid > zxid).toReversed());
  const cut = await findCut(disk, logs, files, zxid, payloadBytesMax);
  if (cut !== undefined) {
    const file = await disk.open(cut.path, "write");
    try {
      await file.truncate(cut.end);
      await file.sync();
    } finally {
      await file.close();
    }
  }
  const taken = await listFiles(disk, snapshots, "snapshot");
  await removeAll(disk, snapshots, taken.filter((file) => file.zxid > zxid).toReversed());
}

interface Cut {
  readonly path: string;
  /** The last transaction that stays. */
  readonly last: Zxid | undefined;
  /** Where it ends. */
  readonly end: number;
}

/** In the file that `zxid` is or would be in. */
async function findCut(
  disk: Disk,
  logs: string,
  files: readonly NumberedFile[],
  zxid: Zxid,
  payloadBytesMax: number,
): Promise<Cut | undefined> {
  const holding = files.findLast((file) => file.zxid <= zxid);
  return (
    holding && {
      path: `${logs}/${holding.name}`,
      ...(await lastUpTo(disk, `${logs}/${holding.name}`, zxid, payloadBytesMax)),
    }
  );
}

/** The last transaction of a file that is not after `zxid`, and where it ends. */
async function lastUpTo(
  disk: Disk,
  path: string,
  zxid: Zxid,
  payloadBytesMax: number,
): Promise<{ last: Zxid | undefined; end: number }> {
  const reader = await LogFileReader.open(disk, path, { payloadBytesMax, until: zxid });
  try {
    let last: Zxid | undefined;
    for (let batch = await reader.next(); batch !== undefined; batch = await reader.next())
      last = batch.at(-1)?.header.zxid;
    return { last, end: reader.position };
  } finally {
    await reader.close();
  }
}

function cannotTruncate(zxid: Zxid, why: string): OperationalError {
  return new OperationalError(
    "ZK_TRUNCATE",
    `cannot go back to transaction 0x${toHex(zxid)}: ${why}. Empty this member's directories so that it takes its data from the others`,
  );
}

/** Keeps the newest `retain` snapshots, the logs since the oldest of them, and the one log before. Source: PurgeTxnLog. */
export async function purgeFiles(disk: Disk, { snapshots, logs }: Directories, retain: number): Promise<string[]> {
  const taken = await listFiles(disk, snapshots, "snapshot");
  const oldest = taken.at(-retain) ?? taken[0];
  if (oldest === undefined) return [];
  const files = await listFiles(disk, logs, "log");
  const needed = new Set(filesFrom(files, (oldest.zxid + 1) as Zxid));
  const oldSnapshots = taken.filter((file) => file.zxid < oldest.zxid);
  const oldLogs = files.filter((file) => !needed.has(file));
  await removeAll(disk, snapshots, oldSnapshots);
  await removeAll(disk, logs, oldLogs);
  return [...oldSnapshots, ...oldLogs].map((file) => file.name);
}

/** Durably, one after the other. */
async function removeAll(disk: Disk, directory: string, files: readonly NumberedFile[]): Promise<void> {
  for (const { name } of files) {
    await disk.remove(`${directory}/${name}`);
    await disk.syncDirectory(directory);
  }
}
