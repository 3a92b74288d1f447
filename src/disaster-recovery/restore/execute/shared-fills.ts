import { bytesPerRecord } from "../../backup/copies.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { groupByLeader } from "../../../kafka/client/by-leader.ts";
import { batchRecordCount } from "../../../kafka/records/batch.ts";
import { must } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import { batchesOf, produceBatches } from "./send-records.ts";

export interface Fill extends TargetPartition {
  /** The partition's end when this run began to fill it. */
  readonly from: number;
  /** The end that it is known to have reached. */
  position: number;
  /** Set if a batch failed, after which only the broker knows the partition's end. */
  hasFailed?: boolean;
}

type OnReached = (fill: Fill, position: number, bytes: number) => void;

/** A partition that lacks more than this is faster with pipelined requests of its own. */
const SHARED_BYTES_MAX = 256 * 1024;
const SHARED_BATCHES_MAX = 16;

/** Fills the partitions that lack little, in requests that a leader's partitions share. It retries nothing. */
export async function fillShared(transfer: Transfer, fills: readonly Fill[], reached: OnReached): Promise<void> {
  const { admin, requestBytes } = transfer;
  const bytesOf = ({ files, records, position }: Fill): number => (records - position) * bytesPerRecord(files);
  const small = fills.filter((fill) => bytesOf(fill) <= SHARED_BYTES_MAX);
  const groups = groupByLeader(admin.client, small, { bytesOf, bytesMax: requestBytes });
  const worthSharing = groups.filter(({ items }) => items.length > 1);
  const failing = new Set([-1]);
  await transfer.inLanes(worthSharing, async ({ leader, items }, channel) => {
    const waiting = items.toReversed();
    while (waiting.length > 0 && !failing.has(leader)) {
      // The estimate may be too low, so the bytes that are read decide how many partitions go together.
      const unsent = new Map<Fill, Buffer[]>();
      for (let bytes = 0; waiting.length > 0 && bytes < requestBytes;) {
        const fill = must(waiting.pop(), "a partition");
        const batches = await readFirstBatches(transfer, fill);
        unsent.set(fill, batches);
        bytes += sumOf(batches, ({ length }) => length);
      }
      const sent = [...unsent.keys()];
      while (unsent.size > 0) await sendNextBatches(transfer, { leader, channel }, unsent, reached);
      if (sent.every(({ hasFailed }) => hasFailed === true)) failing.add(leader);
    }
  });
}

async function readFirstBatches(transfer: Transfer, fill: Fill): Promise<Buffer[]> {
  const batches: Buffer[] = [];
  let bytes = 0;
  for await (const batch of batchesOf(transfer, fill, fill.position)) {
    // A view would hold the whole chunk of its file.
    batches.push(Buffer.from(batch));
    bytes += batch.length;
    if (bytes >= SHARED_BYTES_MAX || batches.length === SHARED_BATCHES_MAX) break;
  }
  return batches;
}

/** A request may have only one batch for each partition. */
async function sendNextBatches(
  transfer: Transfer,
  { leader, channel }: { readonly leader: number; readonly channel: string },
  unsent: Map<Fill, Buffer[]>,
  reached: OnReached,
): Promise<void> {
  const items = Array.from(unsent, ([fill, batches]) => ({ ...fill, fill, batch: must(batches.shift(), "a batch") }));
  await transfer.pace(sumOf(items, ({ batch }) => batch.length));
  const failures = await produceBatches(transfer.admin.client, { leader, items }, channel);
  for (const [index, { fill, batch, position }] of items.entries()) {
    const failure = failures[index];
    if (failure?.retriable === false) throw failure.error;
    fill.hasFailed = failure !== undefined;
    if (failure === undefined) reached(fill, position + batchRecordCount(batch, 0), batch.length);
    if (failure !== undefined || unsent.get(fill)?.length === 0) unsent.delete(fill);
  }
}
