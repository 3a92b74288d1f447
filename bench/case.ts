import type { Contestant, ContestantName } from "./contestants/contestant.ts";
import type { Topology } from "./settings.ts";
import type { Better } from "./statistics.ts";

/** What a run of a case measured, by figure. */
export type Measured = Readonly<Record<string, number>>;

/** A row of the table. Without a goal or a limit, it is informational. */
export interface Figure {
  /** A key of what `run` returns, or one that the `Meter` adds. */
  readonly key: string;
  /** Follows the case's title; empty for a case's main figure. */
  readonly title: string;
  readonly unit: string;
  readonly better: Better;
  /** The goal for the ratio Odradek ÷ peer. */
  readonly goal?: number;
  /** The goal for Odradek's own value. */
  readonly limit?: number;
  /** Measured for Odradek only. */
  readonly alone?: true;
  /** Another of Odradek's own values to compare with, instead of a peer's. */
  readonly against?: { readonly key: string; readonly title: string };
}

/**
 * Runs the measured work and adds to its result: `clientShare` and `compilerShare` (the fractions of the machine that
 * the drivers and the JVMs' compilers used), `memory` (peak MB of all servers) if the case has that figure, and `cpu`,
 * `userCpu`, `kernelCpu` and `mainCpu` (of all servers, per unit of `workOf`). `cluster` is for a case that starts its own.
 */
export type Meter = (driven: () => Promise<Measured>, cluster?: Contestant) => Promise<Measured>;

export type Load = (contestant: Contestant) => Promise<unknown>;

export const CORE_ROUNDS = 5;

/** One benchmark: what each contestant runs in a round. */
export interface Case {
  readonly id: string;
  readonly title: string;
  /** `none`: the case gets `plain` clusters that are not started, and nothing else runs meanwhile. */
  readonly topology: Topology | "none";
  /** Part of `npm run bench` and of the published table, with at least `CORE_ROUNDS` rounds. */
  readonly core?: boolean;
  /** By default Apache 2.7.1 and the newest Kafka. */
  readonly peers?: readonly ContestantName[];
  readonly rounds: number;
  /** The run uses up what was prepared, so `--rounds` does not apply. */
  readonly once?: true;
  /** The peers in a core run, if it has no time for all. */
  readonly corePeers?: readonly ContestantName[];
  /** A step of the case may take this long, instead of a minute. */
  readonly stepSecondsMax?: number;
  /** Rounds that run first and are not counted. */
  readonly warmups?: number;
  /** Short loads that use the same server code as the case. They are repeated to warm up a new cluster. */
  readonly warmWith?: readonly Load[];
  readonly figures: readonly Figure[];
  /** Before the first round and after the last. Odradek is prepared first. */
  readonly prepare?: (contestant: Contestant) => Promise<void>;
  readonly clean?: (contestant: Contestant) => Promise<void>;
  readonly run: (contestant: Contestant, meter: Meter) => Promise<Measured>;
  /** The GB of memory that all brokers fill in a run. That much is touched beforehand (bench/README.md). */
  readonly fillsGigabytes?: number;
}

export function throughput(goal?: number): Figure {
  return {
    key: "megabytesPerSecond",
    title: "",
    unit: "MB/s",
    better: "more",
    ...(goal === undefined ? {} : { goal }),
  };
}

export function cpuPerGigabyte(goal?: number): Figure {
  return { key: "cpu", title: "CPU", unit: "s/GB", better: "less", ...(goal === undefined ? {} : { goal }) };
}

export function cpuPerRecord(goal?: number): Figure {
  return { ...cpuPerGigabyte(goal), unit: "µs/record" };
}

export function milliseconds(key: string, title: string, limit?: number): Figure {
  return { key, title, unit: "ms", better: "less", ...(limit === undefined ? {} : { limit }) };
}
