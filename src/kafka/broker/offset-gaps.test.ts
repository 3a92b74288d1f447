import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { adminOf } from "../../admin/admin.ts";
import { lagAt } from "../../admin/group-lags.ts";
import { selectedRanges } from "../../cli/records/offset-ranges.ts";
import { ClusterAdmin } from "../client/admin/cluster-admin.ts";
import { offsetsIn, testBatch } from "../log/testing.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { peerClientId } from "../protocol/peer-client-ids.ts";
import { TOOL_CLIENT_IDS } from "../protocol/tool-client-ids.ts";
import { buildEndTxnMarker } from "../records/control.ts";
import { gapMarker } from "../records/gap-marker.ts";

const TO = 1_000_000;
const TRANSACTION = { producerId: 7, producerEpoch: 0, transactional: true };

/** One broker whose partition has records at 0 and 1, the second in an open transaction if asked, and then a gap. */
async function stage({ isTransactionOpen = false } = {}) {
  const brokers = await SimulatedBrokers.start(1, ["num.partitions=1", "log.retention.ms=-1"]);
  const { world } = brokers;
  await world.settle(new ClusterAdmin(brokers.client()).createTopic({ name: "t" }));
  await world.run({ forMs: 1000 });
  const append = (batch, offset) => {
    const [partition] = brokers.broker(1).partitions;
    expect(partition.append(batch, { origin: "coordinator", inSyncMin: 0, offset }, () => {}).kind).toBe("appended");
  };
  append(testBatch());
  append(testBatch(isTransactionOpen ? { ...TRANSACTION, baseSequence: 0 } : {}));
  for (const to of [3, TO]) append(gapMarker(2, to, 9000), to - 1);
  const committed = () => {
    const [{ log }] = brokers.broker(1).partitions;
    return world.run({ until: () => log.highWatermark === log.endOffset, withinMs: 1000 });
  };
  await committed();
  const send = async (api, version, request, clientId = "app") => {
    const connection = await brokers.connect(1, 60_000, { clientId });
    return connection.send(api, version, request).finally(() => connection.close());
  };
  const beginFetch = async (fetchOffset, { version = 11, clientId, ...more } = {}) => {
    const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1e6 }] }];
    const request = { replicaId: -1, maxWaitMs: 500, minBytes: 1, topics, forgottenTopicsData: [], ...more };
    const [result] = (await send(apis.fetch, version, request, clientId)).responses[0].partitions;
    const bytes = Buffer.concat([result.records ?? []].flat());
    return { ...result, offsets: offsetsIn(bytes).map(([first]) => first) };
  };
  const fetch = (offset, options) => world.settle(beginFetch(offset, options));
  const list = async (timestamp, { version = 7, clientId, ...more } = {}) => {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp, maxNumOffsets: 1 }] }];
    const response = await world.settle(send(apis.listOffsets, version, { replicaId: -1, topics, ...more }, clientId));
    const [{ offset, oldStyleOffsets }] = response.topics[0].partitions;
    return version === 0 ? oldStyleOffsets[0] : offset;
  };
  return { brokers, world, append, committed, send, beginFetch, fetch, list };
}

test("an idle partition ends at its last record, also after a crash", async () => {
  const { brokers, world, fetch, list } = await stage();
  for (const hasRestarted of [false, true]) {
    if (hasRestarted) {
      brokers.kill(1);
      await world.run({ forMs: 10_000 });
      await brokers.start(1);
      await world.run({ forMs: 2000 });
    }
    expect(await fetch(0)).toMatchObject({ offsets: [0, 1], highWatermark: 2, lastStableOffset: 2 });
    const found = [await list(-1), await list(-1, { isolationLevel: 1 }), await list(-1, { version: 0 })];
    expect([...found, await list(5000), await list(-3)]).toEqual([2, 2, 2, -1, 0]);
  }
});

test.each([1, 3, 4, 11])("a fetch of version %d in the gap waits, and gets the next record", async (version) => {
  const { world, append, beginFetch, fetch } = await stage();
  const positions = [2, 500, TO];
  for (const offset of positions) {
    const beganMs = world.nowMs;
    expect(await fetch(offset, { version })).toMatchObject({ errorCode: 0, offsets: [], highWatermark: offset });
    expect(world.nowMs - beganMs).toBeGreaterThanOrEqual(500);
  }
  expect((await fetch(TO + 1, { version })).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE);
  const waiting = Promise.all(positions.map((offset) => beginFetch(offset, { version, maxWaitMs: 30_000 })));
  await world.run({ forMs: 1000 });
  const appendedMs = world.nowMs;
  append(testBatch());
  for (const result of await world.settle(waiting))
    expect(result).toMatchObject({ offsets: [TO], highWatermark: TO + 1 });
  expect(world.nowMs - appendedMs).toBeLessThan(1000);
  expect((await fetch(0, { version })).offsets).toEqual([0, 1]);
});

