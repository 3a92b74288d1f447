import { describe, expect, test, vi } from "vitest";
import { SLICE_ITEMS } from "../../host/scheduler/pace.ts";
import { offsetsIn, testBatch } from "../log/testing.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { UNREAD_CHANGES_MAX } from "./fetch-session.ts";
import type { Fetched } from "./fetch.ts";
import type { FollowerPartition } from "./follower-session.ts";
import { FollowerSessions, type FollowerFetch, type FollowerFetched } from "./follower-sessions.ts";
import { Partition } from "./partition.ts";
import { append, countWatchers, LAG_MS, Outcome, PartitionBench } from "./testing/partition-bench.ts";

const BATCH_BYTES = testBatch().length;
const BIG = 1e6;

/** The fetch parameters of one partition; the leader epoch defaults to 0. */
type FetchParams = Partial<Omit<FollowerPartition, "topic" | "partition">>;
type Request = Partial<Omit<FollowerFetch, "partitions" | "forgotten">>;

function split(name: string): { topic: string; partition: number } {
  const at = name.lastIndexOf("-");
  return { topic: name.slice(0, at), partition: Number(name.slice(at + 1)) };
}

/** Summarizes a result: the offsets read or the error, then the high watermark and log start offset. */
function summarize({ error, chunks, highWatermark, logStartOffset, diverging }: Fetched): string {
  if (error !== ErrorCode.NONE) return `error ${error}`;
  if (diverging !== undefined) return `diverges ${diverging.epoch} ${diverging.endOffset}`;
  const offsets = offsetsIn(Buffer.concat(chunks)).map(([first]) => first);
  return `[${offsets.join(" ")}] hw ${highWatermark} from ${logStartOffset}`;
}

class Bench extends PartitionBench {
  readonly sessions: FollowerSessions;
  finds = 0;

  constructor({ slots = 10, tailBytesMax = 1e6 } = {}) {
    super({ tailBytesMax });
    const { random, clock, timers } = this.node.host;
    const find = (topic: string, partition: number): Partition | ErrorCode => {
      this.finds++;
      return this.partitions.get(`${topic}-${partition}`) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    };
    this.sessions = new FollowerSessions({ slots, random, clock, timers, find });
  }

  /** Starts a fetch from broker 2, sessionless by default. */
  start(
    partitions: Readonly<Record<string, FetchParams>>,
    request: Request = {},
    forgotten: readonly string[] = [],
  ): Promise<FollowerFetched> {
    const requested = Object.entries(partitions).map(([name, one]) => ({
      ...split(name),
      currentLeaderEpoch: 0,
      fetchOffset: 0,
      lastFetchedEpoch: -1,
      logStartOffset: 0,
      maxBytes: BIG,
      ...one,
    }));
    const response = this.sessions.fetch({
      replicaId: 2,
      clientId: "broker-2-fetcher-0",
      sessionId: 0,
      sessionEpoch: -1,
      minBytes: 1,
      maxBytes: BIG,
      maxWaitMs: 0,
      partitions: requested,
      forgotten: forgotten.map(split),
      ...request,
    });
    return Promise.resolve(response);
  }

  async fetch(
    ...args: Parameters<Bench["start"]>
  ): Promise<{ error: ErrorCode; id: number; summarize: Record<string, string> }> {
    return Bench.read(await this.settle(this.start(...args)));
  }

  static read({ errorCode, sessionId, partitions }: FollowerFetched): {
    error: ErrorCode;
    id: number;
    summarize: Record<string, string>;
  } {
    return {
      error: errorCode,
      id: sessionId,
      summarize: Object.fromEntries(
        partitions.map(({ requested: { topic, partition }, fetched }) => [`${topic}-${partition}`, summarize(fetched)]),
      ),
    };
  }

  /** A session of these partitions, at epoch 1. */
  async session(partitions: Readonly<Record<string, FetchParams>>, request: Request = {}): Promise<FollowerSession> {
    const { id } = await this.fetch(partitions, { ...request, sessionEpoch: 0 });
    return new FollowerSession(this, id, request);
  }
}

/** A follower that keeps fetching in its session. */
class FollowerSession {
  readonly id: number;
  readonly #bench: Bench;
  readonly #request: Request;
  #epoch = 1;

  constructor(bench: Bench, id: number, request: Request) {
    this.#bench = bench;
    this.id = id;
    this.#request = request;
  }

  start(
    partitions: Readonly<Record<string, FetchParams>> = {},
    request: Request = {},
    forgotten: readonly string[] = [],
  ): Promise<FollowerFetched> {
    return this.#bench.start(
      partitions,
      { sessionId: this.id, sessionEpoch: this.#epoch++, ...this.#request, ...request },
      forgotten,
    );
  }

