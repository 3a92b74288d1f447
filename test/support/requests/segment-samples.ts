import { encodeRecord } from "../../../src/kafka/coordinators/group/group-records.ts";
import type { StoredRecord } from "../../../src/kafka/coordinators/group/types.ts";
import { encodeTransaction } from "../../../src/kafka/coordinators/transaction/transaction-records.ts";
import { TxnIndex } from "../../../src/kafka/log/indexes/txn-index.ts";
import { encodeSnapshot } from "../../../src/kafka/log/producers/producer-snapshot.ts";
import { encodeAssignment } from "../../../src/kafka/protocol/consumer-protocol.ts";
import { Codec, setBatchOffsetAndEpoch } from "../../../src/kafka/records/batch.ts";
import { buildBatch, type BatchOptions } from "../../../src/kafka/records/build.ts";
import { compress } from "../../../src/kafka/records/compression.ts";
import { buildEndTxnMarker } from "../../../src/kafka/records/control.ts";
import { legacyMessage, type LegacyMagic } from "../../../src/kafka/records/legacy.ts";
import { must } from "../../../src/lib/assert.ts";

const text = (value: string): Buffer => Buffer.from(value);

function batch(baseOffset: number, options: BatchOptions = {}): Buffer {
  const headers = [
    { key: "a", value: null },
    { key: "头", value: text("x") },
  ];
  return buildBatch(
    [
      { key: text("键"), value: text(`v${baseOffset}`), timestamp: 1000 + baseOffset, headers },
      { key: null, value: null, timestamp: 1001 + baseOffset },
    ],
    { baseOffset, leaderEpoch: 3, ...options },
  );
}

function marker(offset: number, committed: boolean): Buffer {
  const bytes = buildEndTxnMarker(7, 1, { committed, coordinatorEpoch: 5, timestamp: 1000 + offset });
  setBatchOffsetAndEpoch(bytes, 0, offset, 3);
  return bytes;
}

function message(magic: LegacyMagic, offset: number): Buffer {
  return legacyMessage({ magic, offset, codec: 0, timestamp: 500, appendTime: false, key: null, value: text("old") });
}

function wrapper(magic: LegacyMagic, first: number, codec: number, appendTime = false): Buffer {
  const inner = Buffer.concat([0, 1].map((delta) => message(magic, magic === 0 ? first + delta : delta)));
  const value = compress(codec, inner, magic);
  return legacyMessage({ magic, offset: first + 1, codec, timestamp: 600, appendTime, key: null, value });
}

/** Entries of 32-bit integers. A timestamp takes two. */
function entries(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [index, value] of values.entries()) bytes.writeInt32BE(value, 4 * index);
  return bytes;
}

function txnIndex(): Buffer {
  const index = new TxnIndex(Buffer.alloc(0));
  index.append({ producerId: 7, firstOffset: 110, lastOffset: 112, lastStableOffset: 113 });
  return index.table.tail.subarray(0, index.table.sizeBytes);
}

function offsetsLog(): Buffer {
  const member = (memberId: string, assignment: Buffer) => ({
    memberId,
    instanceId: null,
    clientId: "c",
    clientHost: "/h",
    rebalanceTimeoutMs: 1,
    sessionTimeoutMs: 1,
    subscription: Buffer.alloc(10),
    assignment,
  });
  const assigned = (partitions: number[], userData: Buffer | null) =>
    encodeAssignment({ assignedPartitions: [{ topic: "t", partitions }], userData }, 0);
  const group = { protocolType: "consumer", generation: 2, protocolName: "range", leaderId: "zed", stateWallMs: 9 };
  const members = [member("zed", assigned([0, 1], null)), member("abe", assigned([2], Buffer.from([0, 10, 255])))];
  const commit = { kind: "offset", groupId: "组", topic: "t", partition: 1 } as const;
  const committed = { offset: 42, leaderEpoch: 1, metadata: "", commitWallMs: 9, expireWallMs: undefined };
  const records: StoredRecord[] = [
    { ...commit, value: committed },
    { ...commit, value: { ...committed, metadata: "note" } },
    { ...commit, value: null },
    { kind: "group", groupId: "g", value: { ...group, members } },
    { kind: "group", groupId: "g", value: { ...group, protocolType: "connect", members: [member("zed", text("ok"))] } },
    { kind: "group", groupId: "g", value: { ...group, protocolName: null, leaderId: null, members: [] } },
    { kind: "group", groupId: "g", value: null },
  ];
  return buildBatch(records.map((record) => ({ ...must(encodeRecord(record), "record"), timestamp: 9 })));
}

