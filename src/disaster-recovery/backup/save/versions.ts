import { isDeepStrictEqual } from "node:util";
import type { Disk } from "../../../host/disk.ts";
import { makeDirectoryDurably } from "../../../host/durable-directory.ts";
import { OperationalError } from "../../../lib/error.ts";
import { aclKey, quotaEntityText } from "../access-keys.ts";
import {
  encodeJson,
  ignoreDamage,
  readCredentials,
  readVersionFile,
  versionFileName,
  VERSIONS,
  writeJson,
  type MetadataVersion,
} from "../format/manifest.ts";
import { newestVersion } from "../format/metadata.ts";
import type { Store } from "./store.ts";

/** An ordinary backup drops no version, because any of them may be the last from before a disaster. */
const VERSIONS_MAX = 100_000;

/** The metadata that the last run left. */
export async function loadStoredVersion(disk: Disk, { root, manifest }: Store): Promise<MetadataVersion> {
  const credentials = await readCredentials(disk, root, manifest).catch(ignoreDamage);
  return structuredClone(newestVersion(manifest, credentials ?? []));
}

/**
 * A run whose clock was ahead dates its version in the future, which would hide that version and all later ones from
 * --until. If `nowMs` fits the run before it, the version gets that time instead.
 */
export async function correctFutureVersion(disk: Disk, store: Store, nowMs: number): Promise<void> {
  const { root, manifest } = store;
  const { versions } = manifest;
  const [earlierMs, newestMs] = [versions.at(-2), versions.at(-1)];
  if (newestMs === undefined || newestMs <= nowMs || (await hasFile(disk, root, newestMs))) return;
  if (earlierMs !== undefined) {
    const earlier = await readVersionFile(disk, root, earlierMs).catch(ignoreDamage);
    const isClockBehind = nowMs <= Math.max(earlierMs, earlier?.lastMs ?? 0);
    if (isClockBehind) return;
  }
  manifest.versions = [...versions.slice(0, -1), nowMs];
  manifest.misdatedVersions = [...(manifest.misdatedVersions ?? []), newestMs];
  await store.checkpoint();
}

async function hasFile(disk: Disk, root: string, sinceMs: number): Promise<boolean> {
  return (await disk.stat(`${root}/${VERSIONS}/${versionFileName(sinceMs)}`)) !== undefined;
}

/**
 * If the run has `found` other metadata, moves the `stored` one into a file of its own. This must finish before the
 * manifest or users.json is replaced. Returns the time of the version that it has replaced, if any.
 */
export async function keepReplacedVersion(
  disk: Disk,
  { root, manifest }: Store,
  stored: MetadataVersion,
  found: MetadataVersion,
): Promise<number | undefined> {
  const { versions, startedMs } = manifest;
  const storedMs = versions.at(-1);
  if (storedMs === undefined) {
    manifest.versions = [startedMs];
    return undefined;
  }
  const directory = `${root}/${VERSIONS}`;
  const name = versionFileName(storedMs);
  // An interrupted run has written the file, and may then have replaced the passwords in users.json.
  const isWritten = await hasFile(disk, root, storedMs);
  if (!isWritten && isDeepStrictEqual(contentOf(stored), contentOf(found))) return undefined;
  if (versions.length >= VERSIONS_MAX)
    throw new OperationalError(
      "ERR_BACKUP",
      `${root} holds ${VERSIONS_MAX} versions of the metadata, which is the limit. Back up into a new directory`,
    );
  await makeDirectoryDurably(disk, directory);
  if (isWritten) await disk.syncDirectory(directory);
  else await writeJson(disk, directory, name, encodeJson(stored));
  // The times ascend even if the clock was set back.
  manifest.versions = [...versions, Math.max(startedMs, storedMs + 1)];
  return storedMs;
}

/** Leaves out the times, and the order in which the brokers happened to list things. */
function contentOf(version: MetadataVersion): unknown {
  const { topics, users, credentials, acls, quotas, groupConfigs, clusterDefaults } = version;
  return {
    topics: topics.map((topic) => ({ ...topic, seenMs: 0 })),
    users: new Set(users.map(({ name }) => name)),
    credentials: new Map(credentials.map((user) => [user.name, user.credentials])),
    acls: new Set(acls.map(aclKey)),
    quotas: new Map(quotas.map(({ entity, values }) => [quotaEntityText(entity), values])),
    groupConfigs,
    clusterDefaults: clusterDefaults?.configs ?? {},
  };
}
