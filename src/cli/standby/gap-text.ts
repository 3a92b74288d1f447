import { partitionName } from "../../admin/partitions.ts";
import type { ReusedOffsets } from "../../disaster-recovery/standby/rescue.ts";
import type { Peak, Writes } from "../../disaster-recovery/standby/writes.ts";
import { counted, durationText, lineIf, someOf } from "../../lib/text/wording.ts";

/** What the dry run of a take-over and a rescue say about the gap. */

export function gapAdvice(writes: Writes | undefined, nowMs: number): string[] {
  if (writes === undefined) return [];
  const { cutMs, lastMinute, lastHour, ever, unmeasured } = writes;
  return [
    `The cut is ${durationText(Math.max(0, nowMs - cutMs))} old. The most offsets that one partition took:`,
    `  in the minute before the cut: ${peakText(lastMinute)}`,
    `  in the hour before the cut: ${peakText(lastHour)}`,
    `  since it was created: ${peakText(ever)}`,
    "The first two go by timestamps, so they are too low if records have old timestamps, or were deleted since.",
    ...lineIf(unmeasured.length > 0, `These partitions did not respond, and may have more: ${someOf(unmeasured)}.`),
    "A smaller --offset-gap must exceed what any partition takes from the cut until the source is cut off from its producers.",
    "If it is too small, a consumer that has read that far at the source skips new records without an error.",
  ];
}

function peakText(peak: Peak | undefined): string {
  return peak === undefined ? "none" : `${peak.offsets} (${peak.partition})`;
}

/** If the gap is unknown, `reused` begins at the cut. */
export function reusedLines(reused: readonly ReusedOffsets[], offsetGap: number | undefined): string[] {
  if (reused.length === 0) return [];
  const risk =
    "A consumer that had read them may have skipped the standby's records at the same offsets. Let it read those.";
  if (offsetGap === undefined)
    return [
      "The directory does not say how many offsets the take-over skipped. Compare takeOver.offsetGap of odradek standby " +
        "status --json with what the source has written after the cut:",
      ...reused.map(
        (one) => `  ${partitionName(one)}: ${counted(one.last - one.first + 1, "offset")} from ${one.first} on`,
      ),
      `Offsets beyond the gap are used again. ${risk}`,
    ];
  return [
    `The source has written beyond the gap of ${counted(offsetGap, "offset")}, so the standby may use these offsets again:`,
    ...reused.map((one) => `  ${partitionName(one)}: ${one.first} to ${one.last}`),
    risk,
  ];
}
