import { partitionName } from "../../admin/partitions.ts";
import { brokerError, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ShareGroupAdmin, type SharePartitionOffset } from "../../kafka/client/admin/share-group-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, ignoreCodes, OperationalError } from "../../lib/error.ts";
import { offsetsAt, selectedPartitions } from "./offset-ranges.ts";

/**
 * Gives the earliest offset to each partition in which the share group has no position. Unlike the group config
 * share.auto.offset.reset, that needs no more access than consuming does, and nothing of it outlives the group.
 */
export async function startAtBeginning(client: KafkaClient, groupId: string, topics: readonly string[]): Promise<void> {
  const admin = new ShareGroupAdmin(client);
  const readStarts = async (): Promise<SharePartitionOffset[]> =>
    (await admin.offsets(groupId).catch(ignoreCodes("GROUP_ID_NOT_FOUND"))) ?? [];
  const partitions = await selectedPartitions(client, { topics, partition: undefined });
  const started = new Set((await readStarts()).filter(({ startOffset }) => startOffset >= 0).map(partitionName));
  const unstarted = partitions.filter((at) => !started.has(partitionName(at)));
  if (unstarted.length === 0) return;

  const earliest = await offsetsAt(client, unstarted, "earliest", {});
  const starts = unstarted.map((at, index) => ({ ...at, startOffset: must(earliest[index], "earliest offset") }));
  try {
    // GROUP_ID_NOT_FOUND means that the group has another type, which joining it reports.
    const outcomes = await admin.alterOffsets(groupId, starts).catch(ignoreCodes("GROUP_ID_NOT_FOUND"));
    const failed = outcomes?.find(({ code }) => code !== ErrorCode.NONE);
    if (failed !== undefined)
      throw brokerError(`failed to set the offsets of share group ${groupId}`, failed.code, failed.message);
  } catch (error) {
    if (errorCode(error) !== "NON_EMPTY_GROUP") throw error;
    // A member that reads the same topics has decided where they start.
    const known = new Set((await readStarts()).map(({ topic }) => topic));
    const newTopic = topics.find((topic) => !known.has(topic));
    if (newTopic === undefined) return;
    throw new OperationalError(
      "NON_EMPTY_GROUP",
      `--from-beginning cannot add topic ${newTopic} to share group ${groupId} while the group has members`,
    );
  }
}
