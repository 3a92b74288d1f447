import type { Disk } from "../../../host/disk.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import {
  advanceTo,
  encodeJson,
  idleRunFileOf,
  readManifestFile,
  writeJson,
  type GroupOffset,
  type IdleRun,
  type Manifest,
} from "../format/manifest.ts";

/**
 * If only time has passed since the file `name` was written, stores that time beside it. Readers then get all that `manifest`
 * says. Otherwise returns false, and the caller must write the file.
 */
export async function saveIdleRun(disk: Disk, root: string, name: string, manifest: Manifest): Promise<boolean> {
  const written = await readManifestFile(disk, `${root}/${name}`).catch(ignoreOperational);
  if (written === undefined || manifest.startedMs <= written.startedMs) return false;
  const { startedMs, offsetsTopicEnds } = manifest;
  const idle: IdleRun = { manifest: { id: written.id, startedMs: written.startedMs }, startedMs, offsetsTopicEnds };
  advanceTo(idle, written);
  if (!isSameJson(withSortedGroups(written), withSortedGroups(manifest))) return false;
  await writeJson(disk, root, idleRunFileOf(name), encodeJson(idle));
  return true;
}

/** A run stores the groups in the order in which their coordinators have responded. */
function withSortedGroups(manifest: Manifest): Manifest {
  const order = (a: GroupOffset, b: GroupOffset): number =>
    a.partition - b.partition || Number(a.group > b.group) - Number(a.group < b.group);
  const sorted = <T extends { groups: GroupOffset[] }>(topic: T): T => ({
    ...topic,
    groups: topic.groups.toSorted(order),
  });
  const { topics, wholeCut } = manifest;
  return {
    ...manifest,
    topics: topics.map(sorted),
    wholeCut: wholeCut && { ...wholeCut, topics: wholeCut.topics.map(sorted) },
  };
}

/** Unlike `isDeepStrictEqual`, takes an undefined property for a missing one. */
function isSameJson(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  return (
    Object.entries(a).every(([key, value]) => isSameJson(value, Reflect.get(b, key))) &&
    Object.entries(b).every(([key, value]) => value === undefined || Object.hasOwn(a, key))
  );
}
