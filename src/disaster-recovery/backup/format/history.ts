import * as z from "zod/mini";
import type { Host } from "../../../host/host.ts";
import { Codec } from "../../../kafka/records/batch.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { must } from "../../../lib/assert.ts";
import type { GroupOffset, PartitionCopy, RecordFile, StoredCut, TopicCopy } from "./manifest.ts";
import { DECOMPRESSED_BYTES_MAX, readBatchesOf } from "./record-files.ts";

/**
 * Where the partitions and groups stood after each run before the last. A file has a batch for each run that found a change.
 * The first lists all offsets, and the others the changes. The `offset` in a file's name is the time of its first run.
 */

export function historyDirectory(root: string): string {
  return `${root}/history`;
}

const kindSchema = z.enum(["start", "end", "consumer", "share", "zookeeper"]);
/**
 * The copy's number, the partition, the kind of offset, its group, the offset or null once it is gone, and its metadata. That
 * of an end is the partition's `gapOffsets`.
 */
const rowSchema = z.tuple([z.int(), z.int(), kindSchema, z.string(), z.nullable(z.int()), z.string()]);
const entrySchema = z.object({
  startedMs: z.int(),
  whole: z.boolean(),
  /** The numbers of the copies that the run has left out, or has not read to their ends. 0.12.0 did not store this. */
  behind: z.optional(z.array(z.int())),
  offsets: z.array(rowSchema),
});

type Kind = z.infer<typeof kindSchema>;
type Row = z.infer<typeof rowSchema>;
export type HistoryEntry = z.infer<typeof entrySchema>;

type CopyOffsets = Pick<TopicCopy, "number" | "retiredMs" | "groups" | "zookeeperGroups"> & {
  readonly partitions: readonly Pick<PartitionCopy, "sourceStart" | "next" | "gapOffsets">[];
};

/** What the backup held after one run. */
export class PastRun {
  startedMs = 0;
  /** Whether the run is known to have ended between transactions. */
  whole = false;
  #behind: ReadonlySet<number> | undefined;
  /** The copies in which the run has moved an end. */
  readonly #moved = new Set<number>();
  /** By the number of the copy. */
  readonly #rows = new Map<number, Map<string, Row>>();

  constructor(entries: readonly HistoryEntry[] = []) {
    for (const entry of entries) this.advance(entry);
  }

  static ofWholeCut({ startedMs, topics }: StoredCut): PastRun {
    return new PastRun([{ startedMs, whole: true, offsets: new PastRun().changesTo(topics) }]);
  }

  advance({ startedMs, whole, behind, offsets }: HistoryEntry): void {
    this.startedMs = startedMs;
    this.whole = whole;
    this.#behind = behind && new Set(behind);
    this.#moved.clear();
    for (const row of offsets) {
      const [copy, partition, kind, group, offset] = row;
      if (kind === "end") this.#moved.add(copy);
      const rows = this.#rows.getOrInsertComputed(copy, () => new Map());
      if (offset === null) rows.delete(keyOf(partition, kind, group));
      else rows.set(keyOf(partition, kind, group), row);
    }
  }

  /** The source's log start, or the end of what was copied. Undefined if the run did not have that partition. */
  boundOf({ number }: Pick<TopicCopy, "number">, partition: number, kind: "start" | "end"): number | undefined {
    return this.#rows.get(number)?.get(keyOf(partition, kind, ""))?.[4] ?? undefined;
  }

  /** Whether the run is known to have copied all that the topic had when the run began. */
  reachedEndsOf({ number }: Pick<TopicCopy, "number">): boolean {
    return this.#behind === undefined ? this.whole && this.#moved.has(number) : !this.#behind.has(number);
  }

  groupsOf({ number }: TopicCopy): Pick<TopicCopy, "groups" | "zookeeperGroups"> {
    const groups: GroupOffset[] = [];
    const inZooKeeper: NonNullable<TopicCopy["zookeeperGroups"]> = [];
    for (const [, partition, kind, group, stored, metadata] of this.#rows.get(number)?.values() ?? []) {
      const offset = must(stored ?? undefined, "an offset that is not gone");
      if (kind === "consumer") groups.push({ group, partition, offset, metadata });
      if (kind === "share") groups.push({ group, share: true, partition, offset, metadata });
      if (kind === "zookeeper") inZooKeeper.push({ group, partition, offset });
    }
    return { groups, zookeeperGroups: inZooKeeper.length === 0 ? undefined : inZooKeeper };
  }

  /** The rows that lead from this run to the current ones among these copies. */
  changesTo(topics: readonly CopyOffsets[]): Row[] {
    const changes: Row[] = [];
    for (const copy of topics) {
      const gone = new Map(this.#rows.get(copy.number));
      for (const row of copy.retiredMs === undefined ? rowsOf(copy) : []) {
        const [, partition, kind, group, offset, metadata] = row;
        const key = keyOf(partition, kind, group);
        const earlier = gone.get(key);
        gone.delete(key);
        if (earlier?.[4] !== offset || earlier[5] !== metadata) changes.push(row);
      }
      for (const [number, partition, kind, group] of gone.values())
        changes.push([number, partition, kind, group, null, ""]);
    }
    return changes;
  }
}

function keyOf(partition: number, kind: Kind, group: string): string {
  return `${partition} ${kind} ${group}`;
}

function* rowsOf({ number, partitions, groups, zookeeperGroups = [] }: CopyOffsets): Generator<Row> {
  for (const [partition, { sourceStart, next, gapOffsets }] of partitions.entries()) {
    if (sourceStart !== undefined) yield [number, partition, "start", "", sourceStart, ""];
    yield [number, partition, "end", "", next, String(gapOffsets ?? "")];
  }
  for (const { group, share, partition, offset, metadata } of groups)
    yield [number, partition, share ? "share" : "consumer", group, offset, metadata];
  for (const { group, partition, offset } of zookeeperGroups) yield [number, partition, "zookeeper", group, offset, ""];
}

export function encodeEntry(entry: HistoryEntry): Buffer {
  const record = { key: null, value: Buffer.from(JSON.stringify(entry)), timestamp: entry.startedMs };
  return buildBatch([record], { codec: Codec.gzip, baseOffset: entry.startedMs });
}

/** Oldest first. Throws a DamagedFile. */
export async function readEntries(host: Host, root: string, file: RecordFile): Promise<HistoryEntry[]> {
  const entries: HistoryEntry[] = [];
  const reader = new RecordReader();
  for await (const batch of readBatchesOf(host, historyDirectory(root), [file])) {
    reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
    while (reader.next()) entries.push(entrySchema.parse(JSON.parse(String(reader.value()))));
  }
  return entries;
}
