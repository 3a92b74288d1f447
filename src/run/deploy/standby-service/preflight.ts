import { problem, warning, type CheckResult, type Finding } from "../../../admin/finding.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { checkDirectory } from "../companions/directory.ts";
import { STANDBY_UNIT, STANDBY_UNIT_PATH } from "../layout.ts";
import { wordAfter } from "../node-files/command-unit.ts";
import { on } from "../preflight/servers.ts";
import { placeText } from "../remote/fleet.ts";
import { skippedIds, type SiteFacts, type Visit } from "../survey/facts.ts";
import { serversWithFollower, type FollowerHost, type StandbySurvey } from "./survey.ts";

/** Judges the section `standby` or its removal, without I/O. */
export function checkStandby(spec: ClusterSpec, survey: SiteFacts, found: StandbySurvey): CheckResult {
  const { host, state } = found;
  const needsDirectory = state !== "new" && state !== "taken-over";
  const findings = [
    ...(needsDirectory ? checkPlace(spec, survey, found) : []),
    ...(host ? checkSource(spec, host) : []),
    ...(host ? on(host.node, [...checkUnit(host), ...checkDirectory(spec, host, "standby")]) : []),
  ];
  return { name: "standby-service", title: "Standby's follower", skipped: undefined, findings };
}

function directoryOn({ facts }: Visit): string | undefined {
  return wordAfter("follow", facts?.follower?.unit);
}

function checkPlace({ standby, file }: ClusterSpec, survey: SiteFacts, { state, host }: StandbySurvey): Finding[] {
  if (standby === undefined)
    return [
      warning(
        "standby-removed",
        "Without its follower the standby falls behind, and its topics refuse writes until it takes over.",
        `To use this cluster, run odradek standby take-over while ${file} still has the section standby.`,
      ),
    ];
  const wanted = survey.servers.find(({ place }) => place.id === standby.hostId);
  const former = serversWithFollower(survey).find(
    (visit) => visit !== wanted || directoryOn(visit) !== standby.directory,
  );
  // A host that was skipped during a move still has its unit.
  const hasMoved = host?.hasCuts === true && wanted !== undefined && directoryOn(wanted) === standby.directory;
  if (former !== undefined && !hasMoved)
    return [
      problem(
        "standby-moved",
        `The standby follows through ${directoryOn(former)} on ${placeText(former.place)}, and can't go on without that directory.`,
        `Change standby.host and standby.directory in ${file} back. ` +
          "To move the follower, deploy without the section, move the directory, and deploy with the new section.",
      ),
    ];
  if (state === "unknown" || host === undefined || host.hasCuts) return [];
  const message = `${standby.directory} on ${placeText(host.node)} is not the directory through which the standby follows.`;
  const mayBeOnSkippedHost = host.facts.follower === undefined && skippedIds(survey).length > 0;
  if (mayBeOnSkippedHost)
    return [
      problem("standby-moved", message, `Change standby.host back. If that host is lost, replace it in ${file}.`),
    ];
  const fix =
    "Move that one there. If it is lost, delete the followed topics on the standby, and they are copied again.";
  return [warning("standby-directory", message, fix)];
}

function checkSource({ file }: ClusterSpec, { source, sourceError }: FollowerHost): Finding[] {
  if (sourceError === undefined) return [];
  const message = `The source's addresses and login can't be read: ${sourceError}.`;
  const fix = `Put the source's files on this machine, or correct the section standby in ${file}.`;
  if (source === undefined) return [problem("standby-source", message, fix)];
  return [warning("standby-source", `${message} The follower keeps those that it has.`, fix)];
}

function checkUnit({ facts: { follower } }: FollowerHost): Finding[] {
  if (follower?.isForeign === true)
    return [problem("foreign-unit", `${STANDBY_UNIT_PATH} was not written by deploy.`, "Remove or rename it.")];
  if (follower?.state !== "failing") return [];
  return [
    warning(
      "standby-failed",
      "the follower has failed.",
      "Read why on that server:",
      `journalctl -u ${STANDBY_UNIT} -n 30`,
    ),
  ];
}
