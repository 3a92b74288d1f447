import { partitionName } from "../../../admin/partitions.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { counted } from "../../../lib/text/wording.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import type { GroupChanges, PartitionRefill, RefillAction } from "../plan/actions.ts";
import { blockedLine } from "../plan/refill.ts";
import { Comparison } from "../survey/comparison.ts";
import { commitOffsets } from "../survey/group-requests.ts";
import { appendRecords, type Append } from "./append-records.ts";

interface Refill extends Append, PartitionRefill {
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
    else for (const offset of offsets) blocked.add(partitionName(offset));
  });
  const ready: Refill[] = [];
  for (const planned of actions.flatMap(({ refills }) => refills)) {
    const { target, overlap } = planned;
    const comparison = Object.assign(new Comparison(transfer, target), overlap);
    if (blocked.has(partitionName(target))) transfer.problems.push(blockedLine(partitionName(target)));
    else ready.push({ ...planned, ...target, comparison, position: overlap.position, shift: "any" });
  }

  const written = await appendRecords(transfer, ready, async (refills, channel) => {
    for (const next of refills) {
      const { comparison, mayReorder } = next;
      await comparison.catchUp(channel);
      next.position = comparison.position;
      next.shift = mayReorder ? "any" : comparison.end - comparison.position;
    }
    return refills.filter((next) => !isDisturbed(next));
  });
  for (const done of ready) {
    const line = `${partitionName(done)} was refilled with ${counted(done.position - done.overlap.position, "record")}`;
    if (isDisturbed(done))
      transfer.problems.push(
        `${line}, but another producer wrote to it meanwhile. Old and newer records are mixed from offset ` +
          `${done.comparison.survivedEnd} on, so reset its groups to that offset.`,
      );
    else transfer.notice(`${line}.`);
  }
  return { ...written, groups };
}

function isDisturbed({ comparison, mayReorder }: Refill): boolean {
  return comparison.newerRecords > 0 && !mayReorder;
}
