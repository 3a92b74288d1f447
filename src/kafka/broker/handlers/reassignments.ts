import type { Controller } from "../../controller/controller.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { toBrokerId } from "../../protocol/ids.ts";
import { alterPartitionReassignments } from "../../protocol/messages/alter-partition-reassignments.ts";
import { listPartitionReassignments } from "../../protocol/messages/list-partition-reassignments.ts";
import { byTopic } from "../by-topic.ts";

const ACCEPTED = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null };
const NOT_CONTROLLER = {
  throttleTimeMs: 0,
  errorCode: ErrorCode.NOT_CONTROLLER,
  errorMessage: "this broker is not the controller",
};

/**
 * AlterPartitionReassignments 0 and ListPartitionReassignments 0, on the controller. The first responds once the
 * reassignments are stored in ZooKeeper; of a partition that is listed twice, the last entry counts.
 * Source: KafkaApis.handleAlterPartitionReassignmentsRequest, handleListPartitionReassignmentsRequest.
 */
export function reassignmentRoutes(
  controller: () => Pick<Controller, "alterReassignments" | "listReassignments"> | undefined,
): Route[] {
  return [
    route(
      alterPartitionReassignments,
      () => [onCluster("Alter")],
      async ({ topics }) => {
        const listed = topics.flatMap(({ name, partitions }) =>
          partitions.map(({ partitionIndex, replicas }) => ({ topic: name, partition: partitionIndex, replicas })),
        );
        const requested = [...new Map(listed.map((one) => [`${one.partition} ${one.topic}`, one])).values()];
        const refusals = await controller()?.alterReassignments(requested);
        if (refusals === undefined) return { ...NOT_CONTROLLER, responses: [] };
        const responses = byTopic(requested, ({ partition }, index) => ({
          partitionIndex: partition,
          errorCode: refusals[index]?.errorCode ?? ErrorCode.NONE,
          errorMessage: refusals[index]?.message ?? null,
        }));
        return { ...ACCEPTED, responses };
      },
    ),
    route(
      listPartitionReassignments,
      () => [onCluster("Describe")],
      async ({ topics }) => {
        const ongoing = await controller()?.listReassignments();
        if (ongoing === undefined) return { ...NOT_CONTROLLER, topics: [] };
        const asked = new Set(
          topics?.flatMap(({ name, partitionIndexes }) => partitionIndexes.map((index) => `${index} ${name}`)),
        );
        const shown = ongoing.filter(({ topic, partition }) => topics === null || asked.has(`${partition} ${topic}`));
        return {
          ...ACCEPTED,
          topics: byTopic(shown, ({ partition, replicas, adding, removing }) => ({
            partitionIndex: partition,
            replicas: replicas.map(toBrokerId),
            addingReplicas: adding.map(toBrokerId),
            removingReplicas: removing.map(toBrokerId),
          })),
        };
      },
    ),
  ];
}
