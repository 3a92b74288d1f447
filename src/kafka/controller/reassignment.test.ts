import { expect, test } from "vitest";
import { must } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { decodeReassignments, encodeReassignments } from "../znodes/notifications.ts";
import { paths } from "../znodes/paths.ts";
import { create, setData } from "../znodes/requests.ts";
import { assign, decodeTopic, encodeTopic } from "../znodes/topic.ts";
import { ClusterModel } from "./testing/cluster-model.ts";

const { NONE, INVALID_REPLICA_ASSIGNMENT, UNKNOWN_TOPIC_OR_PARTITION, NO_REASSIGNMENT_IN_PROGRESS } = ErrorCode;

/** Broker 5 is the controller and has no replicas. */
function scene(): ClusterModel {
  const cluster = new ClusterModel();
  for (const id of [5, 1, 2, 3, 4]) cluster.start(id);
  cluster.createTopic("t", [1, 2], [2, 1]);
  cluster.settle();
  return cluster;
}

function move(cluster: ClusterModel, replicas: readonly number[] | null, partition = 0, topic = "t"): number {
  const ticket = cluster.reassign([{ topic, partition, replicas }]);
  cluster.settle();
  const answer = cluster.controller.answers.get(ticket);
  if (typeof answer !== "object" || answer.api !== "alterReassignments") throw new Error("no response");
  return answer.refusals[0]?.errorCode ?? NONE;
}

function stored(cluster: ClusterModel, partition = 0, topic = "t") {
  return decodeTopic(topic, cluster.zk.data(paths.topic(topic)) ?? null).partitions.get(partition);
}

/** The leader proposes all replicas that it knows of as the ISR. */
function catchUp(cluster: ClusterModel, partition = 0): void {
  const { leader } = must(cluster.partitionState("t", partition), "state");
  cluster.propose(leader, "t", partition, must(stored(cluster, partition), "assignment").replicas);
}

function entries(cluster: ClusterModel) {
  const data = cluster.zk.data(paths.reassignPartitions);
  return data === undefined ? undefined : decodeReassignments(data).map(({ partition }) => partition);
}

function request(cluster: ClusterModel, ...targets: readonly (readonly number[])[]): void {
  const listed = targets.map((replicas, partition) => ({ topic: "t", partition, replicas }));
  cluster.zk.apply(create(paths.reassignPartitions, encodeReassignments(listed)));
}

test("writes the topic, the state, the state again and the topic, and tells new replicas that they are new", () => {
  const cluster = scene();
  const written: string[] = [];
  cluster.zk.onWrite = (path) => written.push(path.split("/").at(-1) ?? "");
  expect(move(cluster, [3, 2])).toBe(NONE);
  expect(stored(cluster)).toEqual({ replicas: [3, 2, 1], adding: [3], removing: [1] });
  expect(cluster.broker(3).received.findLast(({ api }) => api === "leaderAndIsr")?.body).toMatchObject({
    topicStates: [{ partitionStates: [{ leaderEpoch: 1, isNew: true, addingReplicas: [3], removingReplicas: [1] }] }],
  });
  catchUp(cluster);
  cluster.settle();
  expect(written).toEqual(["t", "state", "state", "state", "t"]);
  expect(stored(cluster)).toEqual(assign([3, 2]));
  expect(cluster.partitionState("t", 0)).toMatchObject({ leader: 3, isr: [3, 2], leaderEpoch: 2 });
  expect(cluster.broker(1).received.at(-1)?.body).toMatchObject({
    topicStates: [{ partitionStates: [{ partitionIndex: 0, leaderEpoch: 2, deletePartition: true }] }],
  });
});

test.each<[string, readonly number[] | null, number, number]>([
  ["no replicas", [], 0, INVALID_REPLICA_ASSIGNMENT],
  ["a broker twice", [3, 3], 0, INVALID_REPLICA_ASSIGNMENT],
  ["a negative id", [-1], 0, INVALID_REPLICA_ASSIGNMENT],
  ["a broker that is not live", [1, 9], 0, INVALID_REPLICA_ASSIGNMENT],
  ["an unknown partition", [1], 2, UNKNOWN_TOPIC_OR_PARTITION],
  ["a cancellation of nothing", null, 0, NO_REASSIGNMENT_IN_PROGRESS],
])("rejects %s", (_title, replicas, partition, errorCode) => {
  const cluster = scene();
  expect(move(cluster, replicas, partition)).toBe(errorCode);
  expect(stored(cluster)).toEqual(assign([1, 2]));
});

