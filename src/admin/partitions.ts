import type { AdminOutcome } from "../kafka/client/admin/cluster-admin.ts";
import { perTopic } from "../kafka/client/group-offsets.ts";
import {
  brokerError,
  isControllerMoving,
  isLeaderMoving,
  retryCause,
  type KafkaClient,
} from "../kafka/client/kafka-client.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { deleteRecords } from "../kafka/protocol/messages/delete-records.ts";
import { electLeaders } from "../kafka/protocol/messages/elect-leaders.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";

/** Operations on single partitions. Each partition's error code is returned as a value. */

export type ElectionType = "PREFERRED" | "UNCLEAN";

const ELECTION_TYPES: Readonly<Record<ElectionType, number>> = { PREFERRED: 0, UNCLEAN: 1 };
/** The first ElectLeaders version that has an election type. */
const ELECTION_TYPE_FROM = 1;
/** Added to the operation's timeout to get the request timeout. */
const GRACE_MS = 5000;

export function partitionName({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}

/** By topic name, then by number. */
export function comparePartitions(a: TopicPartition, b: TopicPartition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1;
}

/** Elects leaders for these partitions, or for all that need one (null). The results are sorted. */
export async function electPartitionLeaders(
  client: KafkaClient,
  type: ElectionType,
  wanted: readonly TopicPartition[] | null,
  timeoutMs: number,
): Promise<(TopicPartition & AdminOutcome)[]> {
  const topicPartitions =
    wanted === null
      ? null
      : perTopic(wanted, ({ partition }) => partition).map(({ name, partitions }) => ({ topic: name, partitions }));
  const { code, results } = await client.retry(
    {
      again: (reply) =>
        retryCause(
          "failed to elect leaders",
          [reply, ...reply.results].map((one) => one.code),
          isControllerMoving,
        ),
      onAgain: () => client.forgetController(),
    },
    async () => {
      const { response } = await client.send(
        "controller",
        electLeaders,
        () => ({ electionType: ELECTION_TYPES[type], topicPartitions, timeoutMs }),
        { versions: { first: ELECTION_TYPE_FROM }, timeoutMs: timeoutMs + GRACE_MS },
      );
      return {
        code: response.errorCode,
        results: response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
          partitionResult.map((one) => ({
            topic,
            partition: one.partitionId,
            code: one.errorCode,
            message: one.errorMessage,
          })),
        ),
      };
    },
  );
  if (code !== ErrorCode.NONE) throw brokerError("failed to elect leaders", code);
  return results.toSorted(comparePartitions);
}

export interface Deletion extends TopicPartition {
  /** Records below this offset are deleted; -1 means the high watermark. */
  readonly offset: number;
}

export interface DeletionResult extends TopicPartition {
  readonly code: number;
  /** The new log start offset; -1 after an error. */
  readonly lowWatermark: number;
}

/** Returns results in the order of `deletions`. Partitions whose leader is moving are retried. */
export async function deletePartitionRecords(
  client: KafkaClient,
  deletions: readonly Deletion[],
  timeoutMs: number,
): Promise<DeletionResult[]> {
  const results = new Map<string, DeletionResult>();
  const resultOf = (at: TopicPartition): DeletionResult =>
    results.get(partitionName(at)) ?? failed(at, ErrorCode.UNKNOWN_SERVER_ERROR);
  let remaining = deletions;
  const again = (): Error | false =>
    retryCause(
      "failed to delete records",
      remaining.map((one) => resultOf(one).code),
      isLeaderMoving,
    );
  await client.retry({ again }, async () => {
    await client.metadata([...new Set(remaining.map(({ topic }) => topic))]);
    const perLeader = new Map<number, Deletion[]>();
    for (const deletion of remaining) {
      const leader = client.partition(deletion)?.leader;
      if (leader === undefined || leader < 0) {
        const code = leader === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.LEADER_NOT_AVAILABLE;
        results.set(partitionName(deletion), failed(deletion, code));
        continue;
      }
      const led = perLeader.get(leader) ?? [];
      perLeader.set(leader, led);
      led.push(deletion);
    }
    const replies = await Promise.all([...perLeader].map(([leader, led]) => deleteOn(client, leader, led, timeoutMs)));
    for (const result of replies.flat()) results.set(partitionName(result), result);
    remaining = [...perLeader.values()].flat().filter((deletion) => isLeaderMoving(resultOf(deletion).code));
  });
  return deletions.map(resultOf);
}

async function deleteOn(
  client: KafkaClient,
  leader: number,
  deletions: readonly Deletion[],
  timeoutMs: number,
): Promise<DeletionResult[]> {
  const topics = perTopic(deletions, ({ partition, offset }) => ({
    partitionIndex: partition,
    offset,
  }));
  const { response } = await client.send(leader, deleteRecords, () => ({ topics, timeoutMs }), {
    timeoutMs: timeoutMs + GRACE_MS,
  });
  return response.topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, errorCode: code, lowWatermark }) => ({
      topic,
      partition,
      code,
      lowWatermark,
    })),
  );
}

function failed({ topic, partition }: TopicPartition, code: number): DeletionResult {
  return { topic, partition, code, lowWatermark: -1 };
}
