import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../client/admin/group-admin.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { deleteRecords } from "../../protocol/messages/delete-records.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import { offsetCommit } from "../../protocol/messages/offset-commit.ts";
import { offsetFetch } from "../../protocol/messages/offset-fetch.ts";

const LARGE = [2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 53n) - 1n, -(2n ** 63n)];

/** One broker with the empty topic `t`, which has a partition for each large value. */
async function setUp() {
  const brokers = await SimulatedBrokers.start(1, ["offsets.retention.check.interval.ms=1000"]);
  const { world } = brokers;
  const client = brokers.client();
  await world.settle(
    new ClusterAdmin(client).createTopic({ name: "t", partitions: LARGE.length, replicationFactor: 1 }),
  );
  const loaded = (group: string) => world.settle(new GroupAdmin(client).offsets(group));
  const commit = async (groupId: string, version: number, commitTimestamp: Long = -1, retentionTimeMs: Long = -1) => {
    await loaded(groupId);
    const partitions = LARGE.map((committedOffset, partitionIndex) => ({
      partitionIndex,
      committedOffset,
      commitTimestamp,
      committedMetadata: "",
    }));
    const request = { groupId, retentionTimeMs, topics: [{ name: "t", partitions }] };
    const { topics } = await brokers.send(1, offsetCommit, version, request);
    expect(topics[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual(LARGE.map(() => ErrorCode.NONE));
  };
  const committed = async (groupId: string, version: number) => {
    await loaded(groupId);
    const topics = [{ name: "t", partitionIndexes: [...LARGE.keys()] }];
    const response = await brokers.send(1, offsetFetch, version, { groupId, topics, groups: [{ groupId, topics }] });
    return (response.groups[0] ?? response).topics[0]?.partitions.map(({ committedOffset }) => committedOffset);
  };
  return { brokers, commit, committed };
}

test("committed offsets keep all 64 bits in every version, and after a restart", async () => {
  const { brokers, commit, committed } = await setUp();
  const versions = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9];
  for (const version of versions) {
    await commit(`g${version}`, version);
    expect(await committed(`g${version}`, version)).toEqual(LARGE);
  }
  await brokers.stop(1);
  await brokers.start(1);
  for (const version of versions) expect(await committed(`g${version}`, version)).toEqual(LARGE);
});

test("large commit times and retention times keep offsets, and large negative ones expire them", async () => {
  const { brokers, commit, committed } = await setUp();
  for (const time of LARGE) {
    await commit(`committed ${time}`, 1, time);
    await commit(`retained ${time}`, 2, -1, time);
  }
  await brokers.world.run({ forMs: 2000 });
  for (const time of LARGE)
    for (const group of [`committed ${time}`, `retained ${time}`])
      expect([group, await committed(group, 5)]).toEqual([group, time > 0 ? LARGE : LARGE.map(() => -1)]);
});

test("Fetch, ListOffsets, DeleteRecords and InitProducerId respond to any 64-bit value", async () => {
  const { brokers } = await setUp();
  await brokers.world.run({ forMs: 500 });
  for (const value of LARGE) {
    const offset = Number(value);
    const partitions = [{ partition: 0, fetchOffset: offset, logStartOffset: offset, partitionMaxBytes: 100 }];
    const topics = [{ topic: "t", partitions }];
    const fetched = await brokers.send(1, fetch, 11, { maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [] });
    expect(fetched.responses[0]?.partitions[0]?.errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE);
    for (const version of [0, 7]) {
      const listed = await brokers.send(1, listOffsets, version, {
        replicaId: -1,
        isolationLevel: 0,
        topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: value }] }],
      });
      expect(listed.topics[0]?.partitions[0]).toMatchObject({ errorCode: ErrorCode.NONE, offset: -1 });
    }
    const deleted = await brokers.send(1, deleteRecords, 2, {
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset }] }],
      timeoutMs: 100,
    });
    expect(deleted.topics[0]?.partitions[0]?.errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE);
    const request = { transactionalId: null, transactionTimeoutMs: 1000, producerId: value, producerEpoch: 0 };
    expect(await brokers.send(1, initProducerId, 3, request)).toMatchObject({ errorCode: ErrorCode.NONE });
  }
});
