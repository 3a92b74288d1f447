import { isDeepStrictEqual } from "node:util";
import { defaultEntity } from "../../../kafka/znodes/names.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { asTopicConfigs, configsText, mayDeleteMore } from "../../rules/defaults.ts";
import { merge, withKeys, type Values } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { ConfigChange, PlanText } from "../orders.ts";
import { isBackupNewer, isCompared, type SettingsComparison } from "./newest.ts";

/** Gives the cluster its newest dynamic defaults. */

interface DefaultsPlan extends Partial<PlanText> {
  readonly changes: readonly ConfigChange[];
  /** The defaults of topic configs afterwards, as far as they are known. */
  readonly topicDefaults: Values;
}

export function planClusterDefaults(comparison: SettingsComparison): DefaultsPlan {
  const { metadata, settings, backup, cluster } = comparison;
  const unchanged = { changes: [], topicDefaults: { ...settings.retention, ...metadata?.retention } };
  const copied = backup?.manifest.clusterDefaults;
  if (copied === undefined || !isBackupNewer(comparison, copied.readMs)) return unchanged;
  const leftOut = (why: string): DefaultsPlan => ({
    ...unchanged,
    losses: lineIf(
      Object.keys(copied.configs).length > 0,
      `The backup's cluster defaults (${configsText(copied.configs)}), because ${why}.`,
    ),
  });
  const present = metadata === undefined ? {} : metadata.clusterDefaults;
  if (present === undefined || !isCompared(comparison)) return leftOut("ZooKeeper's could not be compared");

  const baseline = comparison.baseline?.clusterDefaults ?? {};
  const comparable = withKeys(copied.configs, (key) => metadata?.otherDefaultKeys?.includes(key) !== true);
  const { values, taken } = merge(POLICIES.recover.access, { present, copied: comparable, baseline });
  if (isDeepStrictEqual(values, present)) return unchanged;
  const before = { ...settings.retention, ...asTopicConfigs(present) };
  const topicDefaults = { ...settings.retention, ...asTopicConfigs(values) };
  // An unknown value counts as the lowest limit.
  const deletesMore = Object.keys({ ...before, ...topicDefaults }).some((key) =>
    mayDeleteMore(key, topicDefaults[key] ?? "0", before[key]),
  );
  // Only in a stopped cluster is the retention of every topic suspended.
  if (cluster === "running" && deletesMore) return leftOut("they could delete records at once");
  const keptKeys = [...Object.keys(withKeys(values, (key) => !(key in taken))), ...(metadata?.otherDefaultKeys ?? [])];
  return {
    changes: [{ entity: { type: "brokers", name: defaultEntity }, values: taken, keptKeys }],
    topicDefaults,
    steps: [`Take the cluster's dynamic defaults from the backup: ${configsText(values) || "none"}.`],
  };
}
