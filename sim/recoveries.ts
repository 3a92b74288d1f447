import { withTripwires } from "../src/host/sim/tripwires.ts";
import { Prng } from "../src/lib/prng.ts";
import { partOf, type Fault } from "./fault-plan.ts";
import { draw } from "./kafka/draw.ts";
import { drawMistakenRecovery, recoverByMistake } from "./operators/mistaken-recovery.ts";
import { Site } from "./operators/site.ts";
import type { RunOptions, RunResult } from "./seed-runner.ts";

/** The `recoveries` world: one disaster, and an operator who runs `odradek recover` with wrong beliefs about it. */

export const MISTAKE_KINDS = ["mistakenRecovery"] as const;
type MistakeKind = (typeof MISTAKE_KINDS)[number];

export function drawMistakes(seed: string): Fault<MistakeKind>[] {
  return [
    { kind: "mistakenRecovery", atMs: 0, forMs: 0, target: "any", dice: [new Prng(seed).fork("mistakes").next()] },
  ];
}

export function runRecoveries(seed: string, options: RunOptions<MistakeKind> = {}): Promise<RunResult> {
  return withTripwires(async () => {
    const { print, onEvent } = options;
    const { world, shape } = draw(seed);
    const site = new Site({ seed, ...world, onEvent, ...(print && { print }) }, { ...shape, members: 3 });
    await site.open();
    for (const die of partOf(drawMistakes(seed), options).flatMap(({ dice }) => dice)) {
      const details = drawMistakenRecovery(new Prng(die));
      print?.(`operation ${JSON.stringify(details)}`);
      await recoverByMistake(site, details);
    }
    const { hash, events, nowMs } = site.world;
    return { hash, events, endedMs: nowMs };
  });
}
