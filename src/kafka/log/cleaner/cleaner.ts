import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import { TaskGroup } from "../../../lib/task-group.ts";
import { NO_TIMESTAMP } from "../../records/batch.ts";
import type { PartitionLog } from "../log.ts";
import type { Segment } from "../segments/segment.ts";
import { CleanerPass, type PassOutcome } from "./cleaner-pass.ts";
import { KeyMap } from "./key-map.ts";

/** The longest delay that a timer supports. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** The log.cleaner.* broker configs. */
export interface CleanerConfig {
  readonly backoffMs: number;
  readonly dedupeBufferBytes: number;
  readonly ioBufferLoadFactor: number;
  readonly ioBufferBytes: number;
}

export interface LogCleanerOptions {
  readonly host: Pick<Host, "clock" | "timers" | "log" | "fail">;
  /** The logs to compact. */
  readonly logs: () => Iterable<PartitionLog>;
  /** The checkpointed offset below which keys are unique, or undefined if there is none. */
  readonly firstDirty: (log: PartitionLog) => number | undefined;
  readonly setFirstDirty: (log: PartitionLog, offset: number) => void;
  readonly cleanerConfig: CleanerConfig;
}

interface Candidate {
  readonly log: PartitionLog;
  readonly firstDirty: number;
  readonly firstUncleanable: number;
  readonly truncations: number;
  /** Dirty bytes as a fraction of clean plus dirty bytes. */
  readonly ratio: number;
}

interface Running {
  readonly name: string;
  aborted: boolean;
}

/** Compacts logs, the dirtiest first and one at a time. Source: kafka.log.LogCleaner, LogCleanerManager. */
export class LogCleaner {
  readonly #options: LogCleanerOptions;
  readonly #tasks: TaskGroup;
  readonly #map: KeyMap;
  /** Logs that could not be cleaned. They are skipped until the broker restarts. */
  readonly #uncleanable = new WeakSet<PartitionLog>();
  #running: Running | undefined;
  #timer: Timer | undefined;
  #closed = false;

  constructor(options: LogCleanerOptions) {
    this.#options = options;
    this.#tasks = new TaskGroup((error) => options.host.fail(error));
    this.#map = new KeyMap(options.cleanerConfig.dedupeBufferBytes, options.cleanerConfig.ioBufferLoadFactor);
  }

  /** Checks for work after every backoff interval, and immediately after a completed pass. */
  start(): void {
    this.#wait(this.#options.cleanerConfig.backoffMs);
  }

