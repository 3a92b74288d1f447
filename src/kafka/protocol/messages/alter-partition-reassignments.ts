import { array, bool, int16, int32, list, message, short, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const alterPartitionReassignmentsRequest = message(
  "AlterPartitionReassignmentsRequest",
  { versions: "0-1", flexible: "0+" },
  {
    timeoutMs: int32("0+", { default: 60000 }),
    allowReplicationFactorChange: bool("1+", { default: true }),
    topics: array("0+", "ReassignableTopic", {
      name: string("0+"),
      partitions: array("0+", "ReassignablePartition", {
        partitionIndex: int32("0+"),
        replicas: short(list("0+", int32, { nullable: "0+", default: null })),
      }),
    }),
  },
);

export const alterPartitionReassignmentsResponse = message(
  "AlterPartitionReassignmentsResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    allowReplicationFactorChange: bool("1+", { default: true }),
    errorCode: int16("0+"),
    errorMessage: text("0+", { nullable: "0+" }),
    responses: array("0+", "ReassignableTopicResponse", {
      name: string("0+"),
      partitions: array("0+", "ReassignablePartitionResponse", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
        errorMessage: text("0+", { nullable: "0+" }),
      }),
    }),
  },
);

export const alterPartitionReassignments = api({
  key: 45,
  name: "AlterPartitionReassignments",
  request: alterPartitionReassignmentsRequest,
  response: alterPartitionReassignmentsResponse,
});
