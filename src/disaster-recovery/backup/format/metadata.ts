import type { Disk } from "../../../host/disk.ts";
import { must } from "../../../lib/assert.ts";
import {
  readCredentials,
  readVersionFile,
  requireManifest,
  VERSIONS,
  type Manifest,
  type MetadataVersion,
  type ReadTimes,
  type TopicCopy,
  type UserCredentials,
} from "./manifest.ts";

/**
 * The versions of a backup's configs, users, ACLs and quotas. The newest is in the manifest and users.json, and each
 * earlier one in a file that never changes. A version is named by the time of the first run that saw it.
 */

export interface BackupMetadata {
  readonly manifest: Pick<
    Manifest,
    "clusterId" | "startedMs" | "problems" | "topics" | "users" | "acls" | "quotas" | "groupConfigs" | "clusterDefaults"
  > & {
    readonly readMs: ReadTimes;
  };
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
  const sinceMs = (await versionTimes(disk, root, manifest)).findLast((ms) => ms <= untilMs);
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

/** Oldest first. The last is that of the manifest's own metadata. */
export async function versionTimes(disk: Disk, root: string, { versions, startedMs }: Manifest): Promise<number[]> {
  if (versions !== undefined) return versions;
  // A run of 0.6.0 or earlier drops the list, but leaves the files.
  const directory = `${root}/${VERSIONS}`;
  const files = (await disk.stat(directory)) === undefined ? [] : await disk.readDirectory(directory);
  const times = files.filter(({ name }) => /^\d+\.json$/.test(name)).map(({ name }) => Number.parseInt(name, 10));
  return [...times.filter((ms) => ms < startedMs).toSorted((a, b) => a - b), startedMs];
}

/** `sinceMs` is one of `versionTimes`. Throws a DamagedFile. */
export async function readVersion(
  disk: Disk,
  root: string,
  manifest: Manifest,
  sinceMs: number,
): Promise<MetadataVersion> {
  const newestMs = manifest.versions?.at(-1) ?? manifest.startedMs;
  if (sinceMs !== newestMs) return readVersionFile(disk, root, sinceMs);
  return newestVersion(manifest, await readCredentials(disk, root, manifest));
}

export function newestVersion(manifest: Manifest, credentials: readonly UserCredentials[]): MetadataVersion {
  const { startedMs, problems, users, acls, quotas, groupConfigs, clusterDefaults } = manifest;
  const copied = new Set(users.filter((user) => user.copied).map(({ name }) => name));
  const current = manifest.topics.filter(({ retiredMs }) => retiredMs === undefined);
  return {
    lastMs: startedMs,
    readMs: manifest.readMs ?? inferReadTimes(manifest),
    problems,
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

/** Up to 0.6.0, a run recorded only its failures, and a cluster without an authorizer looked like one without ACLs. */
function inferReadTimes({ startedMs, problems, reports = [], acls, users }: Manifest): ReadTimes {
  const lines = [...problems, ...reports.flatMap(({ warnings }) => warnings)];
  const wasRead = (what: string): boolean => !lines.some((line) => line.startsWith(`The ${what} were not copied`));
  const times: ReadTimes = {};
  if (wasRead("ACLs") && acls.length > 0) times.acls = startedMs;
  if (wasRead("users")) times.users = startedMs;
  const hasPasswords = users.every(({ copied }) => copied) && wasRead("passwords of these users");
  if (wasRead("users") && hasPasswords) times.passwords = startedMs;
  if (wasRead("quotas")) times.quotas = startedMs;
  return times;
}
