import type { Host } from "../../../host/host.ts";
import { partitionFor } from "../../../kafka/client/producer/partitioner.ts";
import { crc32 } from "../../../kafka/records/crc.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { partitionDirectory, type RecordFile, type TopicCopy } from "../../backup/format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX, readBatchesOf } from "../../backup/format/record-files.ts";
import type { Partitioner } from "../plan/survey.ts";

/** Finds out from a copy's keys how its producers choose partitions. */

/** The defaults of Apache's client and those that follow it, of librdkafka, and of Sarama. */
const PARTITIONERS: readonly Partitioner[] = [
  partitionFor,
  (key, partitions) => (crc32(key) >>> 0) % partitions,
  (key, partitions) => Math.abs(fnv1a(key) % partitions),
];

const RECORDS_PER_PARTITION = 1000;
/** A partitioner counts as proven if no more than one in this many others would fit the same keys by chance. */
const ODDS_MIN = 1_000_000;

function fnv1a(bytes: Buffer): number {
  return bytes.reduce((hash, byte) => Math.imul(hash ^ byte, 0x0100_0193), 0x811c_9dc5 | 0);
}

/** `keys` are distinct, and listed by partition. Undefined if they are too few, or no partitioner puts each where it is. */
export function partitionerOf(keys: readonly (readonly Buffer[])[]): Partitioner | undefined {
  if (keys.length === 1) return () => 0;
  if (keys.length ** keys.flat().length < ODDS_MIN) return undefined;
  return PARTITIONERS.find((partitioner) =>
    keys.every((ofOne, partition) => ofOne.every((key) => partitioner(key, keys.length) === partition)),
  );
}

/** Reads only the newest files, because older records may date from before the topic got more partitions. */
export async function sampleKeys(host: Host, root: string, copy: TopicCopy): Promise<Buffer[][]> {
  const keys: Buffer[][] = [];
  for (const [partition, { files }] of copy.partitions.entries())
    keys.push(await firstKeys(host, partitionDirectory(root, copy, partition), files.slice(-1)));
  return keys;
}

async function firstKeys(host: Host, directory: string, files: readonly RecordFile[]): Promise<Buffer[]> {
  const keys = new Set<string>();
  const reader = new RecordReader();
  let records = 0;
  for await (const batch of readBatchesOf(host, directory, files)) {
    reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
    // librdkafka sends an empty key to any partition.
    for (; reader.next(); records++) if (reader.keyLength > 0) keys.add(reader.key()?.toString("latin1") ?? "");
    if (records >= RECORDS_PER_PARTITION) break;
  }
  return Array.from(keys, (key) => Buffer.from(key, "latin1"));
}
