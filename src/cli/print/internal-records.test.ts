import { expect, test } from "vitest";
import { encodeRecord } from "../../kafka/coordinators/group/group-records.ts";
import { encodeTransaction } from "../../kafka/coordinators/transaction/transaction-records.ts";
import { INTERNAL_FORMATTERS } from "./internal-records.ts";

/** The expected lines are what the classes of Apache Kafka 2.7.1 and 3.9.1 printed for these records. */

const member = (memberId, instanceId) => ({
  memberId,
  instanceId,
  clientId: "c",
  clientHost: "/h",
  rebalanceTimeoutMs: 2,
  sessionTimeoutMs: 1,
  subscription: Buffer.alloc(10),
  assignment: Buffer.from("ok"),
});
const group = { protocolType: "consumer", generation: 2, protocolName: "range", leaderId: "zed", stateWallMs: 9 };
const commit = { kind: "offset", groupId: "组", topic: "t", partition: 1 };
const committed = { offset: 2n ** 60n, leaderEpoch: 1, metadata: "", commitWallMs: 9, expireWallMs: undefined };
const OFFSETS = [
  { ...commit, value: committed },
  { ...commit, value: { ...committed, offset: 42, expireWallMs: 77 } },
  { ...commit, value: null },
  { kind: "group", groupId: "g", value: { ...group, members: [member("zed", null), member("abe", "i")] } },
  {
    kind: "group",
    groupId: "g",
    value: { ...group, protocolType: "", protocolName: null, leaderId: null, members: [] },
  },
  { kind: "group", groupId: "g", value: null },
].map(encodeRecord);
const stored = { producerId: 7, producerEpoch: 1, timeoutMs: 60_000, updateWallMs: 9, startWallMs: 8 };
const partitions = new Map(Object.entries({ t: new Set([3, 0, 1]), orders: new Set([0, 7]) }));
const TRANSACTIONS = [
  { ...stored, state: "Empty", partitions: new Map() },
  { ...stored, state: "Ongoing", partitions },
  null,
].map((value) => encodeTransaction({ transactionalId: "tx", value }));

const EXPECTED = {
  "kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter": [
    "[组,t,1]::OffsetAndMetadata(offset=1152921504606846976, leaderEpoch=Optional[1], metadata=, commitTimestamp=9, expireTimestamp=None)",
    "[组,t,1]::OffsetAndMetadata(offset=42, leaderEpoch=Optional.empty, metadata=, commitTimestamp=9, expireTimestamp=Some(77))",
    "[组,t,1]::NULL",
  ],
  "kafka.coordinator.group.GroupMetadataManager$GroupMetadataMessageFormatter": [
    "g::GroupMetadata(groupId=g, generation=2, protocolType=Some(consumer), currentState=Stable, " +
      "members=HashMap(abe -> MemberMetadata(memberId=abe, groupInstanceId=Some(i), clientId=c, " +
      "clientHost=/h, sessionTimeoutMs=1, rebalanceTimeoutMs=2, supportedProtocols=List(range), " +
      "), zed -> MemberMetadata(memberId=zed, groupInstanceId=Some(null), clientId=c, " +
      "clientHost=/h, sessionTimeoutMs=1, rebalanceTimeoutMs=2, supportedProtocols=List(range), )))",
    "g::GroupMetadata(groupId=g, generation=2, protocolType=None, currentState=Empty, members=HashMap())",
    "g::NULL",
  ],
  "kafka.coordinator.transaction.TransactionLog$TransactionLogMessageFormatter": [
    "tx::TransactionMetadata(transactionalId=tx, producerId=7, producerEpoch=1, txnTimeoutMs=60000, " +
      "state=Empty, pendingState=None, topicPartitions=HashSet(), txnStartTimestamp=8, txnLastUpdateTimestamp=9)",
    "tx::TransactionMetadata(transactionalId=tx, producerId=7, producerEpoch=1, " +
      "txnTimeoutMs=60000, state=Ongoing, pendingState=None, topicPartitions=HashSet(orders-7, " +
      "t-3, t-1, t-0, orders-0), txnStartTimestamp=8, txnLastUpdateTimestamp=9)",
    "tx::NULL",
  ],
  "org.apache.kafka.tools.consumer.OffsetsMessageFormatter": [
    '{"key":{"version":1,"data":{"group":"组","topic":"t","partition":1}},"value":{"version":3,' +
      '"data":{"offset":1152921504606846976,"leaderEpoch":1,"metadata":"","commitTimestamp":9}}}',
    '{"key":{"version":1,"data":{"group":"组","topic":"t","partition":1}},"value":{"version":1,' +
      '"data":{"offset":42,"metadata":"","commitTimestamp":9,"expireTimestamp":77}}}',
    '{"key":{"version":1,"data":{"group":"组","topic":"t","partition":1}},"value":null}',
  ],
  "org.apache.kafka.tools.consumer.GroupMetadataMessageFormatter": [
    '{"key":{"version":2,"data":{"group":"g"}},"value":{"version":3,"data":{"protocolType":"consumer",' +
      '"generation":2,"protocol":"range","leader":"zed","currentStateTimestamp":9,"members":[{"memberId":"zed",' +
      '"groupInstanceId":null,"clientId":"c","clientHost":"/h","rebalanceTimeout":2,"sessionTimeout":1,' +
      '"subscription":"AAAAAAAAAAAAAA==","assignment":"b2s="},{"memberId":"abe",' +
      '"groupInstanceId":"i","clientId":"c","clientHost":"/h","rebalanceTimeout":2,' +
      '"sessionTimeout":1,"subscription":"AAAAAAAAAAAAAA==","assignment":"b2s="}]}}}',
    '{"key":{"version":2,"data":{"group":"g"}},"value":{"version":3,"data":{"protocolType":"",' +
      '"generation":2,"protocol":null,"leader":null,"currentStateTimestamp":9,"members":[]}}}',
    '{"key":{"version":2,"data":{"group":"g"}},"value":null}',
  ],
  "org.apache.kafka.tools.consumer.TransactionLogMessageFormatter": [
    '{"key":{"version":0,"data":{"transactionalId":"tx"}},"value":{"version":0,"data":{"producerId":7,' +
      '"producerEpoch":1,"transactionTimeoutMs":60000,"transactionStatus":0,"transactionPartitions":null,' +
      '"transactionLastUpdateTimestampMs":9,"transactionStartTimestampMs":8}}}',
    '{"key":{"version":0,"data":{"transactionalId":"tx"}},"value":{"version":0,' +
      '"data":{"producerId":7,"producerEpoch":1,"transactionTimeoutMs":60000,"transactionStatus":1,' +
      '"transactionPartitions":[{"topic":"t","partitionIds":[3,0,1]},{"topic":"orders",' +
      '"partitionIds":[0,7]}],"transactionLastUpdateTimestampMs":9,"transactionStartTimestampMs":8}}}',
    '{"key":{"version":0,"data":{"transactionalId":"tx"}},"value":null}',
  ],
};

test.each([...INTERNAL_FORMATTERS])("%s prints its own kind of record, and refuses others' bytes", (name, format) => {
  const records = name.includes("Transaction") ? TRANSACTIONS : OFFSETS;
  expect(records.flatMap(({ key, value }) => format(key, value) ?? [])).toEqual(EXPECTED[name]);
  expect(() => format(Buffer.from("text"), null)).toThrow("not a record of __");
});
