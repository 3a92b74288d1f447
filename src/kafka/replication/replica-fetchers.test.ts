import { describe, expect, test } from "vitest";
import type { Decoded, Input } from "../../codec/schema.ts";
import type { Host } from "../../host/host.ts";
import type { Listener } from "../../host/net.ts";
import { World } from "../../host/sim/world.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { FrameDecoder } from "../../lib/bytes/frames.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { Reader } from "../../codec/reader.ts";
import { BrokerConnection } from "../client/connection/broker-connection.ts";
import { PeerLink } from "../client/connection/peer-link.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { encodeFrame } from "../protocol/frame.ts";
import { requestHeader, requestHeaderVersion, responseHeader, responseHeaderVersion } from "../protocol/header.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import { listOffsets } from "../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../protocol/messages/offset-for-leader-epoch.ts";
import { ReplicaFetchers, fetcherOf } from "./replica-fetchers.ts";
import { ModelLeader, ModelLog, ModelReplica, type ModelLed } from "./testing/replica-model.ts";

const rules = { replicaId: 2, maxWaitMs: 500, minBytes: 1, maxBytes: 1000, partitionMaxBytes: 100, backoffMs: 200 };

interface LeaderSpec {
  /** The round-trip time. */
  delayMs: number;
  reachable: "yes" | "silent" | "unknown";
  readonly leader: ModelLeader;
  readonly led: Map<string, ModelLed>;
}

/** Fetchers on a simulated machine, with leaders that respond after a delay over observable links. */
class Bench {
  readonly world = new World({ seed: 5 });
  readonly node = this.world.addNode("follower");
  readonly tasks: TaskGroup;
  readonly fetchers: ReplicaFetchers;
  readonly leaders = new Map<number, LeaderSpec>();
  /** The requests sent and their times, as `leader/fetcher api`. */
  readonly sent: string[] = [];
  readonly opened: string[] = [];
  openLinks = 0;
  inFlight = 0;

  constructor(fetchersPerLeader = 1) {
    const { host } = this.node;
    this.tasks = new TaskGroup((error) => host.fail(error));
    this.fetchers = new ReplicaFetchers({
      host,
      tasks: this.tasks,
      rules,
      fetchersPerLeader,
      open: (leader, fetcher) =>
        new PeerLink({
          address: () =>
            this.leader(leader).reachable === "unknown" ? undefined : { host: `kafka${leader}`, port: 9092 },
          connect: async () => this.#connect(leader, fetcher),
        }),
    });
  }

  leader(id: number): LeaderSpec {
    const known = this.leaders.get(id);
    if (known !== undefined) return known;
    const led = new Map<string, ModelLed>();
    const spec: LeaderSpec = {
      delayMs: 10,
      reachable: "yes",
      led,
      leader: new ModelLeader((name) => led.get(name) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    };
    this.leaders.set(id, spec);
    return spec;
  }

  /** Creates a partition led by this leader in this epoch, with the given number of two-record batches. */
  lead(id: number, name: string, batches: number, epoch = 0): ModelLog {
    const log = new ModelLog();
    for (let batch = 0; batch < batches; batch++) log.append({ offset: log.endOffset, count: 2, epoch, id: batch });
    log.setHighWatermark(log.endOffset);
    this.leader(id).led.set(name, { log, epoch });
    return log;
  }

  follow(leader: number, replica: ModelReplica, leaderEpoch = 0): ModelReplica {
    replica.epoch = leaderEpoch;
    this.fetchers.follow(leader, [{ replica, leaderEpoch }]);
    return replica;
  }

  #connect(id: number, fetcher: number) {
    const spec = this.leader(id);
    this.opened.push(`${id}/${fetcher}`);
    this.openLinks++;
    let closed = false;
    const pending = new Set<(error: Error) => void>();
    const { timers } = this.node.host;
    const connection = {
      get closed() {
        return closed;
      },
      send: async <A extends Api>(
        api: A,
        version: number,
        request: Input<A["request"]>,
      ): Promise<Decoded<A["response"]>> => {
        this.sent.push(`${id}/${fetcher} ${api.name}`);
        this.inFlight++;
        try {
          await new Promise<void>((resolve, reject) => {
            pending.add(reject);
            if (spec.reachable === "yes") timers.after(spec.delayMs, resolve);
            else timers.after(1000, () => reject(new OperationalError("ETIMEDOUT", "silent")));
          });
        } catch (error) {
          connection.close();
          throw error;
        } finally {
          this.inFlight--;
        }
        return spec.leader.respond(api, version, request);
      },
      close: () => {
        if (closed) return;
        closed = true;
        this.openLinks--;
        for (const reject of pending) reject(new OperationalError("ECONNABORTED", "closed"));
      },
    };
    return connection;
  }

