import { sumOf } from "../../../lib/collections/lists.ts";
import { counted, sizeText, someOf } from "../../../lib/text/wording.ts";
import type { GroupOffset, Manifest, TopicCopy } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import type { Cut } from "./cut.ts";

/** The offsets' share of the manifest, so that they cannot keep the records from being copied. */
const OFFSETS_CHARS_MAX = 480 * 1024 * 1024;
/** The most that an offset takes in JSON, besides its two strings. */
const ENTRY_CHARS = 96;
const SHARE_CHARS = ',"share":true'.length;

/**
 * Puts the cut's offsets into the manifest as `newer`, and leaves each group where it was, or at the start. Returns the
 * function that moves the groups on, for when all records of the cut have been copied.
 */
export function stageOffsets(
  transfer: Transfer,
  manifest: Manifest,
  copies: readonly TopicCopy[],
  cut: Cut,
): () => void {
  const { byTopic, read } = cut.groups;
  let room = manifest.topics.reduce(
    (rest, { groups }) => groups.reduce((left, one) => left - charsOf(one), rest),
    OFFSETS_CHARS_MAX,
  );
  const leftOut = new Set<string>();
  const staged = copies.map((copy) => {
    const earlier = copy.partitions.map(() => new Map<string, GroupOffset>());
    for (const one of copy.groups) earlier[one.partition]?.set(one.group, one);
    const accepted = copy.groups.filter(({ group }) => !read.has(group));
    copy.groups = [...accepted];
    for (const found of byTopic.get(copy.name) ?? []) {
      const { group, partition } = found;
      if (partition >= copy.partitions.length) continue;
      const namesake = earlier[partition]?.get(group);
      const before = namesake?.share === found.share ? namesake : undefined;
      const growth = Math.max(0, charsOf(found) - (before === undefined ? 0 : charsOf(before)));
      const fits = growth === 0 || growth <= room;
      if (fits) room -= growth;
      else leftOut.add(group);
      const now = fits ? found : before;
      if (now === undefined) continue;
      accepted.push(now);
      const { offset = 0, metadata = "" } = before ?? {};
      copy.groups.push(now.offset > offset ? { ...now, offset, metadata, newer: now.offset } : now);
    }
    return { copy, accepted };
  });
  if (leftOut.size > 0)
    transfer.problems.push(
      `Offsets of ${counted(leftOut.size, "group")} (${someOf([...leftOut])}) were not copied: a backup holds at most ` +
        `${sizeText(OFFSETS_CHARS_MAX)} of them. Delete unused groups, or back up into several directories with --topic.`,
    );
  warnOfOlderTopics(transfer, manifest, copies);
  return () => {
    for (const { copy, accepted } of staged) copy.groups = accepted;
  };
}

/** The last whole cut has offsets of its own, which must not crowd out the newest. */
export function dropOversizedCut(transfer: Transfer, manifest: Manifest): void {
  const { topics, wholeCut } = manifest;
  if (wholeCut === undefined) return;
  if (sumOf([...topics, ...wholeCut.topics], ({ groups }) => sumOf(groups, charsOf)) <= OFFSETS_CHARS_MAX) return;
  manifest.wholeCut = undefined;
  transfer.notice(
    "The groups' offsets are too many to store twice, so an interrupted run leaves no cut with whole transactions. " +
      "Delete unused groups.",
  );
}

function warnOfOlderTopics(transfer: Transfer, manifest: Manifest, copies: readonly TopicCopy[]): void {
  const { topics } = transfer.options;
  if (topics === undefined || copies.every(({ groups }) => groups.length === 0)) return;
  const older = manifest.topics.filter(({ name, retiredMs }) => retiredMs === undefined && !topics.includes(name));
  if (older.length > 0)
    transfer.warn(
      `The groups' offsets in ${someOf(topics)} were copied without ${someOf(older.map(({ name }) => name))}, so the ` +
        "backup may lack what the groups wrote there. Back up these topics in one run.",
    );
}

function charsOf({ group, metadata, share }: GroupOffset): number {
  return ENTRY_CHARS + (share ? SHARE_CHARS : 0) + JSON.stringify(group + metadata).length;
}
