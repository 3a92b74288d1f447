import { decodeRecord } from "../../kafka/coordinators/group/group-records.ts";
import type { CommittedOffset, StoredGroup, StoredRecord } from "../../kafka/coordinators/group/types.ts";
import { decodeTransaction } from "../../kafka/coordinators/transaction/transaction-records.ts";
import { TRANSACTION_STATES, type TransactionRecord } from "../../kafka/coordinators/transaction/types.ts";
import { OperationalError } from "../../lib/error.ts";
import { javaHash, scalaHashOrder } from "../../lib/java/java-hash.ts";

/**
 * The console consumer's formatters for the internal topics. The classes of Kafka 2.7.1 print Scala's text for their
 * objects, and those of 3.9 print JSON. Source: GroupMetadataManager.scala, TransactionLog.scala, ApiMessageFormatter.java.
 */

/** Returns undefined for a record of the kind that another formatter prints. Throws ERR_FORMAT. */
export type InternalFormatter = (key: Buffer, value: Buffer | null) => string | undefined;

type Transaction = NonNullable<TransactionRecord["value"]>;

const NULL = "NULL";

export const INTERNAL_FORMATTERS: ReadonlyMap<string, InternalFormatter> = new Map<string, InternalFormatter>([
  ["kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter", offsetText],
  ["kafka.coordinator.group.GroupMetadataManager$GroupMetadataMessageFormatter", groupText],
  ["kafka.coordinator.transaction.TransactionLog$TransactionLogMessageFormatter", transactionText],
  ["org.apache.kafka.tools.consumer.OffsetsMessageFormatter", offsetJson],
  ["org.apache.kafka.tools.consumer.GroupMetadataMessageFormatter", groupJson],
  ["org.apache.kafka.tools.consumer.TransactionLogMessageFormatter", transactionJson],
]);

/** Throws ERR_FORMAT. */
export function readOffsetsRecord(key: Buffer, value: Buffer | null): StoredRecord {
  const record = decodeRecord(key, value);
  if (record.kind !== "unknown") return record;
  throw new OperationalError("ERR_FORMAT", `not a record of __consumer_offsets: ${record.reason}`);
}

/** Throws ERR_FORMAT. */
export function readTransactionRecord(key: Buffer, value: Buffer | null): TransactionRecord {
  const record = decodeTransaction(key, value);
  if (typeof record !== "string") return record;
  throw new OperationalError("ERR_FORMAT", `not a record of __transaction_state: ${record}`);
}

function offsetText(key: Buffer, value: Buffer | null): string | undefined {
  const record = readOffsetsRecord(key, value);
  if (record.kind !== "offset") return undefined;
  const show = ({ offset, leaderEpoch, metadata, commitWallMs, expireWallMs }: CommittedOffset): string =>
    scalaObject("OffsetAndMetadata", {
      offset,
      leaderEpoch: leaderEpoch < 0 ? "Optional.empty" : `Optional[${leaderEpoch}]`,
      metadata,
      commitTimestamp: commitWallMs,
      expireTimestamp: expireWallMs === undefined ? "None" : `Some(${expireWallMs})`,
    });
  return `[${record.groupId},${record.topic},${record.partition}]::${record.value === null ? NULL : show(record.value)}`;
}

function groupText(key: Buffer, value: Buffer | null): string | undefined {
  const record = readOffsetsRecord(key, value);
  if (record.kind !== "group") return undefined;
  const { groupId } = record;
  if (record.value === null) return `${groupId}::${NULL}`;
  const { generation, protocolType, protocolName, members } = record.value;
  const texts = scalaHashOrder(members, ({ memberId }) => javaHash(memberId)).map((member) => {
    const { memberId, instanceId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs } = member;
    const groupInstanceId = versionOf(value) < 3 ? "None" : `Some(${instanceId})`;
    const fields = { memberId, groupInstanceId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs };
    return `${memberId} -> ${scalaObject("MemberMetadata", { ...fields, supportedProtocols: `List(${protocolName}), ` })}`;
  });
  return `${groupId}::${scalaObject("GroupMetadata", {
    groupId,
    generation,
    protocolType: protocolType === "" ? "None" : `Some(${protocolType})`,
    currentState: members.length === 0 ? "Empty" : "Stable",
    members: `HashMap(${texts.join(", ")})`,
  })}`;
}

