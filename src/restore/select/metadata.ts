import { hasRestoreMark } from "../../marks/marks.ts";
import { outcomeText } from "../../kafka/client/cluster-admin.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { isRetentionSuspended } from "../../marks/suspended-retention.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { OperationalError } from "../../lib/error.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { isPlaceholder } from "../../backup/access-keys.ts";
import { requireTopics, type Contents } from "../../backup/check.ts";
import { readSettings, type TopicSettings } from "../../backup/cluster-reads.ts";
import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { metadataAt, versionTimes, type BackupMetadata } from "../../backup/format/metadata.ts";
import {
  changesBetween,
  chosenConfigs,
  hasOwnConfigs,
  mergeConfigs,
  restorableConfigs,
  type Configs,
} from "../../backup/topic-configs.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import { restoreAccess } from "../plan/access.ts";
import type { RestoreOptions } from "./select.ts";
import { configsOfShareGroups } from "./share-groups.ts";
import { noticeSuspended } from "../plan/temporary-configs.ts";

/** Brings back the configs of existing topics and of groups, and the users, ACLs and quotas. Counts only what it has changed. */
export async function restoreMetadata(
  transfer: Transfer,
  manifest: Manifest,
  options: RestoreOptions,
): Promise<Contents> {
  const { manifest: version, credentials } = await selectVersion(transfer, manifest, options);
  requireTopics(version, options);
  if (options.topics === undefined) reportUnread(transfer, version);
  const { clusterId } = await transfer.admin.cluster.cluster();
  const copies = version.topics.filter(({ name }) => options.topics?.includes(name) ?? true);
  const topics = await restoreConfigs(transfer, copies);
  // Placeholders that the operator has removed would lock the applications out again.
  const acls = version.acls.filter((acl) => !isPlaceholder(acl));
  const groupConfigs =
    options.topics === undefined ? version.groupConfigs : configsOfShareGroups(copies, version.groupConfigs);
  const access = await restoreAccess(
    transfer,
    { manifest: { ...version, acls, groupConfigs }, credentials },
    { clusterId, topics: options.topics, onLeftOut: (line) => transfer.problems.push(line) },
  );
  return { topics, partitions: 0, records: 0, bytes: 0, groups: 0, ...access };
}

async function selectVersion(
  transfer: Transfer,
  manifest: Manifest,
  { directory, untilMs }: RestoreOptions,
): Promise<BackupMetadata> {
  const { disk } = transfer.admin.client.host;
  const list = `odradek backup ${directory} --versions`;
  const metadata = await metadataAt(disk, directory, manifest, untilMs);
  if (metadata === undefined)
    throw new OperationalError(
      "ERR_BACKUP",
      `--until: the backup has no metadata that old. List its versions with ${list}`,
    );
  transfer.notice(
    `Restoring the metadata that the backup found at ${new Date(metadata.manifest.startedMs).toISOString()}.`,
  );
  const earlier = (await versionTimes(disk, directory, manifest)).length - 1;
  if (untilMs === undefined && earlier > 0)
    transfer.notice(`The backup also has ${counted(earlier, "earlier version")}, which --until selects. See ${list}`);
  return metadata;
}

function reportUnread(transfer: Transfer, version: BackupMetadata["manifest"]): void {
  const kinds = [
    ["acls", "ACLs"],
    ["users", "users"],
    ["quotas", "quotas"],
    ["groupConfigs", "group configs"],
  ] as const;
  for (const [kind, what] of kinds) {
    const failure = version.problems.find((line) => line.startsWith(`The ${what} were not copied`));
    if (failure === undefined) continue;
    const stored = version[kind] ?? [];
    const wasReadEarlier = version.readMs[kind] !== undefined || stored.length > 0;
    if (wasReadEarlier) transfer.notice(`${failure} Those of an earlier run are restored.`);
    else transfer.problems.push(`${failure} Choose another version with --until.`);
  }
}

/** Returns the number of topics that it has changed. */
async function restoreConfigs(transfer: Transfer, copies: readonly TopicCopy[]): Promise<number> {
  const { admin } = transfer;
  const listed = new Map((await admin.cluster.topics({ internal: true })).map((topic) => [topic.name, topic]));
  const unlisted = copies.map(({ name }) => name).filter((name) => !listed.has(name));
  // The list also lacks the topics that this user may not describe.
  const lookedUp = unlisted.length === 0 ? [] : (await admin.client.metadata(unlisted)).topics;
  const denied = new Set(
    lookedUp.filter((topic) => topic.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED).map(({ name }) => name ?? ""),
  );
  if (denied.size > 0)
    transfer.problems.push(`This user may not describe topic ${someOf([...denied])}. Restore as a super user.`);
  const absent = unlisted.filter((name) => !denied.has(name));
  if (absent.length > 0) {
    const line = `The cluster has no topic ${someOf(absent)}. Restore each with --topic and without --metadata-only.`;
    if (transfer.options.topics === undefined) transfer.notice(line);
    else transfer.problems.push(line);
  }
  const existing = copies.filter(({ name }) => listed.has(name));
  const allSettings = await readSettings(
    admin,
    existing.map(({ name }) => name),
  );
  const suspended: string[] = [];
  let changed = 0;
  await forEach(existing, REQUESTS_AT_ONCE, async (copy) => {
    const { name } = copy;
    const fail = (reason: string): void =>
      void transfer.problems.push(`The configs of topic ${name} were not restored: ${reason}.`);
    const settings = must(allSettings.get(name), "the topic's configs");
    const obstacle = obstacleOf(copy, settings);
    if (obstacle !== undefined) return fail(obstacle);
    const stored = restorableConfigs(copy, listed.get(name)?.partitions[0]?.replicas.length ?? 1);
    const merged = mergeConfigs(settings, stored);
    const changes = changesBetween(settings.overrides, merged);
    if (changes.length > 0) {
      // One request, so that a new cleanup.policy never applies without the suspension.
      const outcome = await admin.cluster.alterConfigs({ type: "topic", name }, changes, {
        validateOnly: transfer.isDryRun,
      });
      if (outcome.code !== ErrorCode.NONE) return fail(outcomeText(outcome));
      changed++;
    }
    describeChanges(transfer, name, chosenConfigs(settings.overrides), chosenConfigs(stored));
    if (isRetentionSuspended(merged)) suspended.push(name);
  });
  noticeSuspended(transfer, suspended);
  return changed;
}

function obstacleOf(copy: TopicCopy, { code, overrides }: TopicSettings): string | undefined {
  if (code !== ErrorCode.NONE) return `the broker returned ${errorName(code)}`;
  if (hasRestoreMark(overrides)) return "a restore of its records is unfinished. Finish that first";
  if (!hasOwnConfigs(copy)) return "this version of the metadata lacks them. Choose another with --until";
  return undefined;
}

function describeChanges(transfer: Transfer, topic: string, before: Configs, stored: Configs): void {
  const set = Object.entries(stored)
    .filter(([key, value]) => before[key] !== value)
    .map(([key, value]) => (key in before ? `${key}=${value} (was ${before[key]})` : `${key}=${value}`));
  const kept = Object.entries(before)
    .filter(([key]) => !(key in stored))
    .map(([key, value]) => `${key}=${value}`);
  if (set.length > 0) transfer.notice(`Topic ${topic} gets ${set.join(", ")}.`);
  if (kept.length > 0) transfer.notice(`Topic ${topic} keeps ${kept.join(", ")}, which the backup does not have.`);
}
