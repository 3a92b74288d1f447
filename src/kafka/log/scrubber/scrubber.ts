import { Condition } from "../../../host/condition.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { RateLimiter } from "../../../host/rate-limiter.ts";
import { Sleeper } from "../../../host/wait.ts";
import { errorCode, isOperational } from "../../../lib/error.ts";
import type { PartitionLog } from "../log.ts";
import type { Segment } from "../segments/segment.ts";
import { SCRUBBER_FILE, formatCheckpoint, parseCheckpoint, type ScrubberCheckpoint } from "./checkpoint.ts";
import { ScrubFindings } from "./findings.ts";
import { FIRST_SEGMENT, Pass, readCost, type Cursor } from "./pass.ts";
import { READ_BYTES } from "./segment-scan.ts";
import { SegmentScrub, type ScrubContext, type ScrubOutcome } from "./segment-scrub.ts";

/** The disk is busy just after startup. */
const START_DELAY_MS_MAX = 10_000;
/** On a busy disk, it pauses after this much. That still allows 10 MiB/s, or 12 TB in two weeks. */
const GIVE_WAY_BYTES = 2 * 1024 * 1024;
const BUSY_POLL_MS = 50;
/** A repair that takes longer is waiting for something, or reads the rest of its log itself. */
const REPAIR_WAIT_MS_MAX = 600_000;
const SAVE_INTERVAL_MS = 5000;
/** Longer waits are split, because timers overflow. */
const SLEEP_MS_MAX = 3_600_000;
/** A segment whose log keeps changing under the reading is left to the next pass. */
const ATTEMPTS_MAX = 3;

export interface ScrubberConfig {
  readonly periodMs: number;
  readonly bytesPerSecond: number;
}

export interface ScrubberOptions {
  readonly host: Pick<Host, "clock" | "timers" | "disk" | "log">;
  readonly config: ScrubberConfig;
  /** By partition name. */
  readonly logs: ReadonlyMap<string, PartitionLog>;
  isUnderRepair(log: PartitionLog): boolean;
  /** The log directory for the checkpoint. */
  directory(): string | undefined;
}

/**
 * Verifies all segments in the background, and has damaged ones repaired. A pass takes half of the period, because a
 * byte may come first in one pass and last in the next.
 */
export class Scrubber {
  readonly counts = { bytes: 0, passes: 0, damaged: 0 };
  readonly findings = new ScrubFindings();
  /** The start of the last complete pass, on the wall clock. */
  verifiedSinceMs: number | undefined;
  pass: Pass | undefined;
  readonly #options: ScrubberOptions;
  readonly #tooSlow: Condition;
  readonly #unrepaired: Condition;
  readonly #unsaved: Condition;
  #context: ScrubContext | undefined;
  readonly #limiter: RateLimiter;
  #lastReadCost = 0;
  #savedMs = -Infinity;
  #isClosed = false;
  readonly #sleeper: Sleeper;

  constructor(options: ScrubberOptions) {
    const { host } = options;
    this.#options = options;
    this.#sleeper = new Sleeper(host.timers);
    this.#limiter = new RateLimiter(host, () => options.config.bytesPerSecond);
    this.#tooSlow = new Condition(host, host.log, { lasting: true });
    this.#unrepaired = new Condition(host, host.log, { lasting: true, level: "error" });
    this.#unsaved = new Condition(host, host.log, { lasting: true });
  }

