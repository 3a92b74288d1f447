import type { Input } from "../../../codec/schema.ts";
import { onTopic } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeProducers } from "../../protocol/messages/describe-producers.ts";
import { NO_SEQUENCE } from "../../records/batch.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";

type PartitionResponse = Input<typeof describeProducers.response>["topics"][number]["partitions"][number];

/**
 * DescribeProducers, version 0 (KIP-664). Any replica responds, from its own log. A partition that is named more than
 * once is described once. Source: KafkaApis.handleDescribeProducersRequest at 3.8.0.
 */
export function describeProducersRoute(replicas: Pick<ReplicaManager, "find">): Route {
  return route(
    describeProducers,
    eachItem(describeProducers, { items: "topics", results: "topics", actionOf: ({ name }) => onTopic("Read", name) }),
    (request) => {
      const wanted = new Map<string, Set<number>>();
      for (const { name, partitionIndexes } of request.topics) {
        const indexes = wanted.get(name) ?? new Set();
        for (const index of partitionIndexes) indexes.add(index);
        wanted.set(name, indexes);
      }
      return {
        topics: Array.from(wanted, ([name, indexes]) => ({
          name,
          partitions: Array.from(indexes, (index) => describe(name, index)),
        })),
      };
    },
  );

  function describe(topic: string, partitionIndex: number): PartitionResponse {
    const found = replicas.find(topic, partitionIndex);
    if (typeof found === "number") return { partitionIndex, errorCode: found, activeProducers: [] };
    const activeProducers = Array.from(found.log.producers.values(), (entry) => ({
      producerId: entry.producerId,
      producerEpoch: entry.epoch,
      lastSequence: entry.batches.at(-1)?.lastSequence ?? NO_SEQUENCE,
      lastTimestamp: Number(entry.lastTimestamp),
      coordinatorEpoch: entry.coordinatorEpoch,
      currentTxnStartOffset: entry.currentTxnFirstOffset,
    }));
    return { partitionIndex, errorCode: ErrorCode.NONE, activeProducers };
  }
}
