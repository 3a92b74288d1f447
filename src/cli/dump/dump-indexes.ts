import { resolve } from "node:path";
import type { Disk } from "../../host/disk.ts";
import { OffsetIndex } from "../../kafka/log/indexes/offset-index.ts";
import { TxnIndex } from "../../kafka/log/indexes/txn-index.ts";
import { decodeSnapshot } from "../../kafka/log/producers/producer-snapshot.ts";
import { addToSequence, batchLastOffset, NO_TIMESTAMP } from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import { OperationalError } from "../../lib/error.ts";
import { maxLong, readLong, type Long } from "../../lib/bytes/long.ts";
import { Findings, type DumpOutput } from "./dump-output.ts";
import { baseOffsetOf, DECOMPRESSED_BYTES_MAX, SegmentFile } from "./segment-file.ts";

/** The files beside a segment. Index entries are read as they are, without the repairs that a broker makes. */

/** `verify` compares the entries with the log without printing them. `sanity` makes a broker's start-up check. */
export type IndexDump = "print" | "verify" | "sanity";

const OFFSET_ENTRY_BYTES = 8;
const TIME_ENTRY_BYTES = 12;

export async function dumpOffsetIndex(
  disk: Disk,
  path: string,
  mode: IndexDump,
  output: DumpOutput,
): Promise<Findings[]> {
  const baseOffset = baseOffsetOf(path);
  const bytes = await disk.readFile(path);
  if (mode === "sanity") return passSanityCheck(path, sanityProblem(bytes, OFFSET_ENTRY_BYTES, 0), output);
  const mismatches = new Findings(`Mismatches in :${resolve(path)}`);
  const log = new SegmentFile(disk, sibling(path, "log"));
  try {
    for (const at of usedEntries(bytes, OFFSET_ENTRY_BYTES, 0)) {
      const offset = baseOffset + bytes.readInt32BE(at);
      const position = bytes.readInt32BE(at + 4);
      const batch = log.batchAt(position);
      const found = typeof batch === "string" ? -1 : batchLastOffset(batch, 0);
      if (found !== offset && !isBlank(bytes, at, OFFSET_ENTRY_BYTES))
        mismatches.add(`  Index offset: ${offset}, log offset: ${found}`);
      if (mode === "print") output.ascii(`offset: ${offset} position: ${position}\n`);
      if (output.full) await output.flush();
    }
    return [mismatches];
  } finally {
    log.close();
  }
}

export async function dumpTimeIndex(
  disk: Disk,
  path: string,
  mode: IndexDump,
  output: DumpOutput,
): Promise<Findings[]> {
  const baseOffset = baseOffsetOf(path);
  const bytes = await disk.readFile(path);
  if (mode === "sanity")
    return passSanityCheck(path, sanityProblem(bytes, TIME_ENTRY_BYTES, 8) ?? timeOrderProblem(bytes), output);
  const mismatches = new Findings(`Found timestamp mismatch in :${resolve(path)}`);
  const outOfOrder = new Findings(`Found out of order timestamp in :${resolve(path)}`);
  const notFound = new Findings("The following indexed offsets are not found in the log.");
  const offsets = new OffsetIndex(baseOffset, 0, await disk.readFile(sibling(path, "index")));
  const log = new SegmentFile(disk, sibling(path, "log"));
  try {
    let previous: Long = NO_TIMESTAMP;
    for (const at of usedEntries(bytes, TIME_ENTRY_BYTES, 8)) {
      const timestamp = readLong(bytes, at);
      const offset = baseOffset + bytes.readInt32BE(at + 8);
      if (mode === "print") output.ascii(`timestamp: ${timestamp} offset: ${offset}\n`);
      if (output.full) await output.flush();
      if (isBlank(bytes, at, TIME_ENTRY_BYTES)) continue;
      const batch = batchWith(log, await offsets.positionFor(offset), offset);
      const found = batch === undefined ? -1 : batchLastOffset(batch, 0);
      if (batch === undefined || found !== offset) {
        notFound.add(`Indexed offset: ${offset}, found log offset: ${found}`);
      } else {
        const largest = largestTimestamp(batch);
        if (largest !== timestamp) mismatches.add(`  Index timestamp: ${timestamp}, log timestamp: ${largest}`);
        if (previous >= timestamp)
          outOfOrder.add(`  Index timestamp: ${timestamp}, Previously indexed timestamp: ${previous}`);
      }
      previous = timestamp;
    }
    return [mismatches, outOfOrder, notFound];
  } finally {
    log.close();
  }
}

