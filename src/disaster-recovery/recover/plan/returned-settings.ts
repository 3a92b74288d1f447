import type { GroupConfig, Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { isIntegerQuota } from "../../../kafka/protocol/quotas.ts";
import { isScram } from "../../../kafka/security/sasl/mechanism.ts";
import { desanitizeName } from "../../../kafka/znodes/names.ts";
import { quotaEntityOf, quotaValuesOf } from "../../../kafka/znodes/quotas.ts";
import { ignoreCodes } from "../../../lib/error.ts";
import type { Backup } from "../orders.ts";
import type { Metadata, StoredAccess } from "../report.ts";
import { groupConfigsIn } from "./group-configs.ts";
import type { Inventory } from "./inventory.ts";
import type { BaseHistory } from "./base-history.ts";

/**
 * A server that was taken for lost may return with newer settings than the recovery had. Its history cannot be the base,
 * because the cluster has gone on. So its settings are merged like those of a backup that the recovery lacked.
 */
export function returnedSettings(inventory: Inventory): Backup | undefined {
  const { returned, ranked, clusterId, backup } = inventory;
  const recovery = inventory.metadata?.recovery;
  if (returned.length === 0 || recovery === undefined) return undefined;
  const timeOf = ({ metadata }: BaseHistory): number => metadata?.activeMs ?? 0;
  const [newest] = ranked
    .filter(({ metadata }) => metadata?.clusterId === clusterId)
    .filter(({ metadata }) => metadata?.recovery?.recoveredMs !== recovery.recoveredMs)
    .toSorted((a, b) => timeOf(b) - timeOf(a));
  if (newest?.metadata?.access === undefined) return undefined;

  const ms = Math.min(timeOf(newest), recovery.recoveredMs);
  const backupMs = backup?.manifest.startedMs ?? 0;
  const isRealBackupNewer = backupMs >= ms && backupMs <= recovery.recoveredMs;
  if (ms <= recovery.settingsMs || isRealBackupNewer) return undefined;
  return {
    directory: `${newest.member.dataDir}/${newest.history.name} on member ${newest.member.id}`,
    // Reports have no passwords.
    credentials: [],
    manifest: {
      clusterId,
      startedMs: ms,
      readMs: { acls: ms, users: ms, quotas: ms, groupConfigs: ms },
      problems: [],
      unread: {},
      topics: topicCopies(inventory, newest.metadata, ms),
      acls: newest.metadata.access.acls,
      groupConfigs: groupConfigs(newest.metadata),
      clusterDefaults: newest.metadata.clusterDefaults && { configs: newest.metadata.clusterDefaults, readMs: ms },
      ...usersAndQuotas(newest.metadata.access),
    },
  };
}

function topicCopies(
  { metadata: present, settings }: Inventory,
  { topics, retention }: Metadata,
  seenMs: number,
): TopicCopy[] {
  const creations = new Map(present?.topics.map(({ name, created }) => [name, created]));
  const inherited = { ...settings.retention, ...retention };
  const withoutRecords = { number: 0, topicId: null, replicationFactor: 1, partitions: [], groups: [] };
  return topics
    .filter(({ name, created }) => !creations.has(name) || creations.get(name) === created)
    .map(({ name, configs }) => ({ ...withoutRecords, name, seenMs, configs, inherited }));
}

/** Leaves out a znode whose name is malformed, as the brokers do. */
function groupConfigs(metadata: Metadata): GroupConfig[] {
  return [...groupConfigsIn(metadata)].flatMap(([name, configs]) => {
    try {
      return { group: desanitizeName(name), configs };
    } catch (error) {
      return ignoreCodes("ERR_ZNODE_NAME")(error) ?? [];
    }
  });
}

function usersAndQuotas({ entities }: StoredAccess): Pick<Manifest, "users" | "quotas"> {
  const users: Manifest["users"] = [];
  const quotas: Manifest["quotas"] = [];
  for (const stored of entities.filter(({ type }) => type !== "groups")) {
    const entity = quotaEntityOf(stored);
    if (entity === undefined) continue;
    const values = Object.entries(quotaValuesOf(entity, new Map(Object.entries(stored.config))));
    const valid = values.filter(([key, value]) =>
      isIntegerQuota(key) ? Number.isInteger(value) : Number.isFinite(value),
    );
    quotas.push({ entity, values: Object.fromEntries(valid) });
    const hasPassword = Object.keys(stored.config).some(isScram);
    if (hasPassword && typeof entity.user === "string") users.push({ name: entity.user, copied: false });
  }
  return { users, quotas };
}
