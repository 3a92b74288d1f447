// @tier gate
import { describe, expect, test, vi } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import type { Host } from "../../../host/host.ts";
import { World } from "../../../host/sim/world.ts";
import { errorCode } from "../../../lib/error.ts";
import { readDirectoryOwner, writeDirectoryOwner } from "../files/log-directory.ts";
import { LogManager } from "./log-manager.ts";
import { LOG_CONCURRENCY, logManagerDefaults, type LogManagerOptions } from "./options.ts";
import { defaultLogConfig, type LogConfig } from "../log-config.ts";
import type { PartitionLog } from "../log.ts";
import { OPEN_END, type OffsetRange } from "../files/damage.ts";
import { testBatch } from "../testing.ts";
import { SEED_OFFSET } from "../../../../test/support/harness/seed.ts";

/** A simulated machine that runs a LogManager. */
class Machine {
  readonly world: World;
  readonly node: World["nodes"][number];
  readonly failed: { directory: string; partitions: readonly string[] }[] = [];
  readonly config: Partial<LogConfig>;

  constructor(options: { seed?: number; config?: Partial<LogConfig>; expectFailure?: boolean } = {}) {
    this.world = new World({ seed: options.seed ?? 1, expected: () => options.expectFailure === true });
    this.node = this.world.addNode("broker");
    this.config = options.config ?? {};
  }

  open(options: Partial<LogManagerOptions> = {}): Promise<LogManager> {
    return this.world.settle(
      LogManager.open({
        ...logManagerDefaults,
        host: this.host,
        directories: ["/d"],
        failed: new Map(),
        producerExpirationMs: Infinity,
        configOf: () => ({ ...defaultLogConfig, ...this.config }),
        onDirectoryFailed: (directory, _error, partitions) => this.failed.push({ directory, partitions }),
        ...options,
      }),
      600_000,
    );
  }

  get host(): Host {
    return this.node.host;
  }

  settle<T>(promise: Promise<T>): Promise<T> {
    return this.world.settle(promise, 600_000);
  }

  /** Resolves with the rejection's error code, or "none". */
  async failure(promise: Promise<unknown>): Promise<string | undefined> {
    return promise.then(() => "none", errorCode);
  }

  create(manager: LogManager, topic: string, partition = 0): Promise<PartitionLog> {
    return this.settle(manager.getOrCreate(topic, partition));
  }

  async make(path: string, content = ""): Promise<void> {
    await this.settle(this.host.disk.makeDirectory(path.slice(0, path.lastIndexOf("/"))));
    const file = this.host.disk.openSync(path, "truncate");
    file.writeSync([Buffer.from(content)], 0);
    file.closeSync();
  }

  names(path: string): string[] {
    return [...this.node.disk.files.directory(path).entries.keys()].toSorted();
  }

  text(path: string): string | undefined {
    return this.node.disk.peek(path)?.toString();
  }

  kill(): void {
    this.node.kill();
    this.node.start();
  }

  run(ms: number): Promise<void> {
    return this.world.run({ forMs: ms });
  }
}

function append(log: PartitionLog, count: number, timestamp = 1000): void {
  for (let index = 0; index < count; index++)
    log.appendAsLeader(testBatch({ timestamp }), { leaderEpoch: 0, origin: "client" }, () => undefined);
}

