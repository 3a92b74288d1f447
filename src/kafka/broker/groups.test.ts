import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import type { Input } from "../../codec/schema.ts";
import { withTripwires } from "../../host/sim/tripwires.ts";
import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { commitOffsets } from "../client/group-offsets.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { findCoordinator } from "../protocol/messages/find-coordinator.ts";
import { heartbeat } from "../protocol/messages/heartbeat.ts";
import { joinGroup } from "../protocol/messages/join-group.ts";
import { leaveGroup } from "../protocol/messages/leave-group.ts";
import { metadata } from "../protocol/messages/metadata.ts";
import { offsetCommit } from "../protocol/messages/offset-commit.ts";
import { offsetFetch } from "../protocol/messages/offset-fetch.ts";
import { syncGroup } from "../protocol/messages/sync-group.ts";

/** Tests group coordination with complete brokers and one ZooKeeper server on simulated machines. */

const GROUP = "g";
const LINGER_MS = 2500;

function startCluster(seed: number, count: number, settings: readonly string[] = []): Promise<SimulatedBrokers> {
  return SimulatedBrokers.start(
    count,
    ["controlled.shutdown.retry.backoff.ms=200", "controller.socket.timeout.ms=3000", ...settings],
    seed,
  );
}

/** Finds the group's coordinator through broker `requested`. */
async function coordinatorOf(cluster: SimulatedBrokers, requested: number): Promise<number> {
  const deadline = cluster.world.nowMs + 30_000;
  for (;;) {
    const { coordinators } = await cluster.send(requested, findCoordinator, 4, { key: "", coordinatorKeys: [GROUP] });
    const [found] = coordinators;
    if (found?.errorCode === ErrorCode.NONE && cluster.runningIds.includes(found.nodeId)) return found.nodeId;
    expect([ErrorCode.NONE, ErrorCode.COORDINATOR_NOT_AVAILABLE]).toContain(found?.errorCode);
    if (cluster.world.nowMs > deadline) throw new Error(`no coordinator: ${JSON.stringify(found)}`);
    await cluster.world.run({ forMs: 100 });
  }
}

/** Creates topic t automatically, with a Metadata request. */
async function createTopic(cluster: SimulatedBrokers, requested: number): Promise<void> {
  for (let errorCode = -1; errorCode !== 0;) {
    const response = await cluster.send(requested, metadata, 9, {
      topics: [{ name: "t" }],
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    });
    errorCode = Math.max(
      ...response.topics.map((topic) => topic.errorCode),
      ...response.topics.flatMap(({ partitions }) => partitions.map((partition) => partition.errorCode)),
    );
    await cluster.world.run({ forMs: 100 });
  }
}

/** Joins the group as its only member and leader. Returns the member id and generation. */
async function joinAsOnlyMember(
  cluster: SimulatedBrokers,
  coordinator: number,
): Promise<{ memberId: string; generationId: number }> {
  const first = await cluster.send(coordinator, joinGroup, 9, joining(""));
  expect(first.errorCode).toBe(ErrorCode.MEMBER_ID_REQUIRED);
  const { memberId } = first;
  const joined = await cluster.send(coordinator, joinGroup, 9, joining(memberId));
  expect(joined).toMatchObject({ errorCode: 0, leader: memberId, protocolName: "range" });
  const { generationId } = joined;
  const assignments = [{ memberId, assignment: Buffer.from("all") }];
  const synced = await cluster.send(coordinator, syncGroup, 5, {
    groupId: GROUP,
    generationId,
    memberId,
    protocolType: "consumer",
    protocolName: "range",
    assignments,
  });
  expect(synced).toMatchObject({ errorCode: 0, assignment: Buffer.from("all") });
  return { memberId, generationId };
}

function joining(memberId: string): Input<typeof joinGroup.request> {
  return {
    groupId: GROUP,
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 60_000,
    memberId,
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: Buffer.from("m") }],
  };
}

