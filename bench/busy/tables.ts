import { originLine } from "../origin.ts";
import { HEADINGS } from "../outages/tables.ts";
import { digits, markdownTable } from "../report.ts";
import { goalsOf, isMet, type Goal } from "./goals.ts";
import type { OneBroker } from "./one-broker.ts";
import { percent } from "./progress.ts";
import { keyOf, measuredScenarios, type Results } from "./results.ts";
import type { Round } from "./round.ts";
import { ENGINES, REJOIN_SECONDS_MAX, type Engine, type Scenario } from "./scenario.ts";

type Rows<T> = Readonly<Record<string, (cell: T) => string | number>>;

const ROUND_ROWS: Rows<Round> = {
  "Batches a second before the kill": ({ rate }) => rate,
  "Longest write gap before the kill": ({ gaps }) => tenths(gaps.steady),
  "Longest write gap after the kill": ({ gaps }) => tenths(gaps.kill),
  "All ISRs whole after the restart": ({ wholeSeconds, shortShare }) =>
    wholeSeconds === null ? `${percent(shortShare)} still short after ${REJOIN_SECONDS_MAX} s` : tenths(wholeSeconds),
  "Longest write gap while it rejoins": ({ gaps }) => tenths(gaps.rejoin),
  "Group members expelled": ({ expelled }) => expelled,
  "ISRs that lost another broker": ({ shrunk }) => shrunk,
};

const ONE_BROKER_ROWS: Rows<OneBroker> = {
  "One fetch of a backlog from 300 partitions": ({ backlogSeconds }) => `${backlogSeconds.toPrecision(2)} s`,
  "300 new connections, in producers' round trips": ({ burstRoundTrips }) => burstRoundTrips.toFixed(1),
  "1,000 logins with TLS and SCRAM": ({ loginSeconds }) => tenths(loginSeconds),
  "An open connection's longest wait during them": ({ longestWaitSeconds }) => `${longestWaitSeconds.toPrecision(2)} s`,
};

export function tables(results: Results): string {
  const rounds = Object.values(results.rounds);
  const cells = [...rounds, ...Object.values(results.oneBroker)];
  if (cells.length === 0) return "";
  const ourRounds = measuredScenarios(results).map((scenario) => results.rounds[keyOf("odradek", scenario)]);
  const ours = [...ourRounds, results.oneBroker.odradek].filter((cell) => cell !== undefined);
  const total = (key: "acknowledged" | "lost"): string => digits(rounds.reduce((sum, round) => sum + round[key], 0));
  const losses =
    rounds.length > 0 ? `Of ${total("acknowledged")} acknowledged batches, ${total("lost")} were lost.\n` : "";
  return [
    `${originLine(ours, cells)}\n${losses}`,
    ...measuredScenarios(results).map((scenario) =>
      table(titleOf(scenario), ROUND_ROWS, (engine) => results.rounds[keyOf(engine, scenario)]),
    ),
    table("One broker", ONE_BROKER_ROWS, (engine) => results.oneBroker[engine]),
  ]
    .filter(Boolean)
    .join("\n");
}

export function goalTable(results: Results): string {
  return markdownTable(["Figure", "Odradek", "Goal", "Result"], goalsOf(results).map(goalRow));
}

function goalRow(goal: Goal): (string | number)[] {
  const { title, value, better, bound } = goal;
  if (bound === undefined) return [title, value, "", `needs ${HEADINGS.apache}`];
  return [
    title,
    value,
    `${better === "more" ? "≥" : "≤"} ${digits(bound)}`,
    isMet(goal) === true ? "met" : "**missed**",
  ];
}

/** Has a column for each engine with a result. */
function table<T>(title: string, rows: Rows<T>, cellOf: (engine: Engine) => T | undefined): string {
  const columns = ENGINES.flatMap((engine) => {
    const cell = cellOf(engine);
    return cell === undefined ? [] : [{ heading: HEADINGS[engine], cell }];
  });
  if (columns.length === 0) return "";
  return markdownTable(
    [title, ...columns.map(({ heading }) => heading)],
    Object.entries(rows).map(([name, read]) => [name, ...columns.map(({ cell }) => read(cell))]),
  );
}

function titleOf({ victim, load, burners }: Scenario): string {
  const who = victim === "controller" ? "The controller" : "A broker";
  const rate = load === "saturated" ? "saturation" : "the common rate";
  return `${who} is killed at ${rate}${burners > 0 ? `, beside ${burners} processes that burn CPU time` : ""}`;
}

function tenths(seconds: number): string {
  return `${Number(seconds.toFixed(1))} s`;
}
