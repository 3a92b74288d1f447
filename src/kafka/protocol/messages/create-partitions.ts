import { array, bool, int16, int32, list, message, short, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { brokerId } from "../ids.ts";

export const createPartitionsRequest = message(
  "CreatePartitionsRequest",
  { versions: "0-3", flexible: "2+" },
  {
    topics: array("0+", "CreatePartitionsTopic", {
      name: string("0+"),
      count: int32("0+"),
      assignments: array(
        "0+",
        "CreatePartitionsAssignment",
        {
          brokerIds: short(list("0+", brokerId)),
        },
        { nullable: "0+" },
      ),
    }),
    timeoutMs: int32("0+"),
    validateOnly: bool("0+"),
  },
);

export const createPartitionsResponse = message(
  "CreatePartitionsResponse",
  { versions: "0-3", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    results: array("0+", "CreatePartitionsTopicResult", {
      name: string("0+"),
      errorCode: int16("0+"),
      errorMessage: text("0+", { nullable: "0+", default: null }),
    }),
  },
);

export const createPartitions = api({
  key: 37,
  name: "CreatePartitions",
  request: createPartitionsRequest,
  response: createPartitionsResponse,
});
