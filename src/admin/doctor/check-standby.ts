import { warning, type Finding } from "../finding.ts";
import { differingTopics, standbyLines, type StandbyLag } from "../health/standby-lag.ts";
import type { Facts } from "./facts.ts";

export function isStandby({ cluster }: Facts): boolean {
  return cluster?.standbys !== undefined;
}

export function checkStandby({ cluster }: Facts): Finding[] {
  return (cluster?.standbys ?? []).flatMap(findingsOf);
}

function findingsOf(lag: StandbyLag): Finding[] {
  const ofMove = lag.topics === null ? "" : ` This is the move through ${lag.directory}.`;
  const advice = "Read the follower's log, and see docs/operate/standby.md.";
  const findings = lag.problems.map((problem) => warning("standby-problem", problem + ofMove, advice));
  const differing = differingTopics(lag);
  if (differing !== undefined)
    findings.push(
      warning(
        "standby-differs",
        `The standby's records differ from the source's in ${differing}.${ofMove}`,
        "odradek standby status says why, and what to do.",
      ),
    );
  if (lag.state === "taking-over")
    return [
      warning(
        "standby-taking-over",
        `A take-over has begun, and has not finished.${ofMove}`,
        "Run odradek standby take-over again.",
      ),
    ];
  if (lag.followerGone)
    return [
      warning("standby-follower-gone", `The follower last reported at ${lag.lastReport}.${ofMove}`, advice),
      ...findings,
    ];
  if (lag.overdue) return [warning("standby-behind", `This is a ${standbyLines(lag)[0]}.`, advice), ...findings];
  return findings;
}