describe("startup and shutdown", () => {
  test("a clean shutdown writes the marker and checkpoints and closes all files; the next startup loads them", async () => {
    const machine = new Machine();
    const manager = await machine.open();
    const [first, second] = [await machine.create(manager, "a-topic", 3), await machine.create(manager, "b")];
    append(first, 10);
    append(second, 5);
    first.setHighWatermark(8);
    first.advanceStartOffset(2);
    await machine.settle(manager.close());
    expect(machine.node.resources.files).toEqual([]);
    expect(machine.names("/d")).toEqual([
      ".kafka_cleanshutdown",
      ".lock",
      "a-topic-3",
      "b-0",
      "log-start-offset-checkpoint",
      "recovery-point-offset-checkpoint",
      "replication-offset-checkpoint",
    ]);
    expect(machine.text("/d/recovery-point-offset-checkpoint")).toBe("0\n2\na-topic 3 10\nb 0 5\n");
    expect(machine.text("/d/replication-offset-checkpoint")).toBe("0\n2\na-topic 3 8\nb 0 0\n");
    expect(machine.text("/d/log-start-offset-checkpoint")).toBe("0\n1\na-topic 3 2\n");
    const again = await machine.open();
    expect([...again.logs].map((log) => [log.name, log.startOffset, log.highWatermark, log.endOffset])).toEqual(
      expect.arrayContaining([
        ["a-topic-3", 2, 8, 10],
        ["b-0", 0, 0, 5],
      ]),
    );
    expect(machine.names("/d")).not.toContain(".kafka_cleanshutdown");
  });

  test("rejects a directory that another broker is using, until that broker stops", async () => {
    const machine = new Machine();
    const other = await machine.open();
    expect(await machine.failure(machine.open())).toBe("ERR_LOG_DIRECTORY_LOCKED");
    await machine.settle(other.close());
    await machine.open();
    machine.kill();
    await machine.open();
  });

  test("recovers logs after a kill, but not on the first startup", async () => {
    const machine = new Machine();
    const first = await machine.open();
    expect(machine.node.log.lines().join("\n")).not.toContain("Recovering logs");
    append(await machine.create(first, "t"), 10);
    machine.kill();
    const manager = await machine.open();
    expect(manager.get("t", 0)?.endOffset).toBe(10);
    expect(machine.node.log.lines().join("\n")).toContain("Recovering logs");
  });

  test("startup removes the clean shutdown marker durably", async () => {
    for (let seed = 0; seed < shortOrFull(6, 30); seed++) {
      const machine = new Machine({ seed: SEED_OFFSET + seed });
      const manager = await machine.open();
      append(await machine.create(manager, "t"), 3);
      await machine.settle(manager.close());
      const again = await machine.open();
      append(again.get("t", 0) as PartitionLog, 3);
      machine.node.powerLoss();
      machine.node.start();
      expect(machine.names("/d")).not.toContain(".kafka_cleanshutdown");
      expect((await machine.open()).get("t", 0)?.endOffset).toBeGreaterThanOrEqual(3);
    }
  });

  test("rejects a stray directory, and a partition that is in two log directories", async () => {
    const machine = new Machine();
    await machine.make("/d/lost+found/x");
    expect(await machine.failure(machine.open())).toBe("ERR_LOG_DIRECTORY_NAME");
    const two = new Machine();
    for (const directory of ["/d", "/e"]) await two.make(`${directory}/t-0/leader-epoch-checkpoint`, "0\n0\n");
    expect(await two.failure(two.open({ directories: ["/d", "/e"] }))).toBe("ERR_DUPLICATE_LOG");
    expect(await two.failure(two.open({ directories: ["/d"] }))).toBe("none");
  });

  test("loads future logs alongside current ones", async () => {
    const machine = new Machine();
    await machine.make("/d/t-0/leader-epoch-checkpoint", "0\n0\n");
    await machine.make(`/d/t-0.${"a".repeat(32)}-future/leader-epoch-checkpoint`, "0\n0\n");
    const manager = await machine.open();
    expect([manager.get("t", 0)?.directory, manager.futures.get("t", 0)?.directory]).toEqual([
      "/d/t-0",
      `/d/t-0.${"a".repeat(32)}-future`,
    ]);
  });

  test("a corrupt recovery point or start offset checkpoint is tolerated; a high watermark or epoch one fails the directory", async () => {
    const machine = new Machine();
    await machine.make("/d/recovery-point-offset-checkpoint", "9\n");
    await machine.make("/d/log-start-offset-checkpoint", "0\n7\n");
    const manager = await machine.open();
    await machine.settle(manager.close());
    await machine.make("/d/t-0/leader-epoch-checkpoint", "0\n1\nx\n");
    expect(await machine.failure(machine.open())).toBe("ERR_NO_LOG_DIRECTORY");
    await machine.make("/e/replication-offset-checkpoint", "0\n1\n");
    const rest = await machine.open({ directories: ["/d", "/e", "/f"] });
    expect(rest.directories.map((directory) => [directory.path, errorCode(directory.failure)])).toEqual([
      ["/d", "ERR_CHECKPOINT"],
      ["/e", "ERR_CHECKPOINT"],
      ["/f", undefined],
    ]);
  });
});

describe("remedies", () => {
  test("lost+found calls for a subdirectory", async () => {
    const machine = new Machine();
    await machine.make("/d/lost+found/x");
    await expect(machine.open()).rejects.toThrow("Set log.dirs to a subdirectory such as /d/kafka");
    await machine.open({ directories: ["/d/kafka"] });
  });

  test.each([
    ["replication-offset-checkpoint", []],
    ["t-0/leader-epoch-checkpoint", [".kafka_cleanshutdown", "recovery-point-offset-checkpoint"]],
  ])("removing a zeroed %s as advised keeps records and epochs", async (file, others) => {
    const machine = new Machine({ config: { segmentBytes: 200 } });
    const manager = await machine.open();
    const log = await machine.create(manager, "t");
    append(log, 5);
    log.appendAsLeader(testBatch(), { leaderEpoch: 3, origin: "client" }, () => undefined);
    await machine.settle(manager.close());
    const epochs = machine.text("/d/t-0/leader-epoch-checkpoint");
    expect(epochs).toBe("0\n2\n0 0\n3 5\n");
    await machine.make(`/d/${file}`, "\0".repeat(16));
    await expect(machine.open()).rejects.toThrow(new RegExp([file, "zero bytes", "Remove it", ...others].join(".*")));
    for (const name of [file, ...others]) await machine.settle(machine.host.disk.remove(`/d/${name}`));
    expect((await machine.open()).get("t", 0)?.endOffset).toBe(6);
    expect(machine.text("/d/t-0/leader-epoch-checkpoint")).toBe(epochs);
  });

  test("a future timestamp that blocks retention is reported until its records are deleted as advised", async () => {
    const machine = new Machine({ config: { segmentBytes: 100, retentionMs: 1000 } });
    const manager = await machine.open();
    const log = await machine.create(manager, "t");
    append(log, 1, machine.host.clock.wallMs() * 1000);
    append(log, 3);
    log.setHighWatermark(4);
    expect(await machine.settle(manager.maintenance.deleteOldSegments())).toBe(0);
    expect(machine.node.log.lines().at(-1)).toMatch(/Retention is blocked.*partition: 't-0'.*beforeOffset: 1 /);
    log.advanceStartOffset(1);
    for (let pass = 0; pass < 2; pass++) await machine.settle(manager.maintenance.deleteOldSegments());
    expect(log.startOffset).toBe(4);
    expect(machine.node.log.lines().join()).toContain("Retention is no longer blocked");
  });
});

