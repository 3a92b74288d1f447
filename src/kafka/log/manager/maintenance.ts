import { Condition } from "../../../host/condition.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { nextTurn } from "../../../host/wait.ts";
import type { LogDirectory } from "../files/log-directory.ts";
import { heldByFutureTimestamp, heldLogsReport, type HeldLog } from "../future-timestamps.ts";
import type { PartitionLog } from "../log.ts";
import { Scrubber } from "../scrubber/scrubber.ts";
import type { LogStore } from "./log-store.ts";
import { DELAY_MS_MAX, LOG_CONCURRENCY } from "./options.ts";
import { SpaceWatch } from "./space-watch.ts";

/** Delays the first background tasks, because the disk is busy just after startup. */
const FIRST_TASK_DELAY_MS = 30_000;
/** The metrics show this soon that an operator has removed records that were set aside. */
const SET_ASIDE_CHECK_MS = 10_000;
const SPACE_CHECK_MS = 1000;
/** On a full disk, a lowered retention takes effect this soon. */
const FULL_RETENTION_CHECK_MS = 3000;
const PRODUCER_MEMORY_CHECK_MS = 10_000;

/** The periodic tasks of a broker's logs: retention, flushes, checkpoints, scrubbing and the expiry of producers. */
export class Maintenance {
  /** Undefined if it is disabled. */
  readonly scrubber: Scrubber | undefined;
  readonly #store: LogStore;
  readonly #retentionBlocked: Condition;
  readonly #retentionTurn = new Slots(1);
  readonly #spaceWatches: readonly SpaceWatch[];

  constructor(store: LogStore) {
    const { host, scrubber: config } = store.options;
    this.#store = store;
    this.#retentionBlocked = new Condition(host, host.log, { lasting: true });
    this.#spaceWatches = store.options.reserveBytes === 0 ? [] : store.live().map((one) => new SpaceWatch(store, one));
    this.scrubber =
      config &&
      new Scrubber({
        host,
        config,
        logs: store.current,
        isUnderRepair: (log) => log.damage !== undefined || store.busy.has(log.name),
        directory: () => store.live()[0]?.path,
      });
  }

  async checkSpace(): Promise<void> {
    await Promise.all(this.#spaceWatches.map((watch) => watch.check()));
  }

  /** Starts the cleaner and the periodic tasks. */
  start(): void {
    this.#store.cleaner?.start();
    this.#store.tasks.run(async () => this.scrubber?.run());
    const { options } = this.#store;
    const every = this.#every.bind(this);
    const applyRetention = (): Promise<number> => this.#retentionTurn.run(() => this.deleteOldSegments());
    every(FIRST_TASK_DELAY_MS, options.retentionCheckMs, applyRetention);
    for (const watch of this.#spaceWatches) every(SPACE_CHECK_MS, SPACE_CHECK_MS, () => watch.check());
    if (this.#spaceWatches.length > 0 && options.retentionCheckMs < DELAY_MS_MAX)
      every(FULL_RETENTION_CHECK_MS, FULL_RETENTION_CHECK_MS, async () => {
        if (this.#store.live().some(({ reserve }) => reserve.isFull)) await applyRetention();
      });
    every(FIRST_TASK_DELAY_MS, options.flushCheckMs, () => this.#flushOld());
    every(FIRST_TASK_DELAY_MS, options.recoveryPointCheckpointMs, () => this.checkpointRecoveryPoints());
    every(FIRST_TASK_DELAY_MS, options.startOffsetCheckpointMs, () =>
      this.#save((directory) => directory.startOffsets),
    );
    every(options.highWatermarkCheckpointMs, options.highWatermarkCheckpointMs, () =>
      this.#save((directory) => directory.highWatermarks),
    );
    every(SET_ASIDE_CHECK_MS, SET_ASIDE_CHECK_MS, async () => {
      for (const { path } of this.#store.live())
        await this.#store.onDisk(path, () => this.#store.setAside.refresh(path));
    });
    const { scheduler, producers } = this.#store.context;
    every(options.producerExpirationCheckMs, options.producerExpirationCheckMs, () => this.#expireProducers());
    every(PRODUCER_MEMORY_CHECK_MS, PRODUCER_MEMORY_CHECK_MS, () =>
      scheduler.background().run(producers.relieve("running")),
    );
  }

  /** Applies a changed producer.id.expiration.ms without waiting for the next check. */
  expireProducersSoon(): void {
    this.#store.after(0, () => this.#expireProducers());
  }

  #expireProducers(): Promise<void> {
    const { context, options } = this.#store;
    return context.scheduler.background().run(context.producers.expire(options.producerExpirationMs));
  }

  close(): void {
    this.scrubber?.close();
    this.#retentionBlocked.close();
    for (const watch of this.#spaceWatches) watch.close();
    this.#store.context.producers.close();
  }

  /**
   * Applies retention to all logs. Compact-only logs lose just the segments below their start offset. Returns the
   * number of segments deleted.
   */
  async deleteOldSegments(): Promise<number> {
    let count = 0;
    const held: HeldLog[] = [];
    await this.#forEachLog(async (log) => {
      if (this.#store.unconfirmed.has(log.name) || log.damage !== undefined) return;
      const gone = await log.deleteOldSegments();
      count += gone;
      const future = await heldByFutureTimestamp(log, this.#store.context.clock.wallMs());
      if (future !== undefined) held.push(future);
      // Deletion renames files synchronously and all logs may be due at once, so yield to let requests run.
      if (gone > 0) await nextTurn(this.#store.options.host.timers);
    });
    if (held.length === 0) this.#retentionBlocked.end("Retention is no longer blocked");
    else
      this.#retentionBlocked.holds(
        () => heldLogsReport(held),
        held
          .map(({ partition }) => partition)
          .toSorted()
          .join(),
      );
    return count;
  }

  async checkpointRecoveryPoints(): Promise<void> {
    await this.#save((directory) => directory.recoveryPoints);
    await this.#forEachLog((log) => log.pruneSnapshots());
  }

  #forEachLog(task: (log: PartitionLog) => Promise<void>): Promise<void> {
    const pace = this.#store.context.scheduler.background();
    return forEach([...this.#store.all()], LOG_CONCURRENCY, async (log) => {
      await task(log);
      await pace.step();
    });
  }

  async #save(writerOf: (directory: LogDirectory) => LogDirectory["recoveryPoints"]): Promise<void> {
    for (const directory of this.#store.live()) {
      writerOf(directory).request();
      await writerOf(directory).settled();
    }
  }

  #flushOld(): Promise<void> {
    return this.#forEachLog(async (log) => {
      if (this.#store.context.clock.wallMs() - log.lastFlushMs >= log.config.flushMs) await log.flush();
    });
  }

  #every(firstMs: number, periodMs: number, task: () => Promise<unknown>): void {
    if (periodMs >= DELAY_MS_MAX) return;
    this.#store.after(firstMs, async () => {
      await task();
      if (this.#store.state !== "closed") this.#every(periodMs, periodMs, task);
    });
  }
}
