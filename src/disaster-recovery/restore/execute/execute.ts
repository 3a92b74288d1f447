import { aclsThroughBrokers } from "../../../admin/acls.ts";
import type { Contents } from "../../backup/check.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE, type Findings } from "../../backup/transfer.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { configsGroupOf, encodeMark } from "../../../kafka/marks/marks.ts";
import { isAccessStep, replanAccess } from "../plan/access.ts";
import { groupProblem, offsetsToCommit } from "../plan/groups.ts";
import { stepsOf, type RestorePlan, type StepOf } from "../plan/actions.ts";
import type { TargetSurvey } from "../plan/survey.ts";
import { wantedAccess } from "../select/selection.ts";
import { attempt, requireDone, sendSettings, sendTopicSteps, sendUsers, type Sending } from "./settings.ts";
import { copyTopics, openCopies } from "./copy-topics.ts";
import { fillPartitions } from "./renumber.ts";
import { awaitMarks, finishTopics, warnOfOpened } from "./temporary-configs.ts";
import { commitOffsets, committedOffsets } from "../survey/group-requests.ts";
import { refill } from "./refill.ts";
import { readAccess } from "../survey/survey.ts";
import { sendZooKeeperOffsets } from "./groups.ts";

/** Carries a plan out as a client. It has no rules of its own, and checks that other clients have not overtaken the plan. */

/** Brokers apply a changed config a moment after they report it. */
const APPLY_MS = 1000;
const ACLS_PER_REQUEST = 1000;

/** Returns what it has added. */
export async function executePlan(planned: Sending, survey: TargetSurvey): Promise<Contents> {
  const { transfer } = planned;
  const written = await writeTopics(planned).catch((error: unknown) => {
    // The marks stay, because the next run goes on from them.
    noticeUnfinished(planned);
    throw error;
  });
  const plan = written.records > 0 ? await withCurrentAccess(planned, survey) : planned.plan;
  const sending = { ...planned, plan };
  const users = await attempt(transfer, "users", stepsOf(plan, "add-user"), (steps) => sendUsers(sending, steps));
  const settings = await sendSettings(sending);
  // Last, because they may take rights from this client.
  const acls = await attempt(transfer, "ACLs", stepsOf(plan, "add-acl"), async (steps) => {
    for (let at = 0; at < steps.length; at += ACLS_PER_REQUEST)
      await aclsThroughBrokers(transfer.admin.client).add(steps.slice(at, at + ACLS_PER_REQUEST).map(({ acl }) => acl));
  });
  return { ...plan.forecast.counts, ...written, ...settings, users, acls };
}

/** The records may have taken hours. What somebody has set since the survey stays. */
async function withCurrentAccess(sending: Sending, survey: TargetSurvey): Promise<RestorePlan> {
  if (!sending.plan.steps.some(isAccessStep)) return sending.plan;
  const plan = replanAccess({ ...sending, survey }, await readAccess(sending.transfer, wantedAccess(sending)));
  sending.transfer.report(plan);
  return plan;
}

async function writeTopics(sending: Sending): Promise<Pick<Contents, "records" | "bytes" | "groups">> {
  const { transfer, plan } = sending;
  await saveConfigs(sending);
  await sendTopicSteps(sending);
  const prepared = stepsOf(plan, "prepare-topic");
  const changed = new Set([...stepsOf(plan, "create-topic"), ...prepared].map(({ topic }) => topic));
  const marked = stepsOf(plan, "finish-topic").filter(({ topic }) => changed.has(topic.name));
  await awaitMarks(transfer, marked, "set");
  if (prepared.length > 0 && marked.length > 0) await transfer.admin.client.pause(APPLY_MS);
  await sendZooKeeperOffsets(sending, stepsOf(plan, "move-zookeeper-offsets"));
  const refilled = await refill(transfer, plan);
  const filled = await fillPartitions(transfer, stepsOf(plan, "fill"));
  const copied = await copyTopics(sending);
  const { restored, waiting } = await offerOffsets(sending);
  await attempt(transfer, "offsets in ZooKeeper", stepsOf(plan, "offer-zookeeper-offsets"), (steps) =>
    sendZooKeeperOffsets(sending, steps),
  );
  await warnOfOpened(sending, await openCopies(sending, waiting));
  await finishTopics(sending);
  const parts = [refilled, filled, copied];
  const [records, bytes] = [sumOf(parts, (part) => part.records), sumOf(parts, (part) => part.bytes)];
  return { records, bytes, groups: refilled.groups + restored };
}

function saveConfigs({ transfer, plan, manifest }: Sending): Promise<void> {
  const group = configsGroupOf(manifest);
  return forEach(stepsOf(plan, "save-configs"), REQUESTS_AT_ONCE, async ({ topic, configs }) => {
    const offset = { topic, partition: 0, offset: 0, metadata: encodeMark({ kind: "saved-configs", configs }) };
    const [code = ErrorCode.NONE] = await transfer.admin.groups.resetOffsets(group, [offset]);
    requireDone(`save the configs of ${topic} in group ${group}`, { code, message: null });
  });
}

/**
 * Consumers may have started while the records were written, so each group is read now. Returns how many got an offset, and
 * the topics of those that have failed.
 */
async function offerOffsets({ transfer, plan, options }: Sending): Promise<{ restored: number; waiting: Set<string> }> {
  const offer = async ({ group, offsets: offered }: StepOf<"offer-offsets">): Promise<"unchanged" | boolean> => {
    const offsets = await committedOffsets(transfer.admin, group);
    const findings: Findings = { notices: [], problems: [] };
    const wanted = offsetsToCommit(findings, { ...group, offsets, hasMembers: false }, offered, options);
    transfer.report(findings);
    return wanted.length === 0 ? "unchanged" : commitOffsets(transfer, group, wanted);
  };
  const steps = stepsOf(plan, "offer-offsets");
  const waiting = new Set<string>();
  let [restored, done] = [0, 0];
  await forEach(steps, REQUESTS_AT_ONCE, async (step) => {
    const result = await orFailure(offer(step));
    if (result instanceof Error) transfer.problems.push(groupProblem(step.group, result.message));
    if (result === true) restored++;
    else if (result !== "unchanged") for (const { topic } of step.offsets) waiting.add(topic);
    options.onGroups?.(++done, steps.length);
  });
  return { restored, waiting };
}

function noticeUnfinished({ transfer, plan }: Sending): void {
  const states = [
    ["copy-topic", "closed to producers"],
    ["finish-topic", "with temporary configs"],
  ] as const;
  for (const [kind, state] of states) {
    const topics = stepsOf(plan, kind).map(({ topic }) => topic.name);
    if (topics.length > 0)
      transfer.notice(
        `The restore may have left ${counted(topics.length, "topic")} (${someOf(topics.toSorted())}) ${state}, ` +
          "and retention deletes nothing there. To finish it, fix the error and run the same command again.",
      );
  }
}
