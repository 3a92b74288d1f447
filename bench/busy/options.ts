import { isDeepStrictEqual, parseArgs } from "node:util";
import { choices, integer } from "../flags.ts";
import { scenariosWith } from "./results.ts";
import { ENGINES, LOADS, USUAL_SCALE, VICTIMS, type Engine, type Scale, type Scenario } from "./scenario.ts";

const PARTS = ["restart", "one-broker"] as const;

/** bench/README.md describes them. */
const FLAGS = {
  engines: { type: "string", default: ENGINES.join() },
  parts: { type: "string", default: PARTS.join() },
  victims: { type: "string", default: "controller" },
  loads: { type: "string", default: LOADS.join() },
  burners: { type: "string", default: "0" },
  partitions: { type: "string", default: String(USUAL_SCALE.partitions) },
  rate: { type: "string", default: String(USUAL_SCALE.commonRate) },
  "warm-up": { type: "string", default: String(USUAL_SCALE.warmUpSeconds) },
  checkout: { type: "string" },
  logs: { type: "string" },
} as const;

export interface Options {
  readonly engines: readonly Engine[];
  readonly parts: readonly (typeof PARTS)[number][];
  readonly scenarios: readonly Scenario[];
  readonly scale: Scale;
  readonly checkout: string | undefined;
  readonly logs: string | undefined;
  /** Whether the results are saved, so that a later run of one engine can be compared with them. */
  readonly isSaved: boolean;
}

export function optionsOf(args: string[]): Options {
  const { values } = parseArgs({ args, options: FLAGS });
  const { checkout, logs } = values;
  const [victims, loads] = [choices("victims", values.victims, VICTIMS), choices("loads", values.loads, LOADS)];
  const scale = {
    partitions: integer("partitions", values.partitions, 1, 9000),
    commonRate: integer("rate", values.rate, 100, 1_000_000),
    warmUpSeconds: integer("warm-up", values["warm-up"], 0, 600),
  };
  return {
    engines: choices("engines", values.engines, ENGINES),
    parts: choices("parts", values.parts, PARTS),
    scenarios: scenariosWith(integer("burners", values.burners, 0, 64)).filter(
      ({ victim, load }) => victims.includes(victim) && loads.includes(load),
    ),
    scale,
    checkout,
    logs,
    isSaved: checkout === undefined && isDeepStrictEqual(scale, USUAL_SCALE),
  };
}
