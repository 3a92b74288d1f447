import { array, bool, int16, int32, int64, list, long, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { DoubtTag } from "../extensions.ts";

const topic = { name: string("0+"), partitions: list("0+", int32) };

const topicResult = {
  name: string("0+"),
  resultsByPartition: array("0+", "AddPartitionsToTxnPartitionResult", {
    partitionIndex: int32("0+"),
    partitionErrorCode: int16("0+"),
  }),
};

/** Clients send versions 0 to 3. Later versions are for brokers, which verify a partition with them (KIP-890). */
export const LAST_CLIENT_VERSION = 3;

export const addPartitionsToTxnRequest = message(
  "AddPartitionsToTxnRequest",
  { versions: "0-5", flexible: "3+" },
  {
    transactions: array("4+", "AddPartitionsToTxnTransaction", {
      transactionalId: string("4+"),
      producerId: long("4+"),
      producerEpoch: int16("4+"),
      verifyOnly: bool("4+", { default: false }),
      topics: array("4+", "AddPartitionsToTxnTopic", {
        ...topic,
        begins: array(
          "4+",
          "TransactionBegin",
          { leaderEpoch: int32("4+"), offset: int64("4+") },
          { tag: DoubtTag.begins },
        ),
      }),
    }),
    v3AndBelowTransactionalId: string("0-3"),
    v3AndBelowProducerId: long("0-3"),
    v3AndBelowProducerEpoch: int16("0-3"),
    v3AndBelowTopics: array("0-3", "AddPartitionsToTxnTopic", topic),
  },
);

export const addPartitionsToTxnResponse = message(
  "AddPartitionsToTxnResponse",
  { versions: "0-5", flexible: "3+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    errorCode: int16("4+"),
    resultsByTransaction: array("4+", "AddPartitionsToTxnResult", {
      transactionalId: string("4+"),
      topicResults: array("4+", "AddPartitionsToTxnTopicResult", topicResult),
    }),
    resultsByTopicV3AndBelow: array("0-3", "AddPartitionsToTxnTopicResult", topicResult),
  },
);

export const addPartitionsToTxn = api({
  key: 24,
  name: "AddPartitionsToTxn",
  request: addPartitionsToTxnRequest,
  response: addPartitionsToTxnResponse,
});
