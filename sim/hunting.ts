import process from "node:process";
import { inspect, isDeepStrictEqual } from "node:util";
import type { TraceEntry } from "../src/host/sim/schedule.ts";
import { withoutRealWork } from "../src/host/sim/tripwires.ts";
import { errorCode, toError } from "../src/lib/error.ts";
import { partOf, type Fault, type PlanPart } from "./trouble.ts";
import { Violation } from "./zookeeper/violation.ts";

/** Which part of a seed's plan comes to pass, and for how long. */
export interface RunOptions<Kind extends string = string> extends PlanPart<Kind> {
  /** Of the world; a world that knows rounds of faults repeats them so long. */
  readonly minutes?: number;
  readonly print?: ((line: string) => void) | undefined;
  readonly onEvent?: ((entry: TraceEntry) => void) | undefined;
}

export interface RunResult {
  readonly hash: string;
  readonly events: number;
  /** The world's time. */
  readonly endedMs: number;
  /** Of clients, answered well. */
  readonly operationsPerSecond?: number;
}

/** A world whose faults are a plan that is drawn beforehand. */
export interface Quarry<Kind extends string = string> {
  readonly kinds: readonly Kind[];
  readonly run: (seed: string, options: RunOptions<Kind>) => Promise<RunResult>;
  /** The plan, its rounds one after the other. */
  readonly plan: (seed: string, minutes: number) => readonly Fault<Kind>[];
}

/** Of all runs that held. */
export class Tally {
  /** The worlds' time, and the processor's. */
  simulatedMs = 0;
  processorMs = 0;
  /** The world's time of the shortest run. Finite, for it travels as JSON. */
  shortestMs = Number.MAX_SAFE_INTEGER;
  /** Of clients, answered well, where a world counts them. */
  operations = 0;

  add({ simulatedMs, shortestMs, processorMs, operations }: Readonly<Omit<Tally, "add">>): void {
    this.shortestMs = Math.min(this.shortestMs, shortestMs);
    this.simulatedMs += simulatedMs;
    this.processorMs += processorMs;
    this.operations += operations;
  }
}

/** What is looked for, as data: another process can be told. */
export interface HuntOptions<Kind extends string = string> extends PlanPart<Kind> {
  /** One of WORLDS. */
  readonly world: string;
  readonly minutes: number;
  /** Each seed runs a second time and must take the same steps. */
  readonly twice: boolean;
  /** A failing plan is made small. */
  readonly shrink: boolean;
  /** Prints every node's log. */
  readonly log: boolean;
  readonly verbose: boolean;
}

// Thousands of small buffers a simulated second, the pages of its disks among them, come from few allocations.
Buffer.poolSize = 256 * 1024;

/** Runs seeds, prints what fails, and makes a failing plan of faults small. */
export class Hunter<Kind extends string> {
  readonly tally = new Tally();
  readonly #quarry: Quarry<Kind>;
  readonly #hunt: HuntOptions<Kind>;
  readonly #options: RunOptions<Kind>;

  constructor(quarry: Quarry<Kind>, hunt: HuntOptions<Kind>) {
    const { minutes, only, without } = hunt;
    this.#quarry = quarry;
    this.#hunt = hunt;
    this.#options = { minutes, only, ...(without && { without }) };
  }

  /** Whether the seed failed. */
  async hunt(seed: string): Promise<boolean> {
    const failure = await this.#try(seed);
    if (failure !== undefined && this.#hunt.shrink) await this.#shrink(seed, failure);
    return failure !== undefined;
  }

  /** Prints one line, and after it what failed. Undefined: the seed holds. */
  async #try(seed: string): Promise<Error | undefined> {
    const { twice, verbose, log } = this.#hunt;
    const print = log ? (line: string) => console.log(line) : undefined;
    const trace: TraceEntry[] = [];
    const result = await this.#attempt(seed, {
      ...this.#options,
      print,
      onEvent: twice ? (entry) => trace.push(entry) : undefined,
    });
    if (result instanceof Error) {
      const told =
        print === undefined ? await this.#attempt(seed, { ...this.#options, print: () => undefined }) : result;
      if (!(told instanceof Error)) {
        console.log(`seed ${seed} FAILED ${result.message}, and holds when it is run again`);
        return new Violation("a seed gives one run", seed);
      }
      const { stack, cause } = told;
      console.log(`seed ${seed} FAILED ${stack ?? told.message}${cause instanceof Error ? `\n${cause.stack}` : ""}`);
      return result;
    }
    const difference = twice ? await this.#again(seed, trace) : undefined;
    if (difference !== undefined) {
      console.log(`seed ${seed} FAILED in its second run: ${difference}`);
      return new Violation("a seed gives one run", seed);
    }
    if (verbose) console.log(JSON.stringify(result));
    console.log(`seed ${seed} hash ${result.hash} events ${result.events} ok`);
    return undefined;
  }

  /** Where a second run parts from the first, or reaches for something real; undefined where it does neither. */
  async #again(seed: string, first: readonly TraceEntry[]): Promise<string | undefined> {
    const second: TraceEntry[] = [];
    const result = await withoutRealWork(() =>
      this.#quarry.run(seed, { ...this.#options, onEvent: (entry) => second.push(entry) }),
    ).catch(toError);
    const at = (first.length > second.length ? first : second).findIndex(
      (_, index) => !isDeepStrictEqual(first[index], second[index]),
    );
    if (at >= 0) return `step ${at} is ${JSON.stringify(second[at])}, and was ${JSON.stringify(first[at])}`;
    return result instanceof Error ? (result.stack ?? result.message) : undefined;
  }

  /** Leaves out ever smaller parts of the plan, as long as what is left fails in the same way. */
  async #shrink(seed: string, failure: Error): Promise<void> {
    const plan = this.#quarry.plan(seed, this.#options.minutes ?? 0);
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
    console.log(`seed ${seed} still fails with --only "${kept.join(",")}". As a scenario for sim/replays.test.ts:\n`);
    console.log(scenarioOf(this.#hunt, seed, kindOf(failure), partOf(plan, { only: kept })));
  }

  async #attempt(seed: string, options: RunOptions<Kind>): Promise<RunResult | Error> {
    const begun = process.cpuUsage();
    // Connections that are refused and the like are many, and nobody reads where: a run that fails is run again for that.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = options.print === undefined ? 0 : stackTraceLimit;
    const result = await this.#quarry.run(seed, options).catch(toError);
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

/** The text of a test that lets these faults fall on the cluster of this seed. */
function scenarioOf({ world, minutes }: HuntOptions, seed: string, rule: string, plan: readonly Fault[]): string {
  const faults = plan.map(
    (fault) =>
      `    ${inspect(fault, { breakLength: Infinity })
        .replaceAll("'", '"')
        .replace(/\[ (.*) \]/, "[$1]")},`,
  );
  return [
    `test(${JSON.stringify(rule)}, async () => {`,
    `  await replay("${world}", "${seed}", [`,
    ...faults,
    `  ]${minutes > 0 ? `, ${minutes}` : ""});`,
    "});",
  ].join("\n");
}

/** What a failure has in common with others of its kind. */
function kindOf(error: Error): string {
  const { cause } = error;
  const own = error instanceof Violation ? error.rule : (errorCode(error) ?? error.name);
  return cause instanceof Error ? `${own} ${kindOf(cause)}` : own;
}
