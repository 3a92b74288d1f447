import { describe, expect, test } from "vitest";
import { ScriptedCluster, topicLedBy } from "../../../test/support/simulated/scripted-cluster.ts";
import { verificationLines } from "../../cli/print/verification.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { describeConfigs } from "../../kafka/protocol/messages/describe-configs.ts";
import { fetch } from "../../kafka/protocol/messages/fetch.ts";
import { listOffsets } from "../../kafka/protocol/messages/list-offsets.ts";
import { batchBaseOffset, batchLastOffset, Codec, setBatchOffsetAndEpoch } from "../../kafka/records/batch.ts";
import { BatchBuilder } from "../../kafka/records/batch-builder.ts";
import { buildBatch, type BatchOptions } from "../../kafka/records/build.ts";
import { buildEndTxnMarker } from "../../kafka/records/control.ts";
import { adminOf } from "../admin.ts";
import { verifyReplicas } from "./verify.ts";

interface Replica {
  batches: Buffer[];
  start?: number;
  end?: number;
  stable?: number;
  aborted?: { producerId: number; firstOffset: number; lastOffset?: number }[];
  error?: number;
}

/** `a=1` is a record, `a=` a tombstone, and `-` an offset that compaction has emptied. */
function batch(baseOffset: number, text: string, { codec = Codec.gzip, ...options }: BatchOptions = {}) {
  const builder = new BatchBuilder(codec);
  for (const [delta, record] of text.split(" ").entries()) {
    const [key, value] = record.split("=");
    if (record !== "-") builder.add(delta, 1000 + delta, Buffer.from(key), value === "" ? null : Buffer.from(value));
  }
  return builder.finish({ baseOffset, leaderEpoch: 0, ...options });
}

/** One batch for each record. */
function log(text: string, more: Partial<Replica> = {}): Replica {
  const records = text.split(" ");
  const batches = records.flatMap((record, offset) => (record === "-" ? [] : batch(offset, record)));
  return { batches, end: records.length, ...more };
}

/** Brokers that send stored bytes unchecked, as Apache's do, two batches at a time. Broker 1 leads. */
async function verify(
  policy: string,
  replicas: Replica[],
  { keysMax, onFetch }: { keysMax?: number; onFetch?: (broker: number, offset: number) => void } = {},
) {
  const cluster = await ScriptedCluster.start(3);
  cluster.topics = [topicLedBy("t", [1])];
  const configs = [
    {
      name: "cleanup.policy",
      value: policy,
      readOnly: false,
      isSensitive: false,
      configSource: 1,
      documentation: null,
      synonyms: [],
    },
  ];
  cluster.every(describeConfigs, () => ({
    results: [{ errorCode: 0, errorMessage: null, resourceType: 2, resourceName: "t", configs }],
  }));
  for (const index of replicas.keys()) {
    cluster.on(index + 1, listOffsets, () => ({
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, errorCode: 0, offset: replicas[index].start ?? 0 }] }],
    }));
    cluster.on(index + 1, fetch, ({ topics, isolationLevel }) => {
      const { fetchOffset } = topics[0].partitions[0];
      onFetch?.(index + 1, fetchOffset);
      const { batches, start = 0, aborted = [], error = 0, ...offsets } = replicas[index];
      const { end = batchLastOffset(batches.at(-1), 0) + 1, stable = end } = offsets;
      const first = batches.findIndex((one) => batchLastOffset(one, 0) >= fetchOffset);
      const records = first < 0 ? [] : batches.slice(first, first + 2);
      const partition = {
        partitionIndex: 0,
        errorCode: fetchOffset < start || fetchOffset > end ? ErrorCode.OFFSET_OUT_OF_RANGE : error,
        highWatermark: end,
        lastStableOffset: stable,
        logStartOffset: start,
        abortedTransactions: aborted.filter(({ lastOffset = Infinity }) => lastOffset >= fetchOffset),
        records: records.filter((one) => isolationLevel === 0 || stable === end || batchBaseOffset(one, 0) < stable),
      };
      return { responses: [{ topic: "t", partitions: [partition] }] };
    });
  }
  const options = { topic: "t", onProgress: () => undefined, ...(keysMax !== undefined && { keysMax }) };
  const admin = adminOf(cluster.client({ poolResponses: true }), 1000);
  const result = await cluster.world.settle(verifyReplicas(admin, options));
  const lines = verificationLines(result).filter((line) => /^t-0|^Not/.test(line));
  return [result.verdict, ...lines.map((line) => line.replace("t-0: ", ""))];
}

