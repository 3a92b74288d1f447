import { StatePool } from "../../host/state-limits.ts";
import { Slots } from "../../lib/async/slots.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import type { Host } from "../../host/host.ts";
import { World } from "../../host/sim/world.ts";
import { addLongs, type Long } from "../../lib/bytes/long.ts";
import { batchBaseOffset, batchLastOffset, wholeBatchSize } from "../records/batch.ts";
import { buildBatch, type BatchOptions } from "../records/build.ts";
import { Writeback, type WritebackLimits } from "./append/writeback.ts";
import { defaultLogConfig, type LogConfig } from "./log-config.ts";
import type { Appended, LogContext, UnexpectedOffset } from "./log-context.ts";
import type { PartitionLog } from "./log.ts";
import { LogLatencies } from "./log-latencies.ts";
import { createLog } from "./create-log.ts";
import { ProducerMemory } from "./producers/producer-memory.ts";
import { openLog, type OpenLogOptions } from "./recovery/open-log.ts";
import { repairLog, type LogRepair } from "./recovery/repair-log.ts";
import { SegmentFiles } from "./recovery/segment-files.ts";
import { surveyLog } from "./recovery/survey.ts";
import { SegmentCache } from "./segments/segment-cache.ts";
import { SetAsideStore } from "./set-aside/set-aside-store.ts";
import { TailBudget, type ReadLimits } from "./read/tail-cache.ts";
import { RecordWork } from "./work/record-work.ts";

/** A LogContext for tests, on any host, that records I/O errors. */
export interface TestContext extends LogContext {
  readonly ioErrors: Error[];
}

export interface TestLimits {
  readonly tailBytesMax?: number;
  readonly cacheBytesMax?: number;
  readonly writeback?: WritebackLimits;
}

export function testContext(host: Host, limits: TestLimits = {}): TestContext {
  const ioErrors: Error[] = [];
  const tasks = new TaskGroup((error) => host.fail(error));
  return {
    clock: host.clock,
    timers: host.timers,
    scheduler: host.scheduler,
    disk: host.disk,
    random: host.random,
    log: host.log,
    tasks,
    buffers: host.buffers,
    tails: new TailBudget(limits.tailBytesMax ?? 1024 * 1024, host.buffers),
    epochWrites: new Slots(1),
    writeback: new Writeback(host.clock, tasks, limits.writeback ?? { chunkBytes: 4096, bytesPerSecondMax: Infinity }),
    cache: new SegmentCache(limits.cacheBytesMax ?? 1024 * 1024, tasks),
    work: new RecordWork(host),
    times: new LogLatencies(),
    setAside: new SetAsideStore(host),
    producers: new ProducerMemory(host, new StatePool(host), 900_000),
    verifiedForMs: 3_600_000,
    ioErrors,
    saveCheckpoints: () => Promise.resolve(),
    onIoError: (_logDirectory, error) => ioErrors.push(error),
  };
}

export interface TestBatch extends BatchOptions {
  readonly count?: number;
  /** Size of each record's value. */
  readonly bytes?: number;
  /** Timestamp of the first record. Each later record adds one millisecond. */
  readonly timestamp?: Long;
}

export function testBatch({ count = 1, bytes = 10, timestamp = 1_000, ...options }: TestBatch = {}): Buffer {
  const records = Array.from({ length: count }, (_, index) => ({
    key: Buffer.from(`k${index}`),
    value: Buffer.alloc(bytes, index),
    timestamp: addLongs(timestamp, index),
  }));
  return buildBatch(records, options);
}

/** One log, `t-0`, on a simulated machine. */
export class LogFixture {
  readonly world: World;
  readonly node: World["nodes"][number];
  readonly logDirectory = "/data";
  readonly directory = "/data/t-0";
  context: TestContext;
  log: PartitionLog;
  /** First offsets of the appends reported as written. */
  readonly written: number[] = [];
  readonly #config: LogConfig;
  readonly #limits: TestLimits;

  constructor(config: Partial<LogConfig> = {}, limits: TestLimits & { readonly seed?: number } = {}) {
    this.world = new World({ seed: limits.seed ?? 1 });
    this.node = this.world.addNode("broker");
    this.#config = { ...defaultLogConfig, ...config };
    this.#limits = limits;
    this.context = testContext(this.node.host, limits);
    this.log = createLog(this.context, {
      topic: "t",
      partition: 0,
      logDirectory: this.logDirectory,
      name: "t-0",
      config: this.#config,
    });
  }

