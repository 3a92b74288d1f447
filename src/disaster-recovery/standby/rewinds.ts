import type { GroupOffset, TopicCopy } from "../backup/format/manifest.ts";
import type { Reading } from "../backup/save/reading.ts";
import type { CutManifest } from "./journal.ts";

export type Groups = Pick<TopicCopy, "groups" | "zookeeperGroups">;
export type Position = Omit<GroupOffset, "metadata">;
export type GroupList = keyof Groups;

const LISTS = ["groups", "zookeeperGroups"] as const;

/** Identifies a group's position in one of a topic's lists. */
export function keyOf({ partition, share, group }: Position): string {
  return `${partition} ${share} ${group}`;
}

interface Seen {
  readonly copy: number;
  readonly list: GroupList;
  readonly offset: number;
}

/**
 * Remembers the groups that have gone back, or were deleted. Such a group writes its output again, so its earlier
 * positions no longer show that the standby has that output.
 */
export class Rewinds {
  /** Where each group was last seen. */
  #seen: Map<string, Seen> | undefined;
  readonly #rewinds = new Map<string, { readonly offset: number; readonly atMs: number }>();

  /** `previous` is the journal's newest cut. */
  add(reading: Reading, previous: CutManifest | undefined): void {
    for (const [key, { atMs }] of this.#rewinds) if (atMs <= (previous?.completeMs ?? 0)) this.#rewinds.delete(key);
    const before = this.#seen ?? positionsIn(previous?.topics.map((copy) => [copy.number, copy] as const) ?? []);
    const now = positionsIn(reading.topics);
    for (const [key, seen] of before) {
      const topic = reading.topics.get(seen.copy);
      const isAbsenceKnown = topic !== undefined && seen.list === "groups" && reading.hasAllGroups;
      if (!now.has(key) && topic !== undefined && !isAbsenceKnown) now.set(key, seen);
      const offset = now.get(key)?.offset ?? (isAbsenceKnown ? 0 : seen.offset);
      if (offset >= seen.offset) continue;
      const lowest = Math.min(offset, this.#rewinds.get(key)?.offset ?? Infinity);
      this.#rewinds.set(key, { offset: lowest, atMs: reading.startedMs });
    }
    this.#seen = now;
  }

  /** The offset that the group must not pass, until the standby has a cut from after it went back. */
  limitOf(copy: number, list: GroupList, position: Position): number {
    return this.#rewinds.get(fullKey(copy, list, position))?.offset ?? Infinity;
  }
}

function fullKey(copy: number, list: GroupList, position: Position): string {
  return `${copy} ${list} ${keyOf(position)}`;
}

function positionsIn(topics: Iterable<readonly [copy: number, Groups]>): Map<string, Seen> {
  const positions = new Map<string, Seen>();
  for (const [copy, groups] of topics)
    for (const list of LISTS)
      for (const one of groups[list] ?? [])
        positions.set(fullKey(copy, list, one), { copy, list, offset: one.newer ?? one.offset });
  return positions;
}
