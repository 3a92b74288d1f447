import { brokerError } from "../kafka/client/kafka-client.ts";
import type { OffsetResult } from "../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { must } from "../lib/assert.ts";
import { ignoreCodes } from "../lib/error.ts";
import { lineIf } from "../lib/text/wording.ts";
import type { Admin } from "./admin.ts";
import { isOwnTopic } from "./own-topics.ts";
import { deletePartitionRecords, partitionName } from "./partitions.ts";
import { lastRecordIn, offsetsAtTime, UNDATED_TEXT } from "./time-search.ts";
import { partitionsIn } from "./transactions.ts";
import { protectionRefusal } from "../kafka/config/protection.ts";
import { protectedAmong } from "./protection.ts";

/** Deletes the oldest records of a topic. */

export type TrimPoint =
  | { readonly kind: "offset"; readonly offset: number }
  | { readonly kind: "time"; readonly ms: number }
  | { readonly kind: "end" };

export interface TrimRequest {
  readonly topic: string;
  /** By default all. */
  readonly partition?: number | undefined;
  readonly before: TrimPoint;
}

interface Extent extends TopicPartition {
  readonly startOffset: number;
  readonly endOffset: number;
}

/** Why records before a partition's cut may be newer than the requested time. */
const DOUBTS = {
  undated: `${UNDATED_TEXT}: use --before-offset`,
  newer: "has a newer record before the offset that its broker found for that time: use --before-offset",
  unreadable:
    "would be emptied, and its broker cannot prove that every record is older: " +
    "get Read on the topic, or use --before-offset or --all",
} as const;

interface TimeCut {
  /** Of the first record at or after the requested time, or the end. */
  readonly offset: number;
  readonly doubt?: keyof typeof DOUBTS;
}

interface TrimSurvey {
  readonly nowMs: number;
  /** Undefined if this user may not read it. The broker then enforces it. */
  readonly cleanupPolicy: string | undefined;
  readonly isProtected?: boolean;
  readonly partitions: readonly (Extent & { readonly cut: TimeCut | undefined })[];
}

export interface TrimStep extends Extent {
  readonly newStartOffset: number;
}

interface TrimPlan {
  /** There are no steps if there is an obstacle. */
  readonly obstacles: readonly string[];
  readonly steps: readonly TrimStep[];
}

/** Rejects if a partition does not exist or does not report its offsets. */
export async function surveyTrim(admin: Admin, request: TrimRequest): Promise<TrimSurvey> {
  const { cluster, client } = admin;
  const { topic, before } = request;
  const partitions = await partitionsIn(admin, request);
  const starts = (await cluster.offsets(partitions, "earliest")).map(offsetOf);
  // The ends are read before the search, so that a record that arrives after it is never deleted.
  const ends = (await cluster.offsets(partitions, "latest")).map(offsetOf);
  const extents = partitions.map((at, index) => ({
    ...at,
    startOffset: must(starts[index], "the start offset"),
    endOffset: must(ends[index], "the end offset"),
  }));
  const cuts = before.kind === "time" ? await cutsAt(admin, extents, before.ms) : [];
  const [configs] = await cluster.describeConfigs([{ type: "topic", name: topic }], { synonyms: false });
  return {
    nowMs: client.host.clock.wallMs(),
    cleanupPolicy: configs?.entries.find(({ name }) => name === "cleanup.policy")?.value ?? undefined,
    isProtected: (await protectedAmong(cluster, [topic])).has(topic),
    partitions: extents.map((extent, index) => ({ ...extent, cut: cuts[index] })),
  };
}

function offsetOf(result: Omit<OffsetResult, "timestamp" | "leaderEpoch">): number {
  if (result.code === ErrorCode.NONE) return result.offset;
  throw brokerError(`nothing was deleted: failed to list the offsets of ${partitionName(result)}`, result.code);
}

async function cutsAt({ client }: Admin, extents: readonly Extent[], timeMs: number): Promise<TimeCut[]> {
  const results = await offsetsAtTime(client, extents, timeMs, { isExhaustive: true });
  const cuts: TimeCut[] = [];
  for (const [index, { startOffset, endOffset, ...at }] of extents.entries()) {
    const result = must(results[index], "the search's result");
    if (result.code === ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
      cuts.push({ offset: endOffset, doubt: "unreadable" });
      continue;
    }
    const offset = offsetOf(result) < 0 ? endOffset : Math.min(result.offset, endOffset);
    const deleted = { ...at, from: startOffset, to: offset };
    const last = await lastRecordIn(client, deleted).catch(ignoreCodes("TOPIC_AUTHORIZATION_FAILED"));
    if (last === undefined) cuts.push({ offset });
    else if (last.timestamp < 0) cuts.push({ offset, doubt: "undated" });
    else cuts.push(last.timestamp < timeMs ? { offset } : { offset, doubt: "newer" });
  }
  return cuts;
}

export function planTrim({ topic, before }: TrimRequest, survey: TrimSurvey): TrimPlan {
  const obstacles = [
    ...topicObstacles(topic, survey),
    ...pointObstacles(before, survey),
    ...survey.partitions.flatMap(({ cut, ...at }) =>
      cut?.doubt === undefined ? [] : `${partitionName(at)} ${DOUBTS[cut.doubt]}`,
    ),
  ];
  if (obstacles.length > 0) return { obstacles, steps: [] };
  const steps = survey.partitions.map(({ cut, ...extent }) => {
    const wanted = before.kind === "offset" ? before.offset : (cut?.offset ?? extent.endOffset);
    return { ...extent, newStartOffset: Math.max(extent.startOffset, Math.min(wanted, extent.endOffset)) };
  });
  return { obstacles, steps };
}

function topicObstacles(topic: string, { cleanupPolicy, isProtected }: TrimSurvey): string[] {
  if (isProtected === true) return [protectionRefusal(topic, "its records can't be deleted")];
  if (isOwnTopic(topic))
    return [`topic ${topic} holds the state of the cluster or its registry, so it can't be trimmed`];
  return lineIf(
    cleanupPolicy?.includes("delete") === false,
    `topic ${topic} is compacted, so an old record may hold a key's current value. Delete a key by producing a null value. ` +
      "To trim anyway, set cleanup.policy=compact,delete, which also lets retention.ms delete records",
  );
}

function pointObstacles(before: TrimPoint, { nowMs, partitions }: TrimSurvey): string[] {
  if (before.kind === "end") return [];
  const forAll = "To delete every record, use --all";
  if (before.kind === "time")
    return lineIf(
      before.ms > nowMs,
      `${new Date(before.ms).toISOString()} is in the future: check its zone. ${forAll}`,
    );
  if (partitions.length > 1)
    return [`each of the topic's ${partitions.length} partitions has its own offsets: choose one with --partition`];
  return partitions
    .filter(({ endOffset }) => before.offset > endOffset)
    .map(
      (at) => `offset ${before.offset} is past the end of ${partitionName(at)}, which is ${at.endOffset}. ${forAll}`,
    );
}

/** Resolves with the error codes of the partitions that failed. */
export async function executeTrim(
  { client }: Admin,
  steps: readonly TrimStep[],
  timeoutMs: number,
): Promise<Map<number, number>> {
  // A step that deletes nothing is sent too, so that a repeated run waits for the followers.
  const deletions = steps.map(({ topic, partition, newStartOffset }) => ({ topic, partition, offset: newStartOffset }));
  const results = await deletePartitionRecords(client, deletions, timeoutMs);
  return new Map(results.filter(({ code }) => code !== ErrorCode.NONE).map(({ partition, code }) => [partition, code]));
}