  async fetch(...args: Parameters<FollowerSession["start"]>): Promise<Record<string, string>> {
    const { error, summarize: response } = Bench.read(await this.#bench.settle(this.start(...args)));
    expect(error).toBe(ErrorCode.NONE);
    return response;
  }
}

describe("sessions", () => {
  test("the first response contains all requested partitions, later ones only changes", async () => {
    const bench = new Bench();
    const [t, u] = [bench.led(), bench.led({}, "u")];
    append(t);
    const first = await bench.fetch({ "t-0": {}, "u-0": {} }, { sessionEpoch: 0 });
    expect([first.error, first.summarize]).toEqual([
      ErrorCode.NONE,
      { "u-0": "[] hw 0 from 0", "t-0": "[0] hw 1 from 0" },
    ]);
    expect(first.id).toBeGreaterThan(0);
    const session = new FollowerSession(bench, first.id, {});
    expect(await session.fetch({ "t-0": { fetchOffset: 1 } })).toEqual({});
    append(u);
    expect(await session.fetch()).toEqual({ "u-0": "[0] hw 0 from 0" });
    expect(await session.fetch({ "u-0": { fetchOffset: 1 } })).toEqual({ "u-0": "[] hw 1 from 0" });
    expect(await session.fetch()).toEqual({});
  });

  test("a sessionless response contains all partitions, and nothing is cached", async () => {
    const bench = new Bench();
    const t = bench.led();
    for (const sessionEpoch of [-1, 0]) {
      const response = await bench.fetch({ "t-0": {} }, { sessionEpoch });
      expect(response.summarize).toEqual({ "t-0": "[] hw 0 from 0" });
      expect(response.id > 0).toBe(sessionEpoch === 0);
    }
    expect(bench.sessions.size).toBe(1);
    await bench.fetch({ "t-0": {} });
    expect(bench.sessions.size).toBe(0);
    let watching = 0;
    vi.spyOn(t, "watch").mockImplementation(() => {
      watching++;
      return () => watching--;
    });
    const waiting = bench.start({ "t-0": {} }, { maxWaitMs: 100 });
    expect(watching).toBe(1);
    await bench.settle(waiting);
    expect(watching).toBe(0);
  });

  test("rejects an unknown session, another follower's session and a wrong epoch", async () => {
    const bench = new Bench();
    bench.led();
    const { id } = await bench.session({ "t-0": {} });
    const refused: [Request, ErrorCode][] = [
      [{ sessionId: id + 1, sessionEpoch: 1 }, ErrorCode.FETCH_SESSION_ID_NOT_FOUND],
      [{ sessionId: id, sessionEpoch: 2 }, ErrorCode.INVALID_FETCH_SESSION_EPOCH],
      [{ sessionId: id, sessionEpoch: 1, clientId: "broker-2-fetcher-1" }, ErrorCode.FETCH_SESSION_ID_NOT_FOUND],
      [{ sessionId: id, sessionEpoch: 1, replicaId: 3 }, ErrorCode.FETCH_SESSION_ID_NOT_FOUND],
    ];
    for (const [request, error] of refused)
      expect(await bench.fetch({ "t-0": {} }, request)).toEqual({ error, id: 0, summarize: {} });
    expect((await bench.fetch({}, { sessionId: id, sessionEpoch: 1 })).error).toBe(ErrorCode.NONE);
    expect((await bench.fetch({}, { sessionId: id, sessionEpoch: 1 })).error).toBe(
      ErrorCode.INVALID_FETCH_SESSION_EPOCH,
    );
  });

  test("a follower has one session per fetcher", async () => {
    const bench = new Bench();
    bench.led();
    const first = await bench.session({ "t-0": {} });
    await bench.session({ "t-0": {} }, { clientId: "broker-2-fetcher-1" });
    await bench.session({ "t-0": {} }, { replicaId: 3, clientId: "broker-3-fetcher-0" });
    expect(bench.sessions.size).toBe(3);
    await bench.session({ "t-0": {} });
    expect(bench.sessions.size).toBe(3);
    expect((await bench.fetch({}, { sessionId: first.id, sessionEpoch: 1 })).error).toBe(
      ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
    );
  });

  test("drops a session that has no partitions left or that the follower closes", async () => {
    const bench = new Bench();
    bench.led();
    const session = await bench.session({ "t-0": {} });
    expect(Bench.read(await session.start({}, {}, ["t-0", "x-1"]))).toEqual({
      error: ErrorCode.NONE,
      id: 0,
      summarize: {},
    });
    expect(bench.sessions.size).toBe(0);
    const { id } = await bench.session({ "t-0": {} });
    await bench.fetch({}, { sessionId: id, sessionEpoch: -1 });
    expect(bench.sessions.size).toBe(0);
  });

  test("a full cache evicts the least recently used session, but never an active one", async () => {
    const bench = new Bench({ slots: 2 });
    bench.led();
    const of = (broker: number): Request => ({ replicaId: broker, clientId: `broker-${broker}` });
    const second = await bench.session({ "t-0": {} }, of(2));
    const third = await bench.session({ "t-0": {} }, of(3));
    await second.fetch();
    const fourth = await bench.session({ "t-0": {} }, of(4));
    expect([fourth.id > 0, bench.sessions.size]).toEqual([true, 2]);
    expect(Bench.read(await third.start()).error).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND);
    const waiting = [second, fourth].map((session) => Outcome.of(session.start({}, { maxWaitMs: 500 })));
    const without = await bench.fetch({ "t-0": {} }, { ...of(3), sessionEpoch: 0, maxWaitMs: 100 });
    expect([without.id, without.summarize, bench.sessions.size]).toEqual([0, { "t-0": "[] hw 0 from 0" }, 2]);
    expect(waiting.map(({ value }) => value)).toEqual(["waiting", "waiting"]);
    await bench.run(1000);
    expect(waiting.map(({ value }) => value !== "waiting" && value.errorCode)).toEqual([
      ErrorCode.NONE,
      ErrorCode.NONE,
    ]);
  });

  test("creates no sessions when the cache has no slots", async () => {
    const bench = new Bench({ slots: 0 });
    bench.led();
    expect((await bench.fetch({ "t-0": {} }, { sessionEpoch: 0 })).id).toBe(0);
  });

  test("a new session or close ends a wait immediately, and a concurrent request is rejected", async () => {
    const bench = new Bench();
    bench.led();
    const session = await bench.session({ "t-0": {} });
    const old = Outcome.of(session.start({}, { maxWaitMs: 10_000 }));
    await bench.run(10);
    expect(Bench.read(await session.start()).error).toBe(ErrorCode.INVALID_FETCH_SESSION_EPOCH);
    const renewed = await bench.session({ "t-0": {} });
    await bench.run(0);
    expect(old.value).toMatchObject({ errorCode: ErrorCode.INVALID_FETCH_SESSION_EPOCH, partitions: [] });
    const waits = [
      renewed.start({}, { maxWaitMs: 10_000 }),
      bench.start({ "t-0": {} }, { replicaId: 3, maxWaitMs: 10_000 }),
    ].map((promise) => Outcome.of(promise));
    await bench.run(10);
    bench.sessions.close();
    await bench.run(0);
    expect(waits.map(({ value }) => value !== "waiting")).toEqual([true, true]);
    expect(bench.sessions.size).toBe(0);
  });
});

