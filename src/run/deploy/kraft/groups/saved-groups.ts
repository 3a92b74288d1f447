import { z } from "zod";
import { ClusterAdmin } from "../../../../kafka/client/admin/cluster-admin.ts";
import { fetchPartition } from "../../../../kafka/client/fetch/fetch-partition.ts";
import { readFetched, type ConsumedRecord } from "../../../../kafka/client/fetch/fetched-batches.ts";
import { brokerError, type KafkaClient } from "../../../../kafka/client/kafka-client.ts";
import { buildProduce, produceVersions, readProduce } from "../../../../kafka/client/producer/produce-request.ts";
import { ErrorCode } from "../../../../kafka/protocol/error-codes.ts";
import { produce } from "../../../../kafka/protocol/messages/produce.ts";
import { Codec } from "../../../../kafka/records/batch.ts";
import { buildBatch } from "../../../../kafka/records/build.ts";
import { must } from "../../../../lib/assert.ts";
import { OperationalError } from "../../../../lib/error.ts";

/**
 * Holds what Kafka 4 is still to be given. It is a topic, because hosts may be replaced between two stages. A record's
 * key is a group's id, and its value is JSON, or null once the group is done. The last record of a key counts.
 */
export const SAVED_GROUPS_TOPIC = "odradek-saved-groups";

const PARTITION = { topic: SAVED_GROUPS_TOPIC, partition: 0 };
const REPLICAS_MAX = 3;
const RECORD_BYTES_MAX = 16 * 1024 * 1024;
const WRITE_MS_MAX = 4000;

const VALUE = z.object({
  configs: z.record(z.string(), z.string()),
  /** Only of a share group, from just before its classic group is deleted. */
  positions: z.array(z.object({ topic: z.string(), partition: z.int32(), startOffset: z.int() })).optional(),
});

export type SavedGroup = z.infer<typeof VALUE>;

/** Does nothing if the topic exists. */
export async function createSavedGroups(client: KafkaClient): Promise<void> {
  const { brokers } = await client.metadata([]);
  const replicationFactor = Math.min(brokers.length, REPLICAS_MAX);
  const configs = new Map([
    ["cleanup.policy", "delete"],
    ["retention.ms", "-1"],
    ["retention.bytes", "-1"],
    ["flush.messages", "1"],
    ["min.insync.replicas", String(Math.max(1, replicationFactor - 1))],
    ["unclean.leader.election.enable", "false"],
    ["max.message.bytes", String(RECORD_BYTES_MAX)],
    ["message.timestamp.type", "LogAppendTime"],
  ]);
  const topic = { name: SAVED_GROUPS_TOPIC, partitions: 1, replicationFactor, configs };
  const { code, message } = await new ClusterAdmin(client).createTopic(topic);
  if (code !== ErrorCode.NONE && code !== ErrorCode.TOPIC_ALREADY_EXISTS)
    throw brokerError(`failed to create topic ${SAVED_GROUPS_TOPIC}`, code, message);
}

/** With delete.topic.enable=false the topic stays, which does no harm once every group is done. */
export async function deleteSavedGroups(client: KafkaClient): Promise<void> {
  const outcomes = await new ClusterAdmin(client).deleteTopics([SAVED_GROUPS_TOPIC]);
  const { code, message } = must(outcomes.get(SAVED_GROUPS_TOPIC), "the result of the deletion");
  const harmless: number[] = [ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.TOPIC_DELETION_DISABLED];
  if (!harmless.includes(code)) throw brokerError(`failed to delete topic ${SAVED_GROUPS_TOPIC}`, code, message);
}

/** Resolves when all in-sync replicas have the record. */
export async function writeSavedGroup(client: KafkaClient, groupId: string, group: SavedGroup | null): Promise<void> {
  const value = group === null ? null : Buffer.from(JSON.stringify(group));
  const record = { key: Buffer.from(groupId), value, timestamp: client.host.clock.wallMs() };
  const batch = buildBatch([record], { codec: Codec.none });
  const { response } = await client.sendToLeader(
    PARTITION,
    produce,
    () => buildProduce(SAVED_GROUPS_TOPIC, [[0, batch]], { acks: -1, timeoutMs: WRITE_MS_MAX }),
    (reply) => readProduce(reply)(0).code,
    { versions: produceVersions() },
  );
  const { code, message } = readProduce(response)(0);
  if (code !== ErrorCode.NONE) throw brokerError(`failed to write to topic ${SAVED_GROUPS_TOPIC}`, code, message);
}

/** By group id. The topic must exist. */
export async function readSavedGroups(client: KafkaClient): Promise<Map<string, SavedGroup>> {
  const groups = new Map<string, SavedGroup>();
  // Unlike a fetch, ListOffsets waits until a new leader knows which records are committed.
  const end = await offsetAt(client, "latest");
  for (let offset = await offsetAt(client, "earliest"); offset < end;) {
    const query = { ...PARTITION, offset, bytesMax: RECORD_BYTES_MAX, readCommitted: false, channel: "" };
    const { bytes = Buffer.alloc(0) } = await fetchPartition(client, query);
    const { records, next, problem } = readFetched({ ...PARTITION, bytes, from: offset, aborted: undefined });
    if (next === offset) throw unreadable(offset, problem ?? "the leader did not return it");
    for (const record of records) {
      if (record.value === null) groups.delete(String(record.key));
      else groups.set(String(record.key), decodeGroup(record));
    }
    offset = next;
  }
  return groups;
}

async function offsetAt(client: KafkaClient, at: "earliest" | "latest"): Promise<number> {
  const [result] = await new ClusterAdmin(client).offsets([PARTITION], at);
  const { code, offset } = must(result, "the partition's offset");
  if (code !== ErrorCode.NONE) throw brokerError(`failed to read topic ${SAVED_GROUPS_TOPIC}`, code);
  return offset;
}

function decodeGroup({ offset, value }: ConsumedRecord): SavedGroup {
  try {
    return VALUE.parse(JSON.parse(String(value)));
  } catch {
    throw unreadable(offset, "deploy did not write it. Apply the other records by hand, and delete the topic");
  }
}

function unreadable(offset: number, reason: string): OperationalError {
  return new OperationalError(
    "ERR_DEPLOY",
    `failed to read record ${offset} of topic ${SAVED_GROUPS_TOPIC}: ${reason}`,
  );
}
