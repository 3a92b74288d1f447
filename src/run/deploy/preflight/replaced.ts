import { checkMemberProblem } from "../../../admin/doctor/check-member-problem.ts";
import { checkReturned } from "../../../admin/doctor/check-replaced.ts";
import type { Finding } from "../../../admin/finding.ts";
import { replacementsOf } from "../identity/replacements.ts";
import { commonView, type SiteFacts } from "../survey/facts.ts";

/** While a replaced server runs under a listed node's id, that node can't come up, and no health check is about it. */
export function checkReplacedServers({ servers, cluster }: SiteFacts): Finding[] {
  const brokers = {
    registered: commonView(cluster)?.brokers ?? [],
    serves: (address: string): boolean => cluster.brokers.has(address),
  };
  const members = [...cluster.members].flatMap(([address, state]): Finding[] =>
    "problem" in state && state.problem?.kind === "duplicate-member"
      ? [{ ...checkMemberProblem(`The ZooKeeper member at ${address}`, state.problem), severity: "warning" }]
      : [],
  );
  return [...checkReturned(replacementsOf(servers), brokers), ...members];
}