const WHOLE = "a=1 b=1 a=2 b=2 c=1 a=3";

test("different log start offsets and lag are no difference", async () => {
  expect(await verify("delete", [log(WHOLE), log("- - - b=2 c=1 a=3", { start: 3 }), log("a=1 b=1")])).toEqual([
    "equal",
    "broker 3 is behind, and was compared up to offset 2 of 6",
  ]);
});

test("retention may overtake the reading", async () => {
  const replicas = [log(WHOLE), log(WHOLE), log(WHOLE)];
  const onFetch = (broker, offset) => {
    if (broker === 2 && offset === 2) replicas[1] = log("- - - - - a=3", { start: 5 });
  };
  expect(await verify("delete", replicas, { onFetch })).toEqual(["equal"]);
});

test("names missing and different records, also in a replica that is behind", async () => {
  expect(await verify("delete", [log("a=1 - - b=2 c=1 -"), log(WHOLE), log("a=9 b=1 a=2")])).toEqual([
    "different",
    "the record at offset 0 is not the same on broker 3 as on brokers 1, 2",
    "2 records at offsets 1 to 2 are missing on broker 1 and present on brokers 2, 3",
    "the record at offset 5 is missing on broker 1 and present on broker 2",
    "broker 3 is behind, and was compared up to offset 3 of 6",
  ]);
});

test.each([
  ["a flipped bit", (bytes) => void (bytes[70] ^= 1), /^corrupt batch at offset 2 on broker 2/],
  ["a wrong length", (bytes) => void (bytes[9] ^= 1), /^corrupt batch at offset 2 on broker 2/],
  ["a higher base offset", (bytes) => void (bytes[6] ^= 1), /^corrupt batch at offset 2 on broker 2/],
  ["a lower base offset", (bytes) => void (bytes[7] = 0), /offset 2 is missing on broker 2/],
  ["a wrong leader epoch", (bytes) => void (bytes[15] ^= 1), /offset 2 is not the same on broker 2/],
])("%s is a difference", async (_, damage, line) => {
  const damaged = log(WHOLE);
  damage(damaged.batches[2]);
  expect(await verify("delete", [log(WHOLE), damaged, log(WHOLE)])).toEqual(["different", expect.stringMatching(line)]);
});

test("a replica that cannot be read is not equal", async () => {
  const failed = log(WHOLE, { error: ErrorCode.KAFKA_STORAGE_ERROR });
  expect(await verify("delete", [log(WHOLE), log(WHOLE), failed])).toEqual([
    "incomplete",
    "Not verified on broker 3 (the broker returned KAFKA_STORAGE_ERROR): t-0",
  ]);
});

test("a difference that a truncation ends is not reported", async () => {
  const replicas = [log(WHOLE), log(WHOLE), log("a=1 b=1 x=1 x=2 x=3 x=4")];
  const onFetch = (broker, offset) => {
    if (broker === 3 && offset === 4) replicas[2] = log(WHOLE);
  };
  expect(await verify("delete", replicas, { onFetch })).toEqual(["equal"]);
});

