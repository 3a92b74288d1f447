import { afterEach, describe, expect, test, vi } from "vitest";
import { must } from "../../../lib/assert.ts";
import { testBatch } from "../../log/testing.ts";
import type { RequestMeter } from "../../network/request-meter.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { UNREAD_CHANGES_MAX } from "../../replication/fetch-session.ts";
import { Partition } from "../../replication/partition.ts";
import { append, countWatchers, FollowerClock, Outcome } from "../../replication/testing/partition-bench.ts";
import { acls, FetchBench, TestConnection, TestSession, type Offsets } from "../testing/fetch-bench.ts";

const MINUTE_MS = 60_000;
const LONG_WAIT = { maxWaitMs: 10_000 };
const THROTTLED = { context: { meter: { admitFetch: () => 0 } as RequestMeter } };

afterEach(() => void vi.restoreAllMocks());

function atStart(...names: readonly string[]): Offsets {
  return Object.fromEntries(names.map((name) => [name, 0]));
}

describe.each([
  [
    "a session",
    async (bench, offsets, request) => {
      const session = await bench.session(offsets, request);
      return () => session.start({}, LONG_WAIT);
    },
  ],
  ["a full fetch", (bench, offsets, request) => () => bench.start(offsets, { ...request, ...LONG_WAIT })],
  [
    "a remembered fetch",
    (bench, offsets, { context }) => {
      const remembering = { ...context, connection: new TestConnection() };
      return () => bench.start(offsets, { context: remembering, ...LONG_WAIT });
    },
  ],
])("%s with a denied and an unknown partition", (_, begin) => {
  const REFUSED = ["secret-0 TOPIC_AUTHORIZATION_FAILED", "gone-0 UNKNOWN_TOPIC_OR_PARTITION"];

  async function setUp(...others: readonly string[]) {
    const bench = new FetchBench();
    const [open] = [bench.add("open-0"), bench.add("secret-0")];
    const { authorizer, grant } = acls();
    grant("open", "gone");
    const start = await begin(bench, atStart("secret-0", "gone-0", ...others), { context: { authorizer } });
    const waiting = Outcome.of(start());
    await bench.run(5000);
    return { bench, open, waiting };
  }

  test("waits for the others' records", async () => {
    const { bench, open, waiting } = await setUp("open-0");
    expect(waiting.value).toBe("waiting");
    append(open);
    await bench.run(10);
    expect(waiting.value.partitions).toEqual([...REFUSED, "open-0 [0] hw 1"]);
  });

  test("stops waiting when another's replica is deleted", async () => {
    const { bench, open, waiting } = await setUp("open-0");
    open.stop(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    await bench.run(10);
    expect(waiting.value.partitions).toEqual([...REFUSED, "open-0 UNKNOWN_TOPIC_OR_PARTITION"]);
  });

  test("does not wait if it has no other", async () => {
    expect((await setUp()).waiting.value.partitions).toEqual(REFUSED);
  });
});

test("a fetch with far more partitions than the broker has does not wait", async () => {
  const bench = new FetchBench();
  bench.add("a-0");
  const unknown = Array.from({ length: 101 }, (_, index) => `gone-${index}`);
  expect((await bench.fetch(atStart("a-0", ...unknown), LONG_WAIT)).partitions).toHaveLength(102);
  expect(bench.world.nowMs).toBeLessThan(1000);
});

test("full fetches wait only while their memory is within its limit", async () => {
  const bench = new FetchBench();
  const a = bench.add("a-0");
  bench.pool.bytes = 1500;
  const start = () => Outcome.of(bench.start({ "a-0": a.log.endOffset }, LONG_WAIT));
  for (let round = 0; round < 2; round++) {
    const fetches = [start(), start(), start()];
    await bench.run(100);
    expect(fetches.map(({ value }) => value === "waiting")).toEqual([true, true, false]);
    append(a);
    await bench.run(100);
  }
});

describe("sessions", () => {
  test("a session remembers its partitions and returns only what changed", async () => {
    const bench = new FetchBench();
    const [a, , c] = [bench.add("a-0"), bench.add("b-0"), bench.add("c-0"), bench.add("d-0")];
    const full = await bench.fetch(atStart("a-0", "b-0", "c-0"), { sessionEpoch: 0 });
    expect(full.partitions).toEqual(["a-0 [] hw 0", "b-0 [] hw 0", "c-0 [] hw 0"]);
    const session = new TestSession(bench, full.id);
    append(a);
    expect(await session.fetch()).toEqual(["a-0 [0] hw 1"]);
    expect(await session.fetch()).toEqual(["a-0 [0] hw 1"]);
    append(c);
    expect(await session.fetch({ "a-0": 1, "d-0": 0 }, { forgotten: ["c-0"] })).toEqual(["d-0 [] hw 0"]);
    expect(await session.fetch()).toEqual([]);
    a.log.advanceStartOffset(1);
    expect([await session.fetch(), await session.fetch()]).toEqual([["a-0 [] hw 1"], []]);
  });

  test("rejects an unknown session, a wrong epoch, a switch to topic ids and a concurrent request", async () => {
    const bench = new FetchBench();
    bench.add("a-0");
    const session = await bench.session(atStart("a-0"));
    const errorOf = async (sessionId: number, sessionEpoch: number, apiVersion = 12): Promise<number> =>
      (await bench.fetch({}, { sessionId, sessionEpoch, context: { apiVersion } })).error;
    expect(await errorOf(session.id + 1, 2)).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND);
    expect(await errorOf(session.id, 3)).toBe(ErrorCode.INVALID_FETCH_SESSION_EPOCH);
    expect(await errorOf(session.id, 2, 13)).toBe(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR);
    const waiting = session.start({}, LONG_WAIT);
    expect(await errorOf(session.id, 3)).toBe(ErrorCode.INVALID_FETCH_SESSION_EPOCH);
    expect((await bench.settle(waiting)).error).toBe(ErrorCode.NONE);
  });

  test("epoch -1 closes a session, epoch 0 replaces it, and one without partitions ends", async () => {
    const bench = new FetchBench();
    const watchers = countWatchers(bench.add("a-0"));
    const first = await bench.session(atStart("a-0"));
    const waiting = Outcome.of(first.start({}, LONG_WAIT));
    await bench.run(10);
    expect(await bench.fetch(atStart("a-0"), { sessionId: first.id })).toMatchObject({ id: 0, error: 0 });
    await bench.run(0);
    expect([waiting.value, bench.sessions.size, watchers()]).toEqual([
      { error: 0, id: first.id, partitions: [] },
      0,
      0,
    ]);
    const second = await bench.session(atStart("a-0"));
    const third = await bench.session(atStart("a-0"), { sessionId: second.id });
    expect([await second.fetch(), bench.sessions.size, watchers()]).toEqual(["FETCH_SESSION_ID_NOT_FOUND", 1, 1]);
    expect((await third.start({}, { forgotten: ["a-0"] })).id).toBe(0);
    expect([bench.sessions.size, watchers()]).toEqual([0, 0]);
  });

  test("a full cache creates no session unless it can evict an idle one, or a smaller old one", async () => {
    const bench = new FetchBench({ slots: 1 });
    const watchers = countWatchers(bench.add("a-0"));
    const create = async (size: number): Promise<number> =>
      (await bench.fetch(atStart(...["b-0", "c-0", "d-0", "e-0"].slice(0, size)), { sessionEpoch: 0 })).id;
    await bench.session(atStart("a-0", "b-0"));
    await bench.run(2 * MINUTE_MS - 100);
    expect([await create(1), await create(3), watchers()]).toEqual([0, 0, 1]);
    await bench.run(200);
    const session = new TestSession(bench, await create(2));
    expect([session.id > 0, watchers()]).toEqual([true, 0]);
    await bench.run(2 * MINUTE_MS + 100);
    await session.fetch();
    expect([await create(2), (await create(3)) > 0]).toEqual([0, true]);
  });

  test("a throttled fetch is empty, keeps the session's changes, and creates no session", async () => {
    const bench = new FetchBench();
    const [a, b] = [bench.add("a-0"), bench.add("b-0")];
    expect(await bench.fetch(atStart("a-0"), { sessionEpoch: 0, ...THROTTLED })).toMatchObject({
      id: 0,
      partitions: [],
    });
    const session = await bench.session(atStart("a-0"));
    for (const partition of [a, b]) append(partition);
    expect(await session.start({ "b-0": 0 }, THROTTLED)).toEqual({ error: 0, id: session.id, partitions: [] });
    expect(await session.fetch()).toEqual(["a-0 [0] hw 1", "b-0 [0] hw 1"]);
  });

  test("partitions are read in the order they were listed, and one that returns data moves to the end", async () => {
    const bench = new FetchBench();
    const partitions = ["a-0", "b-0", "c-0"].map((name) => bench.add(name));
    const session = await bench.session(atStart("a-0", "b-0", "c-0"), { maxBytes: 1 });
    for (const partition of partitions.toReversed()) append(partition);
    expect(await session.fetch()).toEqual(["a-0 [0] hw 1", "b-0 [] hw 1", "c-0 [] hw 1"]);
    const next = [await session.fetch(), await session.fetch(), await session.fetch()];
    expect(next).toEqual([["b-0 [0] hw 1"], ["c-0 [0] hw 1"], ["a-0 [0] hw 1"]]);
  });

  test("a wait ends at min_bytes across partitions that the request does not list", async () => {
    const bench = new FetchBench();
    const [a, b] = [bench.add("a-0"), bench.add("b-0")];
    const session = await bench.session(atStart("a-0", "b-0"));
    const waiting = Outcome.of(session.start({}, { ...LONG_WAIT, minBytes: 2 * testBatch().length }));
    append(b);
    await bench.run(10);
    expect(waiting.value).toBe("waiting");
    append(a);
    await bench.run(10);
    expect(waiting.value).toMatchObject({ partitions: ["a-0 [0] hw 1", "b-0 [0] hw 1"] });
  });
});

