import { without } from "../../backup/access-keys.ts";
import { byPattern, patternKey } from "../../../kafka/protocol/acls.ts";
import { aclPath, encodeAcls } from "../../../kafka/znodes/acl.ts";
import { encodeConfig } from "../../../kafka/znodes/config.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { lineIf, timeText } from "../../../lib/text/wording.ts";
import type { NewZnode, PlanText, SettingChanges } from "../orders.ts";
import { planAcls } from "./acls.ts";
import { planClusterDefaults } from "./cluster-defaults.ts";
import { planEntities } from "./entities.ts";
import { planGroupConfigs } from "./group-configs.ts";
import { asRecovered, recentRecovery, type Inventory } from "./inventory.ts";
import { isCompared, type SettingsComparison } from "./newest.ts";
import { earlierVersionsAdvice, joinTexts } from "./text.ts";
import { planTopicConfigs } from "./topic-configs.ts";
import type { FoundTopic } from "./topics.ts";

/** Plans the configs of topics and groups, and the users, ACLs and quotas, each from the newest source that has it. */

export interface SettingsPlan extends PlanText {
  readonly changes: SettingChanges;
  /** The time of the newest source; 0 without any. */
  readonly asOfMs: number;
}

export function planSettings(
  inventory: Inventory,
  topics: readonly FoundTopic[],
  cluster: SettingsComparison["cluster"],
): SettingsPlan {
  const comparison = { ...inventory, cluster, ...baselineOf(inventory) };
  const defaults = planClusterDefaults(comparison);
  const configs = planTopicConfigs(comparison, topics, defaults.topicDefaults);
  const entities = planEntities(comparison);
  const groups = planGroupConfigs(comparison);
  const acls = planAcls(comparison, configs.unknown);
  const asOfMs = Math.max(comparison.storedMs, inventory.backup?.manifest.startedMs ?? 0);
  const advice = lineIf(
    asOfMs > 0,
    `Check the topic and group configs, users, ACLs and quotas. Changes after ${timeText(completeUntil(comparison))} may be missing.`,
  );
  if (inventory.backup !== undefined && configs.unknown.length > 0)
    advice.push(earlierVersionsAdvice(inventory.backup));
  return {
    changes: {
      configs: [...defaults.changes, ...configs.changes, ...groups.changes, ...entities.changes],
      addedAcls: acls.added,
      removedAcls: acls.removed,
    },
    asOfMs,
    ...joinTexts([defaults, configs, groups, entities, acls, { losses: unknownChanges(comparison, asOfMs), advice }]),
  };
}

/** The changes as whole znodes. */
export function settingZnodes(
  inventory: Pick<Inventory, "metadata">,
  { configs, addedAcls, removedAcls }: SettingChanges,
): NewZnode[] {
  const keepsExisting = !isCompared(inventory);
  const stored = inventory.metadata?.access?.acls ?? [];
  const remaining = Map.groupBy([...without(stored, removedAcls), ...addedAcls], patternKey);
  return [
    ...configs.map(({ entity, values, keptKeys }) => ({
      path: paths.config(entity.type, entity.name),
      data: encodeConfig(new Map(Object.entries(values))).toString(),
      keptKeys,
      keepsExisting: keepsExisting && entity.type !== "topics",
    })),
    ...byPattern([...addedAcls, ...removedAcls]).map(({ pattern }) => ({
      path: aclPath(pattern),
      data: encodeAcls(remaining.get(patternKey(pattern)) ?? []).toString(),
      keepsExisting,
    })),
  ];
}

/** The backup's last run may have failed to read some kinds of setting. */
function completeUntil({ storedMs, backup }: SettingsComparison): number {
  const { startedMs = 0, readMs = {} } = backup?.manifest ?? {};
  return Math.max(storedMs, minOf(Object.values(readMs), startedMs));
}

function baselineOf(inventory: Inventory): Pick<SettingsComparison, "storedMs" | "baseline"> {
  const { metadata, hasMetadata, backup } = inventory;
  if (!hasMetadata) return { storedMs: 0, baseline: metadata };
  const activeMs = metadata?.activeMs ?? 0;
  const present = { storedMs: activeMs, baseline: metadata };
  const recovery = recentRecovery(inventory);
  if (recovery === undefined) return present;
  const hasRun = activeMs > recovery.recoveredMs;
  if (!hasRun) return { storedMs: recovery.settingsMs, baseline: metadata };
  // That brokers have run since a recovery does not bring back what the recovery lacked.
  const backupMs = backup?.manifest.startedMs ?? 0;
  const didRecoveryLackBackup = backupMs > recovery.settingsMs && backupMs <= recovery.recoveredMs;
  const baseline = didRecoveryLackBackup ? asRecovered(inventory) : undefined;
  return baseline === undefined ? present : { storedMs: recovery.settingsMs, baseline };
}

function unknownChanges(comparison: SettingsComparison, asOfMs: number): string[] {
  const { backup, hasMetadata, cluster } = comparison;
  const lines = (backup?.manifest.problems ?? []).map((problem) => `The backup is incomplete: ${problem}`);
  if (cluster === "running") return lines;
  if (asOfMs > 0)
    lines.push("Any changes to topic and group configs, users, ACLs and quotas that only the lost data had.");
  else if (backup === undefined)
    lines.push(
      "Any SCRAM users, ACLs and quotas. --backup DIRECTORY takes them and the topics' configs from a backup.",
    );
  if (backup !== undefined && !isCompared(comparison))
    lines.push(
      "The backup's ACLs, passwords and quotas for resources and users that already have some. ZooKeeper's could not be " +
        "compared, because they are too many, or one is malformed.",
    );
  if (hasMetadata) return lines;
  const brokers = backup?.manifest.clusterDefaults === undefined ? "brokers" : "single brokers";
  lines.push(`Any dynamic configs of ${brokers}, reassignments in progress, and the choice of preferred leaders.`);
  if (backup?.manifest.readMs.groupConfigs === undefined)
    lines.push(
      "Any configs of groups. Set those of share groups again before their consumers start: without " +
        "share.isolation.level, a group also gets aborted records.",
    );
  return lines;
}
