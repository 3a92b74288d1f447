import { expect, test, vi } from "vitest";
import { ZooKeeperModel } from "../../controller/testing/zookeeper-model.ts";
import { createPersistentPaths } from "../../znodes/operations.ts";
import { ZNODES_AT_ONCE } from "../../znodes/batches.ts";
import { paths } from "../../znodes/paths.ts";
import { create, remove, ZkCode, type Step } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { TopicIds } from "./topic-ids.ts";

function setUp() {
  const zk = new ZooKeeperModel();
  const requested: string[] = [];
  const run = <T>(step: Step<T>): T => {
    for (let result = step.next(); ;) {
      if (result.done === true) return result.value;
      requested.push(...result.value.map(({ op }) => op));
      result = step.next(result.value.map((request) => zk.apply(request)));
    }
  };
  run(createPersistentPaths());
  requested.length = 0;
  const make = (topic: string): void => void zk.apply(create(paths.topic(topic), Buffer.from("{}")));
  const ids = new TopicIds(
    { run: <T>(step: Step<T>) => Promise.resolve(run(step)) } as unknown as ZooKeeperSession,
    "cluster",
  );
  return {
    zk,
    requested,
    ids,
    make,
    remake: (topic: string): void => (zk.apply(remove(paths.topic(topic))), make(topic)),
  };
}

test("a recreated topic gets its new id although the ZooKeeper server lags behind the controller", async () => {
  const { zk, ids, make, remake } = setUp();
  make("t");
  const first = await ids.idOf("t");
  zk.lag();
  remake("t");
  ids.forget("t");
  const second = await ids.idOf("t");
  expect(second).not.toBe(first);
  expect([ids.nameOf(second ?? ""), ids.nameOf(first ?? "")]).toEqual(["t", undefined]);
});

test("concurrent lookups share one sync, and cached ids need none", async () => {
  const { requested, ids, make } = setUp();
  for (const topic of ["a", "b", "c"]) make(topic);
  expect(new Set(await Promise.all(["a", "b", "c"].map((topic) => ids.idOf(topic)))).size).toBe(3);
  expect(requested).toEqual(["sync", "exists", "getData", "getData", "getData"]);
  await ids.idOf("a");
  expect(await ids.idOf("d")).toBeUndefined();
  expect(requested.slice(5)).toEqual(["sync", "exists", "getData"]);
});

test("concurrent lookups of the same topic read its znode once", async () => {
  const { requested, ids, make } = setUp();
  const topics = ["a", "b", "c"];
  for (const topic of topics) make(topic);
  const responses = await Promise.all(
    Array.from({ length: 50 }, () => Promise.all(topics.map((topic) => ids.idOf(topic)))),
  );
  expect(new Set(responses.flat()).size).toBe(3);
  expect(requested).toEqual(["sync", "exists", "getData", "getData", "getData"]);
});

test("scans the metadata for unknown ids once per request, and not at all if every id is known", async () => {
  const { requested, ids, make } = setUp();
  const topics = ["a", "b"];
  for (const topic of topics) make(topic);
  let walks = 0;
  const metadata = {
    get topics() {
      walks++;
      return topics;
    },
  };
  const gone = Array.from({ length: 100 }, (_, index) => ({ topicId: `gone${index}` }));
  await ids.learn(gone, metadata);
  expect([walks, requested]).toEqual([1, ["sync", "exists", "getData", "getData"]]);
  const known = await Promise.all(topics.map(async (topic) => ({ topicId: (await ids.idOf(topic)) ?? "" })));
  expect(known.map(({ topicId }) => ids.nameOf(topicId))).toEqual(topics);
  await ids.learn(known, metadata);
  expect([walks, requested.length]).toEqual([1, 4]);
});

test("retries a failed lookup", async () => {
  let fails = true;
  const run = (): Promise<unknown> =>
    fails
      ? Promise.reject(new Error("the session is gone"))
      : Promise.resolve({ code: ZkCode.OK, data: Buffer.from("{}"), stat: { czxid: 7 } });
  const ids = new TopicIds({ run } as unknown as ZooKeeperSession, "cluster");
  expect((await Promise.allSettled([ids.idOf("t"), ids.idOf("t")])).map(({ status }) => status)).toEqual([
    "rejected",
    "rejected",
  ]);
  fails = false;
  expect(await ids.idOf("t")).toBeDefined();
});

test("forgetAll drops cached ids and lookups in flight", async () => {
  const { ids, make, remake } = setUp();
  make("t");
  const first = await ids.idOf("t");
  remake("t");
  ids.forgetAll();
  expect(ids.nameOf(first ?? "")).toBeUndefined();
  const asking = ids.idOf("t");
  ids.forgetAll();
  const second = await asking;
  expect(second).not.toBe(first);
  expect(ids.nameOf(second ?? "")).toBeUndefined();
});

test("an update looks up only its own topics, unless an earlier lookup has found nothing", async () => {
  const { ids, make } = setUp();
  let walks = 0;
  const metadata = {
    get topics() {
      walks++;
      return ["early", "late"];
    },
  };
  make("early");
  await ids.prefetchAll(metadata, ["early"]);
  expect([walks, ids.cachedIdOf("late")]).toEqual([1, undefined]);
  make("late");
  await ids.prefetchAll(metadata, []);
  expect(ids.cachedIdOf("late")).toBeDefined();
  make("new");
  await ids.prefetchAll(metadata, ["new"]);
  expect(ids.cachedIdOf("new")).toBeDefined();
  expect(walks).toBe(2);
});

test("reads the ids of thousands of topics a few hundred at a time", async () => {
  const run = vi.fn(() => new Promise(() => undefined));
  // The sync is answered, and no read is.
  run.mockResolvedValueOnce([]);
  const ids = new TopicIds({ run } as unknown as ZooKeeperSession, "cluster");
  void ids.prefetch(Array.from({ length: 10 * ZNODES_AT_ONCE }, (_, index) => `t${index}`));
  await vi.waitFor(() => expect(run).toHaveBeenCalledTimes(1 + ZNODES_AT_ONCE));
});
