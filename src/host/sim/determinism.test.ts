// @isolated
import { describe, expect, test } from "vitest";
import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import type { File } from "../disk.ts";
import type { Host } from "../host.ts";
import type { Connection } from "../net.ts";
import type { SimNode } from "./node.ts";
import { withTripwires } from "./tripwires.ts";
import { World } from "./world.ts";
import type { TraceEntry } from "./schedule.ts";

/*
 * A toy system to exercise the simulation: a counter that any node can increment, replicated by gossip. Each node logs
 * its own count as (count, check) records, syncs before acknowledging, and learns the other counts from peers.
 */

const port = 7000;
const path = "/data/counts";
const recordBytes = 8;

class Counter {
  readonly host: Host;
  readonly counts: number[];
  readonly #id: number;
  readonly #names: readonly string[];
  readonly #tasks: TaskGroup;
  readonly #links = new Map<number, Connection>();
  #file: File | undefined;

  constructor(host: Host, id: number, names: readonly string[]) {
    this.host = host;
    this.#id = id;
    this.#names = names;
    this.counts = names.map(() => 0);
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#tasks.run(() => this.#open());
  }

  get ready(): boolean {
    return this.#file !== undefined;
  }

  /** Resolves to true once the increment is durable. */
  async add(): Promise<boolean> {
    const file = must(this.#file, "open log");
    const count = ++this.counts[this.#id]!;
    const record = Buffer.alloc(recordBytes);
    record.writeUInt32BE(count);
    record.writeUInt32BE(~count >>> 0, 4);
    try {
      await file.write([record], (count - 1) * recordBytes);
      await file.dataSync();
    } catch (error) {
      this.host.fail(toError(error));
      return false;
    }
    this.#tell();
    return true;
  }

  async #open(): Promise<void> {
    const { disk, net, timers } = this.host;
    await disk.makeDirectory("/data");
    await disk.syncDirectory("/");
    const file = await disk.open(path, "write");
    await disk.syncDirectory("/data");
    const log = Buffer.alloc(file.sizeSync());
    await file.read(log, 0);
    let count = 0;
    const valid = (at: number): boolean =>
      at + recordBytes <= log.length &&
      log.readUInt32BE(at) === count + 1 &&
      log.readUInt32BE(at + 4) === ~(count + 1) >>> 0;
    while (valid(count * recordBytes)) count++;
    file.truncateSync(count * recordBytes);
    // Rewrite the log: after a failed sync and a restart, the page cache may show data that never reaches the disk.
    file.writeSync([log.subarray(0, count * recordBytes)], 0);
    await file.sync();
    this.counts[this.#id] = count;
    this.#file = file;
    await net.listen({ port }, (connection) => this.#hear(connection));
    const gossip = (): void => {
      for (const [peer, name] of this.#names.entries())
        if (peer !== this.#id && !this.#links.has(peer)) this.#tasks.run(() => this.#reach(peer, name));
      this.#tell();
      timers.after(50 + this.host.random.below(50), gossip);
    };
    gossip();
  }

  async #reach(peer: number, name: string): Promise<void> {
    try {
      const connection = await this.host.net.connect({ host: name, port, timeoutMs: 200 });
      const other = this.#links.get(peer);
      this.#links.set(peer, connection);
      connection.start({
        data: () => undefined,
        close: () => this.#links.get(peer) === connection && this.#links.delete(peer),
      });
      other?.destroy();
    } catch (error) {
      this.host.log.debug("Failed to reach peer", { peer: name, error });
    }
  }

  #tell(): void {
    const message = Buffer.alloc(4 * this.counts.length);
    for (const [id, count] of this.counts.entries()) message.writeUInt32BE(count, 4 * id);
    for (const link of this.#links.values()) if (link.bufferedBytes < 1000) link.write(message);
  }

  #hear(connection: Connection): void {
    let rest = Buffer.alloc(0);
    const size = 4 * this.counts.length;
    connection.start({
      data: (chunk) => {
        rest = Buffer.concat([rest, chunk]);
        for (; rest.length >= size; rest = rest.subarray(size)) {
          for (const id of this.counts.keys())
            if (id !== this.#id) this.counts[id] = Math.max(must(this.counts[id], "count"), rest.readUInt32BE(4 * id));
        }
      },
      close: () => undefined,
    });
  }
}

interface Outcome {
  readonly hash: string;
  readonly trace: readonly TraceEntry[];
  readonly additions: number;
  readonly lives: number;
}

async function runToy(seed: bigint): Promise<Outcome> {
  const trace: TraceEntry[] = [];
  const world = new World({
    seed,
    clockSkewMsMax: 1000,
    clockDriftPpmMax: 100,
    timerLateMsMax: 1,
    net: { resetsPerMillion: 500, ackTimeoutMs: 2000 },
    disk: { syncErrorsPerMillion: 3000 },
    expected: (failure) => failure.reason.message.startsWith("the disk failed"),
    onEvent: (entry) => trace.push(entry),
  });
  const names = ["n0", "n1", "n2", "n3"];
  const nodes = names.map((name) => world.addNode(name));
  const counters = nodes.map((node, id) => new Counter(node.host, id, names));
  const acknowledged = names.map(() => 0);
  const start = (node: SimNode, id: number): void => {
    if (!node.up) counters[id] = new Counter(node.start(), id, names);
  };

  const work = world.prng("workload");
  const addTo = async (id: number): Promise<void> => {
    if (!(await must(counters[id], "counter").add())) return;
    acknowledged[id]!++;
    world.mark(id);
  };
  const add = (): void => {
    const id = work.below(names.length);
    if (must(nodes[id], "node").up && counters[id]?.ready === true) void addTo(id);
    if (world.nowMs < 5000) world.after(work.between(1, 20), add);
  };
  add();

  const faults = world.prng("faults");
  const harm = (): void => {
    const id = faults.below(names.length);
    const node = must(nodes[id], "node");
    const other = faults.pick(nodes);
    const acts: readonly (() => void)[] = [
      () => node.kill(),
      () => node.powerLoss(),
      () => start(node, id),
      () => node.pause(),
      () => node.resume(),
      () => node.clock.step(faults.between(-5000, 5000)),
      () => world.net.partition([node], [other]),
      () => world.net.partition([node], [other], { oneWay: true }),
      () => world.net.isolate(node),
      () => world.net.heal(),
      () => world.net.clog(node, other, faults.below(500)),
      () => void world.net.resetConnections(node, other),
    ];
    faults.pick(acts)();
    if (world.nowMs < 5000) world.after(faults.between(20, 200), harm);
  };
  harm();
  await world.run({ untilMs: 5300 });

  world.net.heal();
  for (const [id, node] of nodes.entries()) {
    node.disk.options.syncErrorsPerMillion = 0;
    node.resume();
    start(node, id);
  }
  await world.run({
    until: () =>
      counters.every((counter) => counter.ready) &&
      new Set(counters.map((counter) => counter.counts.join())).size === 1,
    withinMs: 10_000,
  });
  for (const [id, acked] of acknowledged.entries()) expect(counters[0]?.counts[id]).toBeGreaterThanOrEqual(acked);
  return {
    hash: world.hash,
    trace,
    additions: acknowledged.reduce((sum, count) => sum + count, 0),
    lives: nodes.reduce((sum, node) => sum + node.lives, 0),
  };
}

describe("a seed", () => {
  test("reproduces a run with kills, power losses, partitions, pauses and restarts; another seed differs", async () => {
    const hashes = new Set<string>();
    let additions = 0;
    let lives = 0;
    for (let seed = 1n; seed <= 25n; seed++) {
      const [one, two] = await withTripwires(async () => [await runToy(seed), await runToy(seed)] as const);
      const first = one.trace.findIndex((entry, index) => JSON.stringify(entry) !== JSON.stringify(two.trace[index]));
      expect(
        first === -1
          ? "equal"
          : { first, one: one.trace.slice(first, first + 5), two: two.trace.slice(first, first + 5) },
      ).toBe("equal");
      expect(two.hash).toBe(one.hash);
      hashes.add(one.hash);
      additions += one.additions;
      lives += one.lives;
    }
    expect(hashes.size).toBe(25);
    // Check that the runs did real work.
    expect(additions).toBeGreaterThan(2500);
    expect(lives).toBeGreaterThan(200);
  }, 120_000);

  test("has a pinned hash, so runs match across processes and Node versions", async () => {
    expect((await runToy(1n)).hash).toMatchInlineSnapshot(`"e1989ba7eb3200f4"`);
  });
});
