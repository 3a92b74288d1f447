import type { SimNode } from "../../src/host/sim/node.ts";
import type { Prng } from "../../src/lib/prng.ts";
import type { Harness } from "../kafka/harness.ts";
import type { QueueGroup } from "./draw.ts";

/** What one process of a worker runs with. */
export interface WorkerContext {
  readonly harness: Harness;
  readonly node: SimNode;
  readonly group: QueueGroup;
  /** Unique in the world. */
  readonly name: string;
  /** Whether the time of faults and incidents has begun and not ended. */
  readonly isDisturbed: () => boolean;
  /** Draws whether something happens to the worker now. */
  readonly hasIncident: () => boolean;
  readonly isStopped: () => boolean;
  readonly count: (what: string) => void;
}

/** One record in a hundred fails every time, and so reaches the delivery limit. */
export function verdictOf(value: string, draws: Prng): "accept" | "release" | "reject" {
  if (value.endsWith("13") || draws.chance(1, 8)) return "release";
  return draws.chance(1, 8) ? "reject" : "accept";
}
