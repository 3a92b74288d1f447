import {
  array,
  bool,
  int16,
  int32,
  int64,
  int8,
  list,
  long,
  message,
  short,
  string,
  timestamp,
} from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { DoubtTag, PauseTag } from "../extensions.ts";

export const listTransactionsRequest = message(
  "ListTransactionsRequest",
  { versions: "0-2", flexible: "0+" },
  {
    stateFilters: short(list("0+", string)),
    producerIdFilters: list("0+", long),
    durationFilter: timestamp("1+", { default: -1 }),
    transactionalIdPattern: string("2+", { nullable: "2+", default: null }),
    beginPause: int32("0+", { tag: PauseTag.beginPause, default: 0 }),
    endPause: int32("0+", { tag: PauseTag.endPause, default: 0 }),
    reserveMs: int32("0+", { tag: PauseTag.reserveMs, default: 0 }),
    questions: array(
      "0+",
      "OpenTransaction",
      {
        topic: string("0+"),
        partition: int32("0+"),
        producerId: int64("0+"),
        producerEpoch: int16("0+"),
        isHeld: bool("0+"),
      },
      { tag: DoubtTag.questions },
    ),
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
    pauseOutcome: int8("0+", { tag: PauseTag.pauseOutcome, default: -1 }),
    pausedPartitions: list("0+", int32, { tag: PauseTag.pausedPartitions }),
    openProducers: list("0+", int64, { tag: PauseTag.openProducers }),
    answers: array(
      "0+",
      "OpenTransactionAnswer",
      { kind: int8("0+"), leaderEpoch: int32("0+"), offset: int64("0+") },
      { tag: DoubtTag.answers },
    ),
    homes: array(
      "0+",
      "CoordinatedPartition",
      { partition: int32("0+"), leaderEpoch: int32("0+"), hasHadLoss: bool("0+") },
      { tag: DoubtTag.homes },
    ),
  },
);

export const listTransactions = api({
  key: 66,
  name: "ListTransactions",
  request: listTransactionsRequest,
  response: listTransactionsResponse,
});
