import type { Origin } from "../origin.ts";
import type { OneBroker } from "./one-broker.ts";
import type { Round } from "./round.ts";
import { ENGINES, LOADS, VICTIMS, type Engine, type Scenario } from "./scenario.ts";

export interface Results {
  /** By `keyOf`. */
  readonly rounds: Record<string, Origin & Scenario & Round>;
  readonly oneBroker: Partial<Record<Engine, Origin & OneBroker>>;
}

export function keyOf(engine: Engine, { victim, load, burners }: Scenario): string {
  return `${engine} ${victim} ${load}${burners > 0 ? ` with ${burners} burners` : ""}`;
}

/** Saturation comes first, because each round leaves one JVM cold. */
export function scenariosWith(burners: number): Scenario[] {
  return LOADS.flatMap((load) => VICTIMS.map((victim) => ({ victim, load, burners })));
}

/** The scenarios for which some engine has a result. */
export function measuredScenarios({ rounds }: Results): Scenario[] {
  return [...new Set(Object.values(rounds).map(({ burners }) => burners))]
    .toSorted((a, b) => a - b)
    .flatMap(scenariosWith)
    .filter((scenario) => ENGINES.some((engine) => keyOf(engine, scenario) in rounds));
}

export function merged(older: Results, newer: Results): Results {
  return { rounds: { ...older.rounds, ...newer.rounds }, oneBroker: { ...older.oneBroker, ...newer.oneBroker } };
}
