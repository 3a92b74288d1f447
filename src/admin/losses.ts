import { brokerError, type KafkaClient } from "../kafka/client/kafka-client.ts";
import type { Rate } from "../kafka/loss/resume-offset.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { LOSS_ORDERS_MAX, LOSS_TOPICS_MAX } from "../kafka/protocol/extensions.ts";
import { describeCluster } from "../kafka/protocol/messages/describe-cluster.ts";
import { electLeaders } from "../kafka/protocol/messages/elect-leaders.ts";
import { decodeDeletedTopic } from "../kafka/znodes/deleted-topics.ts";
import { RATE_INTERVAL_MS } from "../kafka/znodes/fastest-rate.ts";
import type { LossFacts, LossOrder, TopicLosses } from "../kafka/znodes/loss-orders.ts";
import { decodeLossRecord, encodeLossRecord } from "../kafka/znodes/loss.ts";
import { paths } from "../kafka/znodes/paths.ts";
import { batchesOf, pushAll } from "../lib/collections/lists.ts";
import { ignoreCodes, toError } from "../lib/error.ts";
import { partitionName } from "./partitions.ts";

/**
 * Reads and writes the records of losses through a broker, which needs a super user. Both return undefined if no broker that
 * runs can do that, as Apache's and those of 0.12.0 cannot.
 */

/** The first version of ElectLeaders with tagged fields. */
const TAGGED_FROM = 2;

export async function readLosses(client: KafkaClient, names: readonly string[]): Promise<LossFacts | undefined> {
  const topics = new Map<string, TopicLosses>();
  let fastestRate: Rate | undefined;
  for (const lossTopics of batchesOf(names, LOSS_TOPICS_MAX)) {
    const response = await askAnyBroker(client, "read the records of losses", async (broker) => {
      const request = { includeClusterAuthorizedOperations: false, lossTopics };
      return (await client.send(broker, describeCluster, () => request)).response;
    });
    if (response === undefined) return undefined;
    for (const { topic, createdMs, records, deleted } of response.topicLosses)
      topics.set(topic, {
        createdMs: createdMs < 0 ? undefined : createdMs,
        records: new Map(
          records.map(({ partition, record }) => [partition, decodeLossRecord({ topic, partition }, record)]),
        ),
        deleted: deleted.map((data) => decodeDeletedTopic(paths.deletedTopics, data)),
      });
    const { fastestRecords: offsets, ratesSinceMs: sinceMs } = response;
    if (offsets > 0) fastestRate = { offsets, intervalMs: RATE_INTERVAL_MS, sinceMs };
  }
  return { topics, fastestRate };
}

/** Returns the orders that were not carried out, because their partitions have changed since they were planned. */
export async function writeLosses<T extends LossOrder>(
  client: KafkaClient,
  orders: readonly T[],
): Promise<T[] | undefined> {
  const refused: T[] = [];
  for (const batch of batchesOf(orders, LOSS_ORDERS_MAX)) {
    const lossOrders = batch.map(({ topic, partition, record, election }) => ({
      topic,
      partition,
      record: encodeLossRecord(record),
      leader: election?.leader ?? -1,
      replicas: election?.replicas ?? [],
    }));
    const response = await askAnyBroker(client, "record a loss", async (broker) => {
      const request = { electionType: 0, topicPartitions: [], timeoutMs: 0, lossOrders };
      return (await client.send(broker, electLeaders, () => request, { versions: { first: TAGGED_FROM } })).response;
    });
    if (response === undefined) return undefined;
    const changed = new Set(
      response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
        partitionResult.map(({ partitionId: partition }) => partitionName({ topic, partition })),
      ),
    );
    pushAll(
      refused,
      batch.filter((order) => changed.has(partitionName(order))),
    );
  }
  return refused;
}

/** The first response of a broker that knows the tagged fields. */
async function askAnyBroker<R extends { readonly errorCode: number; readonly keepsLosses: boolean }>(
  client: KafkaClient,
  action: string,
  ask: (broker: number) => Promise<R>,
): Promise<R | undefined> {
  const attempt = async (): Promise<R | undefined> => {
    let failure: Error | undefined;
    for (const { nodeId } of (await client.metadata([])).brokers) {
      try {
        const response = await ask(nodeId).catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"));
        const isRefused = response?.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED;
        if (response?.keepsLosses === true || isRefused) return response;
      } catch (error) {
        if (!client.isRetriable(error)) throw error;
        failure = toError(error);
      }
    }
    if (failure !== undefined) throw failure;
    return undefined;
  };
  const again = (response: R | undefined): boolean => response?.errorCode === ErrorCode.REQUEST_TIMED_OUT;
  const response = await client.retry({ again }, attempt);
  if (response !== undefined && response.errorCode !== ErrorCode.NONE)
    throw brokerError(`failed to ${action}`, response.errorCode);
  return response;
}
