import { fetchPartition } from "../kafka/client/fetch/fetch-partition.ts";
import { readFetched } from "../kafka/client/fetch/fetched-batches.ts";
import { brokerError } from "../kafka/client/kafka-client.ts";
import type { OffsetSpec } from "../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { must } from "../lib/assert.ts";
import { ignoreCodes } from "../lib/error.ts";
import { lineIf } from "../lib/text/wording.ts";
import type { Admin } from "./admin.ts";
import { isOwnTopic } from "./own-topics.ts";
import { deletePartitionRecords, partitionName } from "./partitions.ts";
import { partitionsIn } from "./transactions.ts";

/** Deletes the oldest records of a topic. */

export type TrimPoint =
  | { readonly kind: "offset"; readonly offset: number }
  | { readonly kind: "time"; readonly ms: number }
  | { readonly kind: "end" };

interface TrimRequest {
  readonly topic: string;
  /** By default all. */
  readonly partition?: number | undefined;
  readonly before: TrimPoint;
}

interface Extent extends TopicPartition {
  readonly startOffset: number;
  readonly endOffset: number;
}

interface TrimSurvey {
  readonly nowMs: number;
  /** The partitions in which the last record before the requested time has no timestamp, and so may be new. */
  readonly undated: readonly TopicPartition[];
  /** Undefined if this user may not read it. The broker then enforces it. */
  readonly cleanupPolicy: string | undefined;
  /** `offsetAtTime` is that of the first record at or after the requested time, if there is one. */
  readonly partitions: readonly (Extent & { readonly offsetAtTime: number | undefined })[];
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
  const offsetsAt = async (at: OffsetSpec): Promise<(number | undefined)[]> =>
    (await cluster.offsets(partitions, at)).map((result) => {
      if (result.code === ErrorCode.NONE) return result.offset < 0 ? undefined : result.offset;
      throw brokerError(`nothing was deleted: failed to list the offsets of ${partitionName(result)}`, result.code);
    });
  const starts = await offsetsAt("earliest");
  // The ends are read before the search, so that a record that arrives after it is never deleted.
  const ends = await offsetsAt("latest");
  const atTime = before.kind === "time" ? await offsetsAt(before.ms) : [];
  const [configs] = await cluster.describeConfigs([{ type: "topic", name: topic }], { synonyms: false });
  const undated: TopicPartition[] = [];
  for (const [index, offset] of atTime.entries()) {
    const at = must(partitions[index], "the partition");
    const last = (offset ?? ends[index] ?? 0) - 1;
    if (last >= (starts[index] ?? 0) && (await lacksTimestamp(admin, at, last))) undated.push(at);
  }
  return {
    undated,
    nowMs: client.host.clock.wallMs(),
    cleanupPolicy: configs?.entries.find(({ name }) => name === "cleanup.policy")?.value ?? undefined,
    partitions: partitions.map((at, index) => ({
      ...at,
      startOffset: must(starts[index], "the start offset"),
      endOffset: must(ends[index], "the end offset"),
      offsetAtTime: atTime[index],
    })),
  };
}

/** False if this user may not read the record. */
async function lacksTimestamp({ client }: Admin, at: TopicPartition, offset: number): Promise<boolean> {
  const query = { ...at, offset, bytesMax: 1, readCommitted: false, channel: "trim" };
  const bytes = (await fetchPartition(client, query).catch(ignoreCodes("TOPIC_AUTHORIZATION_FAILED")))?.bytes;
  const record = bytes && readFetched({ ...at, bytes, from: offset, aborted: undefined }).records[0];
  return record !== undefined && record.timestamp < 0;
}

export function planTrim({ topic, before }: TrimRequest, survey: TrimSurvey): TrimPlan {
  const obstacles = [
    ...topicObstacles(topic, survey),
    ...pointObstacles(before, survey),
    ...survey.undated.map(
      (at) => `${partitionName(at)} has records without a timestamp, whose age is unknown: use --before-offset`,
    ),
  ];
  if (obstacles.length > 0) return { obstacles, steps: [] };
  const steps = survey.partitions.map(({ offsetAtTime, ...extent }) => {
    const wanted = before.kind === "offset" ? before.offset : (offsetAtTime ?? extent.endOffset);
    return { ...extent, newStartOffset: Math.max(extent.startOffset, Math.min(wanted, extent.endOffset)) };
  });
  return { obstacles, steps };
}

function topicObstacles(topic: string, { cleanupPolicy }: TrimSurvey): string[] {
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
