import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { onTopic } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeProducers } from "../../protocol/messages/describe-producers.ts";
import {
  encodeGapOffset,
  INDEXED_ABORT_EPOCH,
  undecidedTag,
  UNKNOWN_OUTCOME_EPOCH,
} from "../../protocol/extensions.ts";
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
    ({ topics }, { pace }) => pace.run(describeAll(topics)),
  );

  function* describeAll(
    wanted: Decoded<typeof describeProducers.request>["topics"],
  ): Steps<Input<typeof describeProducers.response>> {
    const topics = [];
    for (const { name, partitionIndexes } of wanted) {
      const partitions = [];
      for (const index of partitionIndexes) {
        partitions.push(yield* describe(name, index));
        yield 1;
      }
      topics.push({ name, partitions });
      yield 1;
    }
    return { topics };
  }

  function* describe(topic: string, partitionIndex: number): Steps<PartitionResponse> {
    const found = replicas.find(topic, partitionIndex);
    if (typeof found === "number") return { partitionIndex, errorCode: found, activeProducers: [] };
    const activeProducers = [];
    for (const entry of found.log.producers.values()) {
      activeProducers.push({
        producerId: entry.producerId,
        producerEpoch: entry.epoch,
        lastSequence: entry.lastSequence,
        lastTimestamp: Number(entry.lastTimestamp),
        coordinatorEpoch: entry.coordinatorEpoch,
        currentTxnStartOffset: entry.currentTxnFirstOffset,
      });
      yield 1;
    }
    for (const { from, to, aborted, transactions } of found.log.undecided)
      for (const { producerId, firstOffset } of transactions)
        activeProducers.push({
          producerId,
          producerEpoch: aborted.includes(producerId) ? INDEXED_ABORT_EPOCH : UNKNOWN_OUTCOME_EPOCH,
          lastSequence: encodeGapOffset(firstOffset, from),
          lastTimestamp: -1,
          coordinatorEpoch: undecidedTag(to),
          currentTxnStartOffset: firstOffset,
        });
    return { partitionIndex, errorCode: ErrorCode.NONE, activeProducers };
  }
}