test.each([
  ["cleaned to different points", [WHOLE, "- b=1 a=2 b=2 c=1 a=3", "- - - b=2 c=1 a=3"], undefined],
  ["an expired tombstone", ["a=1 a= b=1", "- a= b=1", "- - b=1"], undefined],
  ["a lost latest record", [WHOLE, WHOLE, "- b=1 - - c=1 a=3"], "offset 3 is missing on broker 3"],
  ["a lost tombstone", ["- a= b=1", "- - b=1", "a=1 - b=1"], "offset 1 is missing on broker 3"],
  ["a value that outlived its tombstone", ["- - b=1", "- - b=1", "a=1 - b=1"], "offset 0 is missing on brokers 1, 2"],
  ["a changed old record", [WHOLE, WHOLE, "a=7 - a=2 b=2 c=1 a=3"], "offset 0 is not the same on broker 3"],
  ["gaps copied from a leader", ["- - - c=1 a=4", "a=1 a=2 - c=1 a=4", "a=1 a=2 a=3 c=1 a=4"], undefined],
])("compacted and formerly compacted replicas with %s", async (_, logs, line) => {
  const replicas = logs.map((text) => log(text));
  const expected = (text) => (text === undefined ? ["equal"] : ["different", expect.stringContaining(text)]);
  expect(await verify("compact", replicas)).toEqual(expected(line));
  expect(await verify("delete", replicas)).toEqual(expected(line?.replace(/.* is /, "")));
});

test.each(["compact", "delete"])(
  "with the policy %s, compacted replicas may start at different offsets",
  async (policy) => {
    const replicas = [log("- - - b=2 c=1 a=3"), log("- - a=2 b=2 c=1 a=3", { start: 2 }), log(WHOLE)];
    expect(await verify(policy, replicas)).toEqual(["equal"]);
  },
);

test("a superseded record is missing where an older one shows that no cleaner removed it", async () => {
  expect(await verify("delete", [log(WHOLE), log(WHOLE), log("a=1 b=1 - b=2 c=1 a=3")])).toEqual([
    "different",
    "the record at offset 2 is missing on broker 3 and present on brokers 1, 2",
  ]);
});

test("a record without a key is missing unless the topic is compacted", async () => {
  const keyless = buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }]);
  const replicas = [{ batches: [keyless, batch(1, "a=1")] }, log("- a=1"), log("- a=1")];
  expect([(await verify("delete", replicas))[0], await verify("compact", replicas)]).toEqual(["different", ["equal"]]);
});

test("compaction may thin and re-encode a batch, and use records appended during the reading", async () => {
  const whole = () => ({ batches: [batch(0, "a=1 b=1 c=1"), batch(3, "a=2"), batch(4, "d=1"), batch(5, "e=1")] });
  const replicas = [whole(), whole(), whole()];
  replicas[1].batches[0] = batch(0, "- b=1 c=1", { codec: Codec.none });
  let readings = 0;
  const onFetch = (broker, offset) => {
    if (broker === 1 && offset === 0) readings++;
    if (offset !== 4 || replicas[0].batches.length > 4) return;
    for (const { batches } of replicas) batches.push(batch(6, "d=2"));
    replicas[2].batches.splice(2, 1);
  };
  expect([await verify("compact,delete", replicas, { onFetch }), readings]).toEqual([["equal"], 1]);
});

test("a follower that is behind may keep a value whose tombstone has expired", async () => {
  expect((await verify("compact", [log("- - b=1"), log("- - b=1"), log("a=1")]))[0]).toBe("equal");
});

test("with more keys than fit in memory, several readings find each lost record once", async () => {
  const keys = Array.from({ length: 20 }, (_, key) => `${"k".repeat(3 * key)}${key}=1`);
  const lossy = [...keys.map(() => "-"), ...keys.map((key, at) => (at % 2 === 0 ? "-" : key))].join(" ");
  const whole = [...keys, ...keys].join(" ");
  let readings = 0;
  const onFetch = (broker, offset) => void (readings += Number(broker === 1 && offset === 0));
  expect(await verify("compact", [log(whole), log(whole), log(lossy)], { keysMax: 6, onFetch })).toEqual([
    "different",
    "10 records at offsets 20 to 38 are missing on broker 3 and present on brokers 1, 2",
  ]);
  expect(readings).toBeGreaterThanOrEqual(8);
});

