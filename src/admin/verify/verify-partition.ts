import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { crc32c } from "../../kafka/records/crc.ts";
import { maxOf, minOf, pushAll } from "../../lib/collections/lists.ts";
import { Comparison } from "./comparison.ts";
import { Differences, isSameDifference, type Difference } from "./differences.ts";
import { ALL_KEYS, LatestRecords, type KeyShare, type Sighting } from "./latest-records.ts";
import { ReplicaReader, type ReaderContext, type Stop } from "./replica-reader.ts";

/** Lets a follower truncate after an election, or the metadata catch up with a move. */
const SETTLE_MS = 1000;
const READINGS_MAX = 3;

export interface VerifiedPartition extends TopicPartition {
  readonly isCompacted: boolean;
}

export interface PartitionContext extends ReaderContext {
  /** How many keys of a partition are held in memory. */
  readonly keysMax: number;
  /** Called with the share of the partition's offsets that the current reading has covered. */
  onProgress(fraction: number): void;
}

export interface PartitionResult extends TopicPartition {
  readonly replicas: readonly number[];
  /** The offsets that were compared, without the end. */
  readonly startOffset: number;
  readonly endOffset: number;
  readonly differences: readonly Difference[];
  /** Replicas that end before `endOffset`, and were compared as far as they go. */
  readonly behind: readonly { readonly broker: number; readonly offset: number }[];
  /** Replicas that could not be compared from this offset on. */
  readonly unverified: readonly { readonly broker: number; readonly offset: number; readonly reason: string }[];
}

/**
 * Compares a partition's replicas up to its high watermark. Truncation, retention and compaction go on meanwhile, so a
 * difference counts only if a second reading finds it again. Undefined if the partition has been deleted.
 */
export async function verifyPartition(
  context: PartitionContext,
  at: VerifiedPartition,
): Promise<PartitionResult | undefined> {
  const { client } = context;
  const earlier: Difference[] = [];
  for (let readings = 1; ; readings++) {
    const result = await readPartition(context, at);
    if (result === undefined) return undefined;
    const { differences, unverified, replicas } = result;
    const isSuspect = differences.length > 0 || unverified.some(({ broker }) => !context.unreachable.has(broker));
    if (!isSuspect) return result;
    const confirmed = differences.filter((one) => earlier.some((other) => isSameDifference(one, other)));
    if (confirmed.length > 0) return { ...result, differences: confirmed };
    if (differences.length > 0) await client.pause(SETTLE_MS);
    await client.retry({ again: () => false }, () => client.metadata([at.topic]));
    if (differences.length === 0 && client.partition(at)?.replicas.join() === replicas.join()) return result;
    if (readings === READINGS_MAX) {
      const reason = "it kept changing while it was read";
      const changing = differences.flatMap(({ brokers, firstOffset: offset }) =>
        brokers.map((broker) => ({ broker, offset, reason })),
      );
      return { ...result, differences: [], unverified: [...unverified, ...changing] };
    }
    pushAll(earlier, differences);
  }
}

/**
 * Any log may once have been compacted. Following keys means decompressing every batch, so a topic that is not compacted
 * now is first compared without them.
 */
async function readPartition(context: PartitionContext, at: VerifiedPartition): Promise<PartitionResult | undefined> {
  if (at.isCompacted) return compare(context, at, { followsKeys: true });
  const hashes = new Set<number>();
  const onGap = (key: Buffer): void => {
    if (hashes.size <= context.keysMax) hashes.add(crc32c(key));
  };
  const plain = await compare(context, at, { followsKeys: false, onGap });
  if (plain === undefined || plain.differences.every(({ kind }) => kind === "corrupt")) return plain;
  const gaps = plain.differences.filter(({ kind }) => kind === "missing");
  const keyed = await compare(context, at, {
    followsKeys: true,
    only: hashes.size <= context.keysMax ? hashes : undefined,
    suffices: (found) => gaps.every((gap) => showsLoss(found, gap)),
  });
  if (keyed === undefined) return undefined;
  // Where records are lost, those that later ones supersede may be lost too.
  const lost = gaps.filter((gap) => showsLoss(keyed.differences, gap));
  const rest = keyed.differences.filter((one) => !lost.some((gap) => isSameDifference(one, gap)));
  return { ...keyed, differences: [...lost, ...rest].toSorted((a, b) => a.firstOffset - b.firstOffset) };
}

function showsLoss(found: readonly Difference[], gap: Difference): boolean {
  return gap.brokers.every((broker) =>
    found.some(({ kind, brokers }) => kind === "missing" && brokers.includes(broker)),
  );
}

