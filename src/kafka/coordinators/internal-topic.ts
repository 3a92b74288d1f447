import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { WORK_KINDS } from "../../host/scheduler/work-kinds.ts";
import { nextTurn } from "../../host/wait.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, isOperational, OperationalError, toError } from "../../lib/error.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import type { PartitionLog } from "../log/log.ts";
import { errorName } from "../protocol/error-codes.ts";
import { batchCodec, batchMagic, wholeBatchSize } from "../records/batch.ts";
import type { Decompressed } from "../records/compression.ts";
import { compressedPayload } from "../records/record-reader.ts";
import type { ReplicaManager } from "../replication/replica-manager.ts";

/** Rebuilds a coordinator's state from one partition's log. */
export interface PartitionLoader {
  /**
   * Called for each batch, in log order. The batch is the `size` bytes at position `at`. If it is compressed,
   * `decompressed` is for `RecordReader.open`.
   */
  batch(bytes: Buffer, at: number, size: number, decompressed?: Decompressed): void;
}

/**
 * The coordinator's side. For each partition the calls are `elected`, then `loaded`, then `resigned`, with any number
 * of `epochChanged` in between. `loaded` is left out if the broker resigns before the load ends.
 */
export interface InternalTopicListener<Loader extends PartitionLoader> {
  /** Called once, before the first `elected`. */
  partitionCountKnown(partitionCount: number): void;
  /** The lookup failed and will be retried. No partition is owned until it succeeds. */
  partitionCountFailed(error: Error): void;
  /** This broker became the partition's leader. Its load is about to be queued. */
  elected(partition: number, leaderEpoch: number): void;
  /** This broker stays the leader in a new epoch. Loaded state stays valid, and a running load continues. */
  epochChanged(partition: number, leaderEpoch: number): void;
  resigned(partition: number): void;
  createLoader(): Loader;
  /** `leaderEpoch` is the current one. If `failure` is set, the loader has seen only the batches before the failure. */
  loaded(partition: number, leaderEpoch: number, loader: Loader, failure: string | undefined): void;
  /** A load that had started was dropped because the broker resigned. It may have been elected again since. */
  loadAborted(partition: number): void;
}

export interface InternalTopicOptions<Loader extends PartitionLoader> {
  readonly host: Host;
  readonly topic: string;
  /** Maximum size of one read while loading. */
  readonly loadBytes: number;
  readonly listener: InternalTopicListener<Loader>;
  replicas(): Pick<ReplicaManager, "find">;
  /**
   * Looks up the topic's partition count when this broker first leads one of its partitions. Retried if it rejects
   * with an operational error.
   */
  partitionCount(): Promise<number>;
}

/** One unbroken period in which this broker leads a partition. The epoch may rise during it. Compared by identity. */
interface LeadershipTerm {
  readonly partition: number;
  epoch: number;
}

const COUNT_RETRY_MS = 1000;
/** A broker that leads only a few partitions must still have room for a large group. */
const OWN_PART_MIN = 0.2;

/**
 * Tracks which partitions of a coordinator's internal topic this broker leads, and replays each one's log from the
 * start when the broker is elected. Partitions load one at a time, in order of election.
 */
export class InternalTopic<Loader extends PartitionLoader> {
  readonly #options: InternalTopicOptions<Loader>;
  readonly #listener: InternalTopicListener<Loader>;
  readonly #loadTasks: TaskGroup;
  /** Not awaited by `close`: a lookup may be blocked on a ZooKeeper session that is closed later. */
  readonly #countTasks: TaskGroup;
  /** Each partition's latest role while the partition count is unknown; undefined once it is known. */
  #deferredRoles: Map<number, number | undefined> | undefined = new Map();
  #countRequested = false;
  #countTimer: Timer | undefined;
  readonly #terms = new Map<number, LeadershipTerm>();
  /** Includes partitions whose replica has since been removed. */
  readonly #followed = new Set<number>();
  readonly #loadQueue: LeadershipTerm[] = [];
  #isLoading = false;
  #closed = false;

  constructor(options: InternalTopicOptions<Loader>) {
    this.#options = options;
    this.#listener = options.listener;
    this.#loadTasks = new TaskGroup((error) => options.host.fail(error));
    this.#countTasks = new TaskGroup((error) => options.host.fail(error));
  }