function transactionLog(): Buffer {
  const stored = { producerId: 7, producerEpoch: 1, timeoutMs: 60_000, updateWallMs: 9, startWallMs: 8 };
  const values = [
    { ...stored, state: "Empty", partitions: new Map() },
    { ...stored, state: "Ongoing", partitions: new Map([["t", new Set([3])]]) },
    null,
  ] as const;
  return buildBatch(values.map((value) => ({ ...encodeTransaction({ transactionalId: "tx", value }), timestamp: 9 })));
}

/** Files of every kind that kafka-dump-log.sh reads, by relative path. */
export function segmentSamples(): ReadonlyMap<string, Buffer> {
  const producer = { producerId: 7, producerEpoch: 1, transactional: true };
  const first = batch(100);
  const log = [
    first,
    ...[Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd].map((codec) => batch(100 + 2 * codec, { codec })),
    batch(110, { ...producer, baseSequence: 0x7fff_ffff }),
    marker(112, false),
    marker(113, true),
    buildBatch([{ key: entries(9), value: null, timestamp: 1114 }], { ...producer, baseOffset: 114, control: true }),
    batch(115, { timestampType: "LogAppendTime" }),
  ];
  const flipped = batch(102);
  flipped.writeInt32BE(77, 17);
  const entry = { epoch: 1, coordinatorEpoch: 5, lastTimestamp: 1111 };
  const newest = { lastSequence: 0, lastOffset: 111, offsetDelta: 1, timestamp: 1111 };
  const number = Buffer.concat([entries(-1), entries(-2)]);
  return new Map([
    ["good/100.log", Buffer.concat(log)],
    ["good/100.index", entries(3, first.length, 0, 0)],
    ["good/100.timeindex", entries(0, 1101, 1, 0, 1103, 3)],
    ["good/100.txnindex", txnIndex()],
    [
      "good/117.snapshot",
      encodeSnapshot(
        new Map([
          [7, { ...entry, producerId: 7, batches: [newest], currentTxnFirstOffset: 110 }],
          [8, { ...entry, producerId: 8, batches: [], currentTxnFirstOffset: -1 }],
        ]),
      ),
    ],
    [
      "old/0.log",
      Buffer.concat([
        message(0, 0),
        wrapper(0, 1, Codec.gzip),
        message(1, 3),
        wrapper(1, 4, Codec.snappy),
        wrapper(1, 6, Codec.lz4, true),
      ]),
    ],
    ["offsets/0.log", offsetsLog()],
    ["transactions/0.log", transactionLog()],
    ["numbers/0.log", buildBatch([{ key: entries(-5), value: number, timestamp: 9 }])],
    ["bad/100.log", Buffer.concat([first, flipped, batch(110), batch(112).subarray(0, 40)])],
    ["bad/100.index", entries(2, first.length)],
    ["bad/100.timeindex", entries(0, 1105, 1, 0, 1103, 3, 0, 1110, 10)],
    ["zeroed/100.log", Buffer.concat([first, Buffer.alloc(100)])],
    ["zeroed/100.index", Buffer.alloc(13)],
    ["zeroed/100.snapshot", Buffer.alloc(10)],
  ]);
}