describe("a partition that the request does not list", () => {
  test("returns a transaction to read_committed when it ends, and at once to read_uncommitted", async () => {
    const bench = new FetchBench();
    const a = bench.add("a-0");
    const committed = { isolationLevel: 1 };
    const [session, switching] = [await bench.session({ "a-0": 0 }), await bench.session({ "a-0": 0 })];
    append(a, { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true });
    for (const one of [session, switching])
      expect([await one.fetch({}, committed), await one.fetch({}, committed)]).toEqual([["a-0 [] hw 1"], []]);
    expect(await switching.fetch()).toEqual(["a-0 [0] hw 1"]);
    const waiting = Outcome.of(session.start({}, { ...committed, ...LONG_WAIT }));
    await bench.run(10);
    const marker = buildEndTxnMarker(7, 0, { committed: true, coordinatorEpoch: 0, timestamp: 1000 });
    a.append(marker, { origin: "coordinator", inSyncMin: 0 }, () => undefined);
    await bench.run(10);
    expect(waiting.value).toMatchObject({ partitions: ["a-0 [0 1] hw 2"] });
  });

  test("reports a lost leadership until it is regained, and then its offsets once", async () => {
    const bench = new FetchBench();
    const a = bench.add("a-0");
    const session = await bench.session(atStart("a-0"), { context: { apiVersion: 10 } });
    const waiting = Outcome.of(session.start({}, LONG_WAIT));
    await bench.run(10);
    a.become({ leader: 2, leaderEpoch: 1, isr: [2], replicas: [1, 2], zkVersion: 0 });
    await bench.run(10);
    expect(waiting.value).toMatchObject({ partitions: ["a-0 NOT_LEADER_OR_FOLLOWER"] });
    expect(await session.fetch()).toEqual(["a-0 NOT_LEADER_OR_FOLLOWER"]);
    a.become({ leader: 1, leaderEpoch: 2, isr: [1], replicas: [1, 2], zkVersion: 0 });
    expect([await session.fetch(), await session.fetch()]).toEqual([["a-0 [] hw 0"], []]);
  });

  test("is unknown as soon as it has left the metadata, and is found again when recreated", async () => {
    const bench = new FetchBench();
    const a = bench.add("a-0");
    const session = await bench.session(atStart("a-0"));
    bench.metadata.remove("a", 0);
    expect(await session.fetch()).toEqual(["a-0 UNKNOWN_TOPIC_OR_PARTITION"]);
    a.stop(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    append(bench.add("a-0"));
    expect(await session.fetch()).toEqual(["a-0 [0] hw 1"]);
  });

  test("is not read under the id of a deleted topic with the same name", async () => {
    const bench = new FetchBench();
    const a = bench.add("a-0");
    bench.topicIds.names.set("old", "a");
    const session = await bench.session(atStart("old-0"), { context: { apiVersion: 13 } });
    bench.topicIds.names = new Map([["new", "a"]]);
    bench.topicIds.version++;
    expect(await session.fetch()).toEqual(["old-0 UNKNOWN_TOPIC_ID"]);
    append(a);
    expect(await session.fetch({ "new-0": 0 })).toEqual(["old-0 UNKNOWN_TOPIC_ID", "new-0 [0] hw 1"]);
  });

  test("is authorized again when the ACLs or the principal change", async () => {
    const bench = new FetchBench();
    const a = bench.add("a-0");
    const { authorizer, grant } = acls();
    const denied = ["a-0 TOPIC_AUTHORIZATION_FAILED"];
    grant("a");
    const session = await bench.session(atStart("a-0"), { context: { authorizer } });
    grant();
    expect([await session.fetch(), await session.fetch()]).toEqual([denied, denied]);
    grant("a");
    expect([await session.fetch(), await session.fetch()]).toEqual([["a-0 [] hw 0"], []]);
    const other = session.start({}, { ...LONG_WAIT, context: { authorizer, principal: { type: "User", name: "b" } } });
    append(a);
    expect((await bench.settle(other)).partitions).toEqual(denied);
  });

  test("is authorized in every request if the authorizer reports no changes", async () => {
    const bench = new FetchBench();
    bench.add("a-0");
    let isAllowed = true;
    const authorizer = { isSuperUser: () => false, authorize: () => isAllowed };
    const session = await bench.session(atStart("a-0"), { context: { authorizer } });
    isAllowed = false;
    expect(await session.fetch()).toEqual(["a-0 TOPIC_AUTHORIZATION_FAILED"]);
  });

  test("fails for a consumer without zstd when its topic switches to zstd", async () => {
    const bench = new FetchBench();
    bench.add("a-0");
    const session = await bench.session(atStart("a-0"), { context: { apiVersion: 9 } });
    bench.setCompressionType("zstd");
    expect(await session.fetch()).toEqual(["a-0 UNSUPPORTED_COMPRESSION_TYPE"]);
  });

  test("names a follower in the consumer's rack once that has caught up", async () => {
    const bench = new FetchBench();
    const a = bench.add("a-0", { replicas: [1, 2], isr: [1, 2] });
    const session = await bench.session(atStart("a-0"), { rackId: "r2" });
    expect(await session.fetch()).toEqual([]);
    new FollowerClock(bench, 2).fetch(a, 0);
    expect([await session.fetch({}, LONG_WAIT), await session.fetch()]).toEqual([["a-0 prefers 2"], ["a-0 prefers 2"]]);
  });

  test("counts in the fetch metrics", async () => {
    const bench = new FetchBench();
    const [a] = [bench.add("a-0"), bench.add("a-1"), bench.add("b-0")];
    const counts = (): unknown[] =>
      [bench.traffic.all, ...bench.traffic.topics.values()].map(({ fetchRequests }) => fetchRequests);
    const session = await bench.session(atStart("a-0", "a-1", "b-0"));
    await session.fetch();
    expect(counts()).toEqual([9, 6, 3]);
    await session.fetch();
    append(a);
    await session.fetch({}, { forgotten: ["a-1"] });
    await bench.fetch({}, { sessionId: session.id });
    expect([bench.traffic.unflushed.size, ...counts()]).toEqual([0, 14, 9, 5]);
    expect(a.traffic.topic.bytesOut).toBe(testBatch().length);
  });
});

describe("cost", () => {
  test.each([12, 13])(
    "a fetch in version %i visits as many partitions out of 1000 as out of 10",
    async (apiVersion) => {
      const visitsOf = async (count: number): Promise<number[][]> => {
        const bench = new FetchBench();
        const names = Array.from({ length: count }, (_, index) => `t${index}-0`);
        const partitions = names.map((name) => bench.add(name));
        for (const { topic } of partitions) bench.topicIds.names.set(topic, topic);
        const { authorizer, grant } = acls();
        grant("*");
        const session = await bench.session(atStart(...names), { rackId: "r2", context: { apiVersion, authorizer } });
        const spies = [
          vi.spyOn(Partition.prototype, "check"),
          vi.spyOn(bench.metadata, "partition"),
          vi.spyOn(authorizer, "authorize"),
        ];
        const visits = (): number[] => spies.map((spy) => spy.mock.calls.length);
        expect(await session.fetch({}, LONG_WAIT)).toEqual([]);
        const idle = visits();
        const waiting = session.start({}, LONG_WAIT);
        await bench.run(10);
        append(must(partitions[5], "a partition"));
        expect((await bench.settle(waiting)).partitions).toEqual(["t5-0 [0] hw 1"]);
        expect([await session.fetch({ "t5-0": 1 }), await session.fetch()]).toEqual([[], []]);
        const busy = visits();
        vi.restoreAllMocks();
        return [idle, busy];
      };
      const few = await visitsOf(10);
      expect(few[0]).toEqual([0, 0, 0]);
      expect(await visitsOf(1000)).toEqual(few);
    },
  );

  test("an abandoned session stops watching busy and deleted partitions, and misses nothing if it resumes", async () => {
    const bench = new FetchBench();
    const [busy, deleted] = [bench.add("busy-0"), bench.add("deleted-0")];
    const watchers = [busy, deleted].map(countWatchers);
    const session = await bench.session(atStart("busy-0", "deleted-0"));
    expect(watchers.map((count) => count())).toEqual([1, 1]);
    for (let count = 0; count < UNREAD_CHANGES_MAX; count++) append(busy);
    deleted.stop(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    expect(watchers.map((count) => count())).toEqual([0, 0]);
    expect(await session.fetch({}, { maxBytes: 1 })).toEqual([
      `busy-0 [0] hw ${UNREAD_CHANGES_MAX}`,
      "deleted-0 UNKNOWN_TOPIC_OR_PARTITION",
    ]);
  });
});