const TRANSACTION = { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true };

function marker(offset: number, committed: boolean, timestamp = 1): Buffer {
  const bytes = buildEndTxnMarker(7, 0, { committed, coordinatorEpoch: 0, timestamp });
  setBatchOffsetAndEpoch(bytes, 0, offset, 0);
  return bytes;
}

function withAbort(): Replica {
  const batches = [batch(0, "a=1"), batch(1, "a=2", TRANSACTION), marker(2, false), batch(3, "b=1")];
  return { batches, aborted: [{ producerId: 7, firstOffset: 1 }] };
}

test("compaction removes aborted records, which supersede nothing", async () => {
  expect(await verify("compact", [withAbort(), withAbort(), log("a=1 - - b=1")])).toEqual(["equal"]);
  expect(await verify("compact", [withAbort(), withAbort(), log("- - - b=1")])).toEqual([
    "different",
    "the record at offset 0 is missing on broker 3 and present on brokers 1, 2",
  ]);
});

test("a replica that has forgotten an abort differs", async () => {
  expect(await verify("delete", [withAbort(), { ...withAbort(), aborted: [] }, withAbort()])).toEqual([
    "different",
    "the record at offset 1 is aborted on brokers 1, 3 and committed on broker 2",
  ]);
});

test("records behind an open transaction are compared too", async () => {
  const open = (last) => ({ batches: [batch(0, "a=1"), batch(1, "a=2", TRANSACTION), batch(2, last)], stable: 1 });
  expect(await verify("delete", [open("b=1"), open("b=1"), open("b=2")])).toEqual([
    "different",
    "the record at offset 2 is not the same on broker 3 as on brokers 1, 2",
  ]);
});

describe.each(["compact", "delete"])("with the policy %s", (policy) => {
  const [first, superseded, last] = ["a=1", "b=1", "b=2"].map((text, offset) => batch(offset, text, TRANSACTION));
  const whole = { batches: [first, superseded, last, marker(3, true)] };
  const compacted = { batches: [first, last, marker(3, true)] };
  const falselyAborted = (timestamp) => ({
    batches: [first, marker(1, false, timestamp), last, marker(3, true)],
    aborted: [{ producerId: 7, firstOffset: 0, lastOffset: 1 }],
  });
  const FALSE = "a transaction has a false abort marker at offset 1 on broker";

  test("names the replica that has a false abort marker in a gap", async () => {
    expect(await verify(policy, [falselyAborted(9), compacted, compacted])).toEqual([
      "different",
      "the record at offset 0 is aborted on broker 1 and committed on brokers 2, 3",
      `${FALSE} 1`,
    ]);
    expect(await verify(policy, [falselyAborted(9), falselyAborted(9), whole])).toContain(
      "the record at offset 1 is not the same on brokers 1, 2 as on broker 3",
    );
  });

  test("names every replica if each wrote its own false marker", async () => {
    expect(await verify(policy, [7, 8, 9].map(falselyAborted))).toEqual(
      expect.arrayContaining([1, 2, 3].map((broker) => `${FALSE} ${broker}`)),
    );
  });

  test("a marker may expire after its records, but not before", async () => {
    const aborted = { ...withAbort(), batches: [...withAbort().batches, marker(4, true)] };
    expect(await verify(policy, [aborted, aborted, log("a=1 - - b=1 -")])).toEqual(["equal"]);
    expect(await verify(policy, [compacted, compacted, { batches: [first, last], end: 4, stable: 0 }])).toEqual([
      "different",
      "the record at offset 3 is missing on broker 3 and present on brokers 1, 2",
    ]);
  });
});
