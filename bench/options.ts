import { parseArgs } from "node:util";
import { OperationalError } from "../src/lib/error.ts";
import type { Case } from "./case.ts";
import type { ContestantName } from "./contestants/contestant.ts";
import { isSetting } from "./contestants/plan.ts";

export const USAGE = `npm run bench -- [NAME...] [OPTIONS]
Runs the published cases, or those whose id is NAME or begins with NAME-.
  --list           list the cases
  --only PATTERN   run the cases whose id matches this regular expression
  --continue       add to the saved run: the cases that are named, or else those that lack a result or a ratio
  --amend          the same at a later commit, which the table then states for those rows
  --peers NAMES    compare with these: apache, kraft (the newest Kafka) or apache,kraft
  --alone          compare with neither
  --set KEY=VALUE  add a config to Odradek's brokers
  --rounds N       run N rounds
  --warm-up S      warm up each cluster for at most S seconds, and for a third of that before each case
  --scale S        multiply sizes and durations by S, to check the harness
  --profile        profile each side's first round with perf
Results go to .cache/bench/ after each case: core.json, or partial.json if options change the method.
"outages", "busy", "large", "wide", "long-link", "releases" and "client-state" have options of their own:
see bench/README.md.`;

const WARM_UP_SECONDS_MAX = { published: 210, quick: 30 } as const;

export interface Options {
  readonly action: "help" | "list" | "run" | "continue" | "amend";
  readonly cases: readonly Case[];
  /** Whether the command line chose the cases. */
  readonly named: boolean;
  /** The options that change the method. A saved run is continued only with the same ones. */
  readonly changes: string;
  /** Whether the results belong to the run that can be published. */
  readonly isCore: boolean;
  /** Odradek first. */
  readonly sidesOf: (what: Case) => ContestantName[];
  readonly set: readonly string[];
  readonly rounds: number | undefined;
  readonly warmUpSecondsMax: number;
  readonly scale: number;
  readonly profile: boolean;
}

/** Throws if the command line is wrong. */
export function optionsOf(args: readonly string[], all: readonly Case[]): Options {
  const { values, positionals: names } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      help: { type: "boolean" },
      list: { type: "boolean" },
      only: { type: "string" },
      continue: { type: "boolean" },
      amend: { type: "boolean" },
      peers: { type: "string" },
      alone: { type: "boolean" },
      set: { type: "string", multiple: true },
      rounds: { type: "string" },
      "warm-up": { type: "string" },
      scale: { type: "string" },
      profile: { type: "boolean" },
    },
  });
  const { only, peers, alone, set, rounds, scale, profile, "warm-up": warmUp } = values;
  if (peers !== undefined && !/^(apache|kraft|apache,kraft)$/.test(peers))
    throw invalid("--peers must be apache, kraft or apache,kraft");
  if (set?.every(isSetting) === false) throw invalid("--set must be KEY=VALUE");

  const hasName = ({ id }: Case, name: string): boolean => `${id}-`.startsWith(`${name}-`);
  const unknown = names.find((name) => !all.some((each) => hasName(each, name)));
  if (unknown !== undefined) throw invalid(`no case is named "${unknown}"; see --list`);
  const named = names.length > 0 || only !== undefined;
  const cases = all.filter((each) =>
    named
      ? names.some((name) => hasName(each, name)) || (only !== undefined && new RegExp(only).test(each.id))
      : each.core === true || values.list === true,
  );
  if (cases.length === 0) throw invalid("--only matches no case; see --list");

  const addsToSavedRun = values.continue === true || values.amend === true;
  const isQuick = named && !addsToSavedRun;
  const changes = Object.entries({ peers, alone, set, rounds, scale, profile })
    .flatMap(([name, value]) =>
      value === undefined ? [] : value === true ? `--${name}` : `--${name} ${String(value)}`,
    )
    .join(" ");
  return {
    action: (["help", "list", "amend", "continue"] as const).find((flag) => values[flag] === true) ?? "run",
    cases,
    named,
    changes,
    isCore: !isQuick && changes === "",
    sidesOf: ({ peers: possible = ["apache", "kraft"] }) => [
      "odradek",
      ...possible.filter(
        (name, index) => name === "open" || (alone !== true && (peers?.includes(name) ?? (!isQuick || index === 0))),
      ),
    ],
    set: set ?? [],
    rounds: rounds === undefined ? undefined : Math.round(numberOf("rounds", rounds, 1, 999)),
    warmUpSecondsMax:
      warmUp === undefined
        ? WARM_UP_SECONDS_MAX[isQuick ? "quick" : "published"]
        : numberOf("warm-up", warmUp, 0, 9999),
    scale: numberOf("scale", scale ?? "1", 0.001, 10),
    profile: profile === true,
  };
}

export function numberOf(option: string, text: string, min: number, max: number): number {
  const value = text.trim() === "" ? Number.NaN : Number(text);
  if (!(value >= min && value <= max)) throw invalid(`--${option} must be ${min} to ${max}`);
  return value;
}

export function invalid(message: string): Error {
  return new OperationalError("EINVAL", message);
}