describe("creating and deleting logs", () => {
  test("a new log goes to the directory with the fewest logs", async () => {
    const machine = new Machine();
    const manager = await machine.open({ directories: ["/d", "/e"] });
    for (let partition = 0; partition < 5; partition++) await machine.create(manager, "t", partition);
    expect(
      [machine.names("/d"), machine.names("/e")].map((names) => names.filter((name) => name.startsWith("t-")).length),
    ).toEqual([3, 2]);
    expect(await machine.create(manager, "t", 4)).toBe(manager.get("t", 4));
  });

  test("logs created concurrently share directory syncs, and all survive a power loss", async () => {
    const machine = new Machine();
    const manager = await machine.open();
    const { disk } = machine.node;
    let syncs = 0;
    disk.inject = ({ operation, path }) => {
      if (operation === "syncDirectory" && path === "/d") syncs += 1;
      return undefined;
    };
    await machine.settle(
      Promise.all(Array.from({ length: 20 }, (_, partition) => manager.getOrCreate("t", partition))),
    );
    expect(syncs).toBeGreaterThan(0);
    expect(syncs).toBeLessThan(20);
    disk.inject = undefined;
    machine.node.powerLoss();
    machine.node.start();
    expect([...(await machine.open()).logs]).toHaveLength(20);
  });

  test("logs are neither deleted nor set aside once the shutdown has begun", async () => {
    const machine = new Machine();
    const manager = await machine.open();
    for (const partition of [0, 1]) append(await machine.create(manager, "t", partition), 10);
    const results = [manager.close(), manager.delete("t", 0), manager.assignments.setAside("t-1", "unassigned")];
    expect(await machine.settle(Promise.all(results))).toEqual([undefined, false, false]);
    expect([...(await machine.open()).logs].map((log) => log.endOffset)).toEqual([10, 10]);
  });

  test("deleting many logs pauses, writes each checkpoint once, and reports those on a failed disk", async () => {
    const machine = new Machine();
    const manager = await machine.open({ directories: ["/d", "/e"] });
    const logs: PartitionLog[] = [];
    for (let index = 0; index < 300; index++) logs.push(await machine.create(manager, "t", index));
    let checkpoints = 0;
    machine.node.disk.inject = ({ operation, path }) => {
      if (operation === "rename" && path.startsWith("/d/replication-offset-checkpoint")) checkpoints++;
      return path.startsWith("/e/") ? "EIO" : undefined;
    };
    const deletion = manager.deleteAll(logs.map(({ name }) => name));
    expect(manager.countIn("/d")).toBeGreaterThan(0);
    const failed = await machine.settle(deletion);
    expect(failed).toEqual(new Set(logs.filter((log) => log.logDirectory === "/e").map(({ name }) => name)));
    expect([failed.size, manager.countIn("/d"), checkpoints]).toEqual([150, 0, 1]);
  });

  test("a recreated log does not inherit the start offset of one whose deletion a kill interrupted", async () => {
    const machine = new Machine();
    const before = await machine.open();
    const old = await machine.create(before, "t");
    append(old, 100);
    old.setHighWatermark(100);
    old.advanceStartOffset(50);
    await machine.settle(before.close());
    const between = await machine.open();
    void between.delete("t", 0);
    machine.kill();
    const manager = await machine.open();
    append(await machine.create(manager, "t"), 10);
    machine.kill();
    expect((await machine.open()).get("t", 0)?.endOffset).toBe(10);
  });

  test("missing logs are remembered across starts, until they are deleted, also at the same time", async () => {
    const machine = new Machine();
    const before = await machine.open();
    const topics = ["t", "u", "v", "w"];
    for (const topic of topics) {
      const log = await machine.create(before, topic);
      append(log, 10);
      log.setHighWatermark(10);
    }
    await machine.settle(before.close());
    for (const topic of topics) await machine.settle(machine.node.host.disk.removeDirectory(`/d/${topic}-0`));
    await machine.open();
    machine.kill();
    const manager = await machine.open();
    expect(topics.filter((topic) => manager.wasRemoved(`${topic}-0`))).toEqual(topics);
    await machine.settle(Promise.all(topics.slice(1).map((topic) => manager.delete(topic, 0))));
    expect(manager.directories[0].failure).toBeUndefined();
    expect(machine.text("/d/.missing-logs")).toBe("t-0\n");
  });

  test("a deleted log is renamed immediately, then dropped from the checkpoints, and its files are removed later", async () => {
    const machine = new Machine();
    const manager = await machine.open();
    const log = await machine.create(manager, "t");
    append(log, 10);
    await machine.settle(manager.maintenance.checkpointRecoveryPoints());
    const deletion = manager.delete("t", 0);
    expect(machine.names("/d").find((name) => name.startsWith("t-"))).toMatch(/^t-0\.[0-9a-f]{32}-delete$/);
    expect(log.appendAsLeader(testBatch(), { leaderEpoch: 0, origin: "client" }, () => undefined).kind).toBe("refused");
    await machine.settle(deletion);
    expect(machine.text("/d/recovery-point-offset-checkpoint")).toBe("0\n0\n");
    const recreated = await machine.create(manager, "t");
    expect(recreated.endOffset).toBe(0);
    append(recreated, 1);
    await machine.run(59_000);
    expect(machine.names("/d").filter((name) => name.startsWith("t-"))).toHaveLength(2);
    await machine.run(2_000);
    expect(machine.names("/d").filter((name) => name.startsWith("t-"))).toEqual(["t-0"]);
    expect(machine.node.resources.files.filter((path) => path.includes("-delete"))).toEqual([]);
  });

  test.each([
    ["a read", (log: PartitionLog) => log.read({ offset: 3, maxBytes: 1000, maxOffset: 40, minOneMessage: true })],
    [
      "a truncation",
      (log: PartitionLog) =>
        log.truncateTo(20).catch((error: unknown) => expect(errorCode(error)).toBe("ERR_LOG_STORAGE")),
    ],
  ])("%s in progress when its log is abandoned leaks no file or timer", async (_, begin) => {
    for (let before = 0; ; before++) {
      const machine = new Machine({ config: { segmentBytes: 1024 } });
      // The timer of the background syncs is the directory's.
      const manager = await machine.open({ tailBytesMax: 0, openSegmentBytesMax: 0, syncPauseMs: 0 });
      const log = await machine.create(manager, "t");
      append(log, 40);
      await machine.settle(log.flush());
      let operations = 0;
      machine.node.disk.inject = () => void operations++;
      let isOver = false;
      const work = begin(log).finally(() => (isOver = true));
      await machine.world.run({ until: () => isOver || operations > before, withinMs: 1000 });
      if (operations <= before) break;
      await machine.settle(Promise.all([log.abandon(), work]));
      expect(machine.node.resources.files, `after ${before} operations`).toEqual([]);
      await expect(machine.world.run({ until: () => false, withinMs: 1000 })).rejects.toMatchObject({
        code: "EDEADLK",
      });
    }
  });

  test.each([1, 2, 3, 4, 5, 6])(
    "seed %i: a log reported as deleted does not reappear after a power loss",
    async (seed) => {
      const machine = new Machine({ seed });
      const manager = await machine.open();
      await machine.create(manager, "other");
      await machine.settle(manager.delete("other", 0));
      // No checkpoint lists the log yet, so its deletion writes none.
      append(await machine.create(manager, "t"), 10);
      expect(await machine.settle(manager.delete("t", 0))).toBe(true);
      machine.node.powerLoss();
      expect(machine.names("/d")).not.toContain("t-0");
    },
  );

  test("a deletion that a kill interrupted completes after the next startup", async () => {
    const machine = new Machine();
    const manager = await machine.open();
    append(await machine.create(manager, "t"), 10);
    await machine.settle(manager.delete("t", 0));
    machine.kill();
    const again = await machine.open();
    expect([...again.logs]).toEqual([]);
    await machine.run(61_000);
    expect(machine.names("/d").filter((name) => name.startsWith("t-"))).toEqual([]);
  });
});

