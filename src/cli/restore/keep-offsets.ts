import { lineIf } from "../../lib/text/wording.ts";
import { carryOutPlan, makePlan, requireStopped, surveyNodes } from "../../disaster-recovery/restore/disks/execute.ts";
import type { OfflinePlan } from "../../disaster-recovery/restore/disks/layout/layout.ts";
import { selectFromBackup, type DiskSelection } from "../../disaster-recovery/restore/disks/selection.ts";
import type { RestoreNode } from "../../disaster-recovery/restore/disks/steps.ts";
import { WAY_TEXTS } from "../../disaster-recovery/restore/plan/describe.ts";
import { conclude, contentsText, withProgress } from "../backup/transfer.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { requireConsent } from "../io/consent.ts";
import { sectionLines } from "../recover/dialogue.ts";
import { restoreOptionsOf, type RestoreArguments } from "./restore.ts";

/** `odradek restore --keep-offsets`, once its nodes are known. */

export interface KeepOffsetsArguments extends RestoreArguments {
  readonly keepOffsets?: boolean;
  readonly yes?: boolean;
}

export interface RestoreSite {
  readonly nodes: readonly RestoreNode[];
  /** Without them, the user stops and starts the servers. */
  readonly services?: {
    readonly stop: () => Promise<void>;
    /** Starts those that are down, and waits until the cluster is healthy. */
    readonly start: () => Promise<void>;
  };
}

const INTERRUPTED =
  "The restore has not finished, and the brokers may refuse to start until it has. Fix the error, and run the command again.";
const OTHER_SELECTION =
  "The interrupted restore had another backup or other options, and only that one is finished. Run the command again for this one.";

export async function restoreKeepingOffsets(
  path: string,
  site: RestoreSite,
  options: KeepOffsetsArguments,
  io: AdminIo,
): Promise<number> {
  const { host } = io;
  const { nodes, services } = site;
  const say = options.json === true ? io.err : io.out;
  const dryRun = options.dryRun === true;
  io.err(WAY_TEXTS["keep-offsets"]);
  const notices: string[] = [];
  const selection = await withProgress(path, options, io, (common) => {
    const notice = (line: string): void => {
      notices.push(line);
      common.onNotice?.(line);
    };
    return selectFromBackup({ host, notice }, restoreOptionsOf(options, common));
  });
  const surveys = await surveyNodes(nodes, selection);
  let plan = makePlan(host, surveys, selection);
  const steps = stepsOf(plan, site);
  const planLines = [...sectionLines("Plan:", steps), ...sectionLines("Please note:", plan.warnings)];
  if (planLines.length > 0) for (const line of [...planLines.slice(1), ""]) say(line);

  const changed = plan.kind !== "nothing" && !dryRun;
  if (changed) {
    if (services === undefined) requireStopped(surveys);
    await requireConsent("Carry out this plan?", options);
    plan = await planWhileStopped(site, selection, plan, io);
    try {
      await withProgress(path, options, io, ({ onProgress }) => carryOutPlan(host, nodes, plan, onProgress));
    } catch (error) {
      io.err(INTERRUPTED);
      throw error;
    }
  }
  // An earlier run may have been killed just before this.
  if (!dryRun) await services?.start();

  const result = {
    changed,
    ...(dryRun && { dryRun }),
    steps,
    restored: plan.contents,
    notices: [...notices, ...plan.warnings],
    problems: lineIf(plan.selection !== selection.id, OTHER_SELECTION),
  };
  const isLeftStopped = changed && services === undefined;
  return conclude(result, options, io, [
    summaryOf(plan, dryRun),
    ...lineIf(isLeftStopped, "You can start the cluster."),
  ]);
}

/** Clients may have written since the plan was shown. If that is in the way, the cluster goes on as it was. */
async function planWhileStopped(
  { nodes, services }: RestoreSite,
  selection: DiskSelection,
  shown: OfflinePlan,
  { host }: AdminIo,
): Promise<OfflinePlan> {
  await services?.stop();
  const surveys = await surveyNodes(nodes, selection);
  try {
    requireStopped(surveys);
    return makePlan(host, surveys, selection);
  } catch (error) {
    if (!shown.target.isFenced) await services?.start();
    throw error;
  }
}

function stepsOf({ kind, steps }: OfflinePlan, { services }: RestoreSite): readonly string[] {
  if (kind === "nothing" || services === undefined) return steps;
  return [
    "Stop all brokers and members. The whole cluster is down until the restore ends.",
    ...steps,
    "Start them again.",
  ];
}

function summaryOf({ kind, contents }: OfflinePlan, dryRun: boolean): string {
  if (kind === "nothing") return "These records have been restored before, so nothing was written.";
  if (kind === "finish") return dryRun ? "Nothing was changed." : "Finished the restore that was interrupted.";
  const what = `${contentsText(contents)}, with the original offsets`;
  return dryRun ? `Would restore ${what}. Nothing was changed.` : `Restored ${what}.`;
}
