import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { NO_TIMESTAMP } from "../../records/batch.ts";
import type { PartitionLog } from "../log.ts";
import type { Segment } from "../segments/segment.ts";
import { CleanerPass } from "./cleaner-pass.ts";
import { SECRET_BYTES } from "./key-hash.ts";
import { KeyMap } from "./key-map.ts";
import { Pacer } from "./pacer.ts";
import type { PassOutcome } from "./pass-outcome.ts";

/** The longest delay that a timer supports. */
const DELAY_MS_MAX = 2 ** 31 - 1;
const NO_ROOM_RETRY_MS = 600_000;

/** The log.cleaner.* broker configs. They are read on each use, so they may change. */
export interface CleanerConfig {
  readonly backoffMs: number;
  readonly dedupeBufferBytes: number;
  readonly ioBufferLoadFactor: number;
  readonly ioBufferBytes: number;
  /** For reads and writes together. No limit if it is absent, or 0 or less. */
  readonly ioBytesPerSecondMax?: number;
}

/** What the last search for a log to clean found. */
export interface SearchStats {
  /** On the monotonic clock. */
  readonly startedMs: number;
  readonly dirtyRatioMax: number;
  /** The longest that a record has waited beyond max.compaction.lag.ms. */
  readonly delayMsMax: number;
}

/** Describes the last completed pass. */
export interface PassStats {
  readonly elapsedMs: number;
  readonly mapUtilization: number;
  /** The fraction of the cleaned bytes that was kept. */
  readonly recopyRatio: number;
}

export interface LogCleanerOptions {
  readonly host: Pick<Host, "clock" | "timers" | "random" | "log" | "fail">;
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
  readonly dirtyBytes: number;
  /** How long its oldest dirty record has waited beyond max.compaction.lag.ms. */
  readonly delayMs: number;
}

interface Running {
  readonly name: string;
  aborted: boolean;
}

/** Compacts logs, the dirtiest first and one at a time. Source: kafka.log.LogCleaner, LogCleanerManager. */
export class LogCleaner {
  lastSearch: SearchStats;
  lastPass: PassStats = { elapsedMs: 0, mapUtilization: 0, recopyRatio: 0 };
  readonly #options: LogCleanerOptions;
  readonly #tasks: TaskGroup;
  readonly #pacer: Pacer;
  /** Shared by consecutive passes, and released when there is nothing to clean. */
  #map: KeyMap | undefined;
  /** Logs that could not be cleaned, with their dirty bytes. They are skipped until a repair or a restart. */
  readonly #uncleanable = new WeakMap<PartitionLog, number>();
  /** Logs whose copy did not fit. Each try fills the disk for a while, so the next waits for more space or for time. */
  readonly #postponed = new WeakMap<PartitionLog, { readonly freeBytes: number; readonly untilMs: number }>();
  #running: Running | undefined;
  #timer: Timer | undefined;
  #closed = false;

  constructor(options: LogCleanerOptions) {
    this.#options = options;
    this.#tasks = new TaskGroup((error) => options.host.fail(error));
    this.#pacer = new Pacer(options.host, () => options.cleanerConfig.ioBytesPerSecondMax ?? 0);
    this.lastSearch = { startedMs: options.host.clock.monotonicMs(), dirtyRatioMax: 0, delayMsMax: 0 };
  }

  /** Bytes read and written since the broker started. */
  get ioBytes(): number {
    return this.#pacer.ioBytes;
  }