test("a new order and a lower factor take effect at once, and a dead replica may stay", () => {
  const cluster = scene();
  cluster.stop(2);
  expect(move(cluster, [2, 1])).toBe(NONE);
  expect(stored(cluster)).toEqual(assign([2, 1]));
  expect(move(cluster, [1])).toBe(NONE);
  expect(stored(cluster)).toEqual(assign([1]));
});

test("a partition that never had a live replica starts on its new ones", () => {
  const cluster = scene();
  cluster.createTopic("u", [9]);
  cluster.settle();
  expect(move(cluster, [3, 4], 0, "u")).toBe(NONE);
  expect(stored(cluster, 0, "u")).toEqual(assign([3, 4]));
  expect(cluster.broker(3).leading.get("u-0")?.isr).toEqual([3, 4]);
});

test("keeps a partition that is added, and unknown keys, while it writes the topic's znode", () => {
  const cluster = scene();
  cluster.reassign([{ topic: "t", partition: 0, replicas: [3] }]);
  while (!cluster.controller.waiting.some((one) => one.op === "multi") || cluster.controller.step === undefined)
    cluster.advance(cluster.controller);
  const { partitions } = decodeTopic("t", cluster.zk.data(paths.topic("t")) ?? null);
  const grown = { partitions: new Map([...partitions, [2, assign([4])]]), rest: { topic_id: "id" } };
  cluster.zk.apply(setData(paths.topic("t"), encodeTopic(grown)));
  cluster.settle();
  expect(stored(cluster)?.adding).toEqual([3]);
  expect(cluster.partitionState("t", 2)?.leader).toBe(4);
  expect(decodeTopic("t", cluster.zk.data(paths.topic("t")) ?? null).rest).toMatchObject(grown.rest);
});

test("the znode's entries go as they finish, are invalid or are overridden, and it can be created again", () => {
  const cluster = scene();
  request(cluster, [3], [9], [1]);
  cluster.settle();
  expect(entries(cluster)).toEqual([0, 1]);
  catchUp(cluster);
  cluster.settle();
  expect([stored(cluster), entries(cluster)]).toEqual([assign([3]), [1]]);
  expect(move(cluster, null, 1)).toBe(NONE);
  expect([stored(cluster, 1), entries(cluster)]).toEqual([assign([2, 1]), undefined]);
  cluster.zk.apply(create(paths.reassignPartitions, Buffer.from("{")));
  cluster.settle();
  expect(entries(cluster)).toBeUndefined();
  request(cluster, [4]);
  cluster.settle();
  expect(stored(cluster)?.adding).toEqual([4]);
  cluster.deleteTopic("t");
  cluster.settle();
  expect([cluster.zk.has(paths.topic("t")), entries(cluster)]).toEqual([false, undefined]);
});

test.each(["start", "completion"])("survives the controller's death at every step of its %s", (phase) => {
  for (let steps = 0, idle = false; !idle; steps++) {
    const cluster = scene();
    request(cluster, [3, 4]);
    if (phase === "completion") {
      cluster.settle();
      catchUp(cluster);
    }
    for (let step = 0; step < steps; step++) cluster.possible()[0]?.();
    idle = cluster.possible().length === 0;
    cluster.stop(5);
    cluster.settle();
    catchUp(cluster);
    cluster.settle();
    expect([steps, stored(cluster), entries(cluster)]).toEqual([steps, assign([3, 4]), undefined]);
    expect(cluster.broker(3).leading.get("t-0")?.isr).toEqual([3, 4]);
  }
});

test("removes a replica from the ISR that Apache's controller dropped from the topic's znode before it died", () => {
  const cluster = scene();
  cluster.stop(5);
  const partitions = new Map([0, 1].map((partition) => [partition, assign([2])]));
  cluster.zk.apply(setData(paths.topic("t"), encodeTopic({ partitions, rest: {} })));
  cluster.settle();
  expect(cluster.partitionState("t", 0)).toMatchObject({ leader: 2, isr: [2] });
});