test("a group keeps its generation, members and offsets when its coordinator fails over", () =>
  withTripwires(async () => {
    const cluster = await startCluster(41, 3, ["default.replication.factor=3", "offsets.topic.replication.factor=3"]);
    await createTopic(cluster, 1);
    const first = await coordinatorOf(cluster, 1);
    for (const id of cluster.ids) expect(await coordinatorOf(cluster, id)).toBe(first);
    const { memberId, generationId } = await joinAsOnlyMember(cluster, first);
    const partitions = [{ partitionIndex: 0, committedOffset: 7, committedLeaderEpoch: 2, committedMetadata: "note" }];
    const commit = {
      groupId: GROUP,
      generationIdOrMemberEpoch: generationId,
      memberId,
      topics: [{ name: "t", partitions }],
    };
    expect(await cluster.send(first, offsetCommit, 9, commit)).toMatchObject({
      topics: [{ partitions: [{ errorCode: 0 }] }],
    });
    const elsewhere = must(
      cluster.ids.find((id) => id !== first),
      "another broker",
    );
    expect(await cluster.send(elsewhere, heartbeat, 4, { groupId: GROUP, generationId, memberId })).toMatchObject({
      errorCode: ErrorCode.NOT_COORDINATOR,
    });

    cluster.kill(first);
    const next = await coordinatorOf(cluster, elsewhere);
    const fetching = { groupId: "", topics: null, groups: [{ groupId: GROUP, topics: null }] };
    let fetched = await cluster.send(next, offsetFetch, 8, fetching);
    while (
      fetched.groups[0]?.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ||
      fetched.groups[0]?.errorCode === ErrorCode.NOT_COORDINATOR
    ) {
      await cluster.world.run({ forMs: 50 });
      fetched = await cluster.send(next, offsetFetch, 8, fetching);
    }
    const stored = { partitionIndex: 0, committedOffset: 7, committedLeaderEpoch: 2, metadata: "note", errorCode: 0 };
    expect(fetched.groups).toMatchObject([
      { groupId: GROUP, topics: [{ name: "t", partitions: [stored] }], errorCode: 0 },
    ]);
    expect(await cluster.send(next, heartbeat, 4, { groupId: GROUP, generationId, memberId })).toMatchObject({
      errorCode: 0,
    });
  }));

test("shutdown fails waiting joins with NOT_COORDINATOR, keeps the stored group and leaves nothing open", () =>
  withTripwires(async () => {
    const cluster = await startCluster(42, 1);
    await coordinatorOf(cluster, 1);
    const { memberId, generationId } = await joinAsOnlyMember(cluster, 1);
    // The second member waits for the first, which does not rejoin.
    const { memberId: second } = await cluster.send(1, joinGroup, 9, joining(""));
    const connection = await cluster.world.settle(cluster.connect(1));
    const waiting = connection.send(joinGroup, 9, joining(second));
    await cluster.world.run({ forMs: 500 });
    await cluster.stop(1);
    expect(await cluster.world.settle(waiting)).toMatchObject({
      errorCode: ErrorCode.NOT_COORDINATOR,
      memberId: second,
    });
    await cluster.world.run({ forMs: LINGER_MS });
    expect(cluster.node(1).resources).toEqual({ files: [], connections: 0, listeners: 0 });

    cluster.node(1).kill();
    await cluster.start(1);
    // The first request waits until the broker knows the offsets topic, and does not create it again.
    expect(await cluster.send(1, findCoordinator, 3, { key: GROUP, coordinatorKeys: [] })).toMatchObject({
      errorCode: 0,
      nodeId: 1,
    });
    await cluster.world.run({ forMs: 500 });
    expect(await cluster.send(1, heartbeat, 4, { groupId: GROUP, generationId, memberId })).toMatchObject({
      errorCode: 0,
    });
    expect(
      await cluster.send(1, leaveGroup, 5, { groupId: GROUP, memberId: "", members: [{ memberId }] }),
    ).toMatchObject({ errorCode: 0, members: [{ errorCode: 0 }] });
  }));

test("a join resent over another connection closes the first connection and gets the response", () =>
  withTripwires(async () => {
    const cluster = await startCluster(43, 1);
    await coordinatorOf(cluster, 1);
    await joinAsOnlyMember(cluster, 1);
    const { memberId } = await cluster.send(1, joinGroup, 9, joining(""));
    const [one, two] = [await cluster.world.settle(cluster.connect(1)), await cluster.world.settle(cluster.connect(1))];
    const first = one.send(joinGroup, 9, joining(memberId)).catch((error: unknown) => toError(error));
    await cluster.world.run({ forMs: 500 });
    const second = two.send(joinGroup, 9, joining(memberId));
    expect(await cluster.world.settle(first)).toMatchObject({ code: "ECONNRESET" });
    // The first member's session expires.
    expect(await cluster.world.settle(second)).toMatchObject({ errorCode: 0, memberId, leader: memberId });
  }));

test("a member's commit to a missing group gets GROUP_ID_NOT_FOUND from version 9 on", async () => {
  const cluster = await startCluster(1, 1);
  await createTopic(cluster, 1);
  const commit = (last: number) =>
    commitOffsets(
      cluster.client(),
      GROUP,
      [{ topic: "t", partition: 0, offset: 7 }],
      { memberId: "m", generation: 3 },
      { versions: { last } },
    );
  expect(await cluster.world.settle(commit(8))).toEqual([ErrorCode.ILLEGAL_GENERATION]);
  expect(await cluster.world.settle(commit(9))).toEqual([ErrorCode.GROUP_ID_NOT_FOUND]);
});