describe.each(["kill", "powerLoss"] as const)("a %s at any disk operation", (crash) => {
  const END = 40;

  /** Yields the reloaded log and its damage after a crash at each disk operation, and after one that follows the step. */
  async function* crashesOf(prepare: (machine: Machine) => Promise<() => Promise<unknown>>) {
    for (let at = 1; ; at += shortOrFull(3, 1)) {
      let isOver = false;
      const machine = new Machine({ seed: at, config: { segmentBytes: 1024 } });
      const step = await prepare(machine);
      const { disk } = machine.node;
      const { calls } = disk;
      disk.inject = ({ index }) => {
        if (index !== calls + at) return undefined;
        machine.node[crash]();
        return "ESHUTDOWN";
      };
      void step().then(
        () => (isOver = machine.node.up),
        () => undefined,
      );
      await machine.world.run({ until: () => isOver || !machine.node.up, withinMs: 60_000 });
      disk.inject = undefined;
      if (isOver) machine.node[crash]();
      machine.node.start();
      const manager = await machine.open();
      const log = manager.get("t", 0) as PartitionLog;
      yield { at, isOver, log, damage: log.damage };
      if (isOver) return;
    }
  }

  /** Everything is flushed, committed and checkpointed. */
  async function filled(machine: Machine): Promise<LogManager> {
    const manager = await machine.open();
    const log = await machine.create(manager, "t");
    append(log, END);
    log.setHighWatermark(END);
    await machine.settle(manager.close());
    return machine.open();
  }

  test.each([
    ["in the last segment", END - 2, (log: PartitionLog) => log.truncateTo(END - 2)],
    ["in the first segment", 3, (log: PartitionLog) => log.truncateTo(3)],
    ["of the whole log, backwards", 3, (log: PartitionLog) => log.truncateFullyAndStartAt(3)],
    ["of the whole log, forwards", 100, (log: PartitionLog) => log.truncateFullyAndStartAt(100)],
  ])("of a truncation %s does not make the removed records count as lost", async (_, target, truncate) => {
    const ends = new Set<number>();
    const prepare = async (machine: Machine) => {
      const log = (await filled(machine)).get("t", 0) as PartitionLog;
      expect(log.segments.length).toBeGreaterThan(2);
      return () => truncate(log);
    };
    for await (const { at, isOver, log, damage } of crashesOf(prepare)) {
      ends.add(log.endOffset);
      // A power loss may store the changes out of order. That hole is like a torn write: nobody relies on its records.
      const isTorn = ({ from, to }: OffsetRange) =>
        crash === "powerLoss" && from >= (damage?.knownOffset ?? 0) && to !== OPEN_END;
      expect(damage?.holes.filter((hole) => !isTorn(hole)) ?? [], `operation ${at}`).toEqual([]);
      if (isOver) expect([log.endOffset, damage]).toEqual([target, undefined]);
    }
    expect([...ends]).toEqual(expect.arrayContaining([END, target]));
  });
});