  get uncleanable(): { readonly log: PartitionLog; readonly dirtyBytes: number }[] {
    return [...this.#options.logs()].flatMap((log) => {
      const dirtyBytes = this.#uncleanable.get(log);
      return dirtyBytes === undefined ? [] : { log, dirtyBytes };
    });
  }

  /** Checks for work after every backoff interval, and immediately after a pass that was not aborted. */
  start(): void {
    this.#wait(this.#options.cleanerConfig.backoffMs);
  }

  #wait(delayMs: number): void {
    if (this.#closed) return;
    this.#timer = this.#options.host.timers.after(Math.min(delayMs, DELAY_MS_MAX), () => {
      this.#tasks.run(async () => {
        const outcome = await this.#cleanDirtiest();
        this.#wait(outcome === undefined || outcome.kind === "aborted" ? this.#options.cleanerConfig.backoffMs : 0);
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
    return (await this.#cleanDirtiest())?.kind === "cleaned";
  }

  async #cleanDirtiest(): Promise<PassOutcome | undefined> {
    const candidate = await this.#dirtiest();
    if (candidate === undefined || this.#closed) {
      this.#map = undefined;
      return undefined;
    }
    const { host, cleanerConfig: config } = this.#options;
    const { log, firstDirty, firstUncleanable, truncations } = candidate;
    // Recovery takes a checkpoint entry as the sign that a log may have gaps, even if this pass does not complete.
    if (this.#options.firstDirty(log) === undefined) this.#options.setFirstDirty(log, firstDirty);
    const running: Running = { name: log.name, aborted: false };
    this.#running = running;
    const startedMs = host.clock.monotonicMs();
    const map = (this.#map ??= new KeyMap(host.random.bytes(SECRET_BYTES)));
    const pass = new CleanerPass({
      log,
      map,
      mapLimits: {
        bytesMax: config.dedupeBufferBytes,
        loadFactor: config.ioBufferLoadFactor,
        firstOffset: firstDirty,
        endOffset: firstUncleanable,
      },
      pacer: this.#pacer,
      clock: host.clock,
      firstDirty,
      firstUncleanable,
      truncations,
      windowBytes: Math.floor(config.ioBufferBytes / 2),
      aborted: () => running.aborted,
    });
    const freeBytes = log.reserve.freeBytes + log.reserve.reserveBytes / 4;
    const outcome = (await log.guarded(() => pass.run())) ?? { kind: "aborted" };
    this.#running = undefined;
    if (outcome.kind === "noRoom")
      this.#postponed.set(log, { freeBytes, untilMs: host.clock.monotonicMs() + NO_ROOM_RETRY_MS });
    if (outcome.kind === "cleaned") {
      this.lastPass = {
        elapsedMs: host.clock.monotonicMs() - startedMs,
        mapUtilization: map.utilization,
        recopyRatio: outcome.bytesAfter / Math.max(1, outcome.bytesBefore),
      };
    }
    this.#settle(candidate, outcome);
    return outcome;
  }

  #settle({ log, firstDirty, dirtyBytes, truncations }: Candidate, outcome: PassOutcome): void {
    const logger = this.#options.host.log;
    switch (outcome.kind) {
      case "cleaned": {
        const { endOffset, bytesBefore, bytesAfter } = outcome;
        // After a truncation, other records may take the offsets that were cleaned.
        if (log.truncations === truncations) this.#options.setFirstDirty(log, endOffset);
        logger.info("Compacted log", {
          log: log.name,
          firstDirty,
          endOffset,
          bytesBefore,
          bytesAfter,
          shrunk: bytesAfter < bytesBefore,
          elapsedMs: Math.round(this.lastPass.elapsedMs),
        });
        break;
      }
      case "aborted":
        logger.info("Aborted log compaction", { log: log.name, firstDirty });
        break;
      case "noRoom":
        logger.warn("Postponed log compaction: the disk has no room for the copy of a segment", { log: log.name });
        break;
      case "uncleanable":
        this.#uncleanable.set(log, dirtyBytes);
        logger.error("Failed to compact log; it will grow uncompacted until it is repaired or the broker restarts", {
          log: log.name,
          directory: log.directory,
          problem: outcome.problem,
        });
        if (outcome.damagedSegment !== undefined) log.onCorrupt?.(outcome.damagedSegment);
        break;
    }
  }

  async #dirtiest(): Promise<Candidate | undefined> {
    const stats = { startedMs: this.#options.host.clock.monotonicMs(), dirtyRatioMax: 0, delayMsMax: 0 };
    let best: Candidate | undefined;
    this.#pacer.resumed();
    for (const log of this.#options.logs()) {
      const candidate = await log.guarded(() => this.#candidate(log));
      if (this.#pacer.mustPause) await this.#pacer.pause();
      if (this.#uncleanable.has(log)) {
        this.#uncleanable.set(log, candidate?.dirtyBytes ?? 0);
      } else if (candidate !== undefined) {
        const { ratio, delayMs } = candidate;
        stats.dirtyRatioMax = Math.max(stats.dirtyRatioMax, ratio);
        stats.delayMsMax = Math.max(stats.delayMsMax, delayMs);
        const isDue = ratio > log.config.minCleanableDirtyRatio || delayMs > 0;
        if (isDue && !this.#isPostponed(log) && ratio > (best?.ratio ?? -1)) best = candidate;
      }
    }
    this.lastSearch = stats;
    return best;
  }

  #isPostponed(log: PartitionLog): boolean {
    const { freeBytes = 0, untilMs = 0 } = this.#postponed.get(log) ?? {};
    return log.reserve.freeBytes < freeBytes && this.#options.host.clock.monotonicMs() < untilMs;
  }

  /** Returns undefined if the log has nothing that could be cleaned. */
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
    const delayMs = await this.#delayMs(log, cleanable);
    return { log, firstDirty, firstUncleanable, truncations, ratio, dirtyBytes, delayMs };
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

  /** How long the segments have waited beyond max.compaction.lag.ms. A segment's age is that of its first batch. */
  async #delayMs(log: PartitionLog, cleanable: readonly Segment[]): Promise<number> {
    const dueMs = this.#options.host.clock.wallMs() - log.config.maxCompactionLagMs;
    if (dueMs <= 0) return 0;
    let delayMs = 0;
    for (const segment of cleanable) {
      if (segment.firstTimestamp === NO_TIMESTAMP) await segment.loadFirstTimestamp();
      if (segment.firstTimestamp > 0) delayMs = Math.max(delayMs, dueMs - Number(segment.firstTimestamp));
    }
    return delayMs;
  }
}

function sizeOf(segments: readonly Segment[]): number {
  return segments.reduce((bytes, segment) => bytes + segment.sizeBytes, 0);
}
