import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import type { Decoded } from "../../../codec/schema.ts";
import { OperationalError } from "../../../lib/error.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { allowAll, ANONYMOUS } from "../../network/authorizer.ts";
import { closeConnection, route, type RequestContext } from "../../network/request.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import { metadata as metadataApi } from "../../protocol/messages/metadata.ts";
import { offsetForLeaderEpoch } from "../../protocol/messages/offset-for-leader-epoch.ts";
import type { updateMetadataRequest } from "../../protocol/messages/update-metadata.ts";
import { MetadataCache } from "../metadata/metadata-cache.ts";
import { isFromReplica, StartGate } from "./start-gate.ts";

const context: RequestContext = {
  listenerName: "PLAINTEXT",
  clientHost: "",
  principal: ANONYMOUS,
  authorizer: allowAll,
  clientId: null,
  apiVersion: 11,
  connectionId: "",
  connectionNumber: 0,
};

function setUp(topics: readonly string[]) {
  const world = new World({ seed: 5, timerLateMsMax: 0, clockDriftPpmMax: 0 });
  const { host } = world.addNode("one");
  const metadata = new MetadataCache();
  const tasks = new TaskGroup((error) => host.fail(error));
  /** Topics that the controller will never send. */
  const silent = new Set<string>();
  const questions: (readonly string[])[] = [];
  const isAnyPending = (partitions: readonly { topic: string }[]): Promise<boolean> => {
    const missing = partitions.map(({ topic }) => topic);
    questions.push(missing);
    return silent.has("ZooKeeper")
      ? Promise.reject(new OperationalError("ERR_ZOOKEEPER_SESSION", "gone"))
      : Promise.resolve(missing.some((topic) => !silent.has(topic)));
  };
  const answered: string[] = [];
  const routes = [metadataApi, fetch, listOffsets, offsetForLeaderEpoch].map((api) =>
    route(api, "none", () => {
      answered.push(api.name);
      return {} as never;
    }),
  );
  const gate = new StartGate({
    metadata,
    host,
    log: host.log,
    tasks,
    partitions: topics.map((topic) => ({ topic, partition: 0 })),
    isAnyPending,
    passes: isFromReplica,
  });
  const guarded = gate.guard(routes);
  const ask = (api: { readonly key: number }, request: unknown): void => {
    const reply = guarded.find((one) => one.api.key === api.key)?.handle(request as never, context);
    void Promise.resolve(reply).then((value) => value === closeConnection && answered.push("closed"));
  };
  return { world, metadata, gate, answered, ask, silent, questions };
}

function told(brokers: readonly number[], topics: readonly string[]): Decoded<typeof updateMetadataRequest> {
  const request = {
    controllerId: 1,
    liveBrokers: brokers.map((id) => ({ id, rack: null, endpoints: [] })),
    topicStates: topics.map((topicName) => ({
      topicName,
      partitionStates: [{ partitionIndex: 0, leader: 1, leaderEpoch: 0, isr: [1], replicas: [1], offlineReplicas: [] }],
    })),
  };
  return request as unknown as Decoded<typeof updateMetadataRequest>;
}

test("holds a client until the controller has sent a broker and every existing topic", async () => {
  const { world, metadata, answered, ask } = setUp(["a", "b"]);
  ask(metadataApi, {});
  ask(fetch, { replicaId: -1, replicaState: { replicaId: -1 } });
  ask(listOffsets, { replicaId: -1 });
  ask(listOffsets, { replicaId: -2 });
  ask(offsetForLeaderEpoch, { replicaId: -1 });
  for (const update of [told([1], []), told([1], ["a"]), told([], ["b"])]) {
    metadata.update(update);
    await world.run({ forMs: 100 });
    expect(answered).toEqual([]);
  }
  metadata.update(told([1], []));
  await world.run({ forMs: 1 });
  expect(answered.length).toBe(5);
});

test("does not wait for a topic that was deleted or never had a leader", async () => {
  const { world, metadata, gate, silent, questions } = setUp(["deleted", "a", "leaderless"]);
  silent.add("leaderless");
  metadata.update(told([1], []));
  await world.run({ forMs: 1 });
  silent.add("deleted");
  metadata.update(told([1], []));
  await world.run({ forMs: 1 });
  expect(gate.isOpen).toBe(false);
  metadata.update(told([1], ["a"]));
  await world.run({ forMs: 1 });
  expect(gate.isOpen).toBe(true);
  metadata.update(told([1], ["a"]));
  expect(questions).toEqual([
    ["deleted", "a", "leaderless"],
    ["deleted", "a", "leaderless"],
    ["deleted", "leaderless"],
  ]);
});

test("decides on the next update if the ZooKeeper check fails", async () => {
  const { world, metadata, gate, silent } = setUp(["a"]);
  silent.add("ZooKeeper");
  metadata.update(told([1], []));
  await world.run({ forMs: 1 });
  expect(gate.isOpen).toBe(false);
  metadata.update(told([1], ["a"]));
  expect(gate.isOpen).toBe(true);
});

test("lets the three follower requests through", () => {
  const { answered, ask } = setUp([]);
  ask(fetch, { replicaId: 2, replicaState: { replicaId: -1 } });
  ask(fetch, { replicaId: -1, replicaState: { replicaId: 2 } });
  ask(listOffsets, { replicaId: 2 });
  ask(offsetForLeaderEpoch, { replicaId: 0 });
  expect(answered).toEqual(["Fetch", "Fetch", "ListOffsets", "OffsetForLeaderEpoch"]);
});

test("opens at once if the controller's first update has topics, because that holds all that it will send", () => {
  const { metadata, gate } = setUp(["a", "unknown to the controller"]);
  metadata.update(told([1], ["a"]));
  expect(gate.isOpen).toBe(true);
});

test("asks ZooKeeper again if no update follows", async () => {
  const { world, metadata, gate, silent } = setUp(["a"]);
  metadata.update(told([1], []));
  await world.run({ forMs: 25_000 });
  expect(gate.isOpen).toBe(false);
  silent.add("a");
  await world.run({ forMs: 10_000 });
  expect(gate.isOpen).toBe(true);
});

test("disconnects clients after ten seconds without a controller, until one has sent metadata", async () => {
  const { world, metadata, answered, ask } = setUp([]);
  ask(metadataApi, {});
  await world.run({ forMs: 9999 });
  expect(answered).toEqual([]);
  await world.run({ forMs: 1 });
  expect(answered).toEqual(["closed"]);
  ask(metadataApi, {});
  await world.run({ forMs: 1 });
  metadata.update(told([1], []));
  ask(metadataApi, {});
  expect(answered).toEqual(["closed", "closed", "Metadata"]);
});

test("disconnects waiting clients on shutdown", async () => {
  const { world, gate, answered, ask } = setUp([]);
  ask(metadataApi, {});
  gate.close();
  await world.run({ forMs: 1 });
  expect(answered).toEqual(["closed"]);
});
