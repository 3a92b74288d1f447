import type { BrokerLogLine } from "../kafka/cluster-world.ts";
import type { Scenario } from "../kafka/scenario.ts";

export function demotionLines(scenario: Scenario): readonly BrokerLogLine[] {
  return scenario.logLines("Broker is demoted; the other brokers take over what it cannot serve");
}

/** In ascending order. */
export function demotedIn(lines: readonly BrokerLogLine[]): number[] {
  return [...new Set(lines.flatMap(({ fields }) => fields["brokers"] as number[]))].toSorted((a, b) => a - b);
}

/** The brokers that any broker has logged as demoted so far. */
export function demotedBrokers(scenario: Scenario): number[] {
  return demotedIn(demotionLines(scenario));
}
