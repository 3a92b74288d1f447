import { DamagedFile, partitionDirectory, type TopicCopy } from "../backup/format/manifest.ts";
import { batchesIn } from "../backup/format/record-files.ts";
import type { Host } from "../host/host.ts";
import { readFetched, type ConsumedRecord } from "../kafka/client/fetch/fetched-batches.ts";
import { positionAtEnd, readOn, seek, START } from "./apply/stored-log.ts";
import { readUnfollowed, type Cut } from "./journal.ts";
import { markOf } from "./plan/topics.ts";

/** Finds the records in a backup that never reached the standby, which took over at `cut`. */

/** The records are valid until the next ones are requested. Throws a DamagedFile. */
export async function* recordsBeyond(
  host: Host,
  root: string,
  copy: TopicCopy,
  cut: Cut,
): AsyncGenerator<readonly ConsumedRecord[]> {
  const isUnfollowed = (await readUnfollowed(host.disk, root)).includes(markOf(cut, copy));
  for (const [partition, { files, next }] of copy.partitions.entries()) {
    const log = { directory: partitionDirectory(root, copy, partition), files };
    const atCut = isUnfollowed ? undefined : cut.topics[copy.number - 1]?.partitions[partition];
    const known = atCut === undefined ? START : positionAtEnd(atCut);
    let { position } = await seek(host, log, known, known.offset);
    for (let read; (read = await readOn(host, log, position, next)) !== undefined; position = read.position) {
      for (const bytes of batchesIn(read.batches)) {
        const { records, problem } = readFetched({
          topic: copy.name,
          partition,
          bytes,
          from: position.offset,
          aborted: [],
        });
        if (problem !== undefined) throw new DamagedFile(log.directory, problem);
        yield records;
      }
      host.buffers.release(read.batches);
    }
  }
}
