import type { Disk } from "../../../host/disk.ts";
import { must } from "../../../lib/assert.ts";
import {
  problemsOf,
  readCredentials,
  readVersionFile,
  requireManifest,
  type Manifest,
  type MetadataVersion,
  type TopicCopy,
  type Unread,
  type UserCredentials,
} from "./manifest.ts";

/**
 * The versions of a backup's configs, users, ACLs and quotas. The newest is in the manifest and users.json, and each
 * earlier one in a file that never changes. A version is named by the time of the first run that saw it.
 */

export interface BackupMetadata {
  readonly manifest: Pick<Manifest, "clusterId" | "startedMs" | "topics"> &
    Omit<MetadataVersion, "lastMs" | "topics" | "credentials">;
  readonly credentials: readonly UserCredentials[];
}

/**
 * The metadata as of the last run at or before `untilMs`, with the topics that existed then. Undefined if no version is
 * that old. Throws ERR_BACKUP if `root` is no backup, and a DamagedFile.
 */
export async function readMetadata(disk: Disk, root: string, untilMs = Infinity): Promise<BackupMetadata | undefined> {
  return metadataAt(disk, root, await requireManifest(disk, root), untilMs);
}

export async function metadataAt(
  disk: Disk,
  root: string,
  manifest: Manifest,
  untilMs = Infinity,
): Promise<BackupMetadata | undefined> {
  const sinceMs = manifest.versions.findLast((ms) => ms <= untilMs);
  if (sinceMs === undefined) return undefined;
  const { lastMs, readMs, topics, credentials, clusterDefaults, ...rest } = await readVersion(
    disk,
    root,
    manifest,
    sinceMs,
  );
  // Only the first and the last run of a version are recorded.
  const known = (ms: number): number => (ms <= untilMs ? ms : sinceMs);
  const copies = topics.map((topic): TopicCopy => {
    const copy = must(manifest.topics[topic.number - 1], "the topic's copy");
    const partitions = copy.partitions.slice(0, topic.partitions);
    return { ...copy, ...topic, partitions, seenMs: known(topic.seenMs), retiredMs: undefined };
  });
  return {
    manifest: {
      ...rest,
      clusterId: manifest.clusterId,
      startedMs: known(lastMs),
      readMs: Object.fromEntries(Object.entries(readMs).map(([kind, ms]) => [kind, known(ms)])),
      topics: copies,
      clusterDefaults: clusterDefaults && { ...clusterDefaults, readMs: known(clusterDefaults.readMs) },
    },
    credentials,
  };
}

/** `sinceMs` is one of the manifest's `versions`. Throws a DamagedFile. */
export async function readVersion(
  disk: Disk,
  root: string,
  manifest: Manifest,
  sinceMs: number,
): Promise<MetadataVersion> {
  if (sinceMs !== manifest.versions.at(-1)) return readVersionFile(disk, root, sinceMs);
  return newestVersion(manifest, await readCredentials(disk, root, manifest));
}

export function newestVersion(manifest: Manifest, credentials: readonly UserCredentials[]): MetadataVersion {
  const { startedMs, readMs, reports, users, acls, quotas, groupConfigs, clusterDefaults } = manifest;
  const copied = new Set(users.filter((user) => user.copied).map(({ name }) => name));
  const current = manifest.topics.filter(({ retiredMs }) => retiredMs === undefined);
  return {
    lastMs: startedMs,
    readMs,
    problems: problemsOf(manifest),
    // If several reports name a kind, the oldest one says why.
    unread: reports.reduce<Unread>((older, { unread }) => ({ ...unread, ...older }), {}),
    topics: current.map(({ number, name, topicId, seenMs, replicationFactor, partitions, configs, inherited }) => ({
      number,
      name,
      topicId,
      seenMs,
      replicationFactor,
      partitions: partitions.length,
      configs,
      inherited,
    })),
    users,
    credentials: credentials.filter(({ name }) => copied.has(name)),
    acls,
    quotas,
    groupConfigs,
    clusterDefaults,
  };
}
