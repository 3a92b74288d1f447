import { deletePartitionRecords, partitionName } from "../../../admin/partitions.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { deletedBefore } from "../../backup/prune/holds.ts";
import { effectiveConfigs } from "../../backup/topic-configs.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { grouped } from "../../../lib/collections/lists.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { hasLostConfigs } from "../../../kafka/marks/suspended-retention.ts";
import { REMEDY } from "../plan/topics.ts";
import type { Applying } from "./context.ts";
import { START } from "./stored-log.ts";

/** Followed topics have no retention of their own. Records that the backup holds, as possibly lost, stay here too. */
export async function trimTopics(
  { standby, outcome, timeoutMs, positions, directory }: Applying,
  copies: readonly TopicCopy[],
): Promise<void> {
  const { client, cluster } = standby.admin;
  const deleting = copies.filter(
    (copy) => !hasLostConfigs(copy.configs) && effectiveConfigs(copy)["cleanup.policy"]?.includes("delete"),
  );
  const wanted = deleting.flatMap((copy) =>
    copy.partitions.map((one, partition) => {
      const filled = positions.get(partitionDirectory(directory, copy, partition)) ?? START;
      return {
        topic: copy.name,
        partition,
        offset: Math.min(deletedBefore(one), filled.offset),
        heldFrom: deletedBefore(one),
        sourceStart: one.sourceStart ?? 0,
      };
    }),
  );
  const starts = await cluster.offsets(wanted, "earliest", { retryTimeoutMs: 0 });
  const known = wanted.flatMap((one, index) => {
    const { code, offset: start } = must(starts[index], "the partition's start");
    return code === ErrorCode.NONE ? { ...one, start } : [];
  });
  const shortened = known.filter(({ start, sourceStart }) => start > sourceStart);
  for (const { topic } of shortened) outcome.shortened.add(topic);
  if (shortened.length > 0)
    outcome.problems.push(
      `The standby has deleted records of ${someOf(shortened.map(partitionName))} that the source has. ${REMEDY}`,
    );
  const held = known
    .filter(({ start, heldFrom, sourceStart }) => Math.max(start, heldFrom) < sourceStart)
    .map(partitionName);
  if (held.length > 0)
    outcome.notices.push(
      `The standby keeps the first records of ${someOf(held)}, which the source may have lost. ${REMEDY}`,
    );
  const deletions = known.filter(({ start, offset }) => start < offset);
  if (deletions.length === 0) return;
  const refused = (await deletePartitionRecords(client, deletions, timeoutMs)).filter(
    ({ code }) => code !== ErrorCode.NONE,
  );
  for (const [reason, failed] of grouped(refused, ({ code }) => errorName(code)))
    outcome.failures.push(
      `Failed to delete old records of ${someOf(failed.map(partitionName))} on the standby: ${reason}.`,
    );
}
