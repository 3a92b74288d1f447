import type { Controller } from "../../controller/controller.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { toBrokerId } from "../../protocol/ids.ts";
import { alterPartitionReassignments } from "../../protocol/messages/alter-partition-reassignments.ts";
import { listPartitionReassignments } from "../../protocol/messages/list-partition-reassignments.ts";
import { byTopicInSteps } from "../by-topic.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { logChange } from "../../network/change-log.ts";

/** The controller's other events, such as a broker's failure, wait for one batch at most. */
const REASSIGNMENTS_AT_ONCE = 5000;

const ACCEPTED = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null };
const NOT_CONTROLLER = {
  throttleTimeMs: 0,
  errorCode: ErrorCode.NOT_CONTROLLER,
  errorMessage: "this broker is not the controller",
};

/**
 * AlterPartitionReassignments 0 to 1 and ListPartitionReassignments 0, on the controller. The first responds once the
 * reassignments are stored in ZooKeeper; of a partition that is listed twice, the last entry counts.
 * Source: KafkaApis.handleAlterPartitionReassignmentsRequest, handleListPartitionReassignmentsRequest.
 */
export function reassignmentRoutes(
  metadata: Pick<MetadataCache, "partition">,
  controller: () => Pick<Controller, "alterReassignments" | "listReassignments"> | undefined,
): Route[] {
  return [
    route(
      alterPartitionReassignments,
      () => [onCluster("Alter")],
      async ({ topics, allowReplicationFactorChange }, context) => {
        const { pace } = context;
        const keepsFactor = !allowReplicationFactorChange;
        const requested = await pace.flatMap(topics, ({ name, partitions }) =>
          partitions.map(({ partitionIndex, replicas }) => ({
            topic: name,
            partition: partitionIndex,
            replicas,
            earlier: metadata.partition(name, partitionIndex)?.replicas,
            keepsFactor,
          })),
        );
        let isController = true as boolean;
        const refusals = await pace.inBatches(requested, REASSIGNMENTS_AT_ONCE, async (batch) => {
          const outcomes = isController ? await controller()?.alterReassignments(batch) : undefined;
          isController = outcomes !== undefined;
          return outcomes ?? [];
        });
        if (!isController) return { ...NOT_CONTROLLER, responses: [] };
        const responses = await pace.run(
          byTopicInSteps(requested, ({ partition }, index) => ({
            partitionIndex: partition,
            errorCode: refusals[index]?.errorCode ?? ErrorCode.NONE,
            errorMessage: refusals[index]?.message ?? null,
          })),
        );
        const accepted = await pace.filter([...requested.entries()], ([index]) => refusals[index] === undefined);
        const moves = await pace.map(accepted, ([, move]) => move);
        await pace.forEach(await pace.run(byTopicInSteps(moves, (move) => move)), ({ name, partitions }) => {
          const after = Object.fromEntries(partitions.map(({ partition, replicas }) => [partition, replicas]));
          const before = Object.fromEntries(partitions.map(({ partition, earlier }) => [partition, earlier]));
          logChange(context, "Ordered a reassignment", { topic: name, before, after });
        });
        return { ...ACCEPTED, allowReplicationFactorChange, responses };
      },
    ),
    route(
      listPartitionReassignments,
      () => [onCluster("Describe")],
      async ({ topics }, { pace }) => {
        const ongoing = await controller()?.listReassignments();
        if (ongoing === undefined) return { ...NOT_CONTROLLER, topics: [] };
        const asked = new Set<string>();
        await pace.map(topics ?? [], ({ name, partitionIndexes }) =>
          pace.map(partitionIndexes, (index) => void asked.add(`${index} ${name}`)),
        );
        const shown = ongoing.filter(({ topic, partition }) => topics === null || asked.has(`${partition} ${topic}`));
        return {
          ...ACCEPTED,
          topics: await pace.run(
            byTopicInSteps(shown, ({ partition, replicas, adding, removing }) => ({
              partitionIndex: partition,
              replicas: replicas.map(toBrokerId),
              addingReplicas: adding.map(toBrokerId),
              removingReplicas: removing.map(toBrokerId),
            })),
          ),
        };
      },
    ),
  ];
}
