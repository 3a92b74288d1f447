import type { Admin } from "../../../admin/admin.ts";
import { forgetEarlierBackups } from "../../backup/age-report.ts";
import type { Contents } from "../../backup/check.ts";
import type { Manifest } from "../../backup/format/manifest.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { assert } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { findObstacle } from "../../writer/epochs.ts";
import { adviceOf, describeKinds, describePlan, requireNoRefusal } from "../plan/describe.ts";
import { describeLeftOutAcls, leftOutAcls } from "../plan/left-out-acls.ts";
import { describeGaps } from "../plan/old-ends.ts";
import { planRestore } from "../plan/plan.ts";
import { stepsOf, type RestorePlan } from "../plan/actions.ts";
import type { LiveTopic, TargetSurvey } from "../plan/survey.ts";
import { selectMetadata } from "../select/metadata.ts";
import { selectTopics } from "../select/select.ts";
import { NO_ACCESS, type RestoreOptions, type Selection } from "../select/selection.ts";
import { attempt, sendSettings, sendTopicSteps, sendUsers, type Sending } from "./settings.ts";
import { executePlan } from "./execute.ts";
import { surveyLiveTopics } from "../survey/live-topics.ts";
import { withOldEnds } from "../survey/old-ends.ts";
import { readAccess, surveyCluster } from "../survey/survey.ts";

/** A restore of the topics that need no replacement. */

export interface PreparedRestore {
  readonly sending: Sending;
  readonly survey: TargetSurvey;
}

/** Verifies the files that the restore uses, and prints its plan. Changes nothing. Throws ERR_RESTORE for a conflict. */
export async function prepareRestore(
  transfer: Transfer,
  manifest: Manifest,
  options: RestoreOptions,
): Promise<PreparedRestore> {
  const { clusterId } = await transfer.admin.cluster.cluster();
  const { selection, live } = await select(transfer, manifest, clusterId, options);
  const prepared = await planSelection(transfer, selection, live);
  const { plan } = prepared.sending;
  requireNoRefusal(plan, options);
  if (options.keepOffsets === true) requireOriginalOffsets(plan);
  const renumbered = [...new Set(stepsOf(plan, "fill").map(({ target }) => target.topic))];
  if (selection.way === "keep-offsets" && renumbered.length > 0)
    options.onPlan?.(`The records of ${someOf(renumbered)} get new offsets, because an earlier run began that way.`);
  for (const line of describePlan(plan, options.keepRecords === true)) options.onPlan?.(line);
  const copied = stepsOf(plan, "copy-topic").map(({ topic }) => topic);
  for (const line of describeGaps(selection, copied)) options.onPlan?.(line);
  return prepared;
}

export async function planSelection(
  transfer: Transfer,
  selection: Selection,
  live: readonly LiveTopic[],
): Promise<PreparedRestore> {
  const cluster = await transfer.admin.cluster.cluster();
  const survey = await surveyCluster(transfer, selection, cluster, live);
  const plan = planRestore(selection, survey);
  const validateOnly = selection.options.dryRun === true;
  return { sending: { ...selection, transfer, plan, clusterId: cluster.clusterId, validateOnly }, survey };
}

/** Returns the topics and partitions that were selected, and of the rest what this run has added. */
export async function carryOut({ sending, survey }: PreparedRestore): Promise<Contents> {
  const { transfer, plan, options, clusterId, validateOnly: dryRun } = sending;
  requireNoRefusal(plan, options);
  transfer.report(plan);
  const restored = dryRun ? await validatePlan(sending) : await executePlan(sending, survey);
  const fillsNewCluster = !survey.isSource && options.topics === undefined && options.metadataOnly !== true;
  if (fillsNewCluster && !dryRun) await forgetEarlierBackups(transfer, clusterId);
  await noticeLeftOutAcls(sending);
  for (const line of adviceOf(plan)) transfer.notice(line);
  return restored;
}

