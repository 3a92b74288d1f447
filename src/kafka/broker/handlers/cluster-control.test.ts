import { expect, test } from "vitest";
import { allowAll, ANONYMOUS } from "../../network/authorizer.ts";
import { closeConnection, type RequestContext, type Route } from "../../network/request.ts";
import { leaderAndIsr } from "../../protocol/messages/leader-and-isr.ts";
import { stopReplica } from "../../protocol/messages/stop-replica.ts";
import { updateMetadata } from "../../protocol/messages/update-metadata.ts";
import { must } from "../../../lib/assert.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { MetadataCache } from "../metadata/metadata-cache.ts";
import { clusterControlRoutes } from "./cluster-control.ts";

const BROKER_EPOCH = 10;
const DURING_DELETE = -2;

function led(topicName: string, leader: number, ...indexes: readonly number[]) {
  return [
    {
      topicName,
      partitionStates: indexes.map((partitionIndex) => ({
        partitionIndex,
        leader,
        leaderEpoch: 0,
        isr: [],
        replicas: [],
        offlineReplicas: [],
      })),
    },
  ];
}

function setUp(
  onGone: (what: unknown) => void = () => undefined,
  metadata = new MetadataCache(),
  onRegistrationSeen: () => void = () => undefined,
  ownEpoch = () => BROKER_EPOCH,
) {
  const replicas = {
    acceptsController: () => true,
    becomeLeaderOrFollower: () => Promise.resolve([]),
    stopReplicas: () => Promise.resolve([]),
  } as unknown as ReplicaManager;
  const routes = clusterControlRoutes({
    metadata,
    replicas,
    brokerEpoch: ownEpoch,
    onRegistrationSeen,
    onUpdatesResumed: () => undefined,
    onTopicGone: onGone,
    onPartitionsGone: onGone,
  });
  const routeOf = (key: number): Route =>
    must(
      routes.find(({ api }) => api.key === key),
      "route",
    );
  return (
    api: { readonly key: number },
    controllerId: number,
    connectionNumber: number,
    listenerName = "INTERNAL",
    topicStates: unknown[] = [],
    brokerEpoch = -1,
  ): Promise<unknown> => {
    const context: RequestContext = {
      listenerName,
      clientHost: "",
      principal: ANONYMOUS,
      authorizer: allowAll,
      clientId: null,
      apiVersion: 4,
      connectionId: "",
      connectionNumber,
    };
    return Promise.resolve(
      routeOf(api.key).handle({ controllerId, controllerEpoch: 1, brokerEpoch, topicStates, liveBrokers: [] }, context),
    );
  };
}

test("ignores a controller request that arrives on a connection older than the newest", async () => {
  for (const api of [leaderAndIsr, stopReplica, updateMetadata]) {
    const ask = setUp();
    expect(await ask(updateMetadata, 1, 5)).toMatchObject({ errorCode: 0 });
    expect(await ask(api, 1, 5)).toMatchObject({ errorCode: 0 });
    expect(await ask(api, 1, 7)).toMatchObject({ errorCode: 0 });
    expect(await ask(api, 1, 5)).toBe(closeConnection);
    expect(await ask(updateMetadata, 1, 6)).toBe(closeConnection);
    expect(await ask(api, 1, 7)).toMatchObject({ errorCode: 0 });
  }
});

test("closes the connection on a request for a later epoch, which may be another broker's", async () => {
  const ask = setUp();
  for (const api of [leaderAndIsr, stopReplica, updateMetadata]) {
    expect(await ask(api, 1, 9, "INTERNAL", [], BROKER_EPOCH + 1)).toBe(closeConnection);
    expect(await ask(api, 1, 5, "INTERNAL", [], BROKER_EPOCH)).toMatchObject({ errorCode: 0 });
  }
});

test("tracks connections separately for each controller and listener", async () => {
  const ask = setUp();
  expect(await ask(updateMetadata, 1, 7)).toMatchObject({ errorCode: 0 });
  expect(await ask(updateMetadata, 2, 5)).toMatchObject({ errorCode: 0 });
  expect(await ask(updateMetadata, 1, 3, "OTHER")).toMatchObject({ errorCode: 0 });
});

test("reports deleted partitions together, and a topic when its last partition is deleted", async () => {
  const gone: unknown[] = [];
  const ask = setUp((what) => gone.push(what));
  await ask(updateMetadata, 1, 5, "INTERNAL", led("t", 1, 0, 1, 2));
  await ask(updateMetadata, 1, 5, "INTERNAL", led("t", DURING_DELETE, 0, 1));
  expect(gone).toEqual([
    [
      { topic: "t", partition: 0 },
      { topic: "t", partition: 1 },
    ],
  ]);
  await ask(updateMetadata, 1, 5, "INTERNAL", led("t", DURING_DELETE, 2));
  expect(gone.slice(1)).toEqual(["t", [{ topic: "t", partition: 2 }]]);
});

test("the first update after a registration replaces the cached topics without deleting committed offsets", async () => {
  const seen: unknown[] = [];
  let ownEpoch = 10;
  const metadata = new MetadataCache();
  const ask = setUp(
    (what) => seen.push(what),
    metadata,
    () => seen.push("registration"),
    () => ownEpoch,
  );
  const tell = (topicStates: unknown[], brokerEpoch: number) =>
    ask(updateMetadata, 1, 5, "INTERNAL", topicStates, brokerEpoch);
  await tell([...led("gone", 1, 0), ...led("made again", 1, 0, 1)], 10);
  await tell(led("other", 1, 0), 10);
  expect(metadata.topics).toEqual(["gone", "made again", "other"]);
  ownEpoch = 12;
  await tell([...led("made again", 2, 0), ...led("other", 1, 0)], 12);
  expect([metadata.topics, metadata.partitions("made again").map(({ leader }) => leader)]).toEqual([
    ["made again", "other"],
    [2],
  ]);
  expect(seen).toEqual(["registration", "registration"]);
  // The controller resends a deletion that is waiting for this broker.
  await tell(led("gone", DURING_DELETE, 0), 12);
  expect(seen.slice(2)).toEqual(["gone", [{ topic: "gone", partition: 0 }]]);
});

test("a new controller's partial updates do not replace the cached topics", async () => {
  const metadata = new MetadataCache();
  const ask = setUp(undefined, metadata);
  await ask(updateMetadata, 1, 5, "INTERNAL", [...led("offline", 1, 0), ...led("t", 1, 0)], 10);
  await ask(updateMetadata, 2, 6, "INTERNAL", [], 12);
  await ask(updateMetadata, 2, 6, "INTERNAL", led("t", 2, 0), 12);
  expect(metadata.topics).toEqual(["offline", "t"]);
});