interface Method {
  readonly followsKeys: boolean;
  /** See `LatestRecords`. */
  readonly only?: ReadonlySet<number> | undefined;
  readonly onGap?: (key: Buffer) => void;
  /** Whether the remaining shares of the keys need not be read. */
  readonly suffices?: (found: readonly Difference[]) => boolean;
}

/** Reads the partition once for each share of the keys that it follows. */
async function compare(
  context: PartitionContext,
  at: VerifiedPartition,
  { followsKeys, only, onGap, suffices }: Method,
): Promise<PartitionResult | undefined> {
  const { isCompacted } = at;
  const known = context.client.partition(at);
  if (known === undefined) return undefined;
  const { replicas, isr, leader } = known;
  // The leader comes first, so that it wins a tie.
  const brokers = replicas.toSorted((a, b) => Number(b === leader) - Number(a === leader) || a - b);
  const open = async (): Promise<ReplicaReader[]> => {
    const readers = brokers.map((broker) => new ReplicaReader(context, at, broker, isr.includes(broker)));
    await Promise.all(readers.map((reader) => reader.fetch()));
    return readers;
  };
  let readers = await open();
  const endOffset = highestWatermark(readers);
  const starts = readers.filter(({ stop }) => stop?.kind !== "unreadable").map((reader) => reader.startOffset);
  const range = { startOffset: minOf(starts, endOffset), endOffset };
  const differences = new Differences();
  const stops = new Map<number, Stop & { readonly offset: number }>();
  const shares: KeyShare[] = [ALL_KEYS];
  for (let share = shares.pop(); share !== undefined; share = shares.pop()) {
    if (share !== ALL_KEYS) readers = await open();
    const latest = followsKeys ? new LatestRecords(share, context.keysMax, only) : undefined;
    // Later readings only follow other keys, and must not count the first one's differences again.
    const noted = share === ALL_KEYS ? differences : new Differences();
    const comparison = new Comparison({ replicas: readers, endOffset, differences: noted, latest, isCompacted, onGap });
    await compareUpTo(endOffset, { context, comparison, readers, range });
    if (latest !== undefined && comparison.hasGaps) {
      for (const { offset, having, lacking } of await lostRecords(latest, { context, comparison, readers, range }))
        differences.add("missing", lacking, having, offset);
      pushAll(shares, latest.rest);
    }
    for (const { broker, stop, position: offset } of readers)
      if (stop !== undefined && (stop.kind !== "behind" || (offset < endOffset && !stops.has(broker))))
        stops.set(broker, { ...stop, offset });
    if (suffices?.(differences.all) === true) break;
  }
  const intact = brokers.filter((broker) => (stops.get(broker)?.kind ?? "behind") === "behind");
  for (const [broker, { kind, offset }] of stops)
    if (kind === "corrupt") differences.add(kind, [broker], intact, offset);
  return {
    topic: at.topic,
    partition: at.partition,
    replicas,
    ...range,
    differences: differences.all,
    behind: [...stops].flatMap(([broker, { kind, offset }]) => (kind === "behind" ? { broker, offset } : [])),
    unverified: [...stops].flatMap(([broker, stop]) =>
      stop.kind === "unreadable" ? { broker, offset: stop.offset, reason: stop.reason } : [],
    ),
  };
}

interface Reading {
  readonly context: PartitionContext;
  readonly comparison: Comparison;
  readonly readers: readonly ReplicaReader[];
  readonly range: Pick<PartitionResult, "startOffset" | "endOffset">;
}

async function compareUpTo(limit: number, { context, comparison, readers, range }: Reading): Promise<void> {
  do {
    if (readers.some((reader) => reader.needsFetch(limit))) {
      const done = Math.max(0, comparison.offset - range.startOffset);
      context.onProgress(Math.min(1, done / Math.max(1, range.endOffset - range.startOffset)));
      await Promise.all(readers.map((reader) => reader.fill(limit)));
    }
  } while (comparison.step(limit));
}

/** The latest records that a replica lacks, once the reading has reached the end of its range. */
async function lostRecords(latest: LatestRecords, reading: Reading): Promise<Sighting[]> {
  const { readers, range } = reading;
  // Compaction may have used records that were appended during the reading.
  const limit = Math.max(range.endOffset, highestWatermark(readers));
  if (latest.missing.length > 0) await compareUpTo(limit, reading);
  // A replica that ends early may have a record whose tombstone has expired on the others.
  const complete = readers.filter(({ position }) => position >= limit).map(({ broker }) => broker);
  return latest.missing.filter(({ having }) => having.some((broker) => complete.includes(broker)));
}

function highestWatermark(readers: readonly ReplicaReader[]): number {
  return maxOf(
    readers.map(({ highWatermark }) => highWatermark),
    0,
  );
}
