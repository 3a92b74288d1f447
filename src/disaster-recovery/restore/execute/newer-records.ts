import type { Host } from "../../../host/host.ts";
import { BatchBuilder } from "../../../kafka/records/batch-builder.ts";
import {
  batchCodec,
  batchLastOffset,
  batchMaxTimestamp,
  batchRecordCount,
  batchTimestampType,
} from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { must } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { batchesIn, DECOMPRESSED_BYTES_MAX, readRecordFile } from "../../backup/format/record-files.ts";
import { PartitionWriter } from "../../backup/save/store.ts";
import type { Move, StagedLog } from "../plan/newer-records.ts";
import { requireReadable } from "../select/selected-records.ts";

/**
 * Writes the saved topic's records that are to follow the restored ones into files of their own, with the offsets and in the
 * partitions that they will have.
 */

export interface Staged {
  /** By partition of the restored topic. */
  readonly logs: readonly StagedLog[];
  /** The saved partitions that may have records from before `untilMs` behind their end. */
  readonly unordered: readonly number[];
}

const STAGING = "staging";

/** Undefined if a record's partition is unknown. Throws a DamagedFile. */
export async function stageNewerRecords(
  host: Host,
  saved: { readonly root: string; readonly copy: TopicCopy },
  moves: readonly Move[],
  partitions: number,
): Promise<Staged | undefined> {
  await removeStaged(host, saved.root);
  const logs = Array.from({ length: partitions }, (_, partition): StagedLog => {
    return { directory: `${saved.root}/${STAGING}/${partition}`, next: 0, complete: true, files: [] };
  });
  const writers = logs.map((copy) => {
    const start = { directory: copy.directory, copy, current: undefined, generation: undefined };
    return new PartitionWriter(host, start, () => {});
  });
  const unordered: number[] = [];
  try {
    for (const [partition, move] of moves.entries()) {
      const directory = partitionDirectory(saved.root, saved.copy, partition);
      const { files } = must(saved.copy.partitions[partition], "the saved partition");
      const mover = new Mover(move);
      for (const file of files.filter((_, index) => (files[index + 1]?.offset ?? Infinity) > move.from)) {
        for await (const chunk of readRecordFile(host, directory, file))
          for (const [target, batches] of mover.move(chunk)) await append(must(writers[target], "its writer"), batches);
        if (mover.stop === "unknown-partition") return undefined;
        if (mover.mayOmitOlder) break;
      }
      if (mover.mayOmitOlder) unordered.push(partition);
    }
    return { logs, unordered };
  } finally {
    for (const writer of writers) await writer.close();
  }
}

export function removeStaged({ disk }: Host, saved: string): Promise<void> {
  return disk.removeDirectory(`${saved}/${STAGING}`);
}

function append(writer: PartitionWriter, batches: Buffer[]): Promise<void> {
  const batch = must(batches.at(-1), "the last batch");
  const last = { offset: batchLastOffset(batch, 0), bytes: batch.length };
  const bytes = sumOf(batches, ({ length }) => length);
  const records = sumOf(batches, (one) => batchRecordCount(one, 0));
  return writer.append({ chunks: [Buffer.concat(batches)], bytes, records, last, next: last.offset + 1 });
}

class Mover {
  stop: "too-new" | "unknown-partition" | undefined;
  mayOmitOlder = false;
  readonly #move: Move;
  readonly #reader = new RecordReader();

  constructor(move: Move) {
    this.#move = move;
  }

  /** The new batches, by partition. */
  move(chunk: Buffer): Map<number, Buffer[]> {
    const moved = new Map<number, Buffer[]>();
    for (const batch of batchesIn(chunk)) {
      if (this.stop !== undefined)
        this.mayOmitOlder ||= batchMaxTimestamp(batch, 0) <= (this.#move.untilMs ?? -Infinity);
      if (this.stop !== undefined || batchLastOffset(batch, 0) < this.#move.from) continue;
      for (const [partition, part] of this.#split(batch)) {
        const batches = moved.get(partition) ?? [];
        moved.set(partition, batches);
        batches.push(part);
      }
    }
    return moved;
  }

  *#split(batch: Buffer): Generator<[partition: number, batch: Buffer]> {
    const { from, offsetOf, untilMs, partitionOf } = this.#move;
    const reader = this.#reader;
    const parts = new Map<number, { readonly builder: BatchBuilder; readonly baseOffset: number }>();
    reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
    while (reader.next()) {
      const { offset, timestamp } = reader;
      if (this.stop !== undefined) this.mayOmitOlder ||= timestamp <= (untilMs ?? -Infinity);
      if (this.stop !== undefined || offset < from) continue;
      const partition = partitionOf(reader.key());
      const isTooNew = untilMs !== undefined && (timestamp < 0 || timestamp > untilMs);
      if (isTooNew || partition === undefined) {
        this.stop = isTooNew ? "too-new" : "unknown-partition";
        this.mayOmitOlder = isTooNew && timestamp < 0;
        continue;
      }
      const newOffset = offsetOf(offset, partition);
      const part = parts.get(partition) ?? { builder: new BatchBuilder(batchCodec(batch, 0)), baseOffset: newOffset };
      parts.set(partition, part);
      part.builder.addEncoded(newOffset - part.baseOffset, timestamp, reader.buffer, reader.recordAt, reader.recordEnd);
    }
    requireReadable(reader, batch, 0);
    const timestampType = batchTimestampType(batch, 0);
    for (const [partition, { builder, baseOffset }] of parts)
      yield [partition, builder.finish({ baseOffset, timestampType })];
  }
}
