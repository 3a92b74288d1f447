import { must } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { Contents } from "../../backup/check.ts";
import { locate, readLastWriter, readLastWriters, type LastWriter } from "../../backup/cluster-reads.ts";
import { Meter, type Transfer } from "../../backup/transfer.ts";
import type { RenumberAction } from "../plan/actions.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import { sendRecords } from "./send-records.ts";
import { fillShared, type Fill } from "./shared-fills.ts";

/**
 * Writes a partition's records exactly once, with no state but the partition itself. Every run derives the same
 * producer ID, and gives each record its target offset as sequence number. So the broker appends a batch only at the
 * right place, even if it comes from a run that was killed, and the partition's end says where to go on.
 */

export const RETRY_MS = 100;

/** For a partition that has grown. If its last batch is this restore's and in its place, so are all before it. */
function requireSoleWriter(target: TargetPartition, writer: LastWriter): void {
  if (writer === target.producerId || writer === "unknown") return;
  throw new OperationalError(
    "ERR_RESTORE",
    `another producer wrote to ${target.topic}-${target.partition} during the restore. To keep its records, restore the ` +
      "topic under another name with --as. Otherwise stop the producer, delete the topic and restore again",
  );
}

export async function fillPartitions(
  transfer: Transfer,
  actions: readonly RenumberAction[],
): Promise<Pick<Contents, "records" | "bytes">> {
  const targets = actions.flatMap(({ fills }) => fills).map(({ target, from }) => ({ ...target, from }));
  const located = await locate(transfer, targets);
  // A producer that was waiting for the topic writes as soon as it exists.
  const grown = located.filter(({ target, bounds }) => bounds.end > target.from);
  for (const { target, writer } of await readLastWriters(transfer, grown)) requireSoleWriter(target, writer);
  const isUnfilled = (fill: Fill): boolean => fill.position < fill.records;
  const fills = located
    .map(({ target, bounds }): Fill => {
      const from = Math.max(bounds.end, target.from);
      return { ...target, from, position: from };
    })
    .filter(isUnfilled);
  const records = sumOf(fills, (fill) => fill.records - fill.from);
  const meter = new Meter("copying", fills.length, records, transfer.options.onProgress);
  await fillShared(transfer, fills, (fill, position, bytes) => {
    meter.advance(position - fill.position, bytes, position === fill.records ? 1 : 0);
    fill.position = position;
  });
  await transfer.inLanes(fills.filter(isUnfilled), async (fill, channel) => {
    await fillPartition(transfer, fill, channel, meter);
    meter.advance(0, 0, 1);
  });
  return { records, bytes: meter.bytes };
}

async function fillPartition(transfer: Transfer, fill: Fill, channel: string, meter: Meter): Promise<void> {
  const { admin, options } = transfer;
  const { client } = admin;
  const { clock } = client.host;
  let progressMs = clock.monotonicMs();
  const reached = (offset: number, bytes: number): void => {
    if (offset > fill.position) progressMs = clock.monotonicMs();
    meter.advance(offset - fill.position, bytes);
    fill.position = offset;
  };
  const findEnd = async (): Promise<void> => {
    const { bounds } = must((await locate(transfer, [fill]))[0], "the partition's offsets");
    if (bounds.end > fill.from) requireSoleWriter(fill, await readLastWriter(admin, fill, bounds, channel));
    // A new leader can report an end below records that it has. Those before `from` may have another numbering.
    reached(Math.max(fill.from, bounds.end), 0);
  };
  if (fill.hasFailed === true) await findEnd();
  while (fill.position < fill.records) {
    const failure = await sendRecords(transfer, fill, fill.position, channel, reached);
    if (failure === undefined) return;
    await client.pause(RETRY_MS);
    await findEnd();
    if (clock.monotonicMs() - progressMs >= options.timeoutMs) throw failure;
    client.reportWait(failure, progressMs, options.timeoutMs);
  }
}