describe("fetch cost", () => {
  test("processes only the listed or changed partitions out of 1000", async () => {
    const bench = new Bench();
    const names = Array.from({ length: 1000 }, (_, index) => `t-${index}`);
    const partitions = names.map((_, index) => bench.led({ isr: [1, 2] }, "t", index));
    const session = await bench.session(Object.fromEntries(names.map((name) => [name, {}])));
    const checks = vi.spyOn(Partition.prototype, "check");
    const fetches = vi.spyOn(Partition.prototype, "fetchedBy");
    try {
      bench.finds = 0;
      expect(await session.fetch()).toEqual({});
      expect([bench.finds, checks.mock.calls.length, fetches.mock.calls.length]).toEqual([0, 0, 0]);
      const [changed] = partitions;
      if (changed !== undefined) append(changed);
      expect(Object.keys(await session.fetch({ "t-500": {} }))).toEqual(["t-0"]);
      expect([bench.finds, checks.mock.calls.length, fetches.mock.calls.length]).toEqual([0, 4, 2]);
      await session.fetch({ "t-0": { fetchOffset: 1 } });
      const waiting = session.start({}, { maxWaitMs: 10_000 });
      if (changed !== undefined) append(changed);
      await bench.settle(waiting);
      expect(checks.mock.calls.length).toBeLessThan(10);
    } finally {
      vi.restoreAllMocks();
    }
  });

  test("a session stops watching when it is replaced or evicted, and when the partition is deleted", async () => {
    const bench = new Bench({ slots: 1 });
    const t = bench.led();
    const watchers = countWatchers(t);
    for (const replicaId of [2, 2, 3]) {
      await bench.session({ "t-0": {} }, { replicaId });
      expect(watchers()).toBe(1);
    }
    t.stop(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    expect([watchers(), bench.sessions.size]).toEqual([0, 1]);
  });

  test("a paused session stops watching a busy partition, and forgetting it still ends the acknowledgements", async () => {
    const bench = new Bench();
    const [t] = [bench.led({ isr: [1, 2] }), bench.led({}, "u")];
    const watchers = countWatchers(t);
    const session = await bench.session({ "t-0": {}, "u-0": {} });
    for (let count = 0; count < UNREAD_CHANGES_MAX; count++) append(t);
    expect(watchers()).toBe(0);
    await bench.run(LAG_MS + 1);
    await session.fetch({}, {}, ["t-0"]);
    t.maybeShrink();
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1] });
  });

  test("checks the changes of one event loop turn once", async () => {
    const bench = new Bench();
    const t = bench.led();
    const session = await bench.session({ "t-0": {} });
    const waiting = session.start({}, { maxWaitMs: 10_000, minBytes: BIG });
    await bench.run(10);
    const checks = vi.spyOn(Partition.prototype, "check");
    try {
      for (let count = 0; count < 50; count++) append(t);
      await bench.run(10);
      expect(checks.mock.calls.length).toBe(1);
    } finally {
      vi.restoreAllMocks();
    }
    await bench.settle(waiting);
  });
});