test("replicas and our tools see the true log", async () => {
  const { world, send, fetch, list } = await stage();
  const readers = [
    ...Object.values(TOOL_CLIENT_IDS).map((clientId) => ({ clientId })),
    { replicaId: -2 },
    { replicaId: -3 },
  ];
  for (const reader of readers) {
    expect(await fetch(2, reader)).toMatchObject({ offsets: [2, TO - 1], highWatermark: TO, lastStableOffset: TO });
    expect([await list(-1, reader), await list(5000, reader)]).toEqual([TO, 2]);
  }
  const topics = [{ topic: "t", partitions: [{ partition: 0, leaderEpoch: 0, currentLeaderEpoch: 0 }] }];
  const forLag = await world.settle(send(apis.offsetForLeaderEpoch, 3, { topics }, peerClientId(2, "group-lag")));
  expect(forLag.topics[0].partitions[0].endOffset).toBe(2);
});

test("a transaction that was aborted in the gap does not hide its producer's next one", async () => {
  const { append, committed: allCommitted, fetch, list } = await stage({ isTransactionOpen: true });
  const end = (committed) => append(buildEndTxnMarker(7, 0, { committed, coordinatorEpoch: 0, timestamp: 9000 }));
  const committed = { isolationLevel: 1 };
  end(false);
  append(testBatch({ ...TRANSACTION, baseSequence: 1 }));
  await allCommitted();
  expect([await list(-1, committed), await list(-1)]).toEqual([2, TO + 2]);
  end(true);
  await allCommitted();
  expect(await fetch(0, committed)).toMatchObject({ offsets: [0, 1], abortedTransactions: [{ firstOffset: 1 }] });
  expect(await fetch(2, committed)).toMatchObject({ offsets: [TO + 1, TO + 2], abortedTransactions: [] });
});

test("DeleteRecords keeps a gap with the first record behind it, unless a tool asks", async () => {
  const { world, append, send, fetch } = await stage();
  const deleteBefore = async (offset, clientId) => {
    const request = { topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: 1000 };
    return (await world.settle(send(apis.deleteRecords, 1, request, clientId))).topics[0].partitions[0].lowWatermark;
  };
  expect([await deleteBefore(-1), await deleteBefore(500)]).toEqual([2, 2]);
  append(testBatch());
  expect(await deleteBefore(TO)).toBe(2);
  expect((await fetch(2)).offsets).toEqual([TO]);
  expect(await deleteBefore(500, TOOL_CLIENT_IDS.standby)).toBe(500);
  expect((await fetch(2)).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE);
  expect(await deleteBefore(-1)).toBe(TO + 1);
});

test("a fetch session follows its consumer's position and view", async () => {
  const { world, append, send } = await stage();
  let [sessionId, sessionEpoch] = [0, 0];
  const next = async (fetchOffset, clientId) => {
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1e6 }];
    const topics = fetchOffset === undefined ? [] : [{ topic: "t", partitions }];
    const request = { replicaId: -1, maxWaitMs: 100, minBytes: 1, topics, forgottenTopicsData: [] };
    const response = await world.settle(
      send(apis.fetch, 11, { ...request, sessionId, sessionEpoch: sessionEpoch++ }, clientId),
    );
    ({ sessionId } = response);
    expect([response.errorCode, sessionId > 0]).toEqual([0, true]);
    return response.responses[0]?.partitions[0].highWatermark;
  };
  expect([await next(2), await next(), await next(500), await next()]).toEqual([2, undefined, 500, undefined]);
  expect([await next(undefined, TOOL_CLIENT_IDS.backup), await next()]).toEqual([TO, 500]);
  append(testBatch());
  expect(await next()).toBe(TO + 1);
});

test("a group in the gap has no lag", async () => {
  const { brokers, world } = await stage();
  const admin = adminOf(brokers.client(), 5000);
  const at = { topic: "t", partition: 0 };
  const [{ offset: end }] = await world.settle(admin.cluster.offsets([at], "latest"));
  expect([0, 2, TO].map((committed) => lagAt({ ...at, offset: committed }, { start: 0, end }).lag)).toEqual([2, 0, 0]);
  const rangesFrom = (offset) => world.settle(selectedRanges(admin.client, { topics: ["t"], offset }, {}));
  expect(await rangesFrom(TO)).toEqual([{ ...at, from: 2, to: 2 }]);
  await expect(rangesFrom(TO + 1)).rejects.toThrow("is out of range: t-0 ends at 2");
});
