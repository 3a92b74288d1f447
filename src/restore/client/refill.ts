import { assert } from "../../lib/assert.ts";
import { counted } from "../../lib/text/wording.ts";
import { RETRY_MS, sendRecords } from "./fill-partition.ts";
import { locate } from "../plan/topics.ts";
import { Meter, type Transfer } from "../../backup/transfer.ts";
import { nameOf } from "./comparison.ts";
import type { Refill, RefillPlan } from "../plan/refill.ts";

/** Appends to the partitions of live topics what they have lost. Returns what this run has added. */
export async function refill(
  transfer: Transfer,
  { refills, offsets }: RefillPlan,
): Promise<Record<"records" | "bytes" | "groups", number>> {
  const { groups, failed } = await offsets.commit();
  const ready: Refill[] = [];
  for (const one of refills) {
    const name = nameOf(one.target);
    if (failed.has(name))
      transfer.problems.push(`${name} was not refilled, because its groups must get their offsets first.`);
    else ready.push(one);
  }
  if (ready.length === 0) return { records: 0, bytes: 0, groups };
  if (transfer.isDryRun) return { ...preview(transfer, ready), groups };

  await locate(
    transfer,
    ready.map(({ target }) => target),
  );
  const total = ready.reduce((sum, { target, comparison }) => sum + target.records - comparison.position, 0);
  const meter = new Meter("copying", ready.length, total, transfer.options.onProgress);
  let records = 0;
  await transfer.inLanes(ready, async (one, channel) => {
    const from = one.comparison.position;
    const reached = await refillPartition(transfer, one, channel, meter);
    records += reached - from;
    meter.advance(0, 0, 1);
    const line = `${nameOf(one.target)} was refilled with ${counted(reached - from, "record")}`;
    if (isDisturbed(one))
      transfer.problems.push(
        `${line}, but another producer wrote to it meanwhile. Old and newer records are mixed from offset ` +
          `${one.comparison.survivedEnd} on, so reset its groups to that offset.`,
      );
    else transfer.notice(`${line}.`);
  });
  return { records, bytes: meter.bytes, groups };
}

function preview(transfer: Transfer, refills: readonly Refill[]): Record<"records" | "bytes", number> {
  const total = { records: 0, bytes: 0 };
  for (const { target, comparison, selected } of refills) {
    const records = target.records - comparison.position;
    transfer.notice(`${nameOf(target)} would be refilled with ${counted(records, "record")}.`);
    total.records += records;
    total.bytes += selected.estimateBytes(records);
  }
  return total;
}

function isDisturbed({ comparison, mayReorder }: Refill): boolean {
  return comparison.newerRecords > 0 && !mayReorder;
}

/** Returns the position in the copy that the partition has reached. */
async function refillPartition(transfer: Transfer, one: Refill, channel: string, meter: Meter): Promise<number> {
  const { target, comparison, mayReorder } = one;
  const { client } = transfer.admin;
  const { clock } = client.host;
  const { timeoutMs } = transfer.options;
  let position = comparison.position;
  let progressMs = clock.monotonicMs();
  const reached = (next: number, bytes: number): void => {
    if (next > position) progressMs = clock.monotonicMs();
    meter.advance(next - position, bytes);
    position = next;
  };
  for (;;) {
    await comparison.catchUp(channel);
    reached(comparison.position, 0);
    assert(position <= target.records, "a refill writes only the records of its copy");
    if (position === target.records || isDisturbed(one)) return position;
    const shift = mayReorder ? "any" : comparison.end - position;
    const failure = await sendRecords(transfer, { ...target, shift }, position, channel, reached);
    if (failure === undefined) return target.records;
    if (clock.monotonicMs() - progressMs >= timeoutMs) throw failure;
    client.reportWait(failure, progressMs, timeoutMs);
    await client.pause(RETRY_MS);
  }
}
