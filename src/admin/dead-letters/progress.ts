import { brokerError } from "../../kafka/client/kafka-client.ts";
import { RETRY_GROUP_SUFFIX } from "../../kafka/protocol/dead-letters.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { Admin } from "../admin.ts";
import { partitionName } from "../partitions.ts";

/** Their list fits the default of offset.metadata.max.bytes. */
const RANGES_MAX = 120;

/** How far `groups retry` has come in one partition of a dead-letter topic. */
export interface Progress {
  offset: number;
  /** The letters before `offset` whose jobs could not be queued yet. They are stored as the offset's metadata. */
  readonly postponed: Set<number>;
}

/** By partition. */
export async function readProgress({ groups }: Admin, group: string): Promise<Map<string, Progress>> {
  const stored = await groups.offsets(progressGroupOf(group));
  return new Map(
    stored.map((at) => [partitionName(at), { offset: Number(at.offset), postponed: new Set(offsetsIn(at.metadata)) }]),
  );
}

export async function saveProgress(
  { groups }: Admin,
  group: string,
  at: TopicPartition,
  { offset, postponed }: Progress,
): Promise<void> {
  const name = progressGroupOf(group);
  const ranges = rangesOf(postponed);
  if (ranges.length > RANGES_MAX)
    throw new OperationalError(
      "INVALID_REQUEST",
      `too many jobs of ${partitionName(at)} were skipped. Remove the cause, or give them up with ` +
        `${moveCommand(group, at, offset)}. Then run this command again`,
    );
  const metadata = ranges.map(({ first, count }) => `${first}+${count}`).join();
  const codes = await groups.resetOffsets(name, [{ ...at, offset, metadata }]);
  const code = must(codes[0], "the commit's result");
  if (code !== ErrorCode.NONE) throw brokerError(`failed to record the progress in group ${name}`, code);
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
