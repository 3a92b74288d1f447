import type { Contestant, ContestantName } from "./contestants/contestant.ts";
import type { ClusterOptions } from "./contestants/deployment.ts";
import type { Topology } from "./settings.ts";
import type { Better } from "./statistics.ts";

/**
 * What a run of a case measured, by figure. A load that does not wait for responses adds `backlogShare`: the fraction of
 * its records that had not arrived when the last one was sent. One at a fixed rate adds its `busyShare` as `pacedShare`.
 * A driver that outlives the run adds its own `driverCpuSeconds`.
 */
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
  /** The limit for Odradek's own value. A run that misses it fails. */
  readonly limit?: number;
  /** Measured for Odradek only. */
  readonly alone?: true;
  /** Another of Odradek's own values to compare with, instead of a peer's. */
  readonly against?: { readonly key: string; readonly title: string };
}

/**
 * Runs the measured work and adds to its result: `meteredSeconds`; `busyShare`, `clientShare`, `compilerShare` and
 * `otherShare` (the fractions of the machine used in all, by the drivers, by the JVMs' compilers, and by anything outside the
 * side and its drivers); and `cpu`, `userCpu`, `kernelCpu` and `mainCpu` (of all servers, per unit of `workOf`). `cluster` is
 * for a case that starts its own.
 */
export type Meter = (driven: () => Promise<Measured>, cluster?: Contestant) => Promise<Measured>;

export type Load = (contestant: Contestant) => Promise<unknown>;

export const ROUNDS = 3;

/** One benchmark: what each contestant runs in a round. */
export interface Case {
  readonly id: string;
  readonly title: string;
  /** `none`: the case gets `plain` clusters that are not started, and nothing else runs meanwhile. */
  readonly topology: Topology | "none";
  /** With this, the case shares its clusters with no other. */
  readonly cluster?: ClusterOptions;
  /** Part of `npm run bench` and of the published table. */
  readonly core?: boolean;
  /** By default Apache 2.7.1 and the newest Kafka. */
  readonly peers?: readonly ContestantName[];
  /** By default `ROUNDS`. */
  readonly rounds?: number;
  /** One round, whatever `--rounds` says. */
  readonly once?: true;
  /**
   * A round repeats `run` until it has metered `roundSeconds()`. Rounds that are not counted come first, until the side's
   * JVMs have compiled what the case needs.
   */
  readonly timed?: true;
  /** A step of the case may take this long, instead of three minutes. */
  readonly stepSecondsMax?: number;
  /** Rounds that run first and are not counted, in a case that is not timed. */
  readonly warmups?: number;
  /** Short loads that use the same server code as the case. They are repeated to warm up a new cluster. */
  readonly warmWith?: readonly Load[];
  readonly figures: readonly Figure[];
  /** Before the first round. Odradek is prepared first. */
  readonly prepare?: (contestant: Contestant) => Promise<void>;
  /** `note` prints a detail that is no figure. */
  readonly run: (contestant: Contestant, meter: Meter, note: (line: string) => void) => Promise<Measured>;
  /** The GB of memory that all brokers fill in a run. That much is touched beforehand (bench/README.md). */
  readonly fillsGigabytes?: () => number;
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

/** Of all servers together, when a run's load ends. */
export const MEMORY: Figure = { key: "memory", title: "memory", unit: "MB", better: "less" };

export function perSecond(key: string, goal?: number): Figure {
  return { ...throughput(goal), key, unit: "/s" };
}

export function milliseconds(key: string, title: string, limit?: number): Figure {
  return { key, title, unit: "ms", better: "less", ...(limit === undefined ? {} : { limit }) };
}
