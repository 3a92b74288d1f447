import { assert } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import type { Contents } from "../../backup/check.ts";
import type { Findings } from "../../backup/transfer.ts";
import { missingAccess } from "../plan/access.ts";
import { actionsOf, type AccessChanges, type RestorePlan } from "../plan/actions.ts";
import { readAccess } from "../survey/access.ts";
import { copySeparately, copyTopics, openCopies } from "./copy-topics.ts";
import { attempt, type Execution } from "./execution.ts";
import { offerOffsets, sendZooKeeperOffsets } from "./groups.ts";
import { refill } from "./refill.ts";
import { renumber } from "./renumber.ts";
import { Replacer, reserveAndSave, type Successor } from "./replace.ts";
import { sendSettings, setDefaults, setUpTopics } from "./settings.ts";
import { awaitTemporaryConfigs, finishTopics, saveConfigs } from "./temporary-configs.ts";

/** Carries a plan out. It has no rules of its own, and checks that other clients have not overtaken the plan. */

type Written = Pick<Contents, "records" | "bytes" | "groups">;

/** Returns the topics and partitions that were selected, and of the rest what this run has added. */
export async function executePlan(execution: Execution, plan: RestorePlan): Promise<Contents> {
  const replacers = actionsOf(plan, "replace").map((action) => new Replacer(execution, action));
  let written: Written;
  try {
    written = await writeTopics(execution, plan, replacers);
  } catch (error) {
    // The marks stay, because the next run goes on from them.
    noticeUnfinished(execution, plan);
    throw error;
  } finally {
    for (const replacer of replacers) await replacer.ownership.stop();
  }
  const access = written.records > 0 ? await stillMissing(execution, plan.access) : plan.access;
  return { ...plan.forecast.counts, ...written, ...(await sendSettings(execution, { ...plan, access })) };
}

/** Reports the plan's forecast, and the refusals that only the servers can foresee. */
export async function validatePlan(execution: Execution, plan: RestorePlan): Promise<Contents> {
  assert(execution.validateOnly, "a dry run changes nothing");
  await setDefaults(execution, plan.defaults);
  await setUpTopics(execution, actionsOf(plan, "copy", "renumber", "refill"));
  execution.transfer.report(plan.forecast);
  return { ...plan.forecast.counts, ...(await sendSettings(execution, plan)) };
}

async function writeTopics(execution: Execution, plan: RestorePlan, replacers: readonly Replacer[]): Promise<Written> {
  const { transfer } = execution;
  const open = actionsOf(plan, "renumber", "refill");
  // First, because a later run finds the cluster no longer empty.
  await setDefaults(execution, plan.defaults);
  await saveConfigs(execution, open);
  await setUpTopics(execution, [...actionsOf(plan, "copy"), ...open]);
  await awaitTemporaryConfigs(execution.admin, open);
  await reserveAndSave(replacers);
  const successors: Successor[] = [];
  for (const replacer of replacers.filter(({ action }) => action.stage !== "opened")) {
    const { separate, ...successor } = await replacer.clear();
    await setUpTopics(execution, [successor.copy]);
    if (separate !== undefined) await copySeparately(execution, separate);
    successors.push(successor);
  }
  const copies = [...successors.map(({ copy }) => copy), ...actionsOf(plan, "copy")];
  const groups = [plan.groups, ...successors];

  await sendZooKeeperOffsets(
    execution,
    groups.flatMap(({ zookeeperMoves }) => zookeeperMoves),
  );
  const refilled = await refill(transfer, actionsOf(plan, "refill"), plan.groups.moves);
  const parts = [refilled, await renumber(transfer, actionsOf(plan, "renumber")), await copyTopics(execution, copies)];
  for (const replacer of replacers) await replacer.ownership.note();
  const { restored, waiting } = await offerOffsets(
    execution,
    groups.flatMap(({ offers }) => offers),
  );
  await attempt(transfer, "offsets in ZooKeeper", plan.groups.zookeeperOffers, (changes) =>
    sendZooKeeperOffsets(execution, changes),
  );
  const ready = replacers.filter(({ action }) => !waiting.has(action.topic.name));
  for (const replacer of ready) await replacer.ownership.note({ progress: "filled" });
  await openCopies(execution, copies, waiting);
  for (const replacer of ready) await replacer.release();
  await finishTopics(execution, open);
  const [records, bytes] = [sumOf(parts, (part) => part.records), sumOf(parts, (part) => part.bytes)];
  return { records, bytes, groups: refilled.groups + restored };
}

/** The records may have taken hours. What somebody has set since the survey stays. */
async function stillMissing(execution: Execution, planned: AccessChanges): Promise<AccessChanges> {
  const { transfer, way } = execution;
  const users = planned.users.map(({ name }) => ({ name, copied: true }));
  const wanted = { ...planned, users, credentials: planned.users };
  const findings: Findings = { notices: [], problems: [] };
  const missing = missingAccess({ way, plan: findings }, wanted, await readAccess(transfer, wanted));
  transfer.report(findings);
  return missing;
}

function noticeUnfinished({ transfer }: Execution, plan: RestorePlan): void {
  const states = [
    [actionsOf(plan, "copy"), "closed to producers"],
    [actionsOf(plan, "renumber", "refill").filter(({ finish }) => finish !== undefined), "with temporary configs"],
  ] as const;
  for (const [actions, state] of states) {
    const topics = actions.map(({ topic }) => topic.name);
    if (topics.length > 0)
      transfer.notice(
        `The restore may have left ${counted(topics.length, "topic")} (${someOf(topics.toSorted())}) ${state}, ` +
          "and retention deletes nothing there. To finish it, fix the error and run the same command again.",
      );
  }
}