  /** Resigns from all partitions at once, then waits for a running load to stop. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#deferredRoles?.clear();
    this.#countTimer?.cancel();
    for (const partition of this.#terms.keys()) this.#resign(partition);
    await this.#loadTasks.settled();
  }

  /** Call in the same turn as the role change. `leaderEpoch` is undefined if this broker is not the leader. */
  onRole(partition: number, leaderEpoch: number | undefined): void {
    if (this.#closed) return;
    if (leaderEpoch === undefined) this.#followed.add(partition);
    else this.#followed.delete(partition);
    if (this.#deferredRoles === undefined) this.#applyRole(partition, leaderEpoch);
    else this.#deferredRoles.set(partition, leaderEpoch);
    if (leaderEpoch !== undefined && !this.#countRequested) this.#requestCount();
  }

  /**
   * The part of its memory that the coordinator may fill. It keeps the rest for the partitions that it follows, whose
   * state it must load if their leaders fail.
   */
  get ownPart(): number {
    const replicas = this.#options.replicas();
    let followed = 0;
    for (const partition of this.#followed)
      if (typeof replicas.find(this.#options.topic, partition) !== "number") followed++;
    return followed === 0 ? 1 : Math.max(OWN_PART_MIN, this.#terms.size / (this.#terms.size + followed));
  }

  #requestCount(): void {
    this.#countRequested = true;
    this.#countTasks.run(async () => {
      try {
        this.#onCount(await this.#options.partitionCount());
      } catch (thrown) {
        if (!isOperational(thrown)) throw thrown;
        if (this.#closed) return;
        this.#listener.partitionCountFailed(toError(thrown));
        this.#countTimer = this.#options.host.timers.after(COUNT_RETRY_MS, () => this.#requestCount());
      }
    });
  }

  #onCount(partitionCount: number): void {
    const roles = must(this.#deferredRoles, "roles deferred until the partition count is known");
    this.#deferredRoles = undefined;
    this.#listener.partitionCountKnown(partitionCount);
    for (const [partition, leaderEpoch] of roles) this.#applyRole(partition, leaderEpoch);
  }

  #applyRole(partition: number, leaderEpoch: number | undefined): void {
    const term = this.#terms.get(partition);
    if (leaderEpoch === undefined) {
      if (term !== undefined) this.#resign(partition);
    } else if (term === undefined) {
      this.#elect({ partition, epoch: leaderEpoch });
    } else {
      term.epoch = leaderEpoch;
      this.#listener.epochChanged(partition, leaderEpoch);
    }
  }

  #elect(term: LeadershipTerm): void {
    this.#terms.set(term.partition, term);
    this.#listener.elected(term.partition, term.epoch);
    this.#loadQueue.push(term);
    if (this.#isLoading) return;
    this.#isLoading = true;
    this.#loadTasks.run(async () => {
      for (let next = this.#loadQueue.shift(); next !== undefined; next = this.#loadQueue.shift()) {
        if (this.#isCurrent(next)) await this.#load(next);
      }
      this.#isLoading = false;
    });
  }

  #resign(partition: number): void {
    this.#terms.delete(partition);
    this.#listener.resigned(partition);
  }

  #isCurrent(term: LeadershipTerm): boolean {
    return this.#terms.get(term.partition) === term;
  }

  async #load(term: LeadershipTerm): Promise<void> {
    const { partition } = term;
    const loader = this.#listener.createLoader();
    const found = this.#options.replicas().find(this.#options.topic, partition);
    if (typeof found === "number") return this.#finishLoad(term, loader, errorName(found));
    if (found.log.gapCheck !== undefined) await found.log.gapCheck;
    let failure: string | undefined;
    try {
      // Nothing may be awaited between the last look at the log end offset and `loaded`: a transaction marker that is
      // appended in between would be missed.
      for (let offset = found.log.startOffset; this.#isCurrent(term) && offset < found.log.endOffset;)
        offset = await this.#read(found.log, offset, loader);
    } catch (thrown) {
      if (!isOperational(thrown)) throw thrown;
      if (errorCode(thrown) === "ERR_STOPPING") return this.#listener.loadAborted(partition);
      failure = toError(thrown).message;
    }
    this.#finishLoad(term, loader, failure);
  }

  #finishLoad(term: LeadershipTerm, loader: Loader, failure: string | undefined): void {
    if (this.#isCurrent(term)) this.#listener.loaded(term.partition, term.epoch, loader, failure);
    else this.#listener.loadAborted(term.partition);
  }

  /** Loads the batches of one read, and returns the offset to continue at. */
  async #read(log: PartitionLog, offset: number, loader: Loader): Promise<number> {
    const maxOffset = log.endOffset;
    const read = await log.read({ offset, maxBytes: this.#options.loadBytes, maxOffset, minOneMessage: true });
    if (read.kind === "refused") throw new OperationalError(errorName(read.error), read.message);
    await this.#feed(log, loader, read.chunks);
    // Compaction may have removed every record between here and the log end offset.
    return read.bytes === 0 ? maxOffset : read.nextOffset;
  }

  /** Passes the batches to the loader, yielding regularly so that a large load does not delay requests. */
  async #feed(log: PartitionLog, loader: Loader, chunks: readonly Buffer[]): Promise<void> {
    let stepBytes = 0;
    for (const chunk of chunks) {
      for (
        let at = 0, size = wholeBatchSize(chunk, 0, chunk.length);
        size > 0;
        size = wholeBatchSize(chunk, at, chunk.length)
      ) {
        const bytes = compressedPayload(chunk, at, size);
        const job = bytes && { codec: batchCodec(chunk, at), bytes, magic: batchMagic(chunk, at) };
        const decompressed = job && (await log.work.run("decompress", job)).result;
        loader.batch(chunk, at, size, decompressed);
        at += size;
        stepBytes += typeof decompressed === "object" ? decompressed.length : size;
        if (stepBytes < WORK_KINDS.coordinatorLoad.bytesEach) continue;
        stepBytes = 0;
        await nextTurn(this.#options.host.timers);
      }
    }
    await nextTurn(this.#options.host.timers);
  }
}
