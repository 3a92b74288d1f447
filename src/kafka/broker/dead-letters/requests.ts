import { buildProduce, readProduce } from "../../client/producer/produce-request.ts";
import { DeadLetterConfig } from "../../protocol/dead-letters.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createTopics } from "../../protocol/messages/create-topics.ts";
import { produce } from "../../protocol/messages/produce.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { PeerProtocol } from "../producers/peer-requests.ts";

/** As in Kafka, a broker sends these like any client, even to itself. So the ACLs of its own principal apply. */

/** How long the receiver may wait for other brokers. */
const WAIT_MS = 10_000;

export interface LetterBatch extends TopicPartition {
  readonly id: number;
  readonly batch: Buffer;
}

/** A request has room for one batch of a partition, so each batch gets its own, and they are pipelined. */
export function produceProtocol(timeoutMs: number): PeerProtocol<LetterBatch, ErrorCode> {
  return {
    name: "dead-letters",
    keyOf: ({ id }) => id,
    isDenial: (error) => error === ErrorCode.NOT_LEADER_OR_FOLLOWER,
    exchange: async (connection, batches) => {
      const sending = batches.map(async ({ id, topic, partition, batch }) => {
        const request = buildProduce(topic, [[partition, batch]], { acks: -1, timeoutMs: WAIT_MS });
        const { response } = await connection.send(produce, () => request, { timeoutMs });
        return [id, readProduce(response)(partition).code as ErrorCode] as const;
      });
      return new Map(await Promise.all(sending));
    },
  };
}

export function creationProtocol(timeoutMs: number): PeerProtocol<string, ErrorCode> {
  const configs = [
    { name: DeadLetterConfig.groupEnable, value: "true" },
    { name: "message.timestamp.type", value: "CreateTime" },
  ];
  return {
    name: "dead-letter-topics",
    keyOf: (name) => name,
    isDenial: (error) => error === ErrorCode.NOT_CONTROLLER,
    exchange: async (connection, names) => {
      const topics = names.map((name) => ({
        name,
        numPartitions: -1,
        replicationFactor: -1,
        assignments: [],
        configs,
      }));
      const request = { topics, timeoutMs: WAIT_MS, validateOnly: false };
      const { response } = await connection.send(createTopics, () => request, { timeoutMs });
      return new Map(response.topics.map(({ name, errorCode }) => [name, errorCode as ErrorCode]));
    },
  };
}
