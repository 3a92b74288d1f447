import process from "node:process";
import { inspect, isDeepStrictEqual } from "node:util";
import { useWindowsDisks } from "../src/host/sim/options.ts";
import type { TraceEntry } from "../src/host/sim/schedule.ts";
import { withoutRealWork } from "../src/host/sim/tripwires.ts";
import { errorCode, toError } from "../src/lib/error.ts";
import { partOf, type Fault, type PlanPart } from "./fault-plan.ts";
import { Violation } from "./zookeeper/violation.ts";

/** Which of a seed's planned faults to inject, and for how long to run. */
export interface RunOptions<Kind extends string = string> extends PlanPart<Kind> {
  /** Simulated minutes. A world with rounds of faults repeats them for this long. */
  readonly minutes?: number;
  readonly print?: ((line: string) => void) | undefined;
  readonly onEvent?: ((entry: TraceEntry) => void) | undefined;
}

export interface RunResult {
  readonly hash: string;
  readonly events: number;
  /** Simulated time. */
  readonly endedMs: number;
  /** Successful client operations. */
  readonly operationsPerSecond?: number;
}

/** A world whose faults follow a plan that is drawn in advance. */
export interface WorldDefinition<Kind extends string = string> {
  readonly kinds: readonly Kind[];
  readonly run: (seed: string, options: RunOptions<Kind>) => Promise<RunResult>;
  /** The faults of all rounds, in order. */
  readonly plan: (seed: string, minutes: number) => readonly Fault<Kind>[];
}

/** Totals over the runs that passed. */
export class Tally {
  /** Simulated time and CPU time. */
  simulatedMs = 0;
  processorMs = 0;
  /** The simulated time of the shortest run. Finite, because it is sent as JSON. */
  shortestMs = Number.MAX_SAFE_INTEGER;
  /** Successful client operations, in worlds that count them. */
  operations = 0;

  add({ simulatedMs, shortestMs, processorMs, operations }: Readonly<Omit<Tally, "add">>): void {
    this.shortestMs = Math.min(this.shortestMs, shortestMs);
    this.simulatedMs += simulatedMs;
    this.processorMs += processorMs;
    this.operations += operations;
  }
}

/** Plain data, so that it can be passed to a child process. */
export interface SweepOptions<Kind extends string = string> extends PlanPart<Kind> {
  /** One of WORLDS. */
  readonly world: string;
  readonly minutes: number;
  readonly windows?: boolean;
  /** Run each seed twice, and require the same events. */
  readonly twice: boolean;
  /** Minimize a failing plan. */
  readonly shrink: boolean;
  /** Prints every node's log. */
  readonly log: boolean;
  readonly verbose: boolean;
}

// A simulated second allocates thousands of small buffers, including disk pages. A large pool makes that cheap.
Buffer.poolSize = 256 * 1024;

/** Runs seeds, prints failures, and minimizes failing fault plans. */
export class SeedRunner<Kind extends string> {
  readonly tally = new Tally();
  readonly #world: WorldDefinition<Kind>;
  readonly #sweepOptions: SweepOptions<Kind>;
  readonly #options: RunOptions<Kind>;

  constructor(definition: WorldDefinition<Kind>, sweepOptions: SweepOptions<Kind>) {
    const { minutes, only, without } = sweepOptions;
    if (sweepOptions.windows === true) useWindowsDisks();
    this.#world = definition;
    this.#sweepOptions = sweepOptions;
    this.#options = { minutes, only, ...(without && { without }) };
  }

