import { unfinishedRestore } from "../../../kafka/log/files/names.ts";
import { must } from "../../../lib/assert.ts";
import { lineIf, timeText } from "../../../lib/text/wording.ts";
import { nameOf } from "../elections.ts";
import type { Backup, Order, Plan, PlanText, Situation } from "../orders.ts";
import { refusal } from "../report.ts";
import { diagnose } from "./diagnosis.ts";
import { asRecovered, recentRecovery, takeInventory, type Inventory } from "./inventory.ts";
import { planMetadata } from "./metadata.ts";
import { planRunning } from "./running.ts";
import { planSettings } from "./settings.ts";
import { unlistedLogs, type BaseHistory } from "./base-history.ts";
import { earlierVersionsAdvice, joinTexts, listing, restoreCommand } from "./text.ts";
import { findTopics } from "./topics.ts";

const NEEDS_ALL_TOPICS =
  "--topic works only in a running cluster. This one needs new data in ZooKeeper, which stops all servers and covers all " +
  "topics. Run the command without --topic to see that plan";

/** Decides what to do, without I/O. Throws ERR_RECOVER if the operator has to decide or supply something first. */
export function planRecovery(situation: Situation): Plan {
  const inventory = takeInventory(situation);
  const plan = planFor(inventory);
  const setAside = listing(
    'Some logs are set aside, and this command does not use them. Run "odradek set-aside list" on their servers',
    "log",
    inventory.brokers.flatMap((broker) => broker.setAside.map((name) => `${name} on broker ${broker.id}`)),
  );
  return withUnfinishedRestore({ ...plan, advice: [...plan.advice, ...setAside] }, inventory);
}

/** A plan that repairs something is not refused, because the restore may need that first. */
function withUnfinishedRestore(plan: Plan, { brokers }: Inventory): Plan {
  const fenced = brokers.find(({ restoringDirectory }) => restoringDirectory !== undefined);
  if (fenced?.restoringDirectory === undefined) return plan;
  const { message } = unfinishedRestore(fenced.restoringDirectory);
  if (plan.kind === "nothing") throw refusal(`broker ${fenced.id} cannot start: ${message}`);
  return { ...plan, advice: [`Broker ${fenced.id} cannot start: ${message}`, ...plan.advice] };
}

/** When the cluster was recovered, if that was recently. The caller needs it for `backupAtRecovery`. */
export function recentRecoveryMs(situation: Situation): number | undefined {
  return recentRecovery(takeInventory(situation))?.recoveredMs;
}

function planFor(inventory: Inventory): Plan {
  const diagnosis = diagnose(inventory);
  const { backup, topics } = inventory;
  if (diagnosis.kind === "broken" && topics !== undefined) throw refusal(NEEDS_ALL_TOPICS);
  const mayAddSettings = diagnosis.kind !== "broken" && topics === undefined;
  const lateBackup = mayAddSettings ? backupThatRecoveryLacked(inventory) : undefined;
  switch (diagnosis.kind) {
    case "running": {
      const plan = planRunning(inventory, diagnosis.live);
      if (lateBackup !== undefined) return withLateBackup(plan, inventory, lateBackup);
      return withUnusedBackup(plan, backup);
    }
    case "stopped":
      if (lateBackup !== undefined) return planMetadata({ ...inventory, backup: lateBackup }, diagnosis.target);
      return withUnusedBackup(planStart(inventory, diagnosis.target), backup);
    case "broken":
      return planMetadata(inventory, diagnosis.target);
  }
}

/** The backup as it was at a recent recovery, if its settings are newer than those that the recovery had. */
function backupThatRecoveryLacked(inventory: Inventory): Backup | undefined {
  const { backupAtRecovery: backup } = inventory;
  const recovery = recentRecovery(inventory);
  if (backup === undefined || recovery === undefined) return undefined;
  if (backup.manifest.startedMs <= recovery.settingsMs) return undefined;
  const canCompare = inventory.metadata?.access !== undefined && asRecovered(inventory) !== undefined;
  if (canCompare) return backup;
  throw refusal(
    "the last recovery did not have this backup, but what you have changed since cannot be told here. Run the command on " +
      "the server whose dataDir has version-2.after-TIME. Otherwise leave out --backup, and add the backup's settings with " +
      restoreCommand(backup, `--metadata-only --until ${timeText(recovery.recoveredMs)}`),
  );
}

/** Adds the backup's settings to a cluster that runs again. */
function withLateBackup(plan: Plan, inventory: Inventory, backup: Backup): Plan {
  const { reports, clusterId } = inventory;
  const { recoveredMs, givenUp } = must(recentRecovery(inventory), "recent recovery");
  const withBackup = { ...inventory, backup };
  const existing = findTopics(withBackup).filter(({ isRebuilt }) => !isRebuilt);
  const settings = planSettings(withBackup, existing, "running");
  const order: Order = {
    server: reports.findIndex(({ live, broker }) => live?.clusterId === clusterId && broker?.clusterId === clusterId),
    kind: "change-settings",
    changes: settings.changes,
    recovery: { recoveredMs, givenUp, settingsMs: settings.asOfMs },
  };
  const advice = [refillAdvice(backup)];
  const combined = { ...plan, ...joinTexts([plan, settings, { advice }]), orders: [...plan.orders, order] };
  if (plan.kind !== "nothing") return combined;
  const summary = `The cluster runs, but its recovery of ${timeText(recoveredMs)} did not have this backup.`;
  return { ...combined, kind: "settings", summary };
}

export function withUnusedBackup<P extends PlanText>(plan: P, backup: Backup | undefined): P {
  if (backup === undefined) return plan;
  const line =
    "The backup's topic configs, users, ACLs and quotas are not used, because ZooKeeper has its own. To add them, run " +
    `${restoreCommand(backup, "--metadata-only")}.`;
  const refill = lineIf(plan.steps.length === 0, refillAdvice(backup));
  return { ...plan, advice: [...plan.advice, ...refill, line, earlierVersionsAdvice(backup)] };
}

/** For a plan that gives up nothing itself. An earlier run may have. */
function refillAdvice(backup: Backup): string {
  return (
    'If "odradek status" shows a loss after a recovery, bring back the records that only the backup has, before producers ' +
    `and consumers start. Run ${restoreCommand(backup, "--topic TOPIC")} for each such topic.`
  );
}

function planStart({ logs, brokers }: Inventory, target: BaseHistory): Plan {
  const unlisted = listing(
    "ZooKeeper does not list some logs, so the brokers will not serve them. Unless their topics were deleted, restore " +
      "them with odradek set-aside after the start",
    "partition",
    [...new Set(unlistedLogs(target, logs).map(nameOf))],
  );
  return {
    kind: "nothing",
    summary: "Nothing to recover: the brokers and a majority of ZooKeeper's members have their data.",
    steps: [],
    losses: [],
    advice: [
      ...unlisted,
      brokers.every(({ isRunning }) => isRunning)
        ? "The brokers run, but could not be asked. odradek doctor shows why."
        : "The cluster is not running. Start it, or run odradek doctor.",
    ],
    orders: [],
  };
}
