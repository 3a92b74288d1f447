import { must } from "../src/lib/assert.ts";
import { Prng } from "../src/lib/prng.ts";
import { partOf, type Fault } from "./fault-plan.ts";
import { NUISANCES, OUTAGES } from "./outages/faults.ts";
import { Trial } from "./outages/trial.ts";
import type { RunOptions, RunResult } from "./seed-runner.ts";

/** The `outages` world: one server's faults, one at a time. Unlike the others, it checks progress while they last. */

type Kind = keyof typeof OUTAGES | keyof typeof NUISANCES;
export const OUTAGE_KINDS = Object.keys({ ...OUTAGES, ...NUISANCES }) as Kind[];

const FAULTS_IN_A_RUN = 2;
/** Longer than a disk counts as slow after its last slow operation. */
const CALM_MS = 20_000;

export function drawOutages(seed: string): Fault<Kind>[] {
  const draws = new Prng(seed).fork("outages");
  return Array.from({ length: FAULTS_IN_A_RUN }, () => ({
    kind: draws.pick(OUTAGE_KINDS),
    atMs: 0,
    forMs: draws.pick([3000, 3000, 10_000, 45_000]),
    target: "any",
    dice: [draws.next()],
  }));
}

export async function runOutages(seed: string, options: RunOptions<Kind> = {}): Promise<RunResult> {
  const { print, onEvent } = options;
  // Only then does every write wait for the simulated disk.
  const settings = new Prng(seed).fork("flush").chance(2, 3) ? ["log.flush.interval.messages=1"] : [];
  let played: Trial | undefined;
  await Trial.play({ seed, settings, onEvent, ...(print && { print }) }, async (trial) => {
    played = trial;
    for (const { kind, forMs, dice } of partOf(drawOutages(seed), options)) {
      const draws = new Prng(must(dice[0], "die"));
      await trial.scenario.run(draws.below(2000));
      const site = trial.siteOf(draws.pick([1, 2, 3, trial.controller, trial.quorumLeader]), draws);
      print?.(`fault ${kind} on server ${site.victim.id}`);
      await (isOutage(kind) ? trial.survive(kind, site, forMs) : trial.endure(kind, site));
      trial.heal();
      await trial.scenario.convergence.agreed({ preferred: false });
      await trial.scenario.run(CALM_MS);
    }
  });
  const { hash, events, nowMs } = must(played, "trial").scenario.world;
  return { hash, events, endedMs: nowMs };
}

function isOutage(kind: Kind): kind is keyof typeof OUTAGES {
  return kind in OUTAGES;
}
