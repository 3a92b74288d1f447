import { brokerError } from "../../kafka/client/kafka-client.ts";
import { RETRY_GROUP_SUFFIX } from "../../kafka/protocol/dead-letters.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { assert, must } from "../../lib/assert.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { Admin } from "../admin.ts";
import { partitionName } from "../partitions.ts";

/** Their list fits the default of offset.metadata.max.bytes. */
const RANGES_MAX = 128;

/** How far `groups retry` has come in one partition of a dead-letter topic. */
export interface Progress {
  offset: number;
  /** The letters before `offset` whose jobs could not be queued yet. They are stored as the offset's metadata. */
  readonly postponed: Set<number>;
  /** The letters before this offset were there when a run found untrusted writers. It is stored in the metadata too. */
  untrustedBefore: number;
}

/** By partition. */
export async function readProgress({ groups }: Admin, group: string): Promise<Map<string, Progress>> {
  const stored = await groups.offsets(progressGroupOf(group));
  return new Map(
    stored.map((at) => [
      partitionName(at),
      {
        offset: Number(at.offset),
        postponed: new Set(offsetsIn(at.metadata)),
        untrustedBefore: Number(/untrusted<(\d{1,15})/.exec(at.metadata)?.[1] ?? 0),
      },
    ]),
  );
}

export async function saveProgress(
  { groups }: Admin,
  group: string,
  at: TopicPartition,
  { offset, postponed, untrustedBefore }: Progress,
): Promise<void> {
  const name = progressGroupOf(group);
  const ranges = rangesOf(postponed);
  assert(ranges.length <= RANGES_MAX, "the postponed letters fit the metadata");
  const fields = ranges.map(({ first, count }) => `${first}+${count}`);
  if (untrustedBefore > 0) fields.push(`untrusted<${untrustedBefore}`);
  const metadata = fields.join();
  const codes = await groups.resetOffsets(name, [{ ...at, offset, metadata }]);
  const code = must(codes[0], "the commit's result");
  if (code !== ErrorCode.NONE) throw brokerError(`failed to record the progress in group ${name}`, code);
}

/** How many letters, from the one at `next` on, can be tried so that the progress can be saved whatever becomes of them. */
export function roomForLetters({ postponed }: Progress, next: number): number {
  // Each letter adds at most one range: its own, or by splitting the one that it leaves.
  const free = RANGES_MAX - rangesOf(postponed).length;
  if (free > 0) return free;
  const changed = new Set(postponed);
  if (!changed.delete(next)) changed.add(next);
  return rangesOf(changed).length <= RANGES_MAX ? 1 : 0;
}

export function moveCommand(group: string, { topic, partition }: TopicPartition, offset: number): string {
  return `odradek groups reset ${shellWord(progressGroupOf(group))} --topic ${topic}:${partition} --to-offset ${offset} --execute`;
}

function progressGroupOf(group: string): string {
  return group + RETRY_GROUP_SUFFIX;
}

const RANGE_COUNT_MAX = 999;

function rangesOf(offsets: ReadonlySet<number>): { first: number; count: number }[] {
  const ranges: { first: number; count: number }[] = [];
  for (const offset of [...offsets].toSorted((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last !== undefined && last.first + last.count === offset && last.count < RANGE_COUNT_MAX) last.count++;
    else ranges.push({ first: offset, count: 1 });
  }
  return ranges;
}

function offsetsIn(metadata: string): number[] {
  return [...metadata.matchAll(/(\d{1,15})\+(\d{1,3})/g)].flatMap(([, first, count]) =>
    Array.from({ length: Number(count) }, (_, index) => Number(first) + index),
  );
}