export async function dumpTxnIndex(disk: Disk, path: string, output: DumpOutput): Promise<Findings[]> {
  const index = new TxnIndex(await disk.readFile(path));
  for (let slot = 0; slot < index.table.count; slot++) {
    const { producerId, firstOffset, lastOffset, lastStableOffset } = index.table.entry(slot);
    output.ascii(
      `version: 0 producerId: ${producerId} firstOffset: ${firstOffset} lastOffset: ${lastOffset} ` +
        `lastStableOffset: ${lastStableOffset}\n`,
    );
    if (output.full) await output.flush();
  }
  const problem = index.problem(0);
  if (problem !== undefined) throw corrupt(problem);
  return [];
}

export async function dumpSnapshot(disk: Disk, path: string, output: DumpOutput): Promise<Findings[]> {
  const entries = decodeSnapshot(await disk.readFile(path));
  if (entries === undefined) await output.warn(`Snapshot ${path} is corrupt: its version, size or CRC is wrong`);
  for (const { producerId, epoch, coordinatorEpoch, currentTxnFirstOffset: first, batches } of entries ?? []) {
    output.ascii(
      `producerId: ${producerId} producerEpoch: ${epoch} coordinatorEpoch: ${coordinatorEpoch} ` +
        `currentTxnFirstOffset: ${first < 0 ? "None" : `Some(${first})`} `,
    );
    for (const { lastSequence, lastOffset, offsetDelta, timestamp } of batches)
      output.ascii(
        `firstSequence: ${addToSequence(lastSequence, -offsetDelta)} lastSequence: ${lastSequence} ` +
          `lastOffset: ${lastOffset} offsetDelta: ${offsetDelta} timestamp: ${timestamp}`,
      );
    output.ascii("\n");
    if (output.full) await output.flush();
  }
  return [];
}

function sibling(path: string, extension: string): string {
  return path.replace(/\.[^/]*$/, `.${extension}`);
}

/** The entries' positions. After the first entry, a relative offset of 0 is the padding of an untrimmed file. */
function* usedEntries(bytes: Buffer, entryBytes: number, offsetAt: number): Generator<number> {
  for (let at = 0; at + entryBytes <= bytes.length; at += entryBytes) {
    if (at > 0 && bytes.readInt32BE(at + offsetAt) === 0) return;
    yield at;
  }
}

/** Apache's tool prints the first entry of an untrimmed, empty index. It is no inconsistency. */
function isBlank(bytes: Buffer, at: number, entryBytes: number): boolean {
  return at === 0 && bytes.subarray(0, entryBytes).every((byte) => byte === 0);
}

function sanityProblem(bytes: Buffer, entryBytes: number, offsetAt: number): string | undefined {
  if (bytes.length % entryBytes !== 0) return `its size of ${bytes.length} bytes is not a multiple of ${entryBytes}`;
  if (bytes.length > 0 && bytes.readInt32BE(bytes.length - entryBytes + offsetAt) < 0)
    return "its last offset is below the base offset";
  return undefined;
}

function timeOrderProblem(bytes: Buffer): string | undefined {
  return bytes.length > 0 && readLong(bytes, bytes.length - TIME_ENTRY_BYTES) < readLong(bytes, 0)
    ? "its last timestamp is below its first"
    : undefined;
}

function passSanityCheck(path: string, problem: string | undefined, output: DumpOutput): Findings[] {
  if (problem !== undefined) throw corrupt(problem);
  output.write(`${path} passed sanity check.\n`);
  return [];
}

function corrupt(problem: string): OperationalError {
  return new OperationalError("ERR_CORRUPT_INDEX", `the index is corrupt: ${problem}`);
}

/** The first batch from `position` on that ends at or after `offset`. */
function batchWith(log: SegmentFile, position: number, offset: number): Buffer | undefined {
  for (let at = position, batch = log.batchAt(at); typeof batch !== "string"; batch = log.batchAt(at)) {
    if (batchLastOffset(batch, 0) >= offset) return batch;
    at += batch.length;
  }
  return undefined;
}

function largestTimestamp(batch: Buffer): Long {
  const reader = new RecordReader();
  reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
  let largest: Long = NO_TIMESTAMP;
  while (reader.next()) largest = maxLong(largest, reader.timestamp);
  return largest;
}