describe("a log directory failure", () => {
  test("at any disk operation of a shutdown leaves no file open", async () => {
    for (let sound = 0, operations = Infinity; sound <= operations; sound++) {
      const machine = new Machine({ config: { segmentBytes: 1024 } });
      const manager = await machine.open();
      append(await machine.create(manager, "t"), 40);
      operations = 0;
      machine.node.disk.inject = () => (operations++ < sound ? undefined : "EIO");
      await machine.settle(manager.close());
      expect(machine.node.resources.files, `after ${sound} operations`).toEqual([]);
    }
  });

  test("takes only that directory's logs offline, and blocks recreating a log that may be there", async () => {
    const machine = new Machine();
    const manager = await machine.open({ directories: ["/d", "/e"] });
    const [first, second] = [await machine.create(manager, "t", 0), await machine.create(manager, "t", 1)];
    expect([first.logDirectory, second.logDirectory]).toEqual(["/d", "/e"]);
    machine.node.disk.inject = (call) => (call.path.startsWith("/d") && call.operation === "write" ? "EIO" : undefined);
    append(first, 1);
    append(second, 1);
    expect(machine.failed).toEqual([{ directory: "/d", partitions: ["t-0"] }]);
    expect([manager.get("t", 0), manager.get("t", 1)?.endOffset]).toEqual([undefined, 1]);
    expect(await machine.failure(manager.getOrCreate("t", 2, false))).toBe("ERR_LOG_STORAGE");
    expect((await machine.create(manager, "t", 2)).logDirectory).toBe("/e");
    await machine.settle(manager.close());
    expect([machine.names("/d"), machine.names("/e")].map((names) => names.includes(".kafka_cleanshutdown"))).toEqual([
      false,
      true,
    ]);
  });

  test("does not occur if the parent directory cannot be opened or synced", async () => {
    for (const code of ["EACCES", "EINVAL"]) {
      const machine = new Machine();
      machine.node.disk.inject = (call) => (call.operation === "syncDirectory" && call.path === "/" ? code : undefined);
      expect((await machine.open()).directories.map(({ failure }) => failure)).toEqual([undefined]);
    }
  });

  test("sends a new log to another directory", async () => {
    const machine = new Machine();
    const manager = await machine.open({ directories: ["/d", "/e"] });
    machine.node.disk.inject = (call) =>
      call.path.startsWith("/d") && call.operation === "makeDirectory" ? "EROFS" : undefined;
    expect((await machine.create(manager, "t")).logDirectory).toBe("/e");
    expect(machine.failed).toEqual([{ directory: "/d", partitions: [] }]);
  });

  test("of the last directory stops the node", async () => {
    const machine = new Machine({ expectFailure: true });
    const manager = await machine.open();
    const log = await machine.create(manager, "t");
    machine.node.disk.inject = (call) => (call.operation === "write" ? "EIO" : undefined);
    append(log, 1);
    expect(machine.world.failures.map((failure) => errorCode(failure.reason))).toEqual(["ERR_NO_LOG_DIRECTORY"]);
  });

  test("takes all its logs out of service at once, and closes their files in slices", async () => {
    const machine = new Machine();
    const manager = await machine.open({ directories: ["/d", "/e"] });
    const logs = await machine.settle(
      Promise.all(
        Array.from({ length: 600 }, (_, index) => {
          manager.prefer(`t-${index}`, "/d");
          return manager.getOrCreate("t", index);
        }),
      ),
    );
    const abandons = logs.map((log) => vi.spyOn(log, "abandon"));
    machine.node.disk.inject = ({ operation }) => (operation === "rename" ? "EIO" : undefined);
    const deletion = manager.delete("t", 0);
    expect(logs.filter(({ isOpen }) => isOpen)).toEqual([]);
    await machine.world.run({ until: () => abandons[1].mock.calls.length > 0, withinMs: 1000 });
    expect(abandons[599].mock.calls.length).toBe(0);
    expect(await machine.settle(deletion)).toBe(false);
    await machine.run(1000);
    expect(machine.node.resources.files.filter((path) => path.startsWith("/d/"))).toEqual([]);
  });

  test("during a deletion is reported, because the log may reappear at the next startup", async () => {
    const machine = new Machine();
    const manager = await machine.open({ directories: ["/d", "/e"] });
    const log = await machine.create(manager, "t");
    machine.node.disk.inject = (call) =>
      call.operation === "rename" && call.path === log.directory ? "EROFS" : undefined;
    expect(await machine.settle(manager.delete("t", 0))).toBe(false);
    expect(machine.failed).toHaveLength(1);
    expect(await machine.settle(manager.delete("t", 0))).toBe(true);
  });

  test("while loading leaves none of the directory's logs in service", async () => {
    const machine = new Machine();
    await machine.make("/e/x");
    const before = await machine.open();
    for (let partition = 0; partition < 20; partition++) append(await machine.create(before, "t", partition), 1);
    await machine.settle(before.close());
    for (let broken = 0; broken < 20; broken += 4) {
      machine.node.disk.inject = (call) =>
        call.operation === "open" && call.path.startsWith(`/d/t-${broken}/`) ? "EIO" : undefined;
      const manager = await machine.open({ directories: ["/d", "/e"] });
      expect([broken, manager.directories[0]?.failure !== undefined, [...manager.logs].length]).toEqual([
        broken,
        true,
        0,
      ]);
      await machine.settle(manager.close());
    }
  });

  test.each(["a clean shutdown", "a kill"])(
    "at any disk operation of a startup after %s leaves no file open",
    async (end) => {
      for (let at = 1; ; at += shortOrFull(3, 1)) {
        const machine = new Machine({ config: { segmentBytes: 500 } });
        await machine.make("/e/x");
        const before = await machine.open();
        for (const partition of [0, 1]) append(await machine.create(before, "t", partition), 10);
        if (end === "a kill") machine.kill();
        else await machine.settle(before.close());
        const { calls } = machine.node.disk;
        machine.node.disk.inject = ({ index, path }) =>
          index === calls + at && path.startsWith("/d") ? "EIO" : undefined;
        const manager = await machine.open({ directories: ["/d", "/e"] });
        const isPast = machine.node.disk.calls < calls + at;
        await machine.settle(manager.close());
        expect(machine.node.resources.files, `operation ${at}`).toEqual([]);
        if (isPast) break;
      }
    },
  );

  test("at any disk operation takes the directory offline and never fails an assertion", async () => {
    for (let at = 1; ; at += shortOrFull(3, 1)) {
      const machine = new Machine({ config: { segmentBytes: 500 } });
      await machine.make("/e/x");
      let failed: string | undefined;
      machine.node.disk.inject = (call) => {
        if (call.index !== at || !call.path.startsWith("/d")) return undefined;
        failed = call.operation;
        return "EIO";
      };
      const manager = await machine.open({ directories: ["/d", "/e"] });
      const log = await machine.create(manager, "t");
      append(log, 20);
      await machine.settle(log.flush());
      if (log.failure === undefined)
        await machine
          .settle(log.truncateTo(7))
          .catch((error: unknown) => expect(["EIO", "ERR_LOG_STORAGE"]).toContain(errorCode(error)));
      append(log, 5);
      log.setHighWatermark(12);
      await machine.settle(log.deleteOldSegments());
      await machine.settle(manager.maintenance.checkpointRecoveryPoints());
      await machine.settle(manager.delete("t", 0));
      await machine.settle(manager.close());
      expect(machine.node.resources.files, `${failed} ${at}`).toEqual([]);
      // Every failure except that of a stat must take the directory offline.
      if (failed !== undefined && failed !== "stat")
        expect([at, manager.directories[0]?.failure]).toEqual([at, expect.any(Error)]);
      if (machine.node.disk.calls < at) break;
    }
  });
});

