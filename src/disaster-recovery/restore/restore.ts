import { executePlan, validatePlan } from "./execute/execute.ts";
import type { Admin } from "../../admin/admin.ts";
import { assertSeesGaps } from "../../kafka/protocol/tool-client-ids.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { forgetEarlierBackups } from "../backup/age-report.ts";
import type { Contents } from "../backup/check.ts";
import { Transfer } from "../backup/transfer.ts";
import type { Execution } from "./execute/execution.ts";
import { actionsOf, type ReplaceAction, type RestorePlan } from "./plan/actions.ts";
import { adviceOf, describePlan } from "./plan/describe.ts";
import { planRestore } from "./plan/plan.ts";
import type { RestoreOptions } from "./select/selection.ts";
import { surveyRestore } from "./survey/survey.ts";

/** A restore surveys, plans and executes. docs/internals/restore.md explains it. */

export interface RestoreResult {
  /** The topics and partitions that were selected, and of the rest what this run added. */
  readonly restored: Contents;
  /** The directory in which each replaced topic is saved. */
  readonly replaced: Readonly<Record<string, string>>;
  readonly notices: readonly string[];
  readonly problems: readonly string[];
}

export interface PlannedRestore {
  readonly execution: Execution;
  readonly plan: RestorePlan;
}

/**
 * Fills a cluster from a backup, or goes on with a restore that stopped. It changes nothing before the files that it uses have
 * been verified, the cluster has been found free of conflicts, and the user has agreed to any replacement.
 */
export async function restore(admin: Admin, options: RestoreOptions): Promise<RestoreResult> {
  const planned = await surveyAndPlan(admin, options);
  const names = actionsOf(planned.plan, "replace")
    .filter(needsConsent)
    .map(({ topic }) => topic.name);
  if (names.length > 0 && options.dryRun !== true)
    await must(options.replacing, "a way to ask").confirm(
      `Replace ${counted(names.length, "topic")} (${someOf(names)})?`,
    );
  return carryOut(planned);
}

/** The user has agreed to what an earlier run has deleted. But only the user can tell that a run of 0.12.0 has ended. */
function needsConsent({ stage, replacement }: ReplaceAction): boolean {
  return stage === "present" || replacement.owner === undefined;
}

/** Prints the plan, and changes nothing. Throws ERR_RESTORE if the restore cannot run. */
export async function surveyAndPlan(admin: Admin, options: RestoreOptions): Promise<PlannedRestore> {
  assertSeesGaps(admin.client);
  const transfer = new Transfer(admin, options);
  const { selection, survey } = await surveyRestore(transfer, options);
  const plan = planRestore(selection, survey);
  const refusals = plan.refusals.map(({ reason, details }) =>
    joined([`nothing was restored, because ${reason}`, ...details], "\n  "),
  );
  if (refusals.length > 0) throw new OperationalError("ERR_RESTORE", joined(refusals, "\n"));
  for (const line of describePlan(selection, plan)) options.onPlan?.(line);
  transfer.report(plan);
  const { timeoutMs, dryRun: validateOnly = false } = options;
  return { plan, execution: { ...selection, admin, timeoutMs, transfer, clusterId: survey.clusterId, validateOnly } };
}

export async function carryOut({ execution, plan }: PlannedRestore): Promise<RestoreResult> {
  const { transfer, manifest, options, clusterId, validateOnly } = execution;
  const restored = await (validateOnly ? validatePlan : executePlan)(execution, plan);
  const fillsNewCluster =
    clusterId !== manifest.clusterId && options.topics === undefined && options.metadataOnly !== true;
  if (fillsNewCluster && !validateOnly) await forgetEarlierBackups(transfer, clusterId);
  for (const line of adviceOf(plan)) transfer.notice(line);
  const replaced = Object.fromEntries(
    actionsOf(plan, "replace").map(({ replacement }) => [replacement.topic, replacement.saved]),
  );
  return { restored, replaced, notices: transfer.notices, problems: transfer.problems };
}
