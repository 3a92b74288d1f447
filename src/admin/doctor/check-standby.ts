import { warning, type Finding } from "../finding.ts";
import { standbyLines } from "../health/standby-lag.ts";
import type { Facts } from "./facts.ts";

export function isStandby({ cluster }: Facts): boolean {
  return cluster?.standby !== undefined;
}

export function checkStandby({ cluster }: Facts): Finding[] {
  const lag = cluster?.standby;
  if (lag === undefined) return [];
  const advice = "Read the follower's log, and see docs/operate/standby.md.";
  const findings = lag.problems.map((problem) => warning("standby-problem", problem, advice));
  if (lag.state === "taking-over")
    return [
      warning(
        "standby-taking-over",
        "A take-over has begun, and has not finished.",
        "Run odradek standby take-over again.",
      ),
    ];
  if (lag.followerGone)
    return [warning("standby-follower-gone", `The follower last reported at ${lag.lastReport}.`, advice), ...findings];
  if (lag.overdue) return [warning("standby-behind", `This is a ${standbyLines(lag)[0]}.`, advice), ...findings];
  return findings;
}
