import { array, int16, int32, int64, int8, list, message, string, timestamp } from "../../../codec/notation.ts";
import { decode, encode, type EncodedRecord } from "../record-codec.ts";
import { NO_PARTITIONS } from "./transitions.ts";
import { TRANSACTION_STATES, type TransactionRecord } from "./types.ts";

/** The record format of `__transaction_state`. Source: TransactionLog.scala at 2.7.1. */
const transactionKey = message(
  "TransactionLogKey",
  { versions: "0", flexible: "none" },
  { transactionalId: string("0+") },
);

const transactionValue = message(
  "TransactionLogValue",
  { versions: "0", flexible: "none" },
  {
    producerId: int64("0+"),
    producerEpoch: int16("0+"),
    timeoutMs: int32("0+"),
    status: int8("0+"),
    topics: array(
      "0+",
      "PartitionsSchema",
      { topic: string("0+"), partitionIds: list("0+", int32) },
      { nullable: "0+" },
    ),
    updateWallMs: timestamp("0+"),
    startWallMs: timestamp("0+"),
  },
);

const VERSION = 0;

export function encodeTransaction({ transactionalId, value }: TransactionRecord): EncodedRecord {
  const key = encode(transactionKey, { transactionalId }, VERSION);
  if (value === null) return { key, value: null };
  const topics =
    value.state === "Empty"
      ? null
      : Array.from(value.partitions, ([topic, partitions]) => ({ topic, partitionIds: [...partitions] }));
  const status = TRANSACTION_STATES.indexOf(value.state);
  return { key, value: encode(transactionValue, { ...value, status, topics }, VERSION) };
}

/** Returns the reason if the record cannot be read. */
export function decodeTransaction(key: Buffer, value: Buffer | null): TransactionRecord | string {
  const decodedKey = decode(transactionKey, key);
  if (typeof decodedKey === "string") return `key is ${decodedKey}`;
  const { transactionalId } = decodedKey.fields;
  if (value === null) return { transactionalId, value: null };
  const decoded = decode(transactionValue, value);
  if (typeof decoded === "string") return `value of transactional id ${transactionalId} is ${decoded}`;
  const { status, topics, producerId, producerEpoch, timeoutMs, updateWallMs, startWallMs } = decoded.fields;
  const state = TRANSACTION_STATES[status];
  if (state === undefined) return `transactional id ${transactionalId} has the unknown state ${status}`;
  const partitions =
    topics === null || topics.length === 0
      ? NO_PARTITIONS
      : new Map(topics.map(({ topic, partitionIds }) => [topic, new Set(partitionIds)]));
  return {
    transactionalId,
    value: { producerId, producerEpoch, state, timeoutMs, partitions, updateWallMs, startWallMs },
  };
}
