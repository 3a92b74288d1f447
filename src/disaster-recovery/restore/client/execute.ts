import { aclsThroughBrokers } from "../../../admin/acls.ts";
import type { Contents } from "../../backup/check.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE, type Findings, type Transfer } from "../../backup/transfer.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { configsGroupOf, encodeMark, endsGroupOf } from "../../../kafka/marks/marks.ts";
import { isAccessStep, replanAccess } from "../plan/access.ts";
import { groupProblem, offsetsToCommit } from "../plan/groups.ts";
import { stepsOf, type RestorePlan, type StepOf } from "../plan/steps.ts";
import type { TargetSurvey } from "../plan/survey.ts";
import { wantedAccess } from "../select/selection.ts";
import { attempt, requireDone, sendSettings, sendTopicSteps, sendUsers, type Sending } from "./admin-requests.ts";
import { fillPartitions } from "./fill-partition.ts";
import { awaitMarks, finishTopics } from "./finish-topics.ts";
import { commitInParts, commitOffsets, committedOffsets, hasMembers } from "./group-requests.ts";
import { refill } from "./refill.ts";
import { readAccess } from "./survey.ts";
import { sendZooKeeperOffsets } from "./zookeeper-groups.ts";

/** Carries a plan out as a client. It has no rules of its own, and checks that other clients have not overtaken the plan. */

/** Brokers apply a changed config a moment after they report it. */
const APPLY_MS = 1000;
const ACLS_PER_REQUEST = 1000;

/** Returns what it has added. */
export async function executePlan(planned: Sending, survey: TargetSurvey): Promise<Contents> {
  const { transfer } = planned;
  const written = await writeTopics(planned).catch((error: unknown) => {
    // The temporary configs stay, because the next run goes on from them.
    const unfinished = stepsOf(planned.plan, "finish-topic").map(({ topic }) => topic.name);
    noticeUnfinished(transfer, unfinished);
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
  const groups = refilled.groups + (await offerOffsets(sending));
  await attempt(transfer, "offsets in ZooKeeper", stepsOf(plan, "offer-zookeeper-offsets"), (steps) =>
    sendZooKeeperOffsets(sending, steps),
  );
  await saveEnds(sending);
  await finishTopics(sending);
  return { records: filled.records + refilled.records, bytes: filled.bytes + refilled.bytes, groups };
}

function saveConfigs({ transfer, plan, manifest }: Sending): Promise<void> {
  const group = configsGroupOf(manifest);
  return forEach(stepsOf(plan, "save-configs"), REQUESTS_AT_ONCE, async ({ topic, configs }) => {
    const offset = { topic, partition: 0, offset: 0, metadata: encodeMark({ kind: "saved-configs", configs }) };
    const [code = ErrorCode.NONE] = await transfer.admin.groups.resetOffsets(group, [offset]);
    requireDone(`save the configs of ${topic} in group ${group}`, { code, message: null });
  });
}

/** Consumers may have started while the records were written, so each group is read now. Returns how many got an offset. */
async function offerOffsets({ transfer, plan, options }: Sending): Promise<number> {
  const { admin } = transfer;
  const offer = async ({ group, offsets: offered }: StepOf<"offer-offsets">): Promise<boolean> => {
    const offsets = await committedOffsets(admin, group);
    const decide = (isActive: boolean): { findings: Findings; wanted: OffsetToCommit[] } => {
      const findings: Findings = { notices: [], problems: [] };
      return {
        findings,
        wanted: offsetsToCommit(findings, { ...group, offsets, hasMembers: isActive }, offered, options),
      };
    };
    const ifIdle = decide(false);
    const mayAdvance = options.advanceGroups === true && offsets.length > 0 && ifIdle.wanted.length > 0;
    const { findings, wanted } = mayAdvance && (await hasMembers(admin, group)) ? decide(true) : ifIdle;
    transfer.report(findings);
    return wanted.length > 0 && commitOffsets(transfer, group, wanted);
  };
  const steps = stepsOf(plan, "offer-offsets");
  let [restored, done] = [0, 0];
  await forEach(steps, REQUESTS_AT_ONCE, async (step) => {
    const result = await orFailure(offer(step));
    if (result instanceof Error) transfer.problems.push(groupProblem(step.group, result.message));
    else if (result) restored++;
    options.onGroups?.(++done, steps.length);
  });
  return restored;
}

/** A failure is only a notice, because the restore itself is complete. */
async function saveEnds({ transfer, plan, manifest }: Sending): Promise<void> {
  const group = endsGroupOf(manifest);
  for (const { offsets } of stepsOf(plan, "save-ends")) {
    const failure = await orFailure(commitInParts(transfer.admin, { group }, offsets));
    if (failure === undefined) continue;
    const reason = failure instanceof Error ? failure.message : errorName(failure);
    transfer.notice(
      `Failed to store the partitions' ends in group ${group}: ${reason}. ` +
        "A later restore will refuse to add to a partition that retention has emptied.",
    );
  }
}

function noticeUnfinished(transfer: Transfer, topics: readonly string[]): void {
  if (topics.length === 0) return;
  transfer.notice(
    `The restore may have left ${counted(topics.length, "topic")} (${someOf(topics.toSorted())}) with temporary configs, ` +
      "under which retention deletes nothing. To finish it and give each topic its own configs, " +
      "fix the error and run the same command again.",
  );
}
