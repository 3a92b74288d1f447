import type { Segment } from "../segments/segment.ts";

/**
 * Lists a log's segments with the sizes of their transaction indexes, because nothing else shows that one of those is
 * missing, and consumers would then read aborted records. It may be out of date, and Apache Kafka ignores it. So it is
 * only a reason to check: an entry that is wrong costs a scan.
 */
export const SEGMENT_MANIFEST_FILE = "segment-manifest";

/** The size of each transaction index, by base offset. */
export function parseSegmentManifest(text: string): Map<number, number> {
  return new Map(
    Array.from(text.matchAll(/^(\d{1,15}) (\d{1,15})\n/gm), ([, base, size]) => [Number(base), Number(size)]),
  );
}

/** Empty for one segment without an aborted transaction, so that most logs need no file. */
export function formatSegmentManifest(segments: readonly Segment[]): string {
  if (segments.length === 1 && segments[0]?.txns.table.count === 0) return "";
  return segments.map(({ baseOffset, txns }) => `${baseOffset} ${txns.table.sizeBytes}\n`).join("");
}
