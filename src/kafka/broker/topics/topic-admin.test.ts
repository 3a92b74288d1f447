import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import type { Decoded } from "../../../codec/schema.ts";
import type { CreatableTopic } from "../../controller/create-topics.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { updateMetadataRequest } from "../../protocol/messages/update-metadata.ts";
import { ZkCode } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { MetadataCache } from "../metadata/metadata-cache.ts";
import { TopicAdmin } from "./topic-admin.ts";
import { metadataOf, updateCache } from "../testing/served.ts";

type Requested = {
  readonly op: string;
  readonly path: string;
  readonly data?: Buffer;
  readonly ops?: readonly Requested[];
};

/** A TopicAdmin whose ZooKeeper holds no topics and accepts every write. */
function setUp(racks: readonly (string | null)[]) {
  const { host } = new World({ seed: 5 }).addNode("one");
  const metadata = new MetadataCache();
  const liveBrokers = racks.map((rack, index) => ({ id: index + 1, rack, endpoints: [] }));
  metadata.update({ controllerId: 1, liveBrokers, topicStates: [] } as unknown as Decoded<
    typeof updateMetadataRequest
  >);
  const written: string[] = [];
  const zookeeper = {
    run: <T>(step: Generator<readonly Requested[], T, unknown>): Promise<T> => {
      for (let result = step.next(); ;) {
        if (result.done === true) return Promise.resolve(result.value);
        result = step.next(
          result.value.map((request) => {
            for (const { op, path, data } of request.ops ?? [])
              if (op === "create" && path.startsWith("/brokers/topics/")) written.push(String(data));
            return { code: request.op === "exists" ? ZkCode.NO_NODE : ZkCode.OK, results: [] };
          }),
        );
      }
    },
  } as unknown as ZooKeeperSession;
  const admin = new TopicAdmin({
    host,
    zookeeper,
    metadata,
    numPartitions: 16,
    replicationFactor: 2,
    controllerTopics: () => undefined,
    whenPropagated: () => Promise.resolve(),
  });
  return { admin, written };
}

const requested: CreatableTopic = { name: "t", numPartitions: 4, replicationFactor: 2, assignments: [], configs: [] };

function replicasOf(written: string | undefined): number[][] {
  return Object.values((JSON.parse(written ?? "{}") as { partitions: Record<string, number[]> }).partitions);
}

test("if a broker has no rack, auto-creation ignores racks and CreateTopics fails", async () => {
  const { admin, written } = setUp(["a", "a", "b", null]);
  expect(await admin.createWithDefaults("t")).toBe(ErrorCode.NONE);
  expect(replicasOf(written[0]).map((replicas) => replicas.length)).toEqual(Array.from({ length: 16 }, () => 2));
  expect(await admin.create([requested], { validateOnly: false })).toMatchObject([
    { kind: "failed", errorCode: ErrorCode.UNKNOWN_SERVER_ERROR },
  ]);
  expect(written.length).toBe(1);
});

test("auto-creation spreads replicas over racks if every broker has one", async () => {
  const { admin, written } = setUp(["a", "a", "b", "b"]);
  expect(await admin.createWithDefaults("t")).toBe(ErrorCode.NONE);
  for (const replicas of replicasOf(written[0]))
    expect(new Set(replicas.map((broker) => (broker <= 2 ? "a" : "b"))).size).toBe(2);
});

test("a creation waits for the other brokers' metadata, for half a second at most", async () => {
  for (const [responses, expected] of [
    ["late", 120],
    ["never", 600],
  ] as const) {
    const world = new World({ seed: 5 });
    const { host } = world.addNode("controller");
    const metadata = metadataOf([{ id: 1 }], {});
    const whenPropagated = (msMax: number): Promise<void> =>
      new Promise((resolve) => void host.timers.after(responses === "late" ? 20 : msMax, resolve));
    const admin = new TopicAdmin({
      host,
      zookeeper: {} as ZooKeeperSession,
      metadata,
      numPartitions: 1,
      replicationFactor: 1,
      controllerTopics: () => undefined,
      whenPropagated,
    });
    world.after(100, () => updateCache(metadata, [{ id: 1 }], { t: [1] }));
    expect([await world.settle(admin.whenCreated("t", 1, 5000)), Math.round(world.nowMs)]).toEqual([true, expected]);
    expect(await world.settle(admin.whenCreated("u", 1, 50))).toBe(false);
  }
});
