import { basename, resolve } from "node:path";
import type { Disk } from "../../host/disk.ts";
import {
  addToSequence,
  batchBaseOffset,
  batchBaseSequence,
  batchCodec,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLastSequence,
  batchLeaderEpoch,
  batchMagic,
  batchMaxTimestamp,
  batchProducerEpoch,
  batchProducerId,
  batchRecordCount,
  batchTimestampType,
  Codec,
  isBatchChecksumValid,
  NO_SEQUENCE,
} from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import type { DumpDecoder } from "./decoders.ts";
import { Findings, type DumpOutput } from "./dump-output.ts";
import { baseOffsetOf, DECOMPRESSED_BYTES_MAX, SegmentFile } from "./segment-file.ts";

export interface SegmentDump {
  /** Whether to print a line for each record. */
  readonly deep: boolean;
  /** Undefined omits keys and values. */
  readonly decoder: DumpDecoder | undefined;
}

const CODEC_NAMES = new Map<number, string>(Object.entries(Codec).map(([name, id]) => [id, name.toUpperCase()]));
const CONTROL_TYPES = ["ABORT", "COMMIT", "QUORUM_REASSIGNMENT", "LEADER_CHANGE"];
const LEGACY_CRC_AT = 12;
const CRC_AT = 17;

/** Prints a `.log` file. A record that can't be read is reported, and the dump goes on with what follows it. */
export async function dumpSegment(
  disk: Disk,
  path: string,
  { deep, decoder }: SegmentDump,
  output: DumpOutput,
): Promise<Findings[]> {
  output.ascii(`Starting offset: ${baseOffsetOf(path)}\n`);
  const gaps = new Findings(`Non-consecutive offsets in ${resolve(path)}`);
  const reader = new RecordReader();
  const file = new SegmentFile(disk, path);
  try {
    let lastOffset: number | undefined;
    let position = 0;
    let batch = file.batchAt(position);
    for (; typeof batch !== "string"; position += batch.length, batch = file.batchAt(position)) {
      output.ascii(batchLine(batch, position));
      if (output.full) await output.flush();
      if (!deep) continue;
      reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
      while (reader.next()) {
        const { offset } = reader;
        if (lastOffset !== undefined && offset !== lastOffset + 1) gaps.add(`  ${lastOffset} is followed by ${offset}`);
        lastOffset = offset;
        const problem = printRecord(batch, reader, decoder, output);
        if (problem !== undefined) await output.fail(`${path}, offset ${offset}: ${problem}`);
        if (output.full) await output.flush();
      }
      if (reader.problem !== undefined) await output.fail(`${path}, position ${position}: ${reader.problem.message}`);
    }
    const left = file.size - position;
    if (batch === "invalid")
      await output.fail(`${path}, position ${position}: invalid batch length or format; ${left} bytes are unreadable`);
    else if (left > 0) output.write(`Found ${left} invalid bytes at the end of ${basename(path)}\n`);
    return [gaps];
  } finally {
    file.close();
  }
}

function batchLine(batch: Buffer, position: number): string {
  const magic = batchMagic(batch, 0);
  const head =
    magic < 2
      ? `offset: ${batchLastOffset(batch, 0)}`
      : `baseOffset: ${batchBaseOffset(batch, 0)} lastOffset: ${batchLastOffset(batch, 0)} ` +
        `count: ${batchRecordCount(batch, 0)} baseSequence: ${batchBaseSequence(batch, 0)} ` +
        `lastSequence: ${batchLastSequence(batch, 0)} producerId: ${batchProducerId(batch, 0)} ` +
        `producerEpoch: ${batchProducerEpoch(batch, 0)} partitionLeaderEpoch: ${batchLeaderEpoch(batch, 0)} ` +
        `isTransactional: ${batchIsTransactional(batch, 0)} isControl: ${batchIsControl(batch, 0)}`;
  const codec = batchCodec(batch, 0);
  return (
    `${head} position: ${position} ${timestampType(batch)}: ${batchMaxTimestamp(batch, 0)} size: ${batch.length} ` +
    `magic: ${magic} compresscodec: ${CODEC_NAMES.get(codec) ?? codec} ${checksumText(batch, 0, batch.length)}\n`
  );
}

function timestampType(batch: Buffer): string {
  return batchMagic(batch, 0) === 0 ? "NoTimestampType" : batchTimestampType(batch, 0);
}

function checksumText(bytes: Buffer, at: number, size: number): string {
  const crc = bytes.readUInt32BE(at + (batchMagic(bytes, at) < 2 ? LEGACY_CRC_AT : CRC_AT));
  return `crc: ${crc} isvalid: ${isBatchChecksumValid(bytes, at, size)}`;
}

/** Prints the reader's current record. Returns why its content could not be decoded, if so. */
function printRecord(
  batch: Buffer,
  reader: RecordReader,
  decoder: DumpDecoder | undefined,
  output: DumpOutput,
): string | undefined {
  const { offset, timestamp } = reader;
  const [key, value] = [reader.key(), reader.value()];
  output.ascii(
    `| offset: ${offset} ${timestampType(batch)}: ${timestamp} ` +
      `keysize: ${key?.length ?? -1} valuesize: ${value?.length ?? -1} `,
  );
  if (batchMagic(batch, 0) < 2) {
    output.ascii(checksumText(reader.buffer, reader.recordAt, reader.recordEnd - reader.recordAt));
  } else {
    const base = batchBaseSequence(batch, 0);
    const sequence = base < 0 ? NO_SEQUENCE : addToSequence(base, offset - batchBaseOffset(batch, 0));
    const headerKeys = reader.headers().map((header) => header.key);
    output.write(`sequence: ${sequence} headerKeys: [${headerKeys.join(",")}]`);
  }
  try {
    if (batchIsControl(batch, 0)) output.ascii(controlText(key, value));
    else if (decoder !== undefined) {
      const decoded = decoder(key, value);
      for (const name of ["key", "payload"] as const) {
        const field = decoded[name];
        if (field === null) continue;
        output.ascii(` ${name}: `);
        output.write(field);
      }
    }
    return undefined;
  } catch (error) {
    if (errorCode(error) !== "ERR_FORMAT") throw error;
    return toError(error).message;
  } finally {
    output.ascii("\n");
  }
}

/** The key is an int16 version and an int16 type. A marker's value is an int16 version and the coordinator's epoch. */
function controlText(key: Buffer | null, value: Buffer | null): string {
  if (key === null || key.length < 4) throw new OperationalError("ERR_FORMAT", "a control record's key is too short");
  const id = key.readInt16BE(2);
  const type = CONTROL_TYPES[id] ?? "UNKNOWN";
  if (type !== "ABORT" && type !== "COMMIT") return ` controlType: ${type}(${id})`;
  if (value === null || value.length < 6) throw new OperationalError("ERR_FORMAT", "a marker's value is too short");
  return ` endTxnMarker: ${type} coordinatorEpoch: ${value.readInt32BE(2)}`;
}