  run(ms: number): Promise<void> {
    return this.world.run({ forMs: ms });
  }

  /** Whether a promise has settled, without advancing time. */
  async settled(promise: Promise<unknown>): Promise<boolean> {
    let done = false;
    void promise.then(() => (done = true));
    await this.run(0);
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    return done;
  }

  async close(): Promise<void> {
    await this.world.settle(this.fetchers.close());
    await this.world.settle(this.tasks.settled());
    expect([this.openLinks, this.fetchers.size, this.tasks.size, this.inFlight]).toEqual([0, 0, 0, 0]);
    expect(this.node.resources).toEqual({ files: [], connections: 0, listeners: 0 });
    const { events } = this.world;
    await this.run(10_000);
    expect(this.world.events - events, "leaked timers").toBeLessThan(20);
  }

  lines(message: string): string[] {
    return this.node.log.lines().filter((line) => line.includes(message));
  }
}

describe("a fetcher", () => {
  test("truncates, fetches, and keeps replicating new records", async () => {
    const bench = new Bench();
    const led = bench.lead(1, "t-0", 5);
    const replica = bench.follow(1, new ModelReplica("t", 0));
    await bench.run(1000);
    expect([replica.log.batches, replica.log.highWatermark]).toEqual([led.batches, 10]);
    led.append({ offset: 10, count: 1, epoch: 0, id: 99 });
    await bench.run(100);
    expect(replica.log.endOffset).toBe(11);
    await bench.close();
    expect(replica.watchers).toBe(0);
  });

  test("sends the next fetch only after the previous response is fully written", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    bench.lead(1, "t-1", 2);
    const slow = bench.follow(1, new ModelReplica("t", 0));
    const quick = bench.follow(1, new ModelReplica("t", 1));
    // The initial truncation.
    await bench.run(5);
    slow.slow = true;
    await bench.run(8);
    expect([slow.log.endOffset, quick.log.endOffset, slow.unfinished]).toEqual([4, 4, 1]);
    const { length } = bench.sent;
    await bench.run(5000);
    expect([bench.sent.length, slow.log.writtenOffset]).toEqual([length, 0]);
    slow.finish();
    await bench.run(1);
    expect([bench.sent.length, slow.log.writtenOffset]).toEqual([length + 1, 4]);
    slow.slow = false;
    await bench.close();
  });

  test("drops a partition whose write fails, immediately or later, and continues with the others", async () => {
    for (const slow of [false, true]) {
      const bench = new Bench();
      bench.lead(1, "t-0", 2);
      bench.lead(1, "t-1", 9);
      const broken = bench.follow(1, new ModelReplica("t", 0));
      const other = bench.follow(1, new ModelReplica("t", 1));
      await bench.run(5);
      broken.slow = slow;
      broken.broken = true;
      await bench.run(100);
      broken.finish();
      await bench.run(300);
      expect([other.log.endOffset, broken.watchers, bench.lines("Partition replication failed").length]).toEqual([
        18, 0, 1,
      ]);
      await bench.close();
    }
  });

  test("skips a partition that an earlier append from the same response caused to be unfollowed", async () => {
    const bench = new Bench();
    const replicas = [0, 1].map((partition) => {
      bench.lead(1, `t-${partition}`, 2);
      return bench.follow(1, new ModelReplica("t", partition));
    });
    const [first, second] = [must(replicas[0], "first"), must(replicas[1], "second")];
    // As when the disk that holds both partitions fails.
    first.onAppend = () => void bench.fetchers.unfollow(["t-1"]);
    await bench.run(100);
    expect([first.log.endOffset, second.calls]).toEqual([4, ["truncate 0"]]);
    await bench.close();
  });

  test("drops a partition that cannot be truncated", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    const replica = new ModelReplica("t", 0);
    replica.broken = true;
    bench.follow(1, replica);
    await bench.run(100);
    expect([bench.sent, bench.lines("Partition replication failed").length]).toEqual([[], 1]);
    bench.fetchers.closeIdle();
    await bench.run(1);
    expect(bench.fetchers.size).toBe(0);
    await bench.close();
  });

  test("resets an empty log to the first batch's base offset if the leader's log starts inside it", async () => {
    for (const slow of [false, true]) {
      const bench = new Bench();
      const led = new ModelLog();
      led.restartAt(10);
      led.append({ offset: 10, count: 10, epoch: 0, id: 1 });
      led.append({ offset: 20, count: 10, epoch: 0, id: 2 });
      led.setHighWatermark(30);
      led.startOffset = 15;
      bench.leader(1).led.set("t-0", { log: led, epoch: 0 });
      const replica = bench.follow(1, new ModelReplica("t", 0));
      await bench.run(5);
      replica.slow = slow;
      for (let steps = 0; steps < 10; steps++) {
        await bench.run(100);
        // No request is sent while the log is being truncated or written.
        const { length } = bench.sent;
        if (replica.unfinished > 0) await bench.run(1000);
        expect(replica.unfinished > 0 ? bench.sent.length : length).toBe(length);
        replica.finish();
      }
      expect(replica.calls.slice(0, 5)).toEqual([
        "truncate 0",
        "restart 15",
        "append 10,20 hw 30 start 15",
        "restart 10",
        "append 10,20 hw 30 start 15",
      ]);
      expect([replica.log.batches, replica.log.highWatermark, replica.log.writtenOffset]).toEqual([
        led.batches,
        30,
        30,
      ]);
      replica.slow = false;
      await bench.close();
    }
  });

  test("does not append after a reset that was in progress during an unfollow", async () => {
    const bench = new Bench();
    const led = new ModelLog();
    led.restartAt(10);
    led.append({ offset: 10, count: 10, epoch: 0, id: 1 });
    led.startOffset = 15;
    bench.leader(1).led.set("t-0", { log: led, epoch: 0 });
    const log = new ModelLog();
    log.restartAt(15);
    const replica = bench.follow(1, new ModelReplica("t", 0, log));
    await bench.run(5);
    replica.slow = true;
    await bench.run(100);
    expect(replica.calls.at(-1)).toBe("restart 10");
    const unfollowed = bench.fetchers.unfollow(["t-0"]);
    expect(await bench.settled(unfollowed)).toBe(false);
    replica.finish();
    await bench.world.settle(unfollowed);
    await bench.run(100);
    expect(replica.calls.at(-1)).toBe("restart 10");
    await bench.close();
  });
});

