import { partitionName } from "../../../admin/partitions.ts";
import { assert } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { counted } from "../../../lib/text/wording.ts";
import { locate } from "../../backup/cluster-reads.ts";
import { Meter, REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import type { GroupChanges, PartitionRefill, RefillAction } from "../plan/actions.ts";
import { blockedLine } from "../plan/refill.ts";
import { Comparison } from "../survey/comparison.ts";
import { commitOffsets } from "../survey/group-requests.ts";
import { RETRY_MS } from "./renumber.ts";
import { sendRecords } from "./send-records.ts";

interface Refill extends PartitionRefill {
  /** Goes on from the surveyed overlap, to see what other producers write meanwhile. */
  readonly comparison: Comparison;
}

/** Appends to the partitions of live topics what they have lost. Returns what this run has added. */
export async function refill(
  transfer: Transfer,
  actions: readonly RefillAction[],
  moves: GroupChanges["moves"],
): Promise<Record<"records" | "bytes" | "groups", number>> {
  let groups = 0;
  const blocked = new Set<string>();
  await forEach(moves, REQUESTS_AT_ONCE, async ({ group, offsets }) => {
    if (await commitOffsets(transfer, group, offsets)) groups++;
    else for (const one of offsets) blocked.add(partitionName(one));
  });
  const ready: Refill[] = [];
  for (const step of actions.flatMap(({ refills }) => refills)) {
    const name = partitionName(step.target);
    if (blocked.has(name)) transfer.problems.push(blockedLine(name));
    else ready.push({ ...step, comparison: Object.assign(new Comparison(transfer, step.target), step.overlap) });
  }
  if (ready.length === 0) return { records: 0, bytes: 0, groups };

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
    const line = `${partitionName(one.target)} was refilled with ${counted(reached - from, "record")}`;
    if (isDisturbed(one))
      transfer.problems.push(
        `${line}, but another producer wrote to it meanwhile. Old and newer records are mixed from offset ` +
          `${one.comparison.survivedEnd} on, so reset its groups to that offset.`,
      );
    else transfer.notice(`${line}.`);
  });
  return { records, bytes: meter.bytes, groups };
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