  /** Resolves after `close`, as soon as the I/O in progress has ended. */
  async run(): Promise<void> {
    const { host, config, logs } = this.#options;
    const durationMs = config.periodMs / 2;
    await this.#sleepUntil(this.#nowMs + Math.min(START_DELAY_MS_MAX, durationMs / 10));
    let saved = this.#isClosed ? undefined : await this.#load();
    this.verifiedSinceMs = saved?.verifiedSinceMs;
    for (; !this.#isClosed; saved = undefined) {
      const startMs = saved?.passStartMs ?? host.clock.wallMs();
      const ageMs = host.clock.wallMs() - startMs;
      const pass = new Pass(logs.values(), this.#nowMs - ageMs, durationMs, saved ? saved.next : FIRST_SEGMENT);
      this.pass = pass;
      this.#checkBudget(pass);
      await this.#runPass(pass, startMs);
      if (this.#isClosed) return;
      if (saved === undefined || saved.next !== undefined) await this.#completed(pass, startMs);
      await this.#sleepUntil(pass.endMs);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#sleeper.close();
    for (const condition of [this.#tooSlow, this.#unrepaired, this.#unsaved]) condition.close();
  }

  get periodMs(): number {
    return this.#options.config.periodMs;
  }

  get #nowMs(): number {
    return this.#options.host.clock.monotonicMs();
  }

  async #runPass(pass: Pass, startMs: number): Promise<void> {
    for (let cursor = pass.cursor; cursor !== undefined && !this.#isClosed; cursor = pass.cursor) {
      const beganMs = this.#nowMs;
      pass.advance({ beganMs, ...(await this.#scrubAt(cursor, startMs)) });
      if (this.#isClosed || pass.cursor === undefined) return;
      if (Math.max(this.#nowMs, pass.dueMs) >= this.#savedMs + SAVE_INTERVAL_MS) await this.#save(startMs, pass.cursor);
      await this.#sleepUntil(pass.dueMs);
    }
  }

  async #completed(pass: Pass, startMs: number): Promise<void> {
    const { host, logs } = this.#options;
    this.counts.passes++;
    this.verifiedSinceMs = startMs;
    this.findings.prune(
      ({ partition, baseOffset }) =>
        logs.get(partition)?.segments.some((one) => one.baseOffset === baseOffset) === true,
    );
    this.#reportUnrepaired();
    if (pass.totalCost === 0) return;
    host.log.debug("Scrubber completed a pass", { since: new Date(startMs).toISOString() });
    await this.#save(startMs, undefined);
  }

  async #scrubAt(
    { partition, offset }: Cursor,
    startMs: number,
  ): Promise<{ readonly nextOffset: number; readonly bytes: number }> {
    for (let attempts = 0; ;) {
      if (offset > 0) await this.#awaitRepair(partition);
      const log = this.#options.logs.get(partition);
      const segment = log?.segments.findLast((one) => one.baseOffset <= offset) ?? log?.segments[0];
      if (log === undefined || segment === undefined || !this.#isCurrent(log))
        return { nextOffset: Infinity, bytes: 0 };
      if (log.isOpen && !log.isIdle) {
        await this.#sleepUntil(this.#nowMs + BUSY_POLL_MS);
        continue;
      }
      const nextOffset = log.segments.find((one) => one.baseOffset > segment.baseOffset)?.baseOffset ?? Infinity;
      const bytes = segment.writtenBytes;
      const outcome = await new SegmentScrub(this.#scrubContext(), log, segment).run(offset, async (reached) => {
        if (this.#nowMs >= this.#savedMs + SAVE_INTERVAL_MS) await this.#save(startMs, { partition, offset: reached });
      });
      if (this.#isClosed) return { nextOffset, bytes };
      this.#act(log, segment, outcome);
      // What replaces a deleted segment has just been written.
      if (outcome.kind !== "changed" || segment.stage === "deleted" || ++attempts === ATTEMPTS_MAX)
        return { nextOffset, bytes };
    }
  }

  /**
   * A repair may read only the damaged segment, and a disk that has damaged one may have damaged the next. So the pass
   * waits for a repair that interrupts it in the middle of a log.
   */
  async #awaitRepair(partition: string): Promise<void> {
    const untilMs = this.#nowMs + Math.min(REPAIR_WAIT_MS_MAX, this.periodMs / 2);
    while (!this.#isClosed && this.#nowMs < untilMs) {
      const log = this.#options.logs.get(partition);
      if (log === undefined || !this.#options.isUnderRepair(log)) return;
      await this.#sleepUntil(this.#nowMs + BUSY_POLL_MS);
    }
  }

  #isCurrent(log: PartitionLog): boolean {
    return !this.#isClosed && this.#options.logs.get(log.name) === log && !this.#options.isUnderRepair(log);
  }

  #scrubContext(): ScrubContext {
    const { host } = this.#options;
    return (this.#context ??= {
      clock: host.clock,
      disk: host.disk,
      buffer: Buffer.allocUnsafeSlow(2 * READ_BYTES),
      isCurrent: (log) => this.#isCurrent(log),
      pace: async (bytes, directory) => {
        await this.#limiter.take(this.#lastReadCost, this.#sleeper);
        const endsStep = (this.counts.bytes % GIVE_WAY_BYTES) + bytes >= GIVE_WAY_BYTES;
        if (endsStep && !this.#isClosed) await host.disk.background?.giveWay(directory);
        this.#lastReadCost = readCost(bytes);
        this.counts.bytes += bytes;
      },
      onRewritten: (path, position) => {
        this.counts.damaged++;
        host.log.error("Scrubber found damage on the disk, and rewrote the bytes from the page cache", {
          path,
          position,
        });
      },
    });
  }

  #act(log: PartitionLog, { baseOffset }: Segment, outcome: ScrubOutcome): void {
    const partition = log.name;
    if (outcome.kind === "intact") this.findings.intact(partition, baseOffset);
    else if (outcome.kind === "unreadable") this.findings.unrepairable(partition, baseOffset, outcome.reason);
    else if (outcome.kind === "changed") return;
    else if (log.onCorrupt === undefined)
      this.findings.unrepairable(partition, baseOffset, "it is damaged, and the replica is not in service");
    else if (this.findings.damaged(partition, baseOffset, outcome.damage)) {
      const { what, position } = outcome.damage;
      this.counts.damaged++;
      this.#options.host.log.error("Scrubber found a damaged segment", {
        partition,
        segment: baseOffset,
        what,
        position,
      });
      log.onCorrupt(baseOffset, what === "index" ? what : undefined);
    }
    this.#reportUnrepaired();
  }

  #reportUnrepaired(): void {
    const { unrepaired } = this.findings;
    const [first] = unrepaired;
    if (first === undefined) return this.#unrepaired.end("Scrubber has no unrepaired segments left");
    this.#unrepaired.holds(
      () => ({
        message: "Scrubber cannot read or repair a segment",
        reason: first.problem ?? "",
        action: "Check the disk, compare the replicas with odradek verify, and rebuild this one from an intact replica",
        fields: { partition: first.partition, segment: first.baseOffset, segments: unrepaired.length },
      }),
      String(unrepaired.length),
    );
  }

  #checkBudget({ totalCost, startMs, endMs }: Pass): void {
    const needed = Math.ceil((1000 * totalCost) / (endMs - startMs));
    const { bytesPerSecond, periodMs } = this.#options.config;
    if (needed <= bytesPerSecond) return this.#tooSlow.end("Scrubber can verify the logs within its period again");
    this.#tooSlow.holds(() => ({
      message: "Scrubber cannot verify the logs within its period",
      reason: `it needs ${needed} bytes per second, and may read ${bytesPerSecond}`,
      action: "Raise odradek.scrubber.io.max.bytes.per.second or odradek.scrubber.period.ms",
      fields: { periodMs },
    }));
  }

  async #load(): Promise<ScrubberCheckpoint | undefined> {
    const { host } = this.#options;
    const path = `${this.#options.directory()}/${SCRUBBER_FILE}`;
    try {
      const saved = parseCheckpoint((await host.disk.readFile(path, READ_BYTES)).toString(), host.clock.wallMs());
      if (saved !== undefined) return saved;
    } catch (error) {
      if (!isOperational(error)) throw error;
      if (errorCode(error) === "ENOENT") return undefined;
    }
    host.log.warn("Failed to read the scrubber's checkpoint; starting a new pass", { path });
    return undefined;
  }

  async #save(passStartMs: number, next: Cursor | undefined): Promise<void> {
    const directory = this.#options.directory();
    if (directory === undefined) return;
    this.#savedMs = this.#nowMs;
    const text = formatCheckpoint({ passStartMs, next, verifiedSinceMs: this.verifiedSinceMs });
    try {
      await replaceTextFile(this.#options.host.disk, directory, SCRUBBER_FILE, text);
      this.#unsaved.end("Saved the scrubber's checkpoint again");
    } catch (error) {
      if (!isOperational(error)) throw error;
      const reason = errorCode(error) ?? "EIO";
      const action = "Check the disk. Until then, a restart repeats a part of the pass";
      this.#unsaved.holds(() => ({
        message: "Failed to save the scrubber's checkpoint",
        reason,
        action,
        fields: { directory },
      }));
    }
  }

  /** Lets the event loop run even if the time has come. */
  async #sleepUntil(atMs: number): Promise<void> {
    do await this.#sleeper.sleep(Math.min(Math.max(0, Math.ceil(atMs - this.#nowMs)), SLEEP_MS_MAX));
    while (!this.#isClosed && this.#nowMs < atMs);
  }
}