describe("an acknowledgement", () => {
  test("that arrived before its leader epoch is repeated, even if the epoch starts before the read and nothing is written", async () => {
    // The first partition is read from its file, so the second is read later.
    const bench = new Bench({ tailBytesMax: 0 });
    append(bench.led({}, "before"));
    const t = bench.led({ isr: [1, 2] });
    const reading = bench.start({ "before-0": {}, "t-0": { currentLeaderEpoch: 1 } }, { sessionEpoch: 0 });
    t.become({ leader: 1, leaderEpoch: 1, isr: [1, 2], replicas: [1, 2, 3], zkVersion: 1 });
    const first = Bench.read(await bench.settle(reading));
    expect(first.summarize["t-0"]).toBe("[] hw 0 from 0");
    const session = new FollowerSession(bench, first.id, {});
    await session.fetch();
    await bench.run(2 * LAG_MS);
    await session.fetch();
    t.maybeShrink();
    expect(bench.proposed.get(t)).toBeUndefined();
  });

  test("is recorded synchronously, even if the response waits for file I/O", async () => {
    const bench = new Bench({ tailBytesMax: 0 });
    const t = bench.led({ isr: [1, 2] });
    for (let count = 0; count < 3; count++) append(t);
    const response = Outcome.of(bench.start({ "t-0": { fetchOffset: 2 } }));
    expect(t.log.highWatermark).toBe(2);
    expect(response.value).toBe("waiting");
    await bench.run(1000);
    expect(response.value).toMatchObject({ partitions: [{ fetched: { highWatermark: 2 } }] });
  });

  test("is not repeated when the wait ends", async () => {
    const bench = new Bench();
    const t = bench.led();
    append(t);
    const session = await bench.session({ "t-0": { fetchOffset: 1 } });
    const fetches = vi.spyOn(Partition.prototype, "fetchedBy");
    try {
      const waiting = session.start({ "t-0": { fetchOffset: 1 } }, { maxWaitMs: 1000 });
      expect(fetches).toHaveBeenCalledTimes(1);
      await bench.run(10);
      append(t);
      await bench.settle(waiting);
      expect(fetches).toHaveBeenCalledTimes(1);
    } finally {
      vi.restoreAllMocks();
    }
  });

  test("keeps the follower of an idle partition in sync while its session fetches it, but not once it is forgotten", async () => {
    const bench = new Bench();
    const [t, u] = [bench.led({ isr: [1, 2] }), bench.led({ isr: [1, 2] }, "u")];
    const session = await bench.session({ "t-0": {}, "u-0": {} });
    await bench.run(5 * LAG_MS);
    await session.fetch({}, {}, ["u-0"]);
    await bench.run(LAG_MS - 1000);
    await session.fetch();
    await bench.run(2000);
    for (const partition of [t, u]) {
      append(partition);
      partition.maybeShrink();
    }
    expect(bench.proposed.has(t)).toBe(false);
    expect(bench.proposed.get(u)).toMatchObject({ isr: [1] });
  });

  test("ends when the session is dropped", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2] });
    const session = await bench.session({ "t-0": {} });
    await bench.fetch({}, { sessionId: session.id });
    await bench.run(LAG_MS + 1);
    append(t);
    t.maybeShrink();
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1] });
  });

  test("ends on a partition error, even though the session continues", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2] });
    const session = await bench.session({ "t-0": {} });
    expect(await session.fetch({ "t-0": { fetchOffset: 5 } })).toEqual({ "t-0": "error 1" });
    for (let ms = 0; ms < 2 * LAG_MS; ms += 1000) {
      await bench.run(1000);
      await session.fetch();
    }
    append(t);
    t.maybeShrink();
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1] });
  });

  test("counts from the previous fetch if records were appended in between", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2] });
    const session = await bench.session({ "t-0": {} });
    await bench.run(LAG_MS);
    await session.fetch();
    await bench.run(LAG_MS - 10);
    append(t);
    await session.fetch();
    t.maybeShrink();
    expect(bench.proposed.size).toBe(0);
    await bench.run(20);
    t.maybeShrink();
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1] });
  });

  test("adds a follower to the ISR and completes waiting produces", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2] });
    const settled: ErrorCode[] = [];
    t.acknowledge(append(t), (error) => settled.push(error));
    const session = await bench.session({ "t-0": {} });
    const third = await bench.session({ "t-0": {} }, { replicaId: 3, clientId: "broker-3" });
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1, 2, 3] });
    await session.fetch({ "t-0": { fetchOffset: 1 } });
    expect(settled).toEqual([]);
    await third.fetch({ "t-0": { fetchOffset: 1 } });
    expect(settled).toEqual([ErrorCode.NONE]);
  });

  test("re-adds a follower that fetched during its removal, even if its later fetches are unchanged", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2, 3] });
    append(t);
    await bench.run(2 * LAG_MS);
    const third = await bench.session({ "t-0": { fetchOffset: 1 } }, { replicaId: 3, clientId: "broker-3" });
    t.maybeShrink();
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1, 3] });
    const session = await bench.session({ "t-0": { fetchOffset: 1 } });
    bench.commit(t);
    expect(bench.proposed.size).toBe(0);
    expect(await session.fetch()).toEqual({});
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1, 3, 2] });
    bench.commit(t);
    expect([await session.fetch(), await third.fetch()]).toEqual([{}, { "t-0": "[] hw 1 from 0" }]);
    const fetches = vi.spyOn(Partition.prototype, "fetchedBy");
    await session.fetch();
    await third.fetch();
    expect(fetches).not.toHaveBeenCalled();
    vi.restoreAllMocks();
  });

  test("adds a follower that paused while another change was pending, once its session resumes", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1] });
    await bench.session({ "t-0": {} }, { replicaId: 3, clientId: "broker-3" });
    const session = await bench.session({ "t-0": {} });
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1, 3] });
    await bench.run(2 * LAG_MS);
    bench.commit(t);
    expect(bench.proposed.size).toBe(0);
    await session.fetch();
    expect(bench.proposed.get(t)).toMatchObject({ isr: [1, 3, 2] });
  });
});

