import { Prng } from "../../src/lib/prng.ts";
import type { Fault } from "../fault-plan.ts";
import { FAULTS, type TwinKind } from "./faults.ts";

export type Acks = 1 | -1;

/** Each partition is a topic of its own, so that it can have its own settings. */
export interface DrawnPartition {
  readonly topic: string;
  /** The first one leads. */
  readonly replicas: readonly number[];
  readonly inSyncMin: number;
  readonly unclean: boolean;
  /** One entry for each producer. */
  readonly acks: readonly Acks[];
}

export interface DrawnCluster {
  readonly brokers: number;
  readonly controller: number;
  readonly logDirectories: number;
  /** Whether every write waits for a sync. */
  readonly flushes: boolean;
  readonly partitions: readonly DrawnPartition[];
}

export const TWIN_KINDS = Object.keys(FAULTS) as TwinKind[];

/** These have the most variants, so they are drawn more often. */
const FREQUENT_KINDS: readonly TwinKind[] = ["cutLink", "cutFromSeveral", "fullDirectory"];
const PARTITIONS = 12;
/** Without safeguards, a leader needs up to 45 s to drop a follower. */
const LONG_MS = 65_000;

export function drawCluster(seed: string): DrawnCluster {
  const draws = new Prng(seed).fork("twins/cluster");
  const brokers = draws.pick([3, 3, 4, 5]);
  const ids = Array.from({ length: brokers }, (_, index) => index + 1);
  const partitions = Array.from({ length: PARTITIONS }, (_, index): DrawnPartition => {
    const leader = 1 + (index % brokers);
    const followers = draws.shuffle(ids.filter((id) => id !== leader)).slice(0, draws.pick([0, 1, 1, 2, 2, 2]));
    return {
      topic: `t${index}`,
      replicas: [leader, ...followers],
      inSyncMin: Math.min(1 + followers.length, draws.pick([1, 1, 1, 2, 2, 2, 3])),
      unclean: draws.chance(1, 6),
      acks: draws.chance(1, 8) ? [] : draws.pick<readonly Acks[]>([[1], [-1], [1, -1]]),
    };
  });
  return {
    brokers,
    controller: draws.pick(ids),
    logDirectories: draws.between(1, 3),
    flushes: draws.chance(1, 2),
    partitions,
  };
}

/** One fault, or two that end together. */
export function drawFaults(seed: string): Fault<TwinKind>[] {
  const draws = new Prng(seed).fork("twins/faults");
  const firstMs = draws.below(1000);
  const lengthMs = draws.chance(1, 2) ? LONG_MS : draws.between(3000, 25_000);
  const delays = draws.chance(1, 4) ? [0, draws.below(Math.floor(lengthMs / 4))] : [0];
  return delays.map((delayMs) => ({
    kind: draws.pick([...TWIN_KINDS, ...FREQUENT_KINDS, ...FREQUENT_KINDS]),
    atMs: firstMs + delayMs,
    forMs: lengthMs - delayMs,
    target: "any",
    dice: [draws.next()],
  }));
}
