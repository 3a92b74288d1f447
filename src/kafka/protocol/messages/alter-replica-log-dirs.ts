import { array, int16, int32, list, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const alterReplicaLogDirsRequest = message(
  "AlterReplicaLogDirsRequest",
  { versions: "0-2", flexible: "2+" },
  {
    dirs: array("0+", "AlterReplicaLogDir", {
      path: string("0+"),
      topics: array("0+", "AlterReplicaLogDirTopic", {
        name: string("0+"),
        partitions: list("0+", int32),
      }),
    }),
  },
);

export const alterReplicaLogDirsResponse = message(
  "AlterReplicaLogDirsResponse",
  { versions: "0-2", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    results: array("0+", "AlterReplicaLogDirTopicResult", {
      topicName: string("0+"),
      partitions: array("0+", "AlterReplicaLogDirPartitionResult", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
      }),
    }),
  },
);

export const alterReplicaLogDirs = api({
  key: 34,
  name: "AlterReplicaLogDirs",
  request: alterReplicaLogDirsRequest,
  response: alterReplicaLogDirsResponse,
});
