import { must } from "../../src/lib/assert.ts";

/** The terms of the benchmark, which bench/README.md describes. */

export const ENGINES = ["odradek", "apache", "kraft"] as const;
export const VICTIMS = ["plain", "controller"] as const;
export const LOADS = ["saturated", "common"] as const;

export type Engine = (typeof ENGINES)[number];
export type Victim = (typeof VICTIMS)[number];
export type Load = (typeof LOADS)[number];

export interface Scenario {
  readonly victim: Victim;
  readonly load: Load;
  /** Processes that compete with the servers for the CPU. */
  readonly burners: number;
}

export interface Scale {
  readonly partitions: number;
  /** Batches a second. */
  readonly commonRate: number;
  readonly warmUpSeconds: number;
}

export const USUAL_SCALE: Scale = { partitions: 3000, commonRate: 1500, warmUpSeconds: 60 };

export const BROKERS = [1, 2, 3] as const;
export const TOPIC = "busy";
export const PARTITIONS_PER_PRODUCER = 25;
export const DOWN_SECONDS = 20;
export const REJOIN_SECONDS_MAX = 90;

/** Every order of the brokers, so that the victim's partitions go to both others. */
const ORDERS = ["123", "231", "312", "132", "213", "321"].map((order) => Array.from(order, Number));

/** All partitions of a producer have the same replicas. */
export function assignmentOf(partitions: number): (typeof ORDERS)[number][] {
  return Array.from({ length: partitions }, (_, partition) =>
    must(ORDERS[Math.floor(partition / PARTITIONS_PER_PRODUCER) % ORDERS.length], "an order"),
  );
}