  /** Appends as the leader and returns the batch's first offset. */
  append(options: TestBatch & { readonly origin?: "client" | "coordinator" } = {}): number {
    return this.appendBytes(testBatch(options), options.leaderEpoch, options.origin);
  }

  appendBytes(batch: Buffer, leaderEpoch = 0, origin: "client" | "coordinator" = "client"): number {
    const expected = this.log.endOffset;
    const result = this.log.appendAsLeader(batch, { leaderEpoch, origin }, (error) => {
      if (error === undefined) this.written.push(expected);
    });
    if (result.kind === "refused") throw new Error(result.message);
    return result.firstOffset;
  }

  /** Appends as a follower, at the batches' own offsets. */
  replicate(...batches: readonly TestBatch[]): Appended | UnexpectedOffset {
    const result = this.log.appendAsFollower(Buffer.concat(batches.map((batch) => testBatch(batch))), () => undefined);
    if (result.kind === "refused") throw new Error(result.message);
    return result;
  }

  settle<T>(promise: Promise<T>): Promise<T> {
    return this.world.settle(promise);
  }

  /** [first, last] of every whole batch that a read returns. */
  async read(offset: number, limits: Partial<ReadLimits> = {}): Promise<[number, number][]> {
    const read = await this.settle(
      this.log.read({ offset, maxBytes: 1e6, maxOffset: this.log.endOffset, minOneMessage: true, ...limits }),
    );
    if (read.kind === "refused") throw new Error(read.message);
    return offsetsIn(Buffer.concat(read.chunks, read.bytes));
  }

  /** [first, last] of every batch in the log. */
  async readAll(): Promise<[number, number][]> {
    const all: [number, number][] = [];
    for (let offset = this.log.startOffset; offset < this.log.endOffset; offset = (all.at(-1)?.[1] ?? 0) + 1) {
      const next = await this.read(offset);
      if (next.length === 0) break;
      all.push(...next);
    }
    return all;
  }

  /** The files in the log's directory, with their sizes. */
  files(): Map<string, number> {
    const { entries } = this.node.disk.files.directory(this.directory);
    return new Map([...entries.keys()].toSorted().map((name) => [name, this.content(name).length]));
  }

  content(name: string): Buffer {
    return this.node.disk.peek(`${this.directory}/${name}`) ?? Buffer.alloc(0);
  }

  /** Overwrites a file without the log's knowledge. */
  write(name: string, content: Buffer): void {
    const file = this.node.host.disk.openSync(`${this.directory}/${name}`, "truncate");
    file.writeSync([content], 0);
    file.closeSync();
  }

  /** Reopens the log, whether or not the node has restarted. */
  async reopen(options: Partial<OpenLogOptions>): Promise<void> {
    this.context = testContext(this.node.host, this.#limits);
    this.log = await this.settle(
      openLog(this.context, {
        topic: "t",
        partition: 0,
        logDirectory: this.logDirectory,
        name: "t-0",
        config: this.#config,
        clean: false,
        recoveries: new Slots(1),
        recoveryPoint: 0,
        startOffset: 0,
        highWatermark: 0,
        ...options,
      }),
    );
  }

  /** Closes the log, applies one step of a repair, and loads it again. */
  async repair(step: LogRepair): Promise<void> {
    const { endOffset: recoveryPoint, highWatermark } = this.log;
    await this.settle(this.log.close());
    const options = await this.settle(repairLog(this.context, this.log, step));
    await this.reopen({ clean: true, recoveryPoint, highWatermark, ...options });
  }

  /** Removes the corrupt bytes of a damaged log. Returns its holes as [from, to], or undefined if it is fit for use. */
  async salvage(): Promise<[number, number][] | undefined> {
    if (this.log.damage === undefined) return undefined;
    const survey = await this.settle(surveyLog(new SegmentFiles(this.context.disk, this.directory), this.log.damage));
    await this.repair({ kind: "salvage", survey });
    return survey.holes.map(({ from, to }) => [from, to]);
  }

  /** Advances simulated time. */
  run(ms: number): Promise<void> {
    return this.world.run({ forMs: ms });
  }
}

export function offsetsIn(bytes: Buffer): [number, number][] {
  const offsets: [number, number][] = [];
  for (
    let at = 0, size = wholeBatchSize(bytes, 0, bytes.length);
    size > 0;
    size = wholeBatchSize(bytes, at, bytes.length)
  ) {
    offsets.push([batchBaseOffset(bytes, at), batchLastOffset(bytes, at)]);
    at += size;
  }
  return offsets;
}