describe("periodic tasks", () => {
  test("checkpoint high watermarks every 5 s, recovery points and start offsets every minute, and only on change", async () => {
    const machine = new Machine();
    const manager = await machine.open();
    manager.maintenance.start();
    const log = await machine.create(manager, "t");
    append(log, 10);
    log.setHighWatermark(7);
    await machine.run(5_100);
    expect(machine.text("/d/replication-offset-checkpoint")).toBe("0\n1\nt 0 7\n");
    await machine.settle(log.flush());
    await machine.run(90_000);
    expect(machine.text("/d/recovery-point-offset-checkpoint")).toBe("0\n1\nt 0 10\n");
    const { calls } = machine.node.disk;
    await machine.run(300_000);
    expect(machine.node.disk.calls - calls).toBeLessThan(10);
    await machine.settle(manager.close());
  });

  test("delete old segments, expire idle producers and flush logs after flush.ms", async () => {
    const machine = new Machine({ config: { segmentBytes: 300, retentionMs: 100_000, flushMs: 20_000 } });
    const manager = await machine.open({ producerExpirationMs: 400_000, flushCheckMs: 10_000 });
    manager.maintenance.start();
    const log = await machine.create(manager, "t");
    const wallMs = machine.host.clock.wallMs();
    for (let index = 0; index < 9; index++)
      log.appendAsLeader(
        testBatch({ timestamp: wallMs, producerId: index, producerEpoch: 0, baseSequence: 0 }),
        { leaderEpoch: 0, origin: "client" },
        () => undefined,
      );
    log.setHighWatermark(9);
    await machine.run(45_000);
    expect(log.recoveryPoint).toBe(9);
    await machine.run(300_000);
    expect([log.startOffset, log.producers.size]).toEqual([9, 9]);
    await machine.run(300_000);
    expect(log.producers.size).toBe(0);
    await machine.settle(manager.close());
  });

  test("apply retention to a few logs at once, and yield to other work in between", async () => {
    const machine = new Machine({ config: { retentionMs: 100_000 } });
    const manager = await machine.open();
    const logs: PartitionLog[] = [];
    for (let partition = 0; partition < 40; partition++) {
      const log = await machine.create(manager, "t", partition);
      append(log, 1, machine.host.clock.wallMs() - 200_000);
      log.setHighWatermark(1);
      logs.push(log);
    }
    const cut = (): number => logs.filter(({ startOffset }) => startOffset === 1).length;
    let meanwhile: number | undefined;
    const deletion = manager.maintenance.deleteOldSegments();
    machine.host.timers.soon(() => {
      meanwhile = cut();
    });
    expect(await machine.settle(deletion)).toBe(40);
    expect([meanwhile, cut()]).toEqual([LOG_CONCURRENCY, 40]);
    await machine.settle(manager.close());
  });

  test("remove unneeded snapshots after checkpointing recovery points", async () => {
    const machine = new Machine({ config: { segmentBytes: 300 } });
    const manager = await machine.open();
    const log = await machine.create(manager, "t");
    append(log, 20);
    await machine.settle(log.flush());
    const snapshots = (): string[] => machine.names("/d/t-0").filter((name) => name.endsWith(".snapshot"));
    const before = snapshots();
    await machine.settle(manager.maintenance.checkpointRecoveryPoints());
    expect(before.length).toBeGreaterThan(3);
    expect(snapshots()).toEqual(before.slice(-2));
    await machine.settle(manager.close());
  });
});

