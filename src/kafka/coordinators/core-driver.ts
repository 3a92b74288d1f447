import { Alarm } from "../../host/alarm.ts";
import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { assert, must } from "../../lib/assert.ts";
import type { Now } from "./deadlines.ts";

/** The pure core of a coordinator. */
interface DrivenCore<Effect> {
  /** The core adds to these, and the driver takes them. */
  readonly effects: Effect[];
  readonly nextDeadlineMs: number | undefined;
  readonly ownedPartitions: Iterable<number>;
  /** Handles the deadlines that have passed, if any. */
  expire(now: Now): void;
}

type PartitionCheck = (partition: number, now: Now) => void;

export interface CoreDriverOptions<Effect> {
  readonly host: Pick<Host, "clock" | "timers">;
  /** A coordinator replaces its core when it learns the partition count. */
  core(): DrivenCore<Effect>;
  apply(effect: Effect): void;
}

/**
 * What the drivers of all coordinators do: supply the time, apply effects in order, fire deadlines, run periodic checks,
 * and hold each request that waits for its response (`Waiting`) under a ticket.
 */
export class CoreDriver<Effect, Waiting> {
  readonly #options: CoreDriverOptions<Effect>;
  readonly #alarm: Alarm;
  #alarmAtMs = Infinity;
  readonly #waiting = new Map<number, Waiting>();
  #lastTicket = 0;
  #isApplyingEffects = false;
  readonly #checkTimers = new Map<PartitionCheck, Timer>();
  #isStopped = false;

  constructor(options: CoreDriverOptions<Effect>) {
    this.#options = options;
    this.#alarm = new Alarm(options.host, () => {
      this.#alarmAtMs = Infinity;
      this.run((now) => options.core().expire(now));
    });
  }

  /** Feeds the core an input and applies its effects. If an effect calls this, the new ones follow the earlier ones. */
  run<T>(input: (now: Now) => T): T {
    const { clock } = this.#options.host;
    const result = input({ ms: clock.monotonicMs(), wallMs: clock.wallMs() });
    if (!this.#isApplyingEffects) this.#applyEffects();
    return result;
  }

  /** Like `run`, for a request that the core answers with an effect that has its ticket. */
  submit(waiting: Waiting, input: (ticket: number, now: Now) => void): void {
    const ticket = ++this.#lastTicket;
    this.#waiting.set(ticket, waiting);
    this.run((now) => input(ticket, now));
  }

  /** Removes the request, so that the caller can answer it. */
  take(ticket: number): Waiting {
    const waiting = must(this.#waiting.get(ticket), "the request that waits for a coordinator's response");
    this.#waiting.delete(ticket);
    return waiting;
  }

  /** Runs `check` on each owned partition, one per event loop turn, and again `intervalMs` after each round. */
  nowAndEvery(intervalMs: number, check: PartitionCheck): void {
    const next = ([partition, ...rest]: Iterable<number>): void => {
      if (this.#isStopped) return;
      if (partition === undefined) return this.every(intervalMs, check);
      this.run((now) => check(partition, now));
      this.#options.host.timers.soon(() => next(rest));
    };
    next(this.#options.core().ownedPartitions);
  }

  /** Like `nowAndEvery`, with the first round after `intervalMs`. */
  every(intervalMs: number, check: PartitionCheck): void {
    const timer = this.#options.host.timers.after(intervalMs, () => this.nowAndEvery(intervalMs, check));
    this.#checkTimers.set(check, timer);
  }

  /** Ends deadlines and checks. Inputs still run, so that unloading can answer the waiting requests. */
  stop(): void {
    this.#isStopped = true;
    this.#alarm.set(undefined);
    for (const timer of this.#checkTimers.values()) timer.cancel();
  }

  assertAllAnswered(): void {
    assert(this.#waiting.size === 0, `${this.#waiting.size} requests still wait for a closed coordinator`);
  }

  #applyEffects(): void {
    const core = this.#options.core();
    this.#isApplyingEffects = true;
    for (const effect of core.effects) this.#options.apply(effect);
    core.effects.length = 0;
    this.#isApplyingEffects = false;
    // An alarm that is early does no harm, and leaving it saves a timer for each heartbeat and each held request.
    const deadlineMs = core.nextDeadlineMs;
    if (this.#isStopped || deadlineMs === undefined || deadlineMs >= this.#alarmAtMs) return;
    this.#alarmAtMs = deadlineMs;
    this.#alarm.set(deadlineMs);
  }
}
