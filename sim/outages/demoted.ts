import type { Scenario } from "../kafka/scenario.ts";

/** The brokers that any broker has logged as demoted so far, in ascending order. */
export function demotedBrokers(scenario: Scenario): number[] {
  const lines = scenario.logLines("Broker is demoted; the other brokers take over what it cannot serve");
  return [...new Set(lines.flatMap(({ fields }) => fields["brokers"] as number[]))].toSorted((a, b) => a - b);
}
