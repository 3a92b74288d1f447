import { isDeepStrictEqual } from "node:util";
import { sanitizeName } from "../../../kafka/znodes/names.ts";
import { merge, type Values } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { ConfigChange, PlanText } from "../orders.ts";
import type { Metadata } from "../report.ts";
import { isBackupNewer, isCompared, type SettingsComparison } from "./newest.ts";
import { listing } from "./text.ts";

/** Gives every group its newest configs. The groups' offsets are in the offsets topic, and need no plan. */

interface GroupConfigsPlan extends Partial<PlanText> {
  readonly changes: readonly ConfigChange[];
}

export function planGroupConfigs(comparison: SettingsComparison): GroupConfigsPlan {
  if (comparison.backup === undefined) return { changes: [] };
  const { groupConfigs, readMs } = comparison.backup.manifest;
  const allCopied = new Map(groupConfigs.map(({ group, configs }) => [sanitizeName(group), configs]));
  const allStored = groupConfigsIn(comparison.metadata);
  const baselines = groupConfigsIn(comparison.baseline);
  const takesBackup = isBackupNewer(comparison, readMs.groupConfigs);
  const changes: ConfigChange[] = [];
  const notFromBackup: string[] = [];
  for (const name of new Set([...allCopied.keys(), ...allStored.keys()])) {
    const stored = allStored.get(name) ?? {};
    const copied = allCopied.get(name) ?? {};
    const baseline = takesBackup ? (baselines.get(name) ?? {}) : undefined;
    const { values, overruled } = merge(POLICIES.recover.access, { present: stored, copied, baseline });
    if (!isDeepStrictEqual(values, stored)) changes.push({ entity: { type: "groups", name }, values, keptKeys: [] });
    if (overruled.length > 0 && isCompared(comparison)) notFromBackup.push(name);
  }
  const changed = changes.map(({ entity }) => entity.name);
  return {
    changes,
    steps: listing("Take group configs from the backup", "group", changed),
    losses: listing("The backup's group configs, because ZooKeeper's data is newer", "group", notFromBackup),
  };
}

/** By the name of the group's znode. */
export function groupConfigsIn(metadata: Metadata | undefined): Map<string, Values> {
  const groups = metadata?.access?.entities.filter(({ type }) => type === "groups");
  return new Map(groups?.map(({ name, config }) => [name, config]));
}
