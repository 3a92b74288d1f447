import { sumOf } from "../../lib/collections/lists.ts";
import { coveredMs, writtenWithin, type PartitionEnd } from "./end-history.ts";

/** How a topic's recent writes are spread over its partitions. Counts are of offsets, so they include markers. */
export interface TopicWrites {
  readonly topic: string;
  /** At most half a minute. It is shorter after a leader has changed. */
  readonly windowMs: number;
  readonly recordsPerSecond: number;
  /** By index. */
  readonly partitions: readonly PartitionWrites[];
  /** The partition that has had far more than its share throughout the window. */
  readonly leading: number | null;
}

export interface PartitionWrites {
  readonly partition: number;
  readonly written: number;
  /** From 0 to 1. */
  readonly share: number;
}

const WINDOW_MS = 30_000;
/** A partition must lead in each part of the window. A single burst says nothing of the keys. */
const SLICES = 3;
const SLICE_RECORDS_MIN = 50;
/** A leading partition has this many times the average of the others, and at least this share. */
const LEAD_FACTOR = 4;
const LEAD_SHARE_MIN = 0.3;

/** Takes the ends of all of the topic's partitions. Undefined if one has no history. */
export function topicWrites(topic: string, ends: readonly PartitionEnd[]): TopicWrites | undefined {
  const windowMs = ends.reduce((ms, { history }) => Math.min(ms, coveredMs(history)), WINDOW_MS);
  if (ends.length === 0 || windowMs === 0) return undefined;
  const counts = ends.map(({ history }) => writtenWithin(history, windowMs));
  const total = sumOf(counts, (count) => count);
  const partitions = ends.map(({ partition }, index) => {
    const written = counts[index] ?? 0;
    return { partition, written, share: total === 0 ? 0 : written / total };
  });
  const top = counts.reduce((best, count, index) => (count > (counts[best] ?? 0) ? index : best), 0);
  const leads = windowMs === WINDOW_MS && ends.length > 1 && leadsThroughout(ends, top);
  return {
    topic,
    windowMs,
    recordsPerSecond: (1000 * total) / windowMs,
    partitions: partitions.toSorted((a, b) => a.partition - b.partition),
    leading: leads ? (ends[top]?.partition ?? null) : null,
  };
}

function leadsThroughout(ends: readonly PartitionEnd[], top: number): boolean {
  const sliceMs = WINDOW_MS / SLICES;
  return Array.from({ length: SLICES }, (_, slice) => slice * sliceMs).every((ageMs) => {
    const counts = ends.map(({ history }) => writtenWithin(history, ageMs + sliceMs) - writtenWithin(history, ageMs));
    const [own, total] = [counts[top] ?? 0, sumOf(counts, (count) => count)];
    const othersAverage = (total - own) / (ends.length - 1);
    return total >= SLICE_RECORDS_MIN && own >= LEAD_SHARE_MIN * total && own >= LEAD_FACTOR * othersAverage;
  });
}
