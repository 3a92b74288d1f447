import { expect, test } from "vitest";
import { OperationalError } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { findCoordinator } from "../../protocol/messages/find-coordinator.ts";
import { metadataOf, Served, updateCache } from "../testing/served.ts";
import { findCoordinatorRoute } from "./find-coordinator.ts";

/** Java's hash of a one-letter string is its character code: "a" is 97, which maps to partition 1 of 3. */
const OFFSETS = "__consumer_offsets";
const TRANSACTIONS = "__transaction_state";
const BROKERS = [{ id: 1 }, { id: 2 }, { id: 3, listener: "EXTERNAL" }];

async function setUp(topics: Readonly<Record<string, readonly number[]>>, partitions = 3) {
  const metadata = metadataOf(BROKERS, topics);
  const topic = { requested: 0, response: (): Promise<ErrorCode> => Promise.resolve(ErrorCode.NONE) };
  const transactionTopic = {
    name: TRANSACTIONS,
    ensure: () =>
      Promise.resolve(metadata.hasTopic(TRANSACTIONS) ? ErrorCode.NONE : ErrorCode.INVALID_REPLICATION_FACTOR),
    partitionCountForRouting: () => Promise.resolve(9),
  };
  const offsetsTopic = {
    name: OFFSETS,
    ensure: () => {
      topic.requested++;
      return topic.response();
    },
    partitionCountForRouting: () => Promise.resolve(partitions),
  };
  const created = { waits: 0, response: (): boolean => false };
  const topicsCreated = {
    whenCreated: () => {
      created.waits++;
      return Promise.resolve(created.response());
    },
  };
  const served = await Served.start([
    findCoordinatorRoute({ metadata, topics: topicsCreated, offsetsTopic, transactionTopic }),
  ]);
  const ask = (version: number, key: string, keyType = 0) =>
    served.send(findCoordinator, version, { key, keyType, coordinatorKeys: [key] });
  return { metadata, topic, created, served, ask };
}

const nobody = { nodeId: -1, host: "", port: -1 };

test.each([0, 1, 2, 3])("version %i: returns one group's coordinator at the top level", async (version) => {
  const { ask } = await setUp({ [OFFSETS]: [1, 2, 1] });
  expect(await ask(version, "a")).toEqual({
    throttleTimeMs: 0,
    errorCode: 0,
    errorMessage: version === 0 ? "" : null,
    nodeId: 2,
    host: "host2",
    port: 9002,
    coordinators: [],
  });
});

test.each([4, 5])("version %i: looks up several groups and checks the topic once", async (version) => {
  const { topic, served } = await setUp({ [OFFSETS]: [1, 2, -1] });
  const response = await served.send(findCoordinator, version, { key: "", coordinatorKeys: ["a", "b", "c"] });
  expect(response.coordinators).toEqual([
    { key: "a", nodeId: 2, host: "host2", port: 9002, errorCode: 0, errorMessage: null },
    {
      key: "b",
      ...nobody,
      errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
      errorMessage: `partition 2 of ${OFFSETS} has no leader on listener INTERNAL`,
    },
    { key: "c", nodeId: 1, host: "host1", port: 9001, errorCode: 0, errorMessage: null },
  ]);
  expect(topic.requested).toBe(1);
  expect(await served.send(findCoordinator, version, { key: "", coordinatorKeys: [] })).toMatchObject({
    coordinators: [],
  });
});

test("hashes over the topic's partition count, not over the partitions in the metadata so far", async () => {
  const { ask } = await setUp({ [OFFSETS]: [1, 1, 1, 1, 1, 1, 1, 2] }, 9);
  // 97 mod 9 is 7, whereas 97 mod 8, the number of known partitions, is 1.
  expect(await ask(3, "a")).toMatchObject({ nodeId: 2 });
});

test("returns no coordinator if the leader is dead or lacks the listener", async () => {
  const { ask, metadata } = await setUp({ [OFFSETS]: [1, 3, 1] });
  expect(await ask(3, "a")).toMatchObject({ ...nobody, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE });
  updateCache(metadata, [{ id: 1 }], { [OFFSETS]: [1, 2, 1] });
  expect(await ask(3, "a")).toMatchObject({ ...nobody, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE });
});

test.each([ErrorCode.LEADER_NOT_AVAILABLE, ErrorCode.INVALID_REPLICATION_FACTOR])(
  "returns a retriable error while the topic is missing (%i)",
  async (code) => {
    const { ask, topic } = await setUp({});
    topic.response = () => Promise.resolve(code);
    for (const version of [0, 1, 3])
      expect(await ask(version, "a")).toMatchObject({ ...nobody, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE });
    expect(await ask(4, "a")).toMatchObject({
      coordinators: [
        {
          key: "a",
          ...nobody,
          errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
          errorMessage: expect.stringContaining(OFFSETS),
        },
      ],
    });
  },
);

test("waits for the topic to be created, but not when too few brokers are alive", async () => {
  const { ask, topic, created, metadata } = await setUp({});
  topic.response = () => Promise.resolve(ErrorCode.INVALID_REPLICATION_FACTOR);
  await ask(3, "a");
  expect(created.waits).toBe(0);
  topic.response = () => Promise.resolve(ErrorCode.LEADER_NOT_AVAILABLE);
  created.response = () => {
    updateCache(metadata, BROKERS, { [OFFSETS]: [1, 2, 1] });
    return true;
  };
  expect(await ask(3, "a")).toMatchObject({ nodeId: 2, errorCode: ErrorCode.NONE });
});

test("returns a retriable error without ZooKeeper, and UNKNOWN_SERVER_ERROR on an unexpected error", async () => {
  const { ask, topic } = await setUp({});
  topic.response = () => Promise.reject(new OperationalError("ERR_ZOOKEEPER_SESSION", "the session has ended"));
  expect(await ask(1, "a")).toMatchObject({
    ...nobody,
    errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    errorMessage: "the session has ended",
  });
  topic.response = () => Promise.reject(new Error("a fault"));
  expect(await ask(1, "a")).toMatchObject({ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR });
});

test("returns the leader of a transactional id's partition once the transaction topic exists", async () => {
  const { ask, topic, metadata } = await setUp({});
  expect(await ask(2, "a", 1)).toMatchObject({
    errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    errorMessage: "__transaction_state cannot be created yet",
  });
  updateCache(metadata, BROKERS, { [TRANSACTIONS]: [1, 1, 1, 1, 1, 1, 1, 2] });
  expect(await ask(2, "a", 1)).toMatchObject({ errorCode: 0, nodeId: 2 });
  expect(await ask(4, "a", 1)).toMatchObject({ coordinators: [{ errorCode: 0, nodeId: 2 }] });
  expect(topic.requested).toBe(0);
});

test("rejects an unknown key type, for each key from version 4 on", async () => {
  const { ask } = await setUp({ [OFFSETS]: [1, 2, 1] });
  expect(await ask(1, "a", 2)).toMatchObject({ ...nobody, errorCode: ErrorCode.INVALID_REQUEST });
  expect(await ask(5, "a", 2)).toMatchObject({
    coordinators: [{ key: "a", ...nobody, errorCode: ErrorCode.INVALID_REQUEST }],
  });
});
