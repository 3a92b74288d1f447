import { assert, must } from "../../lib/assert.ts";
import { OperationalError, relayed, toError } from "../../lib/error.ts";
import { Prng } from "../../lib/prng.ts";
import type { Timer } from "../clock.ts";
import { Fabric } from "./fabric.ts";
import type { CurrentTurn } from "./life.ts";
import { SimNode } from "./node.ts";
import {
  diskDefaults,
  networkDefaults,
  worldDefaults,
  type DiskOptions,
  type NodeFailure,
  type WorldOptions,
} from "./options.ts";
import { eventKinds, Schedule } from "./schedule.ts";
import { drive } from "./turns.ts";

/** When a run stops: at a world time, after a duration, or once a condition (checked before every event) holds. */
export type RunGoal =
  | { readonly untilMs: number }
  | { readonly forMs: number }
  | { readonly until: () => boolean; readonly withinMs: number };

/** Log lines per node in a failed run's error message. */
const reportLinesMax = 15;

/** A seeded simulation of many nodes in one process. Time advances only inside `run` and `settle`. */
export class World {
  readonly net: Fabric;
  readonly nodes: SimNode[] = [];
  /** All node failures so far, expected or not. */
  readonly failures: NodeFailure[] = [];
  readonly #options: WorldOptions;
  readonly #root: Prng;
  readonly #schedule: Schedule;
  readonly #current: CurrentTurn = { lives: [] };
  #fatal: { code: string; what: string; cause: Error } | undefined;
  #running = false;

  constructor(options: WorldOptions) {
    this.#options = options;
    this.#root = new Prng(options.seed);
    this.#schedule = new Schedule({ priorities: this.#root.fork("schedule"), onEvent: options.onEvent });
    this.net = new Fabric({
      schedule: this.#schedule,
      prng: this.#root.fork("net"),
      network: { ...networkDefaults, ...options.net },
    });
  }

  get seed(): string {
    return this.#root.seed.toString();
  }

  get nowMs(): number {
    return this.#schedule.nowUs / 1000;
  }

  /** Events run so far. */
  get events(): number {
    return this.#schedule.ran;
  }

  /** Hash of all events so far, as 16 hexadecimal digits. Equal for equal seeds, options and code. */
  get hash(): string {
    return this.#schedule.hash.toString();
  }

