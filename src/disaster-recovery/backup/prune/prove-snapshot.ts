import type { Host } from "../../../host/host.ts";
import { batchBaseOffset } from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import type { Snapshot } from "../format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX, readBatchesOf } from "../format/record-files.ts";
import { newKeyMap, Proof, type StoredRange } from "./proof.ts";

/** Whether the partition's own files have proof for all that the snapshot leaves out. Throws a DamagedFile. */
export async function proveSnapshot(host: Host, ownFiles: StoredRange, snapshot: Snapshot): Promise<boolean> {
  if (snapshot.proven) return true;
  const proof = new Proof(host, ownFiles);
  const reader = new RecordReader();
  const batches = readBatchesOf(host, ownFiles.directory, snapshot.files);
  try {
    let next = await batches.next();
    await proof.findMissing(async (first, last) => {
      if (first >= snapshot.end.offset) return () => true;
      const offsets = new Set<number>();
      for (; next.done !== true && batchBaseOffset(next.value, 0) <= last; next = await batches.next()) {
        reader.open(next.value, 0, next.value.length, DECOMPRESSED_BYTES_MAX);
        while (reader.next()) if (reader.offset >= first) offsets.add(reader.offset);
      }
      return ({ offset }) => offsets.has(offset);
    });
  } finally {
    await batches.return(undefined);
  }
  await proof.settle(newKeyMap(host));
  return proof.dropsAllMissing;
}
