import type { Contestant } from "./contestants/contestant.ts";
import type { Topology } from "./settings.ts";
import type { Better } from "./statistics.ts";

/** What a run of a case measured, by figure. */
export type Measured = Readonly<Record<string, number>>;

/** A row of the table. */
export interface Figure {
  /** A key of what `run` returns, or one that the `Meter` adds. */
  readonly key: string;
  readonly title: string;
  readonly unit: string;
  readonly better: Better;
  /** The target for the ratio ours ÷ theirs. Without one, the figure is informational. */
  readonly reach?: number;
  /** The name of the case's reference to compare with, instead of Apache 2.7.1. */
  readonly against?: string;
}

/**
 * Runs the measured work and adds to its result: `memory` (peak MB of all processes) if the case has that figure, and
 * `cpu` (CPU seconds of all processes per 10^9 bytes) if the result has `bytes`. A case's profile shows its last call.
 * `cluster` is for a case that starts its own.
 */
export type Meter = (driven: () => Promise<Measured>, cluster?: Contestant) => Promise<Measured>;

/** One benchmark: what each contestant runs in a round. */
export interface Case {
  readonly id: string;
  readonly title: string;
  /** `none`: it starts its own clusters, and nothing else runs meanwhile. */
  readonly topology: Topology | "none";
  readonly core: boolean;
  /** Whether the newest Kafka takes part. By default it does in a full run. */
  readonly kraft?: boolean;
  readonly rounds: number;
  /** Rounds that run first and are not counted. */
  readonly warmups: number;
  readonly figures: readonly Figure[];
  /** Before the first warm-up and after the last round. */
  readonly prepare?: (contestant: Contestant) => Promise<void>;
  readonly clean?: (contestant: Contestant) => Promise<void>;
  readonly run: (contestant: Contestant, meter: Meter) => Promise<Measured>;
  /** The GB of memory that all brokers fill in a run. That much is touched beforehand (bench/README.md). */
  readonly fillsGigabytes?: number;
  /** Baselines measured in each round, by the name that a figure's `against` uses. */
  readonly references?: Readonly<Record<string, () => Promise<number>>>;
  /** Baselines derived from a round's references, such as the lesser of two. */
  readonly marks?: Readonly<Record<string, (references: Measured) => number>>;
}
