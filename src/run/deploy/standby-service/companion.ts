import type { Instance } from "../companions/companion.ts";
import type { CompanionDeclaration, CompanionTarget, Inspection, Situation } from "../companions/declaration.ts";
import { areUnchanged, fileUpdate } from "../companions/files.ts";
import { sourceLoginDirectory, STANDBY_UNIT, STANDBY_UNIT_PATH } from "../layout.ts";
import { wordAfter } from "../node-files/command-unit.ts";
import { asFound } from "../security/stages.ts";
import { checkStandby } from "./preflight.ts";
import { installFollowerScript, removeFollowerScript } from "./scripts.ts";
import { followerNode, hasFollower, surveyStandby, type StandbySurvey } from "./survey.ts";
import { followerUnitText } from "./unit.ts";

export const FOLLOWER_COMPANION: CompanionDeclaration = {
  name: "standby",
  unit: STANDBY_UNIT,
  hostsIn: ({ nodes, standby }) => nodes.filter(({ id }) => id === standby?.hostId),
  isOn: hasFollower,
  inspect,
  install: {
    title: (where, starts) =>
      `Set up the standby's follower on ${where}${starts ? "" : ", and leave it stopped after the take-over"}`,
    activity: "setting up the follower",
    outcome: "started; odradek standby status shows whether it follows",
    showsFiles: true,
    script: installFollowerScript,
  },
  remove: {
    removed: "the standby's follower",
    kept: "its directory",
    activity: "removing the follower",
    script: removeFollowerScript,
  },
};

async function inspect({ spec, givenSite, survey, readSource }: Situation): Promise<Inspection | undefined> {
  // Trouble with the source must not hold up a recovery, so that leaves the follower to the next deploy.
  if (survey.isRecovered === true) return undefined;
  const found = await surveyStandby(asFound(givenSite, survey.servers), survey, readSource);
  if (found === undefined) return undefined;
  return { check: checkStandby(spec, survey, found), instances: (target) => followerInstances(target, found) };
}

/** After a take-over the files are still kept up to date, because a rescue needs them. */
export function followerInstances({ spec, units }: CompanionTarget, { state, host }: StandbySurvey): Instance[] {
  if (host?.source === undefined) return [];
  const { standby, source, installedLogin, facts } = host;
  const { follower } = facts;
  const unit = followerUnitText(spec, standby, followerNode(spec), units, source);
  // The unit comes first, because it is what makes a later run remove the secrets.
  // Those are in base64, because a key store is not text.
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
  const isUp = follower?.isEnabled === true && follower.state !== "stopped" && host.isWritable;
  const keep = { from: wordAfter("--keep", follower?.unit) ?? standby.keep, to: standby.keep };
  return [{ place: host.node, facts, files, isCurrent: areUnchanged(files) && (isUp || !starts), starts, keep }];
}
