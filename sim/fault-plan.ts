import type { World } from "../src/host/sim/world.ts";
import type { Prng } from "../src/lib/prng.ts";

/** One planned fault. Plans are plain data, so a run can be repeated with any subset. */
export interface Fault<Kind extends string = string, Target extends string = string> {
  readonly kind: Kind;
  /** The round that it belongs to. Default: 0. */
  readonly round?: number;
  /** Relative to the start of its round. */
  readonly atMs: number;
  readonly forMs: number;
  readonly target: Target;
  /** Random numbers, drawn in advance, for the fault's other choices. */
  readonly dice: readonly number[];
}

export interface PlanOptions<Kind extends string, Target extends string> {
  readonly kinds: readonly Kind[];
  /** The range of each kind's duration, in ms. */
  readonly lengths: Readonly<Record<Kind, readonly [least: number, most: number]>>;
  readonly targets: readonly Target[];
  readonly fromMs: number;
  readonly untilMs: number;
  /** The longest gap between two faults. */
  readonly pauseMsMax: number;
}

const DICE = 6;

export function drawPlan<Kind extends string, Target extends string>(
  draws: Prng,
  { kinds, lengths, targets, fromMs, untilMs, pauseMsMax }: PlanOptions<Kind, Target>,
): Fault<Kind, Target>[] {
  const plan: Fault<Kind, Target>[] = [];
  for (let atMs = fromMs; atMs < untilMs; atMs += draws.between(20, pauseMsMax)) {
    const kind = draws.pick(kinds);
    const [least, most] = lengths[kind];
    plan.push({
      kind,
      atMs,
      forMs: draws.between(least, most),
      target: draws.pick(targets),
      dice: Array.from({ length: DICE }, () => draws.next()),
    });
  }
  return plan;
}

/** Selects the faults to inject. */
export interface PlanPart<Kind extends string = string> {
  /** Indexes into the plan. Default: all. */
  readonly only?: readonly number[] | undefined;
  readonly without?: readonly Kind[];
}

export function partOf<F extends Fault>(plan: readonly F[], { only, without = [] }: PlanPart<F["kind"]>): F[] {
  return plan.filter(({ kind }, index) => !without.includes(kind) && (only === undefined || only.includes(index)));
}

/** The time by which every planned fault has ended. */
export function planEndMs(plan: readonly Fault[]): number {
  return Math.max(0, ...plan.map(({ atMs, forMs }) => atMs + forMs + 1));
}

/** Schedules one round of faults. `end` cancels everything still pending, including the later steps of a fault. */
export class FaultInjector {
  /** The number of faults that took effect, by kind. */
  readonly injected = new Map<string, number>();
  readonly #world: World;
  #over = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** `inject` returns whether the fault took effect. */
  schedule<F extends Fault>(plan: readonly F[], startMs: number, inject: (fault: F) => boolean): void {
    for (const fault of plan) {
      this.after(startMs + fault.atMs - this.#world.nowMs, () => {
        if (inject(fault)) this.count(fault.kind);
      });
    }
  }

  /** For a fault that takes effect later than it is scheduled. */
  count(kind: string): void {
    this.injected.set(kind, (this.injected.get(kind) ?? 0) + 1);
  }

  /** Schedules an action, which is skipped if the round has ended. */
  readonly after = (ms: number, act: () => void): void => {
    this.#world.after(ms, () => {
      if (!this.#over) act();
    });
  };

  end(): void {
    this.#over = true;
  }
}
