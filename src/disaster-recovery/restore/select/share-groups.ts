import { someOf } from "../../../lib/text/wording.ts";
import type { GroupConfig, GroupOffset, TopicCopy } from "../../backup/format/manifest.ts";
import type { BackupReader } from "../../backup/transfer.ts";

/** Decides, without I/O, what a restore takes of the share groups in a backup. */

export function shareGroupsIn(copies: readonly { readonly groups: readonly GroupOffset[] }[]): Set<string> {
  const names = new Set<string>();
  for (const { groups } of copies) for (const { group, share } of groups) if (share) names.add(group);
  return names;
}

/** Gives each group one type, and each share group an offset in every partition of its topics. */
export function withRestorableGroups(reader: BackupReader, copies: readonly TopicCopy[]): readonly TopicCopy[] {
  if (shareGroupsIn(copies).size === 0) return copies;
  // Between the runs that saw two copies, a group may have been deleted, and its name given to one of another type.
  const newest = new Map<string, GroupOffset>();
  for (const { groups } of copies.toSorted((a, b) => a.seenMs - b.seenMs))
    for (const one of groups) newest.set(one.group, one);
  const isCurrent = ({ group, share }: GroupOffset): boolean => newest.get(group)?.share === share;

  return copies.map((copy) => {
    const replaced = new Set(copy.groups.filter((one) => !isCurrent(one)).map(({ group }) => group));
    if (replaced.size > 0)
      reader.notice(
        `The offsets of ${someOf([...replaced])} in topic ${copy.name} are left out, because a group of another type ` +
          "has taken the name since.",
      );
    const groups = copy.groups.filter(isCurrent);
    return { ...copy, groups: [...groups, ...missingStartOffsets(groups, copy.partitions.length)] };
  });
}

/** Without an offset, a share group might begin at the partition's end, and skip the restored records. */
function missingStartOffsets(groups: readonly GroupOffset[], partitions: number): GroupOffset[] {
  const known = new Set(groups.filter(({ share }) => share).map(({ group, partition }) => `${partition} ${group}`));
  const missing: GroupOffset[] = [];
  for (const group of shareGroupsIn([{ groups }]))
    for (let partition = 0; partition < partitions; partition++)
      if (!known.has(`${partition} ${group}`)) missing.push({ group, share: true, partition, offset: 0, metadata: "" });
  return missing;
}

/** The configs of the share groups that read these topics. */
export function configsOfShareGroups(copies: readonly TopicCopy[], all: readonly GroupConfig[] = []): GroupConfig[] {
  const names = shareGroupsIn(copies);
  return all.filter(({ group }) => names.has(group));
}