describe("unfollow", () => {
  test("waits for a truncation, and leaves the log untouched afterwards", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    const replica = new ModelReplica("t", 0);
    replica.slow = true;
    bench.follow(1, replica);
    await bench.run(100);
    expect(replica.calls).toEqual(["truncate 0"]);
    const unfollowed = bench.fetchers.unfollow(["t-0", "other-1"]);
    await bench.run(1000);
    expect(await bench.settled(unfollowed)).toBe(false);
    replica.finish();
    expect(await bench.settled(unfollowed)).toBe(true);
    await bench.run(1000);
    expect([replica.calls, bench.sent]).toEqual([["truncate 0"], []]);
    await bench.close();
  });

  test("waits for pending writes of the given partitions only", async () => {
    const bench = new Bench();
    const replicas = [0, 1].map((partition) => {
      bench.lead(1, `t-${partition}`, 2);
      return bench.follow(1, new ModelReplica("t", partition));
    });
    await bench.run(5);
    for (const replica of replicas) replica.slow = true;
    await bench.run(8);
    const [first, second] = [must(replicas[0], "first"), must(replicas[1], "second")];
    expect([first.unfinished, second.unfinished]).toEqual([1, 1]);
    const both = bench.fetchers.unfollow(["t-0", "t-1"]);
    const one = bench.fetchers.unfollow(["t-0"]);
    first.finish();
    expect([await bench.settled(one), await bench.settled(both)]).toEqual([true, false]);
    second.finish();
    expect(await bench.settled(both)).toBe(true);
    await bench.close();
  });

  test("waits for the work of a closing fetcher", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    const replica = new ModelReplica("t", 0);
    replica.slow = true;
    bench.follow(1, replica);
    await bench.run(100);
    const first = bench.fetchers.unfollow(["t-0"]);
    bench.fetchers.closeIdle();
    await bench.run(10);
    const second = bench.fetchers.unfollow(["t-0"]);
    expect([await bench.settled(first), await bench.settled(second), bench.fetchers.size]).toEqual([false, false, 1]);
    replica.finish();
    expect([await bench.settled(first), await bench.settled(second)]).toEqual([true, true]);
    await bench.close();
  });

  test("does not wait for the leader, and ignores its response", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    const replica = bench.follow(1, new ModelReplica("t", 0));
    await bench.run(5);
    expect(bench.inFlight).toBe(1);
    const unfollowed = bench.fetchers.unfollow(["t-0"]);
    expect(await bench.settled(unfollowed)).toBe(true);
    await bench.run(1000);
    expect(replica.log.endOffset).toBe(0);
    await bench.close();
  });

  test("makes the leader forget the partition and then the session", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    bench.follow(1, new ModelReplica("t", 0));
    await bench.run(100);
    expect(bench.leader(1).leader.sessions).toBe(1);
    await bench.world.settle(bench.fetchers.unfollow(["t-0"]));
    await bench.run(100);
    const { length } = bench.sent;
    expect(bench.leader(1).leader.sessions).toBe(0);
    await bench.run(1000);
    expect(bench.sent.length).toBe(length);
    // Following the partition again wakes the fetcher.
    const again = bench.follow(1, new ModelReplica("t", 0));
    await bench.run(100);
    expect(again.log.endOffset).toBe(4);
    await bench.close();
  });

  test("lets the partition follow another leader, or the same leader in another epoch", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 3, 0);
    const replica = bench.follow(1, new ModelReplica("t", 0), 0);
    await bench.run(200);
    const second = new ModelLog();
    second.append({ offset: 0, count: 2, epoch: 0, id: 0 });
    second.append({ offset: 2, count: 3, epoch: 1, id: 50 });
    bench.leader(3).led.set("t-0", { log: second, epoch: 1 });
    await bench.world.settle(bench.fetchers.unfollow(["t-0"]));
    bench.follow(3, replica, 1);
    bench.fetchers.closeIdle();
    await bench.run(200);
    expect([replica.log.batches, replica.log.epochs]).toEqual([second.batches, second.epochs]);
    expect(bench.openLinks).toBe(1);
    await bench.close();
  });
});