describe("responses", () => {
  test("errors are returned immediately and in every response, and the next result counts as a change", async () => {
    const bench = new Bench();
    const t = bench.led({ leaderEpoch: 4 });
    const session = await bench.session({ "t-0": { currentLeaderEpoch: 4 } });
    const errors: [FetchParams, string][] = [
      [{ currentLeaderEpoch: 3 }, "error 74"],
      [{ currentLeaderEpoch: 5 }, "error 75"],
      [{ currentLeaderEpoch: 4, fetchOffset: 1 }, "error 1"],
      [{ currentLeaderEpoch: 4, lastFetchedEpoch: 5 }, "error 1"],
    ];
    for (const [requested, error] of errors) {
      expect(await session.fetch({ "t-0": requested }, { maxWaitMs: 10_000 })).toEqual({ "t-0": error });
      expect(await session.fetch({}, { maxWaitMs: 10_000 })).toEqual({ "t-0": error });
      expect(await session.fetch({ "t-0": { currentLeaderEpoch: 4 } })).toEqual({ "t-0": "[] hw 0 from 0" });
      expect(await session.fetch()).toEqual({});
    }
    append(t);
    expect(await session.fetch({ "t-0": { currentLeaderEpoch: 4, fetchOffset: 1 } })).toEqual({
      "t-0": "[] hw 1 from 0",
    });
    t.log.advanceStartOffset(1);
    expect(await session.fetch({ "t-0": { currentLeaderEpoch: 4 } })).toEqual({ "t-0": "error 1" });
    t.become({ leader: 2, leaderEpoch: 5, isr: [2], replicas: [1, 2], zkVersion: 0 });
    expect(await session.fetch({ "t-0": { currentLeaderEpoch: 5, fetchOffset: 1 } })).toEqual({ "t-0": "error 6" });
    t.stop(ErrorCode.KAFKA_STORAGE_ERROR);
    expect(await session.fetch()).toEqual({ "t-0": "error 56" });
    expect(bench.world.nowMs).toBeLessThan(1000);
  });

  test("a diverged follower is told where to truncate, immediately and until it has done so", async () => {
    const bench = new Bench();
    const t = bench.led({ leaderEpoch: 2 });
    append(t);
    t.become({ leader: 1, leaderEpoch: 4, isr: [1, 2], replicas: [1, 2], zkVersion: 0 });
    const session = await bench.session({ "t-0": { currentLeaderEpoch: 4, fetchOffset: 1 } });
    append(t);
    const requested = { currentLeaderEpoch: 4, fetchOffset: 2, lastFetchedEpoch: 3 };
    expect(await session.fetch({ "t-0": requested }, { maxWaitMs: 10_000 })).toEqual({ "t-0": "diverges 2 1" });
    expect(t.log.highWatermark).toBe(1);
    expect(await session.fetch({}, { maxWaitMs: 10_000 })).toEqual({ "t-0": "diverges 2 1" });
    expect(await session.fetch({ "t-0": { ...requested, fetchOffset: 1, lastFetchedEpoch: 2 } })).toEqual({
      "t-0": "[1] hw 1 from 0",
    });
    expect(bench.world.nowMs).toBeLessThan(1000);
  });

  test("a follower expected to fetch a new partition does not long-poll until it lists it, for at most one second", async () => {
    const bench = new Bench();
    bench.led();
    const [session, other] = [await bench.session({ "t-0": {} }), await bench.session({ "t-0": {} }, { replicaId: 3 })];
    const waited = async (requested: Parameters<FollowerSession["fetch"]>[0] = {}): Promise<number> => {
      const begunMs = bench.nowMs;
      expect(await session.fetch(requested, { maxWaitMs: 500 })).toEqual(
        "u-0" in requested ? { "u-0": "[] hw 0 from 0" } : {},
      );
      return Math.round(bench.nowMs - begunMs);
    };
    const waiting = Outcome.of(session.start({}, { maxWaitMs: 500 }));
    const elsewhere = Outcome.of(other.start({}, { maxWaitMs: 500 }));
    await bench.run(100);
    bench.led({}, "u");
    bench.sessions.expect("u-0", [2]);
    await bench.run(1);
    expect([waiting.value !== "waiting", elsewhere.value]).toEqual([true, "waiting"]);
    // The controller has not notified the follower yet.
    expect([await waited(), await waited()]).toEqual([10, 10]);
    await waited({ "u-0": {} });
    expect(await waited()).toBe(500);
    // The follower never lists the partition.
    bench.sessions.expect("v-0", [2]);
    expect(await waited()).toBe(10);
    await bench.run(1000);
    expect(await waited()).toBe(500);
  });

  test("a non-replica gets no records and does not spin: only the high watermark and log start, after the wait", async () => {
    const bench = new Bench({ tailBytesMax: 0 });
    const t = bench.led({ replicas: [1, 3] });
    for (let count = 0; count < 3; count++) append(t);
    const begunMs = bench.nowMs;
    expect((await bench.fetch({ "t-0": {} }, { maxWaitMs: 500 })).summarize).toEqual({ "t-0": "[] hw 3 from 0" });
    expect(bench.nowMs - begunMs).toBeGreaterThanOrEqual(500);
    const session = await bench.session({ "t-0": {} });
    const waiting = session.start({}, { maxWaitMs: 10_000 });
    t.become({ leader: 1, leaderEpoch: 1, isr: [1], replicas: [1, 2, 3], zkVersion: 0 });
    expect(Bench.read(await bench.settle(waiting)).summarize).toEqual({ "t-0": "error 74" });
    expect(await session.fetch({ "t-0": { currentLeaderEpoch: 1 } })).toEqual({ "t-0": "[0 1 2] hw 3 from 0" });
  });

  test("a deleted partition is unknown and a recreated one is found, without being listed", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2] });
    append(t);
    const session = await bench.session({ "t-0": { fetchOffset: 1 } });
    bench.partitions.delete("t-0");
    t.stop(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    expect(await session.fetch()).toEqual({ "t-0": "error 3" });
    expect(await session.fetch()).toEqual({ "t-0": "error 3" });
    bench.partitions.set("t-0", t);
    const again = bench.led({ isr: [1, 2] });
    expect(await session.fetch()).toEqual({ "t-0": "error 1" });
    append(again);
    expect(await session.fetch({ "t-0": {} })).toEqual({ "t-0": "[0] hw 0 from 0" });
    const waiting = session.start({ "t-0": { fetchOffset: 1 } }, { maxWaitMs: 10_000 });
    await bench.run(10);
    append(again);
    expect(Bench.read(await bench.settle(waiting)).summarize).toEqual({ "t-0": "[1] hw 1 from 0" });
  });

  test("data that does not fit comes in later responses, in rotation, without being listed", async () => {
    const bench = new Bench();
    for (const topic of ["t", "u", "v"]) {
      const partition = bench.led({ isr: [1, 2] }, topic);
      for (let count = 0; count < 3; count++) append(partition);
    }
    const session = await bench.session({ "t-0": {}, "u-0": {}, "v-0": {} }, { maxBytes: 2 * BATCH_BYTES });
    // The first response contained the first batch of each partition, until it was full.
    const responses = [];
    for (let count = 0; count < 4; count++) responses.push(await session.fetch());
    const reads = responses.map((response) =>
      Object.entries(response)
        .filter(([, text]) => !text.startsWith("[]"))
        .map(([name, text]) => `${name} ${text}`),
    );
    expect(reads).toEqual([
      ["u-0 [0 1] hw 0 from 0"],
      ["v-0 [0 1] hw 0 from 0"],
      ["t-0 [0 1] hw 0 from 0"],
      ["u-0 [0 1] hw 0 from 0"],
    ]);
  });

  test.each(["busy", "idle"])(
    "a batch that only fits in first position gets its turn, even if %s partitions grow during file reads",
    async (growing) => {
      const bench = new Bench({ tailBytesMax: 0 });
      const [busy, idle, large] = [
        bench.led({ isr: [1, 2] }, "busy"),
        bench.led({ isr: [1, 2] }, "idle"),
        bench.led({ isr: [1, 2] }, "large"),
      ];
      const session = await bench.session({ "busy-0": {}, "idle-0": {}, "large-0": { maxBytes: 1 } });
      append(busy);
      append(large);
      const reading = session.start();
      append(growing === "busy" ? busy : idle);
      await bench.settle(reading);
      expect(await session.fetch()).toMatchObject({ "large-0": "[0] hw 0 from 0" });
    },
  );

  test("returns the first batch whatever its size, and applies each partition's limit", async () => {
    const bench = new Bench();
    const [t, u] = [bench.led(), bench.led({}, "u")];
    for (const partition of [t, u]) for (let count = 0; count < 3; count++) append(partition);
    expect((await bench.fetch({ "t-0": {}, "u-0": {} }, { maxBytes: 1 })).summarize).toEqual({
      "t-0": "[0] hw 3 from 0",
      "u-0": "[] hw 3 from 0",
    });
    expect(
      (await bench.fetch({ "t-0": { maxBytes: BATCH_BYTES }, "u-0": { maxBytes: 2 * BATCH_BYTES } })).summarize,
    ).toEqual({ "t-0": "[0] hw 3 from 0", "u-0": "[0 1] hw 3 from 0" });
  });

  test("a full response does not hide that an offset is out of range", async () => {
    const bench = new Bench();
    const [t, u] = [bench.led(), bench.led({}, "u")];
    append(t);
    append(u);
    expect((await bench.fetch({ "t-0": {}, "u-0": { fetchOffset: 2 } }, { maxBytes: 1 })).summarize).toEqual({
      "t-0": "[0] hw 1 from 0",
      "u-0": "error 1",
    });
  });

  test("a change of the high watermark or log start offset is sent once", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2, 3] });
    append(t);
    const session = await bench.session({ "t-0": { fetchOffset: 1 } });
    await bench.session({ "t-0": { fetchOffset: 1 } }, { replicaId: 3, clientId: "broker-3" });
    expect(await session.fetch()).toEqual({ "t-0": "[] hw 1 from 0" });
    expect(await session.fetch()).toEqual({});
    t.log.advanceStartOffset(1);
    expect(await session.fetch()).toEqual({ "t-0": "[] hw 1 from 1" });
    expect(await session.fetch()).toEqual({});
  });
});

