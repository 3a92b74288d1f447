import { readInt64, writeInt64 } from "../../../lib/bytes/int64.ts";
import { readLong, writeLong } from "../../../lib/bytes/long.ts";
import { crc32c } from "../../records/crc.ts";
import type { StoredProducer } from "./producer-entry.ts";

const VERSION = 1;
const HEADER_BYTES = 10;
const CRC_AT = 2;
const CHECKED_FROM = 6;
const ENTRY_BYTES = 46;

/**
 * `.snapshot`: int16 version 1 · uint32 CRC-32C of all that follows · int32 count · entries of int64 producer id, int16
 * epoch, int32 last sequence, int64 last offset, int32 offset delta, int64 timestamp, int32 coordinator epoch, int64
 * first offset of the open transaction. Absent values are -1. Source: kafka.log.ProducerStateManager.
 *
 * Apache Kafka writes one entry for each producer. Pipelining leaves several batches unacknowledged, so this writes one
 * for each retained batch, oldest first. Apache Kafka loads them all, and each replaces the one before.
 */
export function encodeSnapshot(producers: ReadonlyMap<number, StoredProducer>): Buffer {
  let count = 0;
  for (const { batches } of producers.values()) count += Math.max(1, batches.length);
  const bytes = Buffer.alloc(HEADER_BYTES + count * ENTRY_BYTES);
  bytes.writeInt16BE(VERSION, 0);
  bytes.writeInt32BE(count, CHECKED_FROM);
  let at = HEADER_BYTES;
  for (const entry of producers.values()) {
    const { batches } = entry;
    for (const batch of batches.length > 0 ? batches : [undefined]) {
      writeInt64(bytes, entry.producerId, at);
      bytes.writeInt16BE(entry.epoch, at + 8);
      bytes.writeInt32BE(batch?.lastSequence ?? -1, at + 10);
      writeInt64(bytes, batch?.lastOffset ?? -1, at + 14);
      bytes.writeInt32BE(batch?.offsetDelta ?? 0, at + 22);
      // Not the batch's own: Apache Kafka expires the entries one by one, and none may outlive the last.
      writeLong(bytes, entry.lastTimestamp, at + 26);
      bytes.writeInt32BE(entry.coordinatorEpoch, at + 34);
      writeInt64(bytes, entry.currentTxnFirstOffset, at + 38);
      at += ENTRY_BYTES;
    }
  }
  bytes.writeUInt32BE(crc32c(bytes, CHECKED_FROM), CRC_AT);
  return bytes;
}

/** Returns undefined if the file is corrupt or has another version. The caller falls back to an older snapshot. */
export function decodeSnapshot(bytes: Buffer): Iterable<StoredProducer> | undefined {
  if (bytes.length < HEADER_BYTES || bytes.readInt16BE(0) !== VERSION) return undefined;
  if (bytes.readUInt32BE(CRC_AT) !== crc32c(bytes, CHECKED_FROM)) return undefined;
  const count = bytes.readInt32BE(CHECKED_FROM);
  if (count < 0 || bytes.length < HEADER_BYTES + count * ENTRY_BYTES) return undefined;
  return {
    *[Symbol.iterator]() {
      for (let index = 0; index < count; index++) yield decodeEntry(bytes, HEADER_BYTES + index * ENTRY_BYTES);
    },
  };
}

function decodeEntry(bytes: Buffer, at: number): StoredProducer {
  const lastOffset = readInt64(bytes, at + 14);
  const timestamp = readLong(bytes, at + 26);
  const newest = {
    lastSequence: bytes.readInt32BE(at + 10),
    lastOffset,
    offsetDelta: bytes.readInt32BE(at + 22),
    timestamp,
  };
  return {
    producerId: readInt64(bytes, at),
    epoch: bytes.readInt16BE(at + 8),
    batches: lastOffset < 0 ? [] : [newest],
    coordinatorEpoch: bytes.readInt32BE(at + 34),
    lastTimestamp: timestamp,
    currentTxnFirstOffset: readInt64(bytes, at + 38),
  };
}
