import { array, int16, int32, int64, list, long, message, short, string, timestamp } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const listTransactionsRequest = message(
  "ListTransactionsRequest",
  { versions: "0-2", flexible: "0+" },
  {
    stateFilters: short(list("0+", string)),
    producerIdFilters: list("0+", long),
    durationFilter: timestamp("1+", { default: -1 }),
    transactionalIdPattern: string("2+", { nullable: "2+", default: null }),
  },
);

export const listTransactionsResponse = message(
  "ListTransactionsResponse",
  { versions: "0-2", flexible: "0+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    errorCode: int16("0+"),
    unknownStateFilters: list("0+", string),
    transactionStates: array("0+", "TransactionState", {
      transactionalId: string("0+"),
      producerId: int64("0+"),
      transactionState: string("0+"),
    }),
  },
);

export const listTransactions = api({
  key: 66,
  name: "ListTransactions",
  request: listTransactionsRequest,
  response: listTransactionsResponse,
});