describe("the wait", () => {
  test("ends at min_bytes across all partitions, each counted once and up to its limit", async () => {
    const bench = new Bench();
    const [t, u, v] = [bench.led(), bench.led({}, "u"), bench.led({}, "v")];
    const session = await bench.session({ "t-0": { maxBytes: BATCH_BYTES }, "u-0": {}, "v-0": {} });
    const outcome = Outcome.of(session.start({}, { minBytes: 3 * BATCH_BYTES, maxWaitMs: 10_000 }));
    for (const partition of [t, t, t, u]) {
      append(partition);
      await bench.run(10);
      expect(outcome.value).toBe("waiting");
    }
    append(v);
    await bench.run(10);
    expect(outcome.value).not.toBe("waiting");
    expect(bench.world.nowMs).toBeLessThan(1000);
  });

  test("ends on timeout with whatever is available", async () => {
    const bench = new Bench();
    const t = bench.led();
    const session = await bench.session({ "t-0": {} });
    const outcome = Outcome.of(session.start({}, { minBytes: BIG, maxWaitMs: 300 }));
    await bench.run(100);
    append(t);
    await bench.run(100);
    expect(outcome.value).toBe("waiting");
    await bench.run(150);
    expect(outcome.value === "waiting" ? outcome.value : Bench.read(outcome.value).summarize).toEqual({
      "t-0": "[0] hw 0 from 0",
    });
  });

  test("returns at its end the changes that were known at its start but did not justify a response", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2] });
    const session = await bench.session({ "t-0": {} });
    append(t);
    expect(await session.fetch()).toEqual({ "t-0": "[0] hw 0 from 0" });
    expect(await session.fetch({ "t-0": { fetchOffset: 1 } }, { maxWaitMs: 300 })).toEqual({ "t-0": "[] hw 1 from 0" });
    expect(bench.world.nowMs).toBeGreaterThanOrEqual(300);
    expect(await session.fetch()).toEqual({});
  });

  test("does not end on a high watermark change alone", async () => {
    const bench = new Bench();
    const t = bench.led({ isr: [1, 2, 3] });
    append(t);
    const [second, third] = [
      await bench.session({ "t-0": { fetchOffset: 1 } }),
      await bench.session({ "t-0": {} }, { replicaId: 3, clientId: "broker-3" }),
    ];
    const outcome = Outcome.of(second.start({}, { maxWaitMs: 300 }));
    await bench.run(10);
    await third.fetch({ "t-0": { fetchOffset: 1 } });
    expect(t.log.highWatermark).toBe(1);
    await bench.run(200);
    expect(outcome.value).toBe("waiting");
    await bench.run(200);
    expect(outcome.value === "waiting" ? outcome.value : Bench.read(outcome.value).summarize).toEqual({
      "t-0": "[] hw 1 from 0",
    });
  });

  test("ends when this broker's role changes", async () => {
    const bench = new Bench();
    const [t, u] = [bench.led(), bench.led({}, "u")];
    for (const [partition, change, error] of [
      [t, () => t.become({ leader: 3, leaderEpoch: 1, isr: [3], replicas: [1, 2, 3], zkVersion: 0 }), "error 74"],
      [u, () => u.stop(ErrorCode.KAFKA_STORAGE_ERROR), "error 56"],
    ] as const) {
      const name = `${partition.topic}-0`;
      const session = await bench.session({ [name]: {} });
      const waiting = session.start({}, { maxWaitMs: 10_000, minBytes: BIG });
      await bench.run(10);
      change();
      expect(Bench.read(await bench.settle(waiting)).summarize).toEqual({ [name]: error });
    }
    expect(bench.world.nowMs).toBeLessThan(1000);
  });

  test("sees records appended during a file read", async () => {
    const bench = new Bench({ tailBytesMax: 0 });
    const [t, u] = [bench.led(), bench.led({}, "u")];
    append(t);
    const session = await bench.session({ "t-0": {}, "u-0": {} });
    const waiting = session.start({}, { minBytes: 2 * BATCH_BYTES, maxWaitMs: 10_000 });
    append(u);
    expect(Bench.read(await bench.settle(waiting)).summarize).toEqual({
      "t-0": "[0] hw 1 from 0",
      "u-0": "[0] hw 0 from 0",
    });
    expect(bench.world.nowMs).toBeLessThan(1000);
  });
});