describe("the leader", () => {
  test("is retried on a new link after each backoff while down; the failure and the recovery are logged once each", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    const spec = bench.leader(1);
    const replica = bench.follow(1, new ModelReplica("t", 0));
    await bench.run(100);
    spec.reachable = "silent";
    await bench.run(5000);
    const tries = bench.opened.length;
    expect(tries).toBeGreaterThan(3);
    expect(tries).toBeLessThan(7);
    expect([bench.openLinks, bench.lines("is unreachable").length]).toEqual([1, 1]);
    spec.reachable = "yes";
    spec.leader.forgetSessions();
    must(spec.led.get("t-0"), "t-0").log.append({ offset: 4, count: 1, epoch: 0, id: 9 });
    await bench.run(1500);
    expect([replica.log.endOffset, bench.lines("is reachable again").length]).toEqual([5, 1]);
    await bench.close();
  });

  test("is looked up after each backoff while its address is unknown", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 2);
    bench.leader(1).reachable = "unknown";
    const replica = bench.follow(1, new ModelReplica("t", 0));
    await bench.run(1000);
    expect([bench.opened, replica.calls]).toEqual([[], ["truncate 0"]]);
    bench.leader(1).reachable = "yes";
    await bench.run(400);
    expect(replica.log.endOffset).toBe(4);
    await bench.close();
  });

  test("gets a full fetch immediately after it has lost the session", async () => {
    const bench = new Bench();
    const led = bench.lead(1, "t-0", 2);
    const replica = bench.follow(1, new ModelReplica("t", 0));
    await bench.run(100);
    bench.leader(1).leader.forgetSessions();
    led.append({ offset: 4, count: 1, epoch: 0, id: 9 });
    await bench.run(50);
    expect([replica.log.endOffset, bench.lines("Fetch session rejected").length]).toEqual([5, 1]);
    await bench.close();
  });
});

