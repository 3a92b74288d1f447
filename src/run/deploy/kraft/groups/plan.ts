import { warning, type Finding } from "../../../../admin/finding.ts";
import type { ClusterSpec } from "../../cluster-file/spec.ts";
import { groupNames } from "../../engine/group-types.ts";
import type { Step } from "../../plan/steps.ts";
import type { Progress } from "../progress.ts";
import { levelOf } from "../versions.ts";
import { SAVED_GROUPS_TOPIC } from "./saved-groups.ts";

/** The ids of the groups that Kafka 4 is still to be given. */
export interface WaitingGroups {
  readonly shareGroups: readonly string[];
  /** Groups of any type that have configs. */
  readonly configured: readonly string[];
  /** False if there may be more. */
  readonly isComplete: boolean;
}

export const NO_WAITING_GROUPS: WaitingGroups = { shareGroups: [], configured: [], isComplete: true };

/** Raising share.version closes the way back to Kafka 3.9, so it waits for the stage that closes it anyway. */
const CARRIED_AT = "4.4";

function hasReached({ metadataLevel = 0 }: Progress): boolean {
  return metadataLevel >= levelOf(CARRIED_AT);
}

function willHaveReached({ kraft }: ClusterSpec, progress: Progress): boolean {
  const isWanted = kraft?.metadataVersion !== undefined && levelOf(kraft.metadataVersion) >= levelOf(CARRIED_AT);
  return isWanted || hasReached(progress);
}

/** For the migration's first stage, which is repeated until a broker uses the controllers. */
export function planSaving({ configured, isComplete }: WaitingGroups): Step[] {
  return configured.length > 0 || !isComplete ? [{ kind: "save-group-configs" }] : [];
}

export function planCarryOver(spec: ClusterSpec, progress: Progress, waiting: WaitingGroups): Step[] {
  if (!willHaveReached(spec, progress)) return [];
  const hasGroups = waiting.shareGroups.length > 0 || waiting.configured.length > 0;
  // Later deploys only warn, so that an outage adds no step to a cluster that has long arrived.
  const mayArriveWithGroups = !waiting.isComplete && !hasReached(progress);
  return hasGroups || mayArriveWithGroups ? [{ kind: "carry-groups-over" }] : [];
}

export function checkWaitingGroups(spec: ClusterSpec, progress: Progress, waiting: WaitingGroups): Finding[] {
  const { shareGroups, configured, isComplete } = waiting;
  const isDue = willHaveReached(spec, progress);
  const deploy = isDue ? "this deploy" : `a deploy with metadataVersion "${CARRIED_AT}"`;
  const findings: Finding[] = [];
  if (shareGroups.length > 0)
    findings.push(
      warning(
        "share-groups-waiting",
        `These share groups do not work until ${deploy} has carried their positions over: ${groupNames(shareGroups)}.`,
        "Keep their queue consumers stopped until then, and check that their topics' retention covers that time.",
      ),
    );
  if (configured.length > 0 && !isDue)
    findings.push(
      warning(
        "group-configs-waiting",
        `The configs of these groups have no effect until ${deploy} has carried them over: ${groupNames(configured)}.`,
        `Deploy keeps them in the topic ${SAVED_GROUPS_TOPIC}, so do not delete that.`,
      ),
    );
  if (!isComplete && hasReached(progress))
    findings.push(
      warning(
        "groups-unread",
        "Not all groups could be read, so deploy can't tell whether any from Odradek are still to be carried over.",
        "If the cluster had share groups or group configs under Odradek, deploy again when it is healthy.",
      ),
    );
  return findings;
}
