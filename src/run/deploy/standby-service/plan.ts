import { fileUpdate } from "../backup-timer/plan.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { sourceLoginDirectory, STANDBY_UNIT_PATH } from "../layout.ts";
import { wordAfter } from "../node-files/command-unit.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import type { Step } from "../plan/steps.ts";
import type { Survey } from "../survey/facts.ts";
import { followerNode, serversWithFollower, type StandbySurvey } from "./survey.ts";
import { followerUnitText } from "./unit.ts";

interface Target {
  readonly spec: ClusterSpec;
  readonly units: UnitTemplates;
}

/** A follower goes before its host or its programs can, and comes once the cluster is healthy. No step deletes its directory. */
export function withFollower(
  steps: readonly Step[],
  target: Target,
  survey: Survey,
  found: StandbySurvey | undefined,
): Step[] {
  if (found === undefined) return [...steps];
  const wanted = survey.servers.find(({ place }) => place.id === target.spec.standby?.hostId);
  const places = serversWithFollower(survey)
    .filter((visit) => visit !== wanted)
    .map(({ place }) => place);
  const removal: Step[] = places.length === 0 ? [] : [{ kind: "remove-standby", places }];
  return [...removal, ...steps, ...installation(target, found)];
}

/** After a take-over the files are still kept up to date, because a rescue needs them. */
function installation({ spec, units }: Target, { state, host }: StandbySurvey): Step[] {
  if (host?.source === undefined) return [];
  const { standby, source, installedLogin } = host;
  const { follower } = host.facts;
  const unit = followerUnitText(spec, standby, followerNode(spec), units, source);
  // The unit comes first, because it is what makes a later run remove the secrets.
  const files = [
    fileUpdate("unit", STANDBY_UNIT_PATH, unit, follower?.unit),
    ...Array.from(source.files, ([name, content]) =>
      fileUpdate(
        "secret",
        `${sourceLoginDirectory(spec)}/${name}`,
        content.toString("base64"),
        installedLogin.get(name)?.toString("base64"),
      ),
    ),
  ];
  const starts = state !== "taking-over" && state !== "taken-over";
  const isCurrent = files.every(({ changes }) => changes?.length === 0);
  const isUp = follower?.isEnabled === true && follower.state !== "stopped" && host.isWritable;
  if (isCurrent && (isUp || !starts)) return [];
  const { keep } = standby;
  return [
    { kind: "standby", place: host.node, files, starts, keep, formerKeep: wordAfter("--keep", follower?.unit) ?? keep },
  ];
}