  /** Returns whether the seed failed. */
  async runSeed(seed: string): Promise<boolean> {
    const failure = await this.#try(seed);
    if (failure !== undefined && this.#sweepOptions.shrink) await this.#shrink(seed, failure);
    return failure !== undefined;
  }

  /** Prints the seed's line, followed by any failure. Undefined if the seed passed. */
  async #try(seed: string): Promise<Error | undefined> {
    const { twice, verbose, log } = this.#sweepOptions;
    const print = log ? (line: string) => console.log(line) : undefined;
    const trace: TraceEntry[] = [];
    const result = await this.#attempt(seed, {
      ...this.#options,
      print,
      onEvent: twice ? (entry) => trace.push(entry) : undefined,
    });
    if (result instanceof Error) {
      const outcome =
        print === undefined ? await this.#attempt(seed, { ...this.#options, print: () => undefined }) : result;
      if (!(outcome instanceof Error)) {
        console.log(`seed ${seed} FAILED ${result.message}, but passes when it is run again`);
        return new Violation("runs are deterministic", seed);
      }
      const { stack, cause } = outcome;
      console.log(`seed ${seed} FAILED ${stack ?? outcome.message}${cause instanceof Error ? `\n${cause.stack}` : ""}`);
      return result;
    }
    const difference = twice ? await this.#runAgain(seed, trace) : undefined;
    if (difference !== undefined) {
      console.log(`seed ${seed} FAILED in its second run: ${difference}`);
      return new Violation("runs are deterministic", seed);
    }
    if (verbose) console.log(JSON.stringify(result));
    console.log(`seed ${seed} hash ${result.hash} events ${result.events} ok`);
    return undefined;
  }

  /** Describes where a second run diverges from the first, or uses a real timer or I/O. Undefined if it does not. */
  async #runAgain(seed: string, first: readonly TraceEntry[]): Promise<string | undefined> {
    const second: TraceEntry[] = [];
    const result = await withoutRealWork(() =>
      this.#world.run(seed, { ...this.#options, onEvent: (entry) => second.push(entry) }),
    ).catch(toError);
    const at = (first.length > second.length ? first : second).findIndex(
      (_, index) => !isDeepStrictEqual(first[index], second[index]),
    );
    if (at >= 0) return `step ${at} is ${JSON.stringify(second[at])}, and was ${JSON.stringify(first[at])}`;
    return result instanceof Error ? (result.stack ?? result.message) : undefined;
  }

  /** Removes ever smaller chunks of the plan for as long as the rest fails in the same way. */
  async #shrink(seed: string, failure: Error): Promise<void> {
    const plan = this.#world.plan(seed, this.#options.minutes ?? 0);
    const { only, without = [] } = this.#options;
    let kept = only ?? plan.flatMap(({ kind }, index) => (without.includes(kind) ? [] : [index]));
    for (let size = Math.ceil(kept.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
      for (let from = 0; from < kept.length;) {
        const fewer = kept.filter((_, index) => index < from || index >= from + size);
        const result = await this.#attempt(seed, { ...this.#options, only: fewer });
        if (result instanceof Error && kindOf(result) === kindOf(failure)) kept = fewer;
        else from += size;
      }
    }
    console.log(`seed ${seed} still fails with --only "${kept.join(",")}", which are these faults:`);
    for (const fault of partOf(plan, { only: kept })) console.log(inspect(fault, { breakLength: Infinity }));
  }

  async #attempt(seed: string, options: RunOptions<Kind>): Promise<RunResult | Error> {
    const begun = process.cpuUsage();
    // Stack traces are costly, and expected errors such as refused connections are frequent. A failed run is repeated
    // with traces.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = options.print === undefined ? 0 : stackTraceLimit;
    const result = await this.#world.run(seed, options).catch(toError);
    Error.stackTraceLimit = stackTraceLimit;
    if (result instanceof Error) return result;
    const { user, system } = process.cpuUsage(begun);
    this.tally.add({
      simulatedMs: result.endedMs,
      shortestMs: result.endedMs,
      processorMs: (user + system) / 1000,
      operations: ((result.operationsPerSecond ?? 0) * result.endedMs) / 1000,
    });
    return result;
  }
}

/** Classifies a failure by its rule or error code, so that shrinking can recognize it. */
function kindOf(error: Error): string {
  const { cause } = error;
  const own = error instanceof Violation ? error.rule : (errorCode(error) ?? error.name);
  return cause instanceof Error ? `${own} ${kindOf(cause)}` : own;
}
