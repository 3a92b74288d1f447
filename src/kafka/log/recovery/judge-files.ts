import type { OffsetRange } from "../files/damage.ts";
import type { SegmentFile } from "../files/names.ts";
import type { ListedSegment, Manifest } from "../files/side-format.ts";

export interface FileEvidence {
  /** The live files, ascending. */
  readonly files: readonly SegmentFile[];
  /** The segments as they are now, ascending. */
  readonly segments: readonly ListedSegment[];
  readonly manifest: Manifest;
  /** From the checkpoint, which has an entry only if the log starts inside a segment. */
  readonly startOffset: number;
  /** Where the leader epoch history starts: Infinity if it is empty, and undefined if its file is missing. */
  readonly historyStart: number | undefined;
  /** The topic's policy or the cleaner's checkpoint says so. Any other log may once have been compacted too. */
  readonly isCompacted: boolean;
}

export interface Judgement {
  /** The offsets of the oldest segments, if something other than retention has removed them. */
  readonly removedStart: OffsetRange | undefined;
  /** The segments after which records may be missing, by base offset. The value: whether compaction may explain that. */
  readonly doubtful: ReadonlyMap<number, boolean>;
  /** The segments that are as they were listed, and have the same successor. */
  readonly unchanged: ReadonlySet<number>;
  /** The segments whose transaction index has shrunk. Consumers would read aborted records there. */
  readonly lackingAborts: ReadonlySet<number>;
  /** There is an index after the last `.log` file. */
  readonly lacksEnd: boolean;
}

/** Compares a log's files with its manifest. Another engine may have run since, so this finds only reasons to check. */
export function judgeFiles(evidence: FileEvidence): Judgement {
  const { files, segments, manifest, isCompacted } = evidence;
  const listed = new Map(manifest.segments.map((segment) => [segment[0], segment]));
  const present = new Set(segments.map(([base]) => base));
  const orphans = new Set(
    files.filter(({ kind, offset }) => kind !== "snapshot" && !present.has(offset)).map(({ offset }) => offset),
  );
  const growth = ([base, sizeBytes]: ListedSegment): number => sizeBytes - (listed.get(base)?.[1] ?? NaN);
  const changed = segments.filter(
    (one) => growth(one) < 0 || (growth(one) > 0 && one[0] !== manifest.segments.at(-1)?.[0]),
  );
  // A cleaner works from the oldest segment on.
  const hasCleanerRun = isCompacted
    ? !manifest.isFinal || segments.some((one) => growth(one) !== 0)
    : changed.length > 1 || changed[0] === segments[0];
  const doubtful = new Map(segments.slice(0, -1).flatMap((one) => (growth(one) < 0 ? [[one[0], hasCleanerRun]] : [])));
  const all = [...new Set([...present, ...listed.keys(), ...orphans])].toSorted((a, b) => a - b);
  const [first = -1, last = -1] = [segments[0]?.[0], segments.at(-1)?.[0]];
  let before = first;
  for (const base of all.filter((one) => one > first && one < last)) {
    if (present.has(base)) before = base;
    // No cleaner leaves an index behind.
    else doubtful.set(before, hasCleanerRun && !orphans.has(base) && doubtful.get(before) !== false);
  }
  // Retention saves the history before it removes a segment.
  const start = Math.max(evidence.startOffset, evidence.historyStart ?? all[0] ?? 0);
  const basesOf = (isWanted: (one: ListedSegment, index: number) => boolean): Set<number> =>
    new Set(segments.filter(isWanted).map(([base]) => base));
  return {
    removedStart: start < first ? { from: start, to: first } : undefined,
    doubtful,
    unchanged: basesOf(
      (one, index) => growth(one) === 0 && !doubtful.has(one[0]) && listed.has(segments[index + 1]?.[0] ?? -1),
    ),
    lackingAborts: basesOf(([base, , txnIndexBytes]) => txnIndexBytes < (listed.get(base)?.[2] ?? 0)),
    lacksEnd: [...orphans].some((base) => base > last),
  };
}