describe("fetchers", () => {
  test("number num.replica.fetchers per leader, with partitions distributed as in Kafka", async () => {
    // abs(31 * "t".hashCode() + partition) % n, with "t".hashCode() = 116.
    expect([0, 1, 2, 3].map((partition) => fetcherOf("t", partition, 3))).toEqual([2, 0, 1, 2]);
    // A hash of -2^31, times 31, is -2^31 again; its absolute value counts as 0.
    expect([fetcherOf("polygenelubricants", 0, 7), fetcherOf("polygenelubricants", 1, 0x7fff_ffff)]).toEqual([0, 0]);
    const bench = new Bench(3);
    for (const partition of [0, 1, 3]) {
      for (const leader of [1, 4]) bench.lead(leader, `t-${partition}`, 1);
      bench.follow(partition === 1 ? 4 : 1, new ModelReplica("t", partition));
    }
    await bench.run(100);
    expect(bench.opened.toSorted()).toEqual(["1/2", "4/0"]);
    await bench.close();
  });

  test("are closed when they have no partitions, and recreated on demand", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 1);
    const replica = bench.follow(1, new ModelReplica("t", 0));
    await bench.run(100);
    bench.fetchers.closeIdle();
    await bench.run(1);
    expect(bench.fetchers.size).toBe(1);
    await bench.world.settle(bench.fetchers.unfollow(["t-0"]));
    bench.fetchers.closeIdle();
    await bench.run(1);
    expect([bench.fetchers.size, bench.openLinks]).toEqual([0, 0]);
    bench.follow(1, replica, 0);
    await bench.run(100);
    expect([bench.fetchers.size, bench.openLinks]).toEqual([1, 1]);
    await bench.close();
  });

  test("abort requests, finish local work and accept no more partitions when closed", async () => {
    const bench = new Bench();
    bench.lead(1, "t-0", 1);
    bench.leader(3).reachable = "silent";
    const [first, second] = [new ModelReplica("t", 0), new ModelReplica("u", 0)];
    first.slow = true;
    bench.follow(1, first);
    bench.follow(3, second);
    await bench.run(100);
    expect([bench.inFlight, first.unfinished]).toEqual([1, 1]);
    const closed = bench.fetchers.close();
    await bench.run(100);
    expect([await bench.settled(closed), bench.inFlight]).toEqual([false, 0]);
    first.finish();
    const { size } = bench.fetchers;
    bench.follow(7, new ModelReplica("v", 0));
    expect(bench.fetchers.size).toBe(size);
    await bench.close();
    expect([first.watchers, second.watchers]).toEqual([0, 0]);
  });

  test("end when closed before they start", async () => {
    const bench = new Bench();
    bench.follow(1, new ModelReplica("t", 0));
    await bench.close();
    expect(bench.sent).toEqual([]);
  });
});

