import { within } from "../../../host/wait.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { toBrokerId } from "../../protocol/ids.ts";
import { alterPartitionReassignments } from "../../protocol/messages/alter-partition-reassignments.ts";
import { listPartitionReassignments } from "../../protocol/messages/list-partition-reassignments.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { perTopic } from "../group-offsets.ts";
import { brokerError, isControllerMoving, retryCause, type KafkaClient, type RetryOptions } from "../kafka-client.ts";

/** Partition reassignment (KIP-455). Both requests follow the controller, and reject on a top-level error code. */

export interface Reassignment extends TopicPartition {
  /** Includes those being added and removed. */
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

export interface ReassignmentTarget extends TopicPartition {
  /** Null cancels the partition's reassignment. */
  readonly replicas: readonly number[] | null;
}

export interface ReassignmentFailure extends TopicPartition {
  readonly code: number;
  readonly message: string | null;
}

/** Added to the operation's timeout to get the request timeout. */
const GRACE_MS = 5000;

/** A controller that is down or hangs must not keep the state of its cluster from being shown. */
export const CONTROLLER_PATIENCE_MS = 3000;

/** Undefined if the controller does not respond soon, or the user may not describe the cluster. */
export function movesInProgress(client: KafkaClient): Promise<Reassignment[] | undefined> {
  const moves = listReassignments(client, CONTROLLER_PATIENCE_MS, { retryTimeoutMs: CONTROLLER_PATIENCE_MS }).catch(
    ignoreOperational,
  );
  return within(client.host.timers, CONTROLLER_PATIENCE_MS, moves);
}

export async function listReassignments(
  client: KafkaClient,
  timeoutMs: number,
  options: RetryOptions = {},
): Promise<Reassignment[]> {
  const { response } = await client.retry(
    {
      again: (reply) =>
        retryCause("failed to list partition reassignments", [reply.response.errorCode], isControllerMoving),
      onAgain: () => client.forgetController(),
      retryTimeoutMs: options.retryTimeoutMs,
    },
    () =>
      client.send("controller", listPartitionReassignments, () => ({ timeoutMs, topics: null }), {
        timeoutMs: options.timeoutMs ?? timeoutMs + GRACE_MS,
      }),
  );
  if (response.errorCode !== ErrorCode.NONE)
    throw brokerError("failed to list partition reassignments", response.errorCode, response.errorMessage);
  return response.topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, replicas, addingReplicas: adding, removingReplicas: removing }) => ({
      topic,
      partition,
      replicas,
      adding,
      removing,
    })),
  );
}

/** Returns the partitions that the controller rejected. */
export async function alterReassignments(
  client: KafkaClient,
  targets: readonly ReassignmentTarget[],
  timeoutMs: number,
): Promise<ReassignmentFailure[]> {
  const topics = perTopic(targets, ({ partition, replicas }) => ({
    partitionIndex: partition,
    replicas: replicas?.map(toBrokerId) ?? null,
  }));
  const { response } = await client.retry(
    {
      again: ({ response: reply }) =>
        retryCause(
          "failed to reassign partitions",
          [reply, ...reply.responses.flatMap(({ partitions }) => partitions)].map(({ errorCode }) => errorCode),
          isControllerMoving,
        ),
      onAgain: () => client.forgetController(),
    },
    () =>
      client.send("controller", alterPartitionReassignments, () => ({ timeoutMs, topics }), {
        timeoutMs: timeoutMs + GRACE_MS,
      }),
  );
  if (response.errorCode !== ErrorCode.NONE)
    throw brokerError("failed to reassign partitions", response.errorCode, response.errorMessage);
  return response.responses.flatMap(({ name: topic, partitions }) =>
    partitions
      .filter(({ errorCode }) => errorCode !== ErrorCode.NONE)
      .map((one) => ({ topic, partition: one.partitionIndex, code: one.errorCode, message: one.errorMessage })),
  );
}
