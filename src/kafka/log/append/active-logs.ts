import type { Clock, Timer, Timers } from "../../../host/clock.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import type { ActiveLog } from "../files/active-list.ts";

/** A synced log leaves the list after so long without a write. */
export const QUIET_MS = 5000;
/** The same for a log that has come back within this time, so that few of its writes wait. */
export const LONG_QUIET_MS = 60_000;

export interface SyncedLog {
  readonly name: string;
  syncedOffset(): number;
  hasUnsyncedBatches(): boolean;
  /** Never rejects for an I/O error, which fails the log. */
  sync(): Promise<void>;
}

/** What `ActiveLogs` knows of one log. The log keeps it, so that a write needs no lookup. */
export class Activity {
  readonly log: SyncedLog;
  /** Set from the first write on, until the log is durably listed. */
  listing: Promise<void> | undefined;
  isActive = false;
  lastWriteMs = -Infinity;
  quietMs = QUIET_MS;
  /** Infinity if all is synced. */
  unsyncedSinceMs = Infinity;

  constructor(log: SyncedLog) {
    this.log = log;
  }
}

export interface ActiveLogsOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly tasks: TaskGroup;
  /** odradek.sync.interval.ms. 0 leaves the logs to the kernel, and they stay listed. */
  readonly pauseMs: number;
  /** Never rejects for an I/O error, which fails the directory. */
  saveList(logs: readonly ActiveLog[]): Promise<void>;
}

/**
 * The logs of one directory that were written lately. It syncs them in rounds, and keeps a durable list of them, so that a
 * start after a power cut knows which may have lost their ends. See docs/internals/power-cuts.md.
 */
export class ActiveLogs {
  readonly #options: ActiveLogsOptions;
  readonly #active = new Set<Activity>();
  /** The last write of the list that was requested, and the same until it begins. */
  #lastSave = Promise.resolve();
  #nextSave: Promise<void> | undefined;
  /** Set from the start of a pause to the end of its round. */
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: ActiveLogsOptions) {
    this.#options = options;
  }

  /** 0 if all is synced. */
  get oldestUnsyncedMs(): number {
    const nowMs = this.#options.clock.monotonicMs();
    const times = Array.from(this.#active, ({ unsyncedSinceMs }) => unsyncedSinceMs);
    return nowMs - minOf(times, nowMs);
  }

  /** Call for each write that counts before it is synced. If this returns a promise, the write must not count before that resolves. */
  noteWrite(activity: Activity): Promise<void> | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    if (!activity.isActive) this.#activate(activity, nowMs);
    activity.lastWriteMs = nowMs;
    activity.unsyncedSinceMs = Math.min(activity.unsyncedSinceMs, nowMs);
    return activity.listing;
  }

  /** Ends the rounds. Resolves when the list is no longer being written. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    return this.#lastSave;
  }

  #activate(activity: Activity, nowMs: number): void {
    activity.isActive = true;
    activity.quietMs = nowMs - activity.lastWriteMs < LONG_QUIET_MS ? LONG_QUIET_MS : QUIET_MS;
    this.#active.add(activity);
    activity.listing = this.#save().then(() => void (activity.listing = undefined));
    this.#scheduleRound();
  }

  /** Resolves after a write of the list that has begun after this call. */
  #save(): Promise<void> {
    if (this.#nextSave !== undefined) return this.#nextSave;
    const saved = this.#lastSave.then(() => {
      this.#nextSave = undefined;
      return this.#options.saveList(Array.from(this.#active, ({ log }) => [log.name, log.syncedOffset()]));
    });
    this.#options.tasks.run(() => saved);
    return (this.#lastSave = this.#nextSave = saved);
  }

  #scheduleRound(): void {
    const { timers, tasks, pauseMs } = this.#options;
    if (this.#timer !== undefined || this.#isClosed || pauseMs === 0 || this.#active.size === 0) return;
    this.#timer = timers.after(pauseMs, () => tasks.run(() => this.#round()));
  }

  async #round(): Promise<void> {
    const { clock } = this.#options;
    let hasSynced = false;
    for (const activity of Array.from(this.#active)) {
      if (this.#isClosed) return;
      const { log } = activity;
      const beganMs = clock.monotonicMs();
      if (log.hasUnsyncedBatches()) {
        await log.sync();
        hasSynced = true;
      }
      activity.unsyncedSinceMs = log.hasUnsyncedBatches() ? beganMs : Infinity;
    }
    if (this.#isClosed) return;
    const sizeBefore = this.#active.size;
    this.#dropQuiet();
    if (hasSynced || this.#active.size < sizeBefore) await this.#save();
    this.#timer = undefined;
    this.#scheduleRound();
  }

  #dropQuiet(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const activity of this.#active) {
      const { log, listing, lastWriteMs, quietMs } = activity;
      if (listing !== undefined || nowMs - lastWriteMs < quietMs || log.hasUnsyncedBatches()) continue;
      activity.isActive = false;
      this.#active.delete(activity);
    }
  }
}
