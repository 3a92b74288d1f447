import { warning, type Finding } from "../../../admin/finding.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { ClusterSpec, MemberSpec } from "../cluster-file/spec.ts";
import { identify, isCurrent } from "../identity/identify.ts";
import { differingIds } from "../plan/ensemble.ts";
import { isAmong } from "../plan/member-change.ts";
import { placeText } from "../remote/fleet.ts";
import type { SiteFacts } from "../survey/facts.ts";

/** Warns if the cluster file has hosts as they were before a later deploy. That may be meant, so it is no problem. */
export function checkOutdatedFile({ nodes, file }: ClusterSpec, survey: SiteFacts): Finding[] {
  const records = survey.servers.flatMap((visit) => (isCurrent(survey, visit) ? (visit.facts ?? []) : []));
  const [newest] = records.toSorted((a, b) => (b.rosterWrittenMs ?? 0) - (a.rosterWrittenMs ?? 0));
  if (newest === undefined || newest.roster.length === 0) return [];
  const added = nodes.filter((node) => !isAmong(newest.roster, node));
  const removed = newest.roster.filter((node) => !isAmong(nodes, node));
  if (added.length === 0 && removed.length === 0) return [];

  const isRestored = (roster: readonly MemberSpec[]): boolean =>
    differingIds(roster, nodes).length === 0 || added.some((node) => isAmong(roster, node));
  const times = records.flatMap(({ earlierRosters = [] }) =>
    earlierRosters.filter(({ roster }) => isRestored(roster)).map(({ replacedAt }) => replacedAt),
  );
  // A server may have no earlier rosters, so a retired server counts as evidence too.
  const listsRetired = survey.servers.some(
    (one) => isAmong(added, one.place) && identify(survey, one).kind === "retired",
  );
  if (times.length === 0 && !listsRetired) return [];

  const effects = Object.entries({ "brings back": added, removes: removed })
    .filter(([, places]) => places.length > 0)
    .map(([verb, places]) => `${verb} ${someOf(places.map(placeText))}`);
  const when = times.length === 0 ? "" : `, of ${times.toSorted().at(-1)}`;
  return [
    warning(
      "reverses-deploy",
      `${file} reverses a later deploy${when}: it ${effects.join(", and ")}.`,
      "If you did not mean that, the file is outdated. Get the one that was deployed last.",
    ),
  ];
}
