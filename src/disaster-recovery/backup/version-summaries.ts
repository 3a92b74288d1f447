import type { Disk } from "../../host/disk.ts";
import { hasLostConfigs } from "../../kafka/marks/suspended-retention.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { aclKey, isPlaceholder, quotaEntityText } from "./access-keys.ts";
import { noteDamage, type FileProblem } from "./check.ts";
import { requireManifest, type MetadataVersion } from "./format/manifest.ts";
import { readVersion } from "./format/metadata.ts";
import { chosenConfigs, hasOwnConfigs, restorableConfigs, wasDescribed } from "./topic-configs.ts";
import { changesBetween } from "./version-changes.ts";

/** Describes the versions of a backup's metadata to the operator. */

export interface VersionSummary extends Readonly<Record<"topics" | "users" | "acls" | "quotas", number>> {
  readonly firstSeen: string;
  readonly lastSeen: string;
  /** What the version before it had, and this one lacks. */
  readonly gone: readonly string[];
  /** A line for each difference from the version before it. */
  readonly changes: readonly string[];
}

/** Oldest first. */
export async function listVersions(
  disk: Disk,
  root: string,
): Promise<{ versions: VersionSummary[]; problems: FileProblem[] }> {
  const manifest = await requireManifest(disk, root);
  const versions: VersionSummary[] = [];
  const problems: FileProblem[] = [];
  let previous: MetadataVersion | undefined;
  for (const sinceMs of manifest.versions) {
    const version = await readVersion(disk, root, manifest, sinceMs).catch(noteDamage(problems));
    if (version === undefined) continue;
    versions.push({
      firstSeen: new Date(sinceMs).toISOString(),
      lastSeen: new Date(version.lastMs).toISOString(),
      topics: version.topics.length,
      users: version.users.length,
      acls: version.acls.length,
      quotas: version.quotas.length,
      gone: previous === undefined ? [] : whatIsGone(previous, version),
      changes: previous === undefined ? [] : changesBetween(previous, version),
    });
    previous = version;
  }
  return { versions, problems };
}

/** A phrase for each kind of metadata of which `after` lacks some. */
export function whatIsGone(before: MetadataVersion, after: MetadataVersion): string[] {
  const missing = (keysOf: (version: MetadataVersion) => string[]): string[] => {
    const remaining = new Set(keysOf(after));
    return keysOf(before).filter((key) => !remaining.has(key));
  };
  const users = missing((version) => version.users.map(({ name }) => name));
  const acls = missing((version) => version.acls.filter((acl) => !isPlaceholder(acl)).map(aclKey));
  const quotas = missing((version) => version.quotas.map(({ entity }) => quotaEntityText(entity)));
  const groups = missing(({ groupConfigs }) => groupConfigs.map(({ group }) => group));
  const defaults = missing(({ clusterDefaults }) => Object.keys(clusterDefaults?.configs ?? {}));
  const topics = topicsThatLostConfigs(before, after);
  const phrases: string[] = [];
  if (users.length > 0) phrases.push(`${counted(users.length, "user")} (${someOf(users)})`);
  if (acls.length > 0) phrases.push(counted(acls.length, "ACL"));
  if (quotas.length > 0) phrases.push(counted(quotas.length, "quota"));
  if (topics.length > 0) phrases.push(`configs of ${counted(topics.length, "topic")} (${someOf(topics)})`);
  if (groups.length > 0) phrases.push(`configs of ${counted(groups.length, "group")} (${someOf(groups)})`);
  if (defaults.length > 0) phrases.push(`${counted(defaults.length, "cluster default")} (${someOf(defaults)})`);
  return phrases;
}

function topicsThatLostConfigs(before: MetadataVersion, after: MetadataVersion): string[] {
  const later = new Map(after.topics.filter(wasDescribed).map((topic) => [topic.name, topic]));
  const losers = before.topics.filter(hasOwnConfigs).filter((topic) => {
    const successor = later.get(topic.name);
    if (successor === undefined) return false;
    const { configs } = successor;
    if (hasLostConfigs(configs)) return true;
    // A restore may have replaced the topic just to be rid of a config.
    if (successor.topicId !== topic.topicId) return false;
    const remaining = chosenConfigs(configs);
    const earlier = chosenConfigs(restorableConfigs(topic, topic.replicationFactor));
    return Object.keys(earlier).some((key) => !(key in remaining));
  });
  return losers.map(({ name }) => name);
}
