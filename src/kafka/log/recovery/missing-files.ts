import type { SegmentFile } from "../files/names.ts";
import { OPEN_END, type OffsetRange } from "./damage-file.ts";
import type { Compaction } from "./known-gaps.ts";

/** What a partition's directory and the checkpoints say about the segments that must exist. */
export interface FileEvidence {
  /** The live files, ascending. */
  readonly files: readonly SegmentFile[];
  /** From the checkpoint, which has an entry only if the log starts inside a segment. */
  readonly startOffset: number;
  /** Where the leader epoch history starts. It is saved before retention removes a segment. */
  readonly firstEpochOffset: number | undefined;
  /** The segments that the cleaner left, if nothing has changed them since. */
  readonly cleaned: NonNullable<Compaction["pass"]>["segments"];
  /** The base offsets in the segment manifest that the cleaner cannot have merged since. */
  readonly listed: readonly number[];
  sizeOf(baseOffset: number): number;
}

/**
 * The offsets of segments whose `.log` file is gone or has shrunk, ascending. No batch is read, so this cannot find a
 * segment in the middle that has left no trace. Reads and the scrubber find that gap.
 */
export function missingSegments(evidence: FileEvidence): OffsetRange[] {
  const { files, firstEpochOffset, cleaned } = evidence;
  const start = Math.max(evidence.startOffset, firstEpochOffset ?? 0);
  const bases = files.filter((file) => file.kind === "log").map((file) => file.offset);
  const present = new Set(bases);
  const lost = new Set([
    ...files.filter((file) => file.kind !== "snapshot" && !present.has(file.offset)).map((file) => file.offset),
    // Retention and truncation remove segments at either end without updating the manifest.
    ...evidence.listed.filter((base) => !present.has(base) && base > (bases[0] ?? base) && base < (bases.at(-1) ?? 0)),
    ...cleaned.filter(([base, size]) => !present.has(base) || evidence.sizeOf(base) < size).map(([base]) => base),
  ]);
  if (firstEpochOffset !== undefined && start < (bases[0] ?? OPEN_END)) lost.add(start);
  const holes: OffsetRange[] = [];
  for (const base of [...lost].toSorted((a, b) => a - b)) {
    const hole = { from: Math.max(base, start), to: bases.find((one) => one > base) ?? OPEN_END };
    if (hole.from < hole.to && hole.to !== holes.at(-1)?.to) holes.push(hole);
  }
  return holes;
}