async function noticeLeftOutAcls(sending: Sending): Promise<void> {
  const { acls: present } = await readAccess(sending.transfer, { ...NO_ACCESS, acls: leftOutAcls(sending) });
  if (present === "unsupported") return;
  for (const line of describeLeftOutAcls(sending, present instanceof Error ? [] : present))
    sending.transfer.notice(line);
}

/** Finds out which kind of restore this is, says so, and reads the backup for it. */
async function select(
  transfer: Transfer,
  manifest: Manifest,
  clusterId: string | null,
  options: RestoreOptions,
): Promise<{ selection: Selection; live: readonly LiveTopic[] }> {
  if (options.metadataOnly === true) {
    options.onPlan?.("This is a restore of metadata. It brings back configs, users, ACLs and quotas, and no records.");
    return { selection: await selectMetadata(transfer, manifest, options), live: [] };
  }
  const wantsWholeCopy = [options.untilMs, options.untilOffsets, options.copy, options.newName].some(
    (option) => option !== undefined,
  );
  const mayRefill = clusterId === manifest.clusterId && !wantsWholeCopy && options.wholeTransactions !== true;
  const live = mayRefill ? await surveyLiveTopics(transfer, manifest, options) : [];
  const others = options.topics?.filter((name) => !live.some((topic) => topic.name === name));
  requireRefillOptions(options, live, others ?? []);
  const way = others?.length === 0 ? "refill" : await chooseWriter(transfer.admin, options);
  const existing = (await transfer.admin.cluster.topics({ internal: false })).map(({ name }) => name);
  const whole = options.newName === undefined ? others : [options.newName];
  for (const line of describeKinds(whole, live, existing)) options.onPlan?.(line);
  const selection = await selectTopics(transfer, way, manifest, { ...options, topics: others });
  return { selection: await withOldEnds(transfer, selection, manifest), live };
}

async function chooseWriter(admin: Admin, options: RestoreOptions): Promise<"keep-offsets" | "restore"> {
  const obstacle = await findObstacle(admin);
  if (obstacle === undefined) return "keep-offsets";
  if (options.keepOffsets === true) throw renumberingRefusal(obstacle);
  options.onPlan?.(`The records get new offsets, and no offsets are skipped, because ${obstacle}.`);
  return "restore";
}

function requireOriginalOffsets(plan: RestorePlan): void {
  const [step] = [...stepsOf(plan, "fill"), ...stepsOf(plan, "refill")];
  if (step === undefined) return;
  const { topic } = step.target;
  throw renumberingRefusal(
    step.kind === "fill" ? `an earlier run has begun to renumber ${topic}` : `${topic} needs a refill`,
  );
}

function renumberingRefusal(reason: string): OperationalError {
  return new OperationalError(
    "ERR_RESTORE",
    `nothing was restored, because the records would get new offsets: ${reason}. To accept that, leave out --keep-offsets`,
  );
}

/** A dry run reports the plan's forecast, and the refusals that only the servers can foresee. */
async function validatePlan(sending: Sending): Promise<Contents> {
  const { transfer, plan } = sending;
  assert(sending.validateOnly, "a dry run changes nothing");
  await sendTopicSteps(sending);
  transfer.report(plan.forecast);
  const users = await attempt(transfer, "users", stepsOf(plan, "add-user"), () => sendUsers(sending, []));
  return { ...plan.forecast.counts, ...(await sendSettings(sending)), users };
}

function requireRefillOptions(
  { partitions, append }: RestoreOptions,
  live: readonly LiveTopic[],
  others: readonly string[],
): void {
  if (partitions === undefined && append !== true) return;
  if (others.length > 0)
    throw new OperationalError(
      "ERR_RESTORE",
      `--partition and --append apply only to the topic whose records were backed up, and ${someOf(others)} is missing, ` +
        "recreated or in another cluster. Leave them out",
    );
  for (const topic of live) {
    const unknown = partitions?.find((index) => !topic.partitions.some(({ partition }) => partition === index));
    if (unknown !== undefined)
      throw new OperationalError(
        "UNKNOWN_TOPIC_OR_PARTITION",
        `--partition ${unknown}: topic ${topic.name} has no such partition`,
      );
  }
}
