import { closingMarker } from "../backup/closing-marker.ts";
import type { Disk } from "../../host/disk.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { setBatchOffsetAndEpoch } from "../../kafka/records/batch.ts";
import { ignoreCodes, ignoreOperational } from "../../lib/error.ts";
import { batchOf } from "../../registry/store/partition.ts";
import { recordsToSkipIds } from "../../registry/store/skip-ids.ts";
import { SCHEMAS_TOPIC } from "../../schemas/topic.ts";

/** Clients and lost records may know schemas that the source registered after the cut. */
const SKIPPED_SCHEMA_IDS = 100_000;
const OFFSET_GAP = "standby-offset-gap.txt";

/** For a rescue, which does not reach the standby. A full or read-only disk must not prevent the take-over. */
export async function saveOffsetGap(disk: Disk, root: string, offsetGap: number): Promise<void> {
  await replaceTextFile(disk, root, OFFSET_GAP, `${offsetGap}\n`).catch(ignoreOperational);
}

/** Undefined if the take-over has not stored it. */
export async function readOffsetGap(disk: Disk, root: string): Promise<number | undefined> {
  const bytes = await disk.readFile(`${root}/${OFFSET_GAP}`).catch(ignoreCodes("ENOENT"));
  const text = bytes?.toString().trim() ?? "";
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

/** The batch that moves a partition's end from `end` to `target`. */
export async function batchBehindGap(
  client: KafkaClient,
  { topic, partition }: TopicPartition,
  end: number,
  target: number,
): Promise<Buffer> {
  const nowMs = client.host.clock.wallMs();
  if (topic !== SCHEMAS_TOPIC || partition !== 0) return closingMarker(target - 1, nowMs);
  // Only a tiny gap lacks an offset for each context.
  const records = (await recordsToSkipIds(client, topic, end, SKIPPED_SCHEMA_IDS)).slice(end - target);
  const batch = batchOf(records, nowMs);
  setBatchOffsetAndEpoch(batch, 0, target - records.length, 0);
  return batch;
}
