import { cannotReach, isCutBetween, type Faults } from "../../znodes/demotion-policy.ts";

/** The broker that passes requests around a cut link. Undefined if the link works, or if no broker reaches both ends. */
export function relayBetween(faults: Faults, from: number, to: number): number | undefined {
  if (!cannotReach(faults, from, to)) return undefined;
  const others = faults.reports.map(({ id }) => id).filter((id) => id !== from && id !== to);
  return others.find((id) => !isCutBetween(faults, from, id) && !isCutBetween(faults, id, to));
}
