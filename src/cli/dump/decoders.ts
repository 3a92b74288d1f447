import { shareStateOf } from "../../kafka/coordinators/group/share/records.ts";
import type { StoredGroup } from "../../kafka/coordinators/group/types.ts";
import { decodeAssignment } from "../../kafka/protocol/consumer-protocol.ts";
import { javaHashMapOrder } from "../../lib/java/java-hash.ts";
import { deserializerNamed } from "../records/deserializers.ts";
import { readOffsetsRecord, readTransactionRecord } from "../print/internal-records.ts";
import type { FieldFormatter } from "../print/records.ts";

/** What to print of a record. Null omits the field. */
export interface DecodedRecord {
  readonly key: string | Buffer | null;
  readonly payload: string | Buffer | null;
}

/** Throws ERR_FORMAT if the record is not of the decoder's format. */
export type DumpDecoder = (key: Buffer | null, value: Buffer | null) => DecodedRecord;

export const DELETED = "<DELETE>";

const DESERIALIZERS = "org.apache.kafka.common.serialization";

/** The classes of kafka.serializer.Decoder. Strings stay bytes, so that any encoding passes through. */
export const FIELD_DECODERS: ReadonlyMap<string, FieldFormatter | undefined> = new Map([
  ["kafka.serializer.StringDecoder", deserializerNamed(`${DESERIALIZERS}.ByteArrayDeserializer`)],
  ["kafka.serializer.DefaultDecoder", deserializerNamed(`${DESERIALIZERS}.ByteArrayDeserializer`)],
  ["kafka.serializer.IntegerDecoder", deserializerNamed(`${DESERIALIZERS}.IntegerDeserializer`)],
  ["kafka.serializer.LongDecoder", deserializerNamed(`${DESERIALIZERS}.LongDeserializer`)],
]);

export function fieldsDecoder(showKey: FieldFormatter, showValue: FieldFormatter): DumpDecoder {
  return (key, value) => ({
    key: key === null ? null : showKey(key),
    payload: value === null ? null : showValue(value),
  });
}

/** Decodes a record of `__consumer_offsets`. Source: GroupMetadataManager.formatRecordKeyAndValue. */
export function decodeOffsetsRecord(key: Buffer | null, value: Buffer | null): DecodedRecord {
  const record = readOffsetsRecord(key ?? Buffer.alloc(0), value);
  switch (record.kind) {
    case "group":
      return {
        key: `group_metadata::group=${record.groupId}`,
        payload: record.value === null ? DELETED : groupText(record.value),
      };
    case "subscription":
    case "assignment":
      return {
        key: `consumer_member_${record.kind}::group=${record.groupId},member=${record.memberId}`,
        payload: record.value === null ? DELETED : JSON.stringify(record.value),
      };
    case "offset": {
      const { groupId, topic, partition, value: committed } = record;
      const metadata = committed === null || committed.metadata === "" ? "" : `,metadata=${committed.metadata}`;
      const share = committed?.share === undefined ? "" : `,share=${JSON.stringify(shareStateOf(committed))}`;
      return {
        key: `offset_commit::group=${groupId},partition=${topic}-${partition}`,
        payload: committed === null ? DELETED : `offset=${committed.offset}${metadata}${share}`,
      };
    }
  }
}

/** Decodes a record of `__transaction_state`. Source: TransactionLog.formatRecordKeyAndValue. */
export function decodeTransactionRecord(key: Buffer | null, value: Buffer | null): DecodedRecord {
  const record = readTransactionRecord(key ?? Buffer.alloc(0), value);
  const keyText = `transaction_metadata::transactionalId=${record.transactionalId}`;
  if (record.value === null) return { key: keyText, payload: DELETED };
  const { producerId, producerEpoch, state, partitions, updateWallMs, timeoutMs } = record.value;
  const names = [...partitions].flatMap(([topic, numbers]) => Array.from(numbers, (number) => `${topic}-${number}`));
  return {
    key: keyText,
    payload:
      `producerId:${producerId},producerEpoch:${producerEpoch},state=${state},partitions=[${names.join(",")}],` +
      `txnLastUpdateTimestamp=${updateWallMs},txnTimeoutMs=${timeoutMs}`,
  };
}

function groupText({ protocolType, protocolName, generation, members, shareMembers }: StoredGroup): string {
  const texts = new Map(
    members.map(({ memberId, assignment }) => [memberId, assignmentText(protocolType, assignment)]),
  );
  const assignments = javaHashMapOrder([...texts.keys()]).map((memberId) => `${memberId}=${texts.get(memberId)}`);
  return JSON.stringify({
    protocolType,
    protocol: protocolName,
    generationId: generation,
    assignment: `{${assignments.join(",")}}`,
    shareMembers,
  });
}

function assignmentText(protocolType: string, bytes: Buffer): string {
  const assignment = protocolType === "consumer" ? decodeAssignment(bytes) : undefined;
  if (assignment === undefined) return hex(bytes);
  const names = assignment.assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => `${topic}-${partition}`),
  );
  const userData = hex(assignment.userData ?? Buffer.alloc(0));
  return `[${names.join(", ")}]${userData === "" ? "" : `:${userData}`}`;
}

/** The bytes as one number, so without leading zeros. */
function hex(bytes: Buffer): string {
  return bytes
    .toString("hex")
    .toUpperCase()
    .replace(/^0+(?=.)/, "");
}