test("a follower that catches up gets its in-sync partitions in every other response, and the others in turn", async () => {
  const bench = new Bench();
  const lagging = [0, 1, 2, 3].map((index) => bench.led({ isr: [1] }, "lagging", index));
  const awaited = [0, 1].map((index) => bench.led({ isr: [1, 2] }, "awaited", index));
  for (const partition of [...lagging, ...awaited]) append(partition);
  const all = Object.fromEntries([...bench.partitions.keys()].map((name) => [name, {}]));
  const session = await bench.session(all, { maxBytes: BATCH_BYTES });
  const served = [];
  while (served.length < 6) served.push(Object.keys(await session.fetch()).join());
  expect(served).toEqual(["awaited-0", "lagging-1", "awaited-1", "lagging-2", "awaited-0", "lagging-3"]);
});

test("a follower that catches up finishes the nearest partition first", async () => {
  const bench = new Bench();
  for (const [index, batches] of [9, 6, 3].entries()) {
    const partition = bench.led({ isr: [1] }, "t", index);
    for (let batch = 0; batch < batches; batch++) append(partition);
  }
  const session = await bench.session({ "t-0": {}, "t-1": {}, "t-2": {} }, { maxBytes: BATCH_BYTES });
  const served = [];
  for (const fetchOffset of [0, 1, 2, 3])
    served.push(Object.keys(await session.fetch({ "t-2": { fetchOffset } })).join());
  expect(served).toEqual(["t-2", "t-2", "t-2", "t-1"]);
});

test("a fetch that expands thousands of ISRs pauses between them, and one that changes none does not", async () => {
  const bench = new Bench();
  const count = SLICE_ITEMS + 10;
  const all: Record<string, FetchParams> = {};
  for (let index = 0; index < count; index++) all[bench.led({}, "t", index).log.name] = {};
  const pace = bench.node.host.scheduler.background();
  const fetch = bench.sessions.fetch.bind(bench.sessions);
  bench.sessions.fetch = (request) => fetch(request, pace);
  const joining = bench.start(all);
  expect(bench.proposed.size).toBeLessThan(count);
  expect((await bench.settle(joining)).partitions).toHaveLength(count);
  expect(bench.proposed.size).toBe(count);

  for (const partition of bench.partitions.values()) bench.commit(partition);
  const spend = vi.spyOn(pace, "spend");
  await bench.settle(bench.start(all));
  expect(spend.mock.calls.length).toBe(0);
});
