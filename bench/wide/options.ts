import { parseArgs } from "node:util";
import { BROKERS } from "../busy/scenario.ts";
import { choices, integer } from "../flags.ts";
import { ACTIONS, type Action } from "./actions.ts";
import { ENGINES, type Engine, type Size } from "./size.ts";

const SELECTABLE = ACTIONS.filter(({ isSecondHalf }) => isSecondHalf !== true).map(({ id }) => id);
const PARTITIONS_MAX = 1_000_000;

/** bench/README.md describes them. */
const FLAGS = {
  engines: { type: "string", default: ENGINES.join() },
  actions: { type: "string", default: SELECTABLE.join() },
  topics: { type: "string", default: "1000,10000" },
  partitions: { type: "string", default: "3" },
  replicas: { type: "string", default: "3" },
  seconds: { type: "string", default: "300" },
  checkout: { type: "string" },
  logs: { type: "string" },
  profiles: { type: "string" },
} as const;

export interface Options {
  readonly engines: readonly Engine[];
  readonly actions: readonly Action[];
  readonly sizes: readonly Size[];
  readonly limitMs: number;
  readonly checkout: string | undefined;
  readonly logs: string | undefined;
  readonly profiles: string | undefined;
}

export function optionsOf(args: string[]): Options {
  const { values } = parseArgs({ args, options: FLAGS });
  const { checkout, logs, profiles } = values;
  const partitions = integer("partitions", values.partitions, 1, 100);
  const replicas = integer("replicas", values.replicas, 1, BROKERS.length);
  const topicsMax = Math.floor(PARTITIONS_MAX / partitions);
  return {
    engines: choices("engines", values.engines, ENGINES),
    actions: selected(["create", ...choices("actions", values.actions, SELECTABLE)]),
    sizes: values.topics
      .split(",")
      .map((text) => ({ topics: integer("topics", text, 1, topicsMax), partitions, replicas })),
    limitMs: 1000 * integer("seconds", values.seconds, 1, 7200),
    checkout,
    logs,
    profiles,
  };
}

function selected(ids: readonly string[]): Action[] {
  return ACTIONS.filter((action, index) => {
    const firstHalf = action.isSecondHalf === true ? ACTIONS[index - 1] : action;
    return ids.some((id) => id === firstHalf?.id);
  });
}