describe("over a network", () => {
  /** A broker that serves followers, responding to each fetch after 50 ms. */
  function serve(host: Host, port: number, leader: ModelLeader, clientIds: Set<string | null>): Promise<Listener> {
    const apis = new Map<number, Api>([fetch, listOffsets, offsetForLeaderEpoch].map((api) => [api.key, api as Api]));
    return host.net.listen({ port }, (connection) => {
      const decoder = new FrameDecoder({ frameBytesMax: 1e6 });
      const respond = (frame: Buffer): void => {
        const api = must(apis.get(frame.readInt16BE(0)), "an API of followers");
        const version = frame.readInt16BE(2);
        const reader = new Reader(frame);
        const { correlationId, clientId } = requestHeader.read(reader, requestHeaderVersion(api, version));
        clientIds.add(clientId);
        const value = leader.respond(api, version, api.request.read(reader, version));
        const chunks = encodeFrame(
          { schema: responseHeader, version: responseHeaderVersion(api, version), value: { correlationId } },
          { schema: api.response, version, value },
        );
        host.timers.after(50, () => {
          for (const chunk of chunks) connection.write(chunk);
        });
      };
      connection.start({ data: (chunk) => void decoder.push(chunk, respond), close: () => undefined });
    });
  }

  test("finds a leader that restarts on another port, and leaks no connection on close", async () => {
    const world = new World({ seed: 7 });
    const follower = world.addNode("follower");
    const machine = world.addNode("leader");
    const led = { log: new ModelLog(), epoch: 0 };
    led.log.append({ offset: 0, count: 2, epoch: 0, id: 1 });
    const leader = new ModelLeader(() => led);
    const clientIds = new Set<string | null>();
    let port = 9001;
    await world.settle(serve(machine.host, port, leader, clientIds));
    const tasks = new TaskGroup((error) => follower.host.fail(error));
    const fetchers = new ReplicaFetchers({
      host: follower.host,
      tasks,
      rules,
      fetchersPerLeader: 1,
      open: (_leader, fetcher) =>
        new PeerLink({
          address: () => ({ host: machine.address, port }),
          connect: (at) =>
            BrokerConnection.connect(follower.host, {
              ...at,
              clientId: `broker-2-fetcher-${fetcher}`,
              connectTimeoutMs: 1000,
              requestTimeoutMs: 1000,
            }),
        }),
    });
    const replica = new ModelReplica("t", 0);
    fetchers.follow(1, [{ replica, leaderEpoch: 0 }]);
    await world.run({ until: () => replica.log.endOffset === 2, withinMs: 5000 });

    machine.kill();
    await world.run({ forMs: 3000 });
    port = 9002;
    leader.forgetSessions();
    led.log.append({ offset: 2, count: 2, epoch: 0, id: 2 });
    await world.settle(serve(machine.start(), port, leader, clientIds));
    await world.run({ until: () => replica.log.endOffset === 4, withinMs: 5000 });
    expect([follower.resources.connections, [...clientIds]]).toEqual([1, ["broker-2-fetcher-0"]]);

    await world.settle(fetchers.close());
    await world.settle(tasks.settled());
    expect(follower.resources).toEqual({ files: [], connections: 0, listeners: 0 });
  });
});
