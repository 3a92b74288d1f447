import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import { Fill, type StateLimit, type StatePool } from "../../../host/state-limits.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { isExpired, type ProducerEntry } from "./producer-entry.ts";
import { ProducerState, type ProducerCounter } from "./producer-state.ts";
import type { SnapshotFiles } from "./snapshot-files.ts";

/** Idle producers are dropped above the first fill, down to the second. */
const SHED_FILL = { from: 0.75, to: 0.65 } as const;
/** A start that finds more than this has replayed producers that were dropped before, or that predate the limit. */
const LOADED_FILL_MAX = 1.05;
/** A Map holds at most 2^24 entries, deleted ones included, however large the heap is. */
const PARTITION_PRODUCERS_MAX = 2 ** 23;
/** In a partition with no more producers than this, timestamps are never taken as a sign of idleness. */
const FEW_PRODUCERS = 32;

type MemoryHost = Pick<Host, "clock" | "timers" | "log">;

/**
 * Counts the producer entries of all logs, and drops idle ones early when memory is short.
 *
 * A producer is idle if this broker has seen nothing of it for longer than clients retry. But a recovery, or a follower
 * that catches up, sees weeks of producers within seconds and can refuse none. If that overruns the limit, their
 * batches' timestamps decide, as in Kafka's own expiry. Clients choose those, so it is the last resort.
 */
export class ProducerMemory implements ProducerCounter {
  readonly limit: StateLimit;
  entries = 0;
  expiredEarly = 0;
  readonly #host: MemoryHost;
  readonly #idleMsMin: number;
  /** A log is known by its snapshot files, which exist before it does. */
  readonly #states = new Map<SnapshotFiles, ProducerState>();
  readonly #shedding: Condition;
  /** The sweep that each entry beyond the reserve advances. */
  #overrun: Steps<void> | undefined;
  #wasOverrun = false;
  #bytes = 0;

  constructor(host: MemoryHost, pool: StatePool, idleMsMin: number) {
    this.#host = host;
    this.#idleMsMin = idleMsMin;
    this.limit = pool.add("producers", {
      bytes: () => this.#bytes,
      reclaim: () => this.#shedOverrun(Infinity),
    });
    this.#shedding = new Condition(host, host.log.child("memory"), { lasting: true, recurring: true });
  }

  /** The logs that are open or being loaded. */
  get logCount(): number {
    return this.#states.size;
  }

  /** Returns an empty state, which counts in place of the log's previous one. */
  newState(log: SnapshotFiles): ProducerState {
    this.release(log);
    const state = new ProducerState();
    state.counter = this;
    this.#states.set(log, state);
    return state;
  }

  release(log: SnapshotFiles): void {
    const state = this.#states.get(log);
    if (state === undefined) return;
    this.#states.delete(log);
    this.removed(state.producers.size);
    this.resized(-state.bytes);
    state.counter = undefined;
  }

  wallMs(): number {
    return this.#host.clock.wallMs();
  }

  resized(bytes: number): void {
    this.#bytes += bytes;
  }

  added(count: number): void {
    this.entries += count;
    this.#shedOverrun(count);
  }

  /** Advances the sweep while the pool is beyond its reserve. */
  #shedOverrun(stepsMax: number): void {
    const bytesMax = this.limit.bytesAt(Fill.reserve);
    for (let step = 0; step < stepsMax && this.limit.bytes > bytesMax; step++) {
      this.#wasOverrun = true;
      this.#overrun ??= this.#shed(true);
      if (this.#overrun.next().done !== true) continue;
      this.#overrun = undefined;
      return;
    }
  }

  removed(count: number): void {
    this.entries -= count;
  }

  /** Applies producer.id.expiration.ms. Unlike in Kafka, old timestamps do not expire a producer that is active. */
  *expire(expirationMs: number): Steps<void> {
    const wallMs = this.wallMs();
    const seenMsMax = wallMs - Math.min(expirationMs, this.#idleMsMin);
    for (const state of this.#states.values()) {
      yield* state.expire(
        (entry) => isExpired(entry, wallMs, expirationMs) && entry.seenWallSeconds * 1000 <= seenMsMax,
      );
      yield 1;
    }
  }

  /** Makes room for new producers, if that is needed. */
  *relieve(when: "loaded" | "running"): Steps<void> {
    const { fill } = this.limit;
    const isOverrun = this.#wasOverrun || (when === "loaded" && fill > LOADED_FILL_MAX);
    this.#wasOverrun = false;
    this.#overrun = undefined;
    const before = this.expiredEarly;
    for (const state of this.#states.values())
      if (state.producers.size > PARTITION_PRODUCERS_MAX) yield* this.#shedOlderHalf(state, false);
    if (fill > SHED_FILL.from) yield* this.#shed(false);
    if (isOverrun && this.limit.fill > Fill.near) yield* this.#shed(true);
    if (this.expiredEarly > before)
      this.#shedding.holds(() => this.limit.report("Expiring idle producers early to save memory"));
  }

  close(): void {
    this.limit.close();
    this.#shedding.close();
  }

  /** Each round takes from the older half of the crowded partitions. The others follow if that yields nothing. */
  *#shed(trustsTimestamps: boolean): Steps<void> {
    for (let isCrowdedOnly = true; ;) {
      const before = this.expiredEarly;
      const sizeMin = Math.max(
        isCrowdedOnly ? Math.floor(this.entries / this.#states.size) : 0,
        trustsTimestamps ? FEW_PRODUCERS + 1 : 1,
      );
      let visited = 0;
      for (const state of this.#states.values()) {
        if (this.limit.fill <= SHED_FILL.to) return;
        if (state.producers.size >= sizeMin) yield* this.#shedOlderHalf(state, trustsTimestamps);
        if (++visited % 64 === 0) yield 64;
      }
      if (this.expiredEarly > before) continue;
      if (!isCrowdedOnly) return;
      isCrowdedOnly = false;
    }
  }

  *#shedOlderHalf(state: ProducerState, trustsTimestamps: boolean): Steps<void> {
    const median = yield* state.medianPosition();
    const isIdle = (entry: ProducerEntry): boolean => {
      const position = state.positionOf(entry);
      if (position > median) return false;
      const wallMs = this.wallMs();
      if (wallMs - (entry.seenWallSeconds + 1) * 1000 >= this.#idleMsMin) return true;
      if (!trustsTimestamps || position >= state.ledFromOffset) return false;
      // A timestamp far in the future must not keep an entry for ever.
      return Math.abs(wallMs - Number(entry.lastTimestamp)) >= this.#idleMsMin;
    };
    const dropped = yield* state.expire(isIdle);
    this.expiredEarly += dropped;
  }
}