test("reads and writes a directory's owner, which is undefined without meta.properties", async () => {
  const machine = new Machine();
  await machine.make("/d/x");
  expect(await machine.settle(readDirectoryOwner(machine.host.disk, "/d"))).toBeUndefined();
  await machine.settle(writeDirectoryOwner(machine.host.disk, "/d", { brokerId: 7, clusterId: "Abc_-=" }));
  expect(await machine.settle(readDirectoryOwner(machine.host.disk, "/d"))).toEqual({
    brokerId: 7,
    clusterId: "Abc_-=",
  });
  await machine.make("/d/meta.properties", "version=1\nbroker.id=1\n");
  expect(await machine.failure(machine.settle(readDirectoryOwner(machine.host.disk, "/d")))).toBe(
    "ERR_META_PROPERTIES",
  );
});

describe("compaction", () => {
  const cleanerConfig = {
    backoffMs: 1000,
    dedupeBufferBytes: 1024 * 1024,
    ioBufferLoadFactor: 0.9,
    ioBufferBytes: 65_536,
  };
  const compacting = { cleaner: cleanerConfig };
  const config: Partial<LogConfig> = { segmentBytes: 500, cleanupPolicy: ["compact"] };
  const CLEANED = "/d/cleaner-offset-checkpoint";

  async function filled(machine: Machine, manager: LogManager, topic: string, partition = 0): Promise<PartitionLog> {
    const log = await machine.create(manager, topic, partition);
    append(log, 30);
    log.setHighWatermark(log.endOffset);
    await machine.settle(log.flush());
    return log;
  }

  test("cleans a log, checkpoints its progress, and resumes after a shutdown or a kill", async () => {
    const machine = new Machine({ config });
    let manager = await machine.open(compacting);
    manager.maintenance.start();
    const mine = await filled(machine, manager, "__x");
    const size = mine.sizeBytes;
    await machine.run(5000);
    const cleanedTo = mine.segments.at(-1)?.baseOffset ?? 0;
    expect([mine.sizeBytes < size / 2, machine.text(CLEANED)]).toEqual([true, `0\n1\n__x 0 ${cleanedTo}\n`]);
    for (const stop of [() => machine.settle(manager.close()), () => Promise.resolve(machine.kill())]) {
      await stop();
      manager = await machine.open(compacting);
      expect(await machine.settle(manager.cleaner?.cleanOnce() ?? Promise.resolve(true))).toBe(false);
      expect(machine.text(CLEANED)).toBe(`0\n1\n__x 0 ${cleanedTo}\n`);
    }
  });

  test("does not run if disabled, or for a topic with cleanup.policy=delete", async () => {
    const off = new Machine({ config });
    const manager = await off.open();
    manager.maintenance.start();
    const log = await filled(off, manager, "__x");
    const size = log.sizeBytes;
    await off.run(60_000);
    expect([manager.cleaner, log.sizeBytes]).toEqual([undefined, size]);
    const deleting = new Machine({ config: { segmentBytes: 500 } });
    const other = await deleting.open(compacting);
    await filled(deleting, other, "__x");
    expect(await deleting.settle(other.cleaner?.cleanOnce() ?? Promise.resolve(true))).toBe(false);
  });

  test("keeps checkpoint entries of existing logs, drops those of missing or shorter ones, and ignores a corrupt file", async () => {
    const machine = new Machine({ config });
    const manager = await machine.open(compacting);
    for (const topic of ["__x", "kept", "short"]) await filled(machine, manager, topic);
    await machine.settle(manager.close());
    await machine.make(CLEANED, "0\n4\nkept 0 12\ngone 0 7\nshort 0 31\n__x 0 30\n");
    const again = await machine.open(compacting);
    await machine.settle(again.close());
    expect(machine.text(CLEANED)?.split("\n").toSorted()).toEqual(["", "0", "2", "__x 0 30", "kept 0 12"]);
    await machine.make(CLEANED, "0\n4\nx\n");
    const third = await machine.open(compacting);
    expect(await machine.settle(third.cleaner?.cleanOnce() ?? Promise.resolve(false))).toBe(true);
    await machine.run(1000);
    expect(machine.text(CLEANED)).toMatch(/^0\n1\n(__x|kept|short) 0 \d+\n$/);
  });

  test("moves its checkpoint back durably on truncation, and clears it on deletion", async () => {
    const machine = new Machine({ config });
    const manager = await machine.open(compacting);
    const log = await filled(machine, manager, "__x");
    expect(await machine.settle(manager.cleaner?.cleanOnce() ?? Promise.resolve(false))).toBe(true);
    const cleanedTo = log.segments.at(-1)?.baseOffset ?? 0;
    await machine.settle(log.truncateTo(cleanedTo - 3));
    const base = log.segments.at(-1)?.baseOffset ?? 0;
    expect([base < cleanedTo, machine.text(CLEANED)]).toEqual([true, `0\n1\n__x 0 ${base}\n`]);
    append(log, 30);
    machine.kill();
    const again = await machine.open(compacting);
    const recreated = again.get("__x", 0) as PartitionLog;
    recreated.setHighWatermark(recreated.endOffset);
    await machine.settle(recreated.flush());
    expect(await machine.settle(again.cleaner?.cleanOnce() ?? Promise.resolve(false))).toBe(true);
    await machine.settle(again.delete("__x", 0));
    expect(machine.text(CLEANED)).toBe("0\n0\n");
  });

  test("takes the directory offline on any I/O error, and continues in the other directory", async () => {
    for (let at = 1; ; at += shortOrFull(3, 1)) {
      const machine = new Machine({ config });
      const manager = await machine.open({ ...compacting, directories: ["/d", "/e"] });
      const [first, second] = [await filled(machine, manager, "__x", 0), await filled(machine, manager, "__x", 1)];
      const { calls } = machine.node.disk;
      const size = second.sizeBytes;
      let failed: string | undefined;
      machine.node.disk.inject = (call) => {
        if (call.index !== calls + at || !call.path.startsWith("/d")) return undefined;
        failed = call.operation;
        return "EIO";
      };
      for (let pass = 0; pass < 2; pass++) await machine.settle(manager.cleaner?.cleanOnce() ?? Promise.resolve(false));
      expect([at, second.sizeBytes < size, first.logDirectory]).toEqual([at, true, "/d"]);
      if (failed !== undefined && failed !== "stat")
        expect([at, machine.failed]).toEqual([at, [{ directory: "/d", partitions: ["__x-0"] }]]);
      await machine.settle(manager.close());
      expect(machine.node.resources.files, `${failed} ${at}`).toEqual([]);
      if (machine.node.disk.calls < calls + at) break;
    }
  });

  test("combines with retention on a compact,delete topic", async () => {
    const machine = new Machine({
      config: { segmentBytes: 500, cleanupPolicy: ["compact", "delete"], retentionMs: 100_000, fileDeleteDelayMs: 0 },
    });
    const manager = await machine.open(compacting);
    const log = await machine.create(manager, "__x");
    append(log, 20, machine.host.clock.wallMs());
    await machine.run(150_000);
    const young = log.endOffset;
    append(log, 20, machine.host.clock.wallMs());
    log.setHighWatermark(log.endOffset);
    await machine.settle(log.flush());
    expect(await machine.settle(manager.maintenance.deleteOldSegments())).toBeGreaterThan(2);
    expect([log.startOffset > 10, log.startOffset <= young]).toEqual([true, true]);
    expect(await machine.settle(manager.cleaner?.cleanOnce() ?? Promise.resolve(false))).toBe(true);
    const end = log.endOffset;
    await machine.run(150_000);
    await machine.settle(manager.maintenance.deleteOldSegments());
    expect([log.startOffset, log.endOffset]).toEqual([end, end]);
  });

  test("alone ignores retention.ms, and deletes only segments below the log start offset", async () => {
    const machine = new Machine({ config: { ...config, retentionMs: 1 } });
    const manager = await machine.open();
    const log = await filled(machine, manager, "t");
    expect(await machine.settle(manager.maintenance.deleteOldSegments())).toBe(0);
    log.advanceStartOffset(15);
    expect(await machine.settle(manager.maintenance.deleteOldSegments())).toBeGreaterThan(1);
    expect([log.startOffset, (log.segments[1]?.baseOffset ?? 0) > 15]).toEqual([15, true]);
  });
});
