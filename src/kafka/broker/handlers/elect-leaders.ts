import type { Clock, Timers } from "../../../host/clock.ts";
import type { Input } from "../../../codec/schema.ts";
import type { Pace } from "../../../host/scheduler/pace.ts";
import type { Controller } from "../../controller/controller.ts";
import type { Elected } from "../../controller/effects.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { electLeaders, type electLeadersResponse } from "../../protocol/messages/elect-leaders.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { byTopicInSteps } from "../by-topic.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { waitForMetadata } from "../metadata/wait.ts";
import { recordLosses } from "./losses.ts";

export interface ElectLeadersServices {
  readonly metadata: MetadataCache;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly zookeeper: ZooKeeperSession;
  controller(): Pick<Controller, "electLeaders" | "raiseEpochs"> | undefined;
}

interface PartitionResult extends TopicPartition {
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

/** Source: clients/…/common/ElectionType.java. */
const STRATEGIES = ["preferred", "unclean"] as const;
/** The controller's other events, such as a broker's failure, wait for one batch at most. */
const ELECTIONS_AT_ONCE = 5000;

/**
 * ElectLeaders, versions 0 to 2, on the controller. Responds once the new leaders are in this broker's metadata; those
 * missing after timeout_ms get REQUEST_TIMED_OUT. A request for all partitions omits those that need no election.
 * With tagged fields, it raises the leaders' epochs instead, or records losses (docs/internals/protocol-extensions.md).
 * Source: KafkaApis.handleElectReplicaLeader, ReplicaManager.electLeaders, DelayedElectLeader.
 */
export function electLeadersRoute(services: ElectLeadersServices): Route {
  const { metadata, clock } = services;
  return route(
    electLeaders,
    ({ raisesEpochs, lossOrders }) => [onCluster(raisesEpochs || lossOrders.length > 0 ? "ClusterAction" : "Alter")],
    async ({ electionType, topicPartitions, timeoutMs, raisesEpochs, lossOrders }, { pace }) => {
      if (lossOrders.length > 0) return toLossResponse(pace, await recordLosses(services.zookeeper, lossOrders));
      const strategy = STRATEGIES[electionType];
      if (strategy === undefined || (raisesEpochs && topicPartitions === null))
        return { throttleTimeMs: 0, errorCode: ErrorCode.INVALID_REQUEST, replicaElectionResults: [] };
      const requested = await (topicPartitions === null
        ? pace.flatMap(metadata.topics, (topic) =>
            metadata.partitions(topic).map(({ partition }) => ({ topic, partition })),
          )
        : pace.flatMap(topicPartitions, ({ topic, partitions }) =>
            partitions.map((partition) => ({ topic, partition })),
          ));
      const sourceEpochs = new Map(topicPartitions?.map(({ topic, sourceEpoch }) => [topic, sourceEpoch]));
      const deadlineMs = clock.monotonicMs() + timeoutMs;
      const notController: PartitionResult[] = [];
      const elected = await pace.inBatches(requested, ELECTIONS_AT_ONCE, async (batch) => {
        const controller = services.controller();
        const outcomes = await (raisesEpochs
          ? controller?.raiseEpochs(batch.map((one) => ({ ...one, sourceEpoch: sourceEpochs.get(one.topic) ?? 0 })))
          : controller?.electLeaders(batch, strategy));
        if (outcomes !== undefined) return outcomes;
        for (const { topic, partition } of batch)
          notController.push({ topic, partition, errorCode: ErrorCode.NOT_CONTROLLER, errorMessage: null });
        return [];
      });
      const waiting = elected.filter(({ outcome }) => outcome.kind === "leader");
      await whenKnown(services, waiting, deadlineMs - clock.monotonicMs());
      const results = (await pace.map(elected, (one) => resultOf(one, isKnown(metadata, one)))).concat(notController);
      const response = await toResponse(
        pace,
        topicPartitions === null
          ? results.filter(({ errorCode }) => errorCode !== ErrorCode.ELECTION_NOT_NEEDED)
          : results,
      );
      return { ...response, raisesEpochs, checksConditions: raisesEpochs };
    },
  );
}

function resultOf({ topic, partition, outcome }: Elected, known: boolean): PartitionResult {
  if (outcome.kind === "failed")
    return { topic, partition, errorCode: outcome.errorCode, errorMessage: outcome.message };
  return { topic, partition, errorCode: known ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT, errorMessage: null };
}

function isKnown(metadata: MetadataCache, { topic, partition, outcome }: Elected): boolean {
  return outcome.kind === "failed" || metadata.partition(topic, partition)?.leader === outcome.leader;
}

/** Resolves when this broker knows all the leaders, or after `timeoutMs`. */
async function whenKnown(
  { metadata, timers }: ElectLeadersServices,
  elected: readonly Elected[],
  timeoutMs: number,
): Promise<void> {
  if (timeoutMs > 0)
    await waitForMetadata(metadata, timers, timeoutMs, () => elected.every((one) => isKnown(metadata, one)));
}

/** It lists only the orders that were refused. */
async function toLossResponse(
  pace: Pace,
  outcome: readonly TopicPartition[] | ErrorCode,
): Promise<Input<typeof electLeadersResponse>> {
  if (typeof outcome === "number")
    return { throttleTimeMs: 0, errorCode: outcome, replicaElectionResults: [], keepsLosses: true };
  const refusal = { errorCode: ErrorCode.FENCED_LEADER_EPOCH, errorMessage: null };
  const results = outcome.map(({ topic, partition }) => ({ topic, partition, ...refusal }));
  return { ...(await toResponse(pace, results)), keepsLosses: true };
}

async function toResponse(
  pace: Pace,
  results: readonly PartitionResult[],
): Promise<Input<typeof electLeadersResponse>> {
  const topics = await pace.run(
    byTopicInSteps(results, ({ partition, errorCode, errorMessage }) => ({
      partitionId: partition,
      errorCode,
      errorMessage,
    })),
  );
  const replicaElectionResults = topics.map(({ name, partitions }) => ({ topic: name, partitionResult: partitions }));
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, replicaElectionResults };
}
