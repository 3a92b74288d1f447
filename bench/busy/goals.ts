import type { OneBroker } from "./one-broker.ts";
import { keyOf, measuredScenarios, type Results } from "./results.ts";
import type { Round } from "./round.ts";
import { REJOIN_SECONDS_MAX, type Scenario } from "./scenario.ts";
import { reaches, type Better } from "../statistics.ts";

export interface Goal {
  readonly title: string;
  readonly value: number;
  readonly better: Better;
  /** Undefined if it depends on a figure of Apache Kafka 2.7.1 that was not measured. */
  readonly bound: number | undefined;
}

const BURST_ROUND_TRIPS_MAX = 3;

/** Odradek's goals, for the figures that were measured. */
export function goalsOf(results: Results): Goal[] {
  const { rounds, oneBroker } = results;
  const ofRounds = measuredScenarios(results).flatMap((scenario) => {
    const key = keyOf("odradek", scenario);
    const ours = rounds[key];
    if (ours === undefined) return [];
    const goals = roundGoals(scenario, ours, rounds[keyOf("apache", scenario)]);
    return goals.map((goal) => ({ ...goal, title: `${key}: ${goal.title}` }));
  });
  return [...ofRounds, ...(oneBroker.odradek ? oneBrokerGoals(oneBroker.odradek, oneBroker.apache) : [])];
}

export function isMet({ value, bound, better }: Goal): boolean | undefined {
  return bound === undefined ? undefined : reaches(value, bound, better);
}

function roundGoals({ load, burners }: Scenario, ours: Round, apache: Round | undefined): Goal[] {
  const stability = [atMost("members expelled", ours.expelled, 0), atMost("running brokers demoted", ours.demoted, 0)];
  if (burners > 0) return stability;
  const gaps = [
    atMost("gap after the kill (s)", ours.gaps.kill, apache?.gaps.kill),
    atMost("gap while it rejoins (s)", ours.gaps.rejoin, 2 * ours.gaps.kill),
  ];
  if (load === "common") return [...gaps, ...stability];
  const halfOfApache = apache && (apache.wholeSeconds ?? REJOIN_SECONDS_MAX) / 2;
  return [
    { title: "batches a second", value: ours.rate, better: "more", bound: apache?.rate },
    atMost("all ISRs whole (s)", ours.wholeSeconds ?? Infinity, halfOfApache),
    ...gaps,
    ...stability,
  ];
}

function oneBrokerGoals(ours: OneBroker, apache: OneBroker | undefined): Goal[] {
  return [
    atMost("fetch of a backlog (s)", ours.backlogSeconds, apache?.backlogSeconds),
    atMost("new connections (round trips)", ours.burstRoundTrips, BURST_ROUND_TRIPS_MAX),
    atMost("longest wait during logins (s)", ours.longestWaitSeconds, apache && 2 * apache.longestWaitSeconds),
    atMost("all logins (s)", ours.loginSeconds, apache?.loginSeconds),
  ];
}

function atMost(title: string, value: number, bound: number | undefined): Goal {
  return { title, value, better: "less", bound };
}