function transactionText(key: Buffer, value: Buffer | null): string {
  const { transactionalId, value: transaction } = readTransactionRecord(key, value);
  if (transaction === null) return `${transactionalId}::${NULL}`;
  const partitions = scalaHashOrder(
    [...transaction.partitions].flatMap(([topic, numbers]) => Array.from(numbers, (number) => ({ topic, number }))),
    ({ topic, number }) => (Math.imul(31, 31 + number) + javaHash(topic)) | 0,
  );
  return `${transactionalId}::${scalaObject("TransactionMetadata", {
    transactionalId,
    producerId: transaction.producerId,
    producerEpoch: transaction.producerEpoch,
    txnTimeoutMs: transaction.timeoutMs,
    state: transaction.state,
    pendingState: "None",
    topicPartitions: `HashSet(${partitions.map(({ topic, number }) => `${topic}-${number}`).join(", ")})`,
    txnStartTimestamp: transaction.startWallMs,
    txnLastUpdateTimestamp: transaction.updateWallMs,
  })}`;
}

function scalaObject(name: string, fields: Readonly<Record<string, string | number | bigint>>): string {
  const texts = Object.entries(fields).map(([field, value]) => `${field}=${value}`);
  return `${name}(${texts.join(", ")})`;
}

function offsetJson(key: Buffer, value: Buffer | null): string | undefined {
  const record = readOffsetsRecord(key, value);
  if (record.kind !== "offset") return undefined;
  const { groupId: group, topic, partition, value: committed } = record;
  const version = versionOf(value);
  const data = committed && {
    offset: committed.offset,
    ...(version >= 3 && { leaderEpoch: committed.leaderEpoch }),
    metadata: committed.metadata,
    commitTimestamp: committed.commitWallMs,
    ...(version === 1 && { expireTimestamp: committed.expireWallMs ?? -1 }),
  };
  return recordJson(key, { group, topic, partition }, value, data);
}

function groupJson(key: Buffer, value: Buffer | null): string | undefined {
  const record = readOffsetsRecord(key, value);
  if (record.kind !== "group") return undefined;
  return recordJson(key, { group: record.groupId }, value, record.value && groupData(record.value, versionOf(value)));
}

function groupData(group: StoredGroup, version: number): object {
  return {
    protocolType: group.protocolType,
    generation: group.generation,
    protocol: group.protocolName,
    leader: group.leaderId,
    ...(version >= 2 && { currentStateTimestamp: group.stateWallMs ?? -1 }),
    members: group.members.map((member) => ({
      memberId: member.memberId,
      ...(version >= 3 && { groupInstanceId: member.instanceId }),
      clientId: member.clientId,
      clientHost: member.clientHost,
      ...(version >= 1 && { rebalanceTimeout: member.rebalanceTimeoutMs }),
      sessionTimeout: member.sessionTimeoutMs,
      subscription: member.subscription.toString("base64"),
      assignment: member.assignment.toString("base64"),
    })),
  };
}

function transactionJson(key: Buffer, value: Buffer | null): string {
  const { transactionalId, value: transaction } = readTransactionRecord(key, value);
  return recordJson(key, { transactionalId }, value, transaction && transactionData(transaction));
}

function transactionData(transaction: Transaction): object {
  const partitions = Array.from(transaction.partitions, ([topic, numbers]) => ({ topic, partitionIds: [...numbers] }));
  return {
    producerId: transaction.producerId,
    producerEpoch: transaction.producerEpoch,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: TRANSACTION_STATES.indexOf(transaction.state),
    transactionPartitions: transaction.state === "Empty" ? null : partitions,
    transactionLastUpdateTimestampMs: transaction.updateWallMs,
    transactionStartTimestampMs: transaction.startWallMs,
  };
}

function recordJson(key: Buffer, keyData: object, value: Buffer | null, data: object | null): string {
  return json({ key: { version: versionOf(key), data: keyData }, value: data && { version: versionOf(value), data } });
}

/** Like JSON.stringify, which refuses a bigint. */
function json(value: unknown): string {
  if (typeof value === "bigint") return String(value);
  if (Array.isArray(value)) return `[${value.map(json).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const fields = Object.entries(value).map(([name, field]) => `"${name}":${json(field)}`);
  return `{${fields.join(",")}}`;
}

function versionOf(bytes: Buffer | null): number {
  return bytes?.readInt16BE(0) ?? -1;
}