  #wait(delayMs: number): void {
    if (this.#closed) return;
    this.#timer = this.#options.host.timers.after(Math.min(delayMs, DELAY_MS_MAX), () => {
      this.#tasks.run(async () => {
        const cleaned = await this.cleanOnce();
        this.#wait(cleaned ? 0 : this.#options.cleanerConfig.backoffMs);
      });
    });
  }

  /** Aborts the pass over the named log, if one is running, at its next abort check. */
  abort(name: string): void {
    if (this.#running?.name === name) this.#running.aborted = true;
  }

  /** Aborts the running pass and prevents new ones. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    if (this.#running !== undefined) this.#running.aborted = true;
    await this.#tasks.settled();
  }

  /** Runs one pass over the dirtiest eligible log. Returns false if there is none or the pass did not complete. */
  async cleanOnce(): Promise<boolean> {
    const candidate = await this.#dirtiest();
    if (candidate === undefined || this.#closed) return false;
    const { log, firstDirty, firstUncleanable, truncations } = candidate;
    const running: Running = { name: log.name, aborted: false };
    this.#running = running;
    const windowBytes = this.#options.cleanerConfig.ioBufferBytes / 2;
    const pass = new CleanerPass({
      log,
      map: this.#map,
      firstDirty,
      firstUncleanable,
      truncations,
      windowBytes,
      aborted: () => running.aborted,
    });
    const outcome = (await log.guarded(() => pass.run())) ?? { kind: "aborted" };
    this.#running = undefined;
    this.#map.clear();
    this.#settle(log, firstDirty, outcome);
    return outcome.kind === "cleaned";
  }

  #settle(log: PartitionLog, firstDirty: number, outcome: PassOutcome): void {
    const logger = this.#options.host.log;
    switch (outcome.kind) {
      case "cleaned": {
        const { endOffset, bytesBefore, bytesAfter } = outcome;
        this.#options.setFirstDirty(log, endOffset);
        logger.info("Compacted log", {
          log: log.name,
          firstDirty,
          endOffset,
          bytesBefore,
          bytesAfter,
          shrunk: bytesAfter < bytesBefore,
        });
        break;
      }
      case "aborted":
        logger.info("Aborted log compaction", { log: log.name, firstDirty });
        break;
      case "uncleanable":
        this.#uncleanable.add(log);
        logger.error("Failed to compact log; it will grow uncompacted until the broker restarts", {
          log: log.name,
          directory: log.directory,
          problem: outcome.problem,
        });
        break;
    }
  }

  async #dirtiest(): Promise<Candidate | undefined> {
    let best: Candidate | undefined;
    for (const log of this.#options.logs()) {
      if (this.#uncleanable.has(log)) continue;
      const candidate = await log.guarded(() => this.#candidate(log));
      if (candidate !== undefined && candidate.ratio > (best?.ratio ?? -1)) best = candidate;
    }
    return best;
  }

  /** Returns undefined if the log does not need cleaning. */
  async #candidate(log: PartitionLog): Promise<Candidate | undefined> {
    const { truncations } = log;
    const firstDirty = this.#firstDirty(log);
    const dirty = log.segments.filter(
      (segment, index) => !segment.active && (log.segments[index + 1]?.baseOffset ?? Infinity) > firstDirty,
    );
    const firstUncleanable = await this.#firstUncleanable(log, dirty);
    const cleanable = dirty.filter((segment) => segment.baseOffset < firstUncleanable);
    const dirtyBytes = sizeOf(cleanable);
    const cleanBytes = sizeOf(log.segments.filter((segment) => segment.baseOffset < firstDirty));
    if (firstUncleanable <= firstDirty || dirtyBytes === 0) return undefined;
    const ratio = dirtyBytes / (cleanBytes + dirtyBytes);
    return ratio > log.config.minCleanableDirtyRatio || (await this.#isOverdue(log, cleanable))
      ? { log, firstDirty, firstUncleanable, truncations, ratio }
      : undefined;
  }

  /** The checkpointed offset, or the log start offset if the checkpoint is missing or outside the log's range. */
  #firstDirty(log: PartitionLog): number {
    const checkpointed = this.#options.firstDirty(log);
    if (checkpointed === undefined) return log.startOffset;
    if (checkpointed >= log.startOffset && checkpointed <= log.endOffset) return checkpointed;
    this.#options.setFirstDirty(log, log.startOffset);
    return log.startOffset;
  }

  /** The base offset of the first segment that a pass must not touch. */
  async #firstUncleanable(log: PartitionLog, dirty: readonly Segment[]): Promise<number> {
    const limit = log.segments.findLast((segment) => segment.baseOffset <= log.cleanableOffset)?.baseOffset ?? 0;
    const lagMs = log.config.minCompactionLagMs;
    if (lagMs <= 0) return limit;
    const newestMs = this.#options.host.clock.wallMs() - lagMs;
    for (const segment of dirty) {
      if (segment.baseOffset >= limit) break;
      if ((await segment.largestTimestamp()) > newestMs) return segment.baseOffset;
    }
    return limit;
  }

  /**
   * Whether a record has been uncompacted for over max.compaction.lag.ms. A segment's age is that of its first batch.
   */
  async #isOverdue(log: PartitionLog, cleanable: readonly Segment[]): Promise<boolean> {
    const oldestMs = this.#options.host.clock.wallMs() - log.config.maxCompactionLagMs;
    if (oldestMs <= 0) return false;
    for (const segment of cleanable) {
      if (segment.firstTimestamp === NO_TIMESTAMP) await segment.loadFirstTimestamp();
      if (segment.firstTimestamp > 0 && segment.firstTimestamp < oldestMs) return true;
    }
    return false;
  }
}

function sizeOf(segments: readonly Segment[]): number {
  return segments.reduce((bytes, segment) => bytes + segment.sizeBytes, 0);
}
