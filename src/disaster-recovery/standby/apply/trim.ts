import { deletePartitionRecords, partitionName } from "../../../admin/partitions.ts";
import { CLOSING_PRODUCER_ID } from "../../../kafka/records/gap-marker.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { effectiveConfigs, hasDeletion } from "../../backup/topic-configs.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import { hasLostConfigs } from "../../../kafka/marks/suspended-retention.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { batchBaseOffset, batchLastOffset, batchProducerId } from "../../../kafka/records/batch.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { REMEDY } from "../plan/topics.ts";
import { startOnStandby } from "../plan/starts.ts";
import type { Applying } from "./context.ts";
import { reportDifference } from "./differences.ts";
import { START } from "../../writer/stored-log.ts";

/** Followed topics have no retention of their own. This moves their starts to the cut's, and reports those that differ. */

interface Log extends TopicPartition {
  readonly copy: TopicCopy;
  readonly start: number;
  /** Where it is to begin. */
  readonly offset: number;
  readonly sourceStart: number;
  /** From here on its records are no difference, because the source has them or a delayed group needs them. */
  readonly neededFrom: number;
}

export async function trimTopics(applying: Applying, copies: readonly TopicCopy[]): Promise<void> {
  const logs = await readStarts(applying, copies);
  reportShortened(
    applying,
    logs.filter(({ start, sourceStart }) => start > sourceStart),
  );
  await deleteOld(
    applying,
    logs.filter(({ start, offset }) => start < offset),
  );
  const earlier = logs
    .map((log) => ({ ...log, start: Math.max(log.start, log.offset) }))
    .filter(({ start, neededFrom }) => start < neededFrom);
  const withSurplus = new Set<Log>();
  await forEach(earlier, REQUESTS_AT_ONCE, async (log) => {
    const hasRecords = await hasRecordsBeforeSource(applying, log).catch(ignoreOperational);
    if (hasRecords !== false) withSurplus.add(log);
  });
  reportDifference(
    applying.outcome,
    "extra-first-records",
    earlier.filter((log) => withSurplus.has(log)),
  );
}

async function readStarts({ standby, positions, directory }: Applying, copies: readonly TopicCopy[]): Promise<Log[]> {
  const wanted = copies.flatMap((copy) =>
    copy.partitions.map((one, partition) => {
      const filled = positions.get(partitionDirectory(directory, copy, partition)) ?? START;
      const offset = Math.min(startOnStandby(one), filled.offset);
      const { sourceStart = 0, neededFrom = sourceStart } = one;
      return { topic: copy.name, partition, copy, offset, sourceStart, neededFrom };
    }),
  );
  const starts = await standby.admin.cluster.offsets(wanted, "earliest", { retryTimeoutMs: 0 });
  return wanted.flatMap((one, index) => {
    const { code, offset: start } = must(starts[index], "the partition's start");
    return code === ErrorCode.NONE ? { ...one, start } : [];
  });
}

function allowsDeletion({ copy }: Log): boolean {
  return hasDeletion(effectiveConfigs(copy)) && !hasLostConfigs(copy.configs);
}

/** A problem makes a take-over refuse. For a topic without retention, the loss is a difference, which a take-over accepts. */
function reportShortened({ outcome }: Applying, logs: readonly Log[]): void {
  for (const { topic } of logs) outcome.shortened.add(topic);
  const names = logs.filter(allowsDeletion).map(partitionName);
  if (names.length > 0)
    outcome.problems.push(`The standby has deleted records of ${someOf(names)} that the source has. ${REMEDY}`);
  reportDifference(
    outcome,
    "missing-first-records",
    logs.filter((log) => !allowsDeletion(log)),
  );
}

async function deleteOld({ standby, outcome, timeoutMs }: Applying, logs: readonly Log[]): Promise<void> {
  if (logs.length === 0) return;
  const results = await deletePartitionRecords(standby.admin.client, logs, timeoutMs);
  const codes = new Map(results.map((result) => [partitionName(result), result.code]));
  const codeOf = (log: Log): number => must(codes.get(partitionName(log)), "the partition's result");
  const failed = logs.filter((log) => codeOf(log) !== ErrorCode.NONE);
  for (const [reason, alike] of Map.groupBy(failed, (log) => errorName(codeOf(log))))
    outcome.failures.push(
      `Failed to delete old records of ${someOf(alike.map(partitionName))} on the standby: ${reason}.`,
    );
}

/** An earlier start alone is no difference: a log that was copied after the deletion begins with a gap. */
async function hasRecordsBeforeSource({ standby }: Applying, log: Log): Promise<boolean> {
  const { topic, partition, start, sourceStart } = log;
  const { client } = standby.admin;
  for (let offset = start; offset < sourceStart;) {
    const query = {
      topic,
      partition,
      offset,
      bytesMax: 1,
      readCommitted: false,
      channel: "compare",
      retryTimeoutMs: 0,
    };
    const { bytes } = await fetchPartition(client, query);
    if (bytes === undefined || bytes.length === 0) return false;
    const [producerId, first, last] = [batchProducerId(bytes, 0), batchBaseOffset(bytes, 0), batchLastOffset(bytes, 0)];
    client.host.buffers.release(bytes);
    if (producerId !== CLOSING_PRODUCER_ID) return first < sourceStart;
    offset = last + 1;
  }
  return false;
}
