import { array, int16, int32, int64, list, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const describeTransactionsRequest = message(
  "DescribeTransactionsRequest",
  { versions: "0", flexible: "0+" },
  {
    transactionalIds: list("0+", string),
  },
);

export const describeTransactionsResponse = message(
  "DescribeTransactionsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    transactionStates: array("0+", "TransactionState", {
      errorCode: int16("0+"),
      transactionalId: string("0+"),
      transactionState: string("0+"),
      transactionTimeoutMs: int32("0+"),
      transactionStartTimeMs: int64("0+"),
      producerId: int64("0+"),
      producerEpoch: int16("0+"),
      topics: array("0+", "TopicData", {
        topic: string("0+"),
        partitions: list("0+", int32),
      }),
    }),
  },
);

export const describeTransactions = api({
  key: 65,
  name: "DescribeTransactions",
  request: describeTransactionsRequest,
  response: describeTransactionsResponse,
});
