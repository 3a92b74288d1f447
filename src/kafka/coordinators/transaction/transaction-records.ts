import {
  array,
  bool,
  bytes,
  int16,
  int32,
  int64,
  int8,
  list,
  message,
  string,
  timestamp,
} from "../../../codec/notation.ts";
import type { HeaderToWrite } from "../../records/batch-builder.ts";
import { decode, encode, type EncodedRecord } from "../record-codec.ts";
import { NO_PARTITIONS } from "./transitions.ts";
import { TRANSACTION_STATES, type StoredTransaction, type TransactionRecord } from "./types.ts";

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

/** The header with our own fields. Apache's brokers ignore it, and write none. */
export const HISTORY_HEADER = "odradek.txn";

const history = message(
  "TransactionHistory",
  { versions: "0", flexible: "0+" },
  {
    isAbortFree: bool("0+"),
    retiredEpoch: int16("0+"),
    begins: bytes("0+"),
    commits: array("0+", "LastCommit", {
      producerId: int64("0+"),
      producerEpoch: int16("0+"),
      isAbortFree: bool("0+"),
      begins: bytes("0+"),
    }),
  },
);

const VERSION = 0;

export function encodeTransaction({
  transactionalId,
  value,
}: TransactionRecord): EncodedRecord & { readonly headers?: readonly HeaderToWrite[] } {
  const key = encode(transactionKey, { transactionalId }, VERSION);
  if (value === null) return { key, value: null };
  const topics =
    value.state === "Empty"
      ? null
      : Array.from(value.partitions, ([topic, partitions]) => ({ topic, partitionIds: [...partitions] }));
  const status = TRANSACTION_STATES.indexOf(value.state);
  const headers = [{ key: HISTORY_HEADER, value: encodeHistory(value) }];
  return { key, value: encode(transactionValue, { ...value, status, topics }, VERSION), headers };
}

function encodeHistory({ isAbortFree = false, retiredEpoch = -1, begins = "", commit }: StoredTransaction): Buffer {
  const commits = commit === undefined ? [] : [{ ...commit, begins: Buffer.from(commit.begins, "latin1") }];
  return encode(history, { isAbortFree, retiredEpoch, begins: Buffer.from(begins, "latin1"), commits }, VERSION);
}

/** A header that cannot be read proves no commit. */
function withHistory(value: StoredTransaction, header: Buffer): StoredTransaction {
  const decoded = decode(history, header);
  if (typeof decoded === "string") return value;
  const { isAbortFree, retiredEpoch, begins, commits } = decoded.fields;
  const { producerId, producerEpoch, state, timeoutMs, partitions, updateWallMs, startWallMs } = value;
  const [commit] = commits;
  // A spread would keep the added fields outside the object, which takes more memory.
  return {
    producerId,
    producerEpoch,
    state,
    timeoutMs,
    partitions,
    updateWallMs,
    startWallMs,
    isAbortFree,
    retiredEpoch: retiredEpoch < 0 ? undefined : retiredEpoch,
    begins: begins.length === 0 ? undefined : begins.toString("latin1"),
    commit: commit && { ...commit, begins: commit.begins.toString("latin1") },
  };
}

/** Returns the reason if the record cannot be read. */
export function decodeTransaction(
  key: Buffer,
  value: Buffer | null,
  header?: Buffer | null,
): TransactionRecord | string {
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
  const stored = { producerId, producerEpoch, state, timeoutMs, partitions, updateWallMs, startWallMs };
  return { transactionalId, value: header ? withHistory(stored, header) : stored };
}