  /** Adds a machine and starts its first process. */
  addNode(name: string, options: { readonly disk?: Partial<DiskOptions> } = {}): SimNode {
    assert(
      this.nodes.every((node) => node.name !== name),
      `duplicate node name ${name}`,
    );
    const world = { ...worldDefaults, ...this.#options };
    const prng = this.#root.fork(`node/${name}`);
    const draws = prng.fork("machine");
    const either = (most: number): number => draws.between(-most, most);
    const node = new SimNode({
      schedule: this.#schedule,
      fabric: this.net,
      machine: this.net.addMachine(name),
      prng,
      current: this.#current,
      disk: { ...diskDefaults, ...this.#options.disk, ...options.disk },
      epochMs: world.epochMs + either(world.clockSkewMsMax),
      driftPpm: either(world.clockDriftPpmMax),
      timerLateMsMax: world.timerLateMsMax,
      pooledBytesMin: world.pooledBytesMin,
      logLinesMax: world.logLinesMax,
      print: this.#options.print,
      onFailure: (failure) => this.#onFailure(failure),
    });
    this.nodes.push(node);
    node.start();
    return node;
  }

  /** Returns an independent random stream for one part of a test, such as its workload or its faults. */
  prng(name: string): Prng {
    return this.#root.fork(`test/${name}`);
  }

  /** Schedules an event that belongs to no node, such as a fault or a workload step. An exception fails the run. */
  after(delayMs: number, action: () => void): Timer {
    return this.#schedule.at(this.#schedule.nowUs + Math.round(delayMs * 1000), eventKinds.world, 0, undefined, action);
  }

  /** Adds a 32-bit value from the test, such as a client's observation, to the rolling hash. */
  mark(word: number): void {
    this.#schedule.note(eventKinds.mark, 0, word);
  }

  /**
   * Rejects with ETIMEDOUT if `until` does not hold in time, EDEADLK if it does not hold and no events remain,
   * EOVERFLOW after `eventsMax` events, and EFAILED if a node fails unexpectedly.
   */
  async run(goal: RunGoal): Promise<void> {
    assert(!this.#running, "the world is already running");
    const schedule = this.#schedule;
    const limitUs =
      "untilMs" in goal
        ? Math.round(goal.untilMs * 1000)
        : schedule.nowUs + Math.round(("forMs" in goal ? goal.forMs : goal.withinMs) * 1000);
    const until = "until" in goal ? goal.until : undefined;
    const eventsMax = this.#options.eventsMax ?? worldDefaults.eventsMax;
    const onRejection = (reason: unknown): void => this.#onRejection(toError(reason));
    process.on("unhandledRejection", onRejection);
    this.#running = true;
    try {
      await drive(() => {
        if (this.#fatal !== undefined) throw this.#failure(this.#fatal.code, this.#fatal.what, this.#fatal.cause);
        this.#afterEvent();
        if (until?.() === true) return false;
        if (schedule.ran >= eventsMax) throw this.#failure("EOVERFLOW", `more than ${eventsMax} events`);
        if (schedule.runNext(limitUs)) return true;
        if (until !== undefined && schedule.pending === 0)
          throw this.#failure("EDEADLK", "deadlock: no events remain and the awaited condition does not hold");
        schedule.nowUs = Math.max(schedule.nowUs, limitUs);
        if (until !== undefined) throw this.#failure("ETIMEDOUT", "timed out waiting for the condition");
        return false;
      });
    } finally {
      this.#running = false;
      process.off("unhandledRejection", onRejection);
    }
  }

  /** Runs until the promise settles and returns its result. */
  async settle<T>(promise: Promise<T>, withinMs = 60_000): Promise<T> {
    let settled = false;
    const settle = (): void => {
      settled = true;
    };
    promise.then(settle, settle);
    await this.run({ until: () => settled, withinMs });
    return promise;
  }

  /** Returns the seed, the run's progress, and each node's last log lines. */
  report(linesMax = Infinity): string {
    const where = `seed ${this.seed}, ${this.nowMs} ms, ${this.events} events, hash ${this.hash}`;
    const nodes = this.nodes.map((node) =>
      [
        `${node.name} (${node.up ? (node.paused ? "paused" : "up") : "down"}, life ${node.lives})`,
        ...node.log.lines().slice(-linesMax),
      ].join("\n  "),
    );
    return [where, ...nodes].join("\n");
  }

  #afterEvent(): void {
    const { lives } = this.#current;
    for (let life = lives.pop(); life !== undefined; life = lives.pop()) {
      if (life.alive) for (const hook of must(this.nodes[life.node], "node of a life").afterEvent) hook();
    }
  }

  #failure(code: string, what: string, cause?: Error): OperationalError {
    return new OperationalError(
      relayed(code),
      `${what}\n${this.report(reportLinesMax)}`,
      cause === undefined ? {} : { cause },
    );
  }

  #onFailure(failure: NodeFailure): void {
    this.failures.push(failure);
    if (this.#options.expected?.(failure) === true) return;
    this.#fatal ??= {
      code: "EFAILED",
      what: `${failure.node} failed in life ${failure.life}: ${failure.reason.message}`,
      cause: failure.reason,
    };
  }

  /** An unhandled rejection would end a real process. Attribute it to the process that ran last. */
  #onRejection(reason: Error): void {
    const life = this.#current.lives.at(-1);
    if (life !== undefined) life.fail(reason);
    else
      this.#fatal ??= {
        code: "EFAILED",
        what: `an unhandled rejection outside all nodes: ${reason.message}`,
        cause: reason,
      };
  }
}
