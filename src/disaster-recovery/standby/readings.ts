import type { GroupOffset, TopicCopy } from "../backup/format/manifest.ts";
import type { Reading } from "../backup/save/reading.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import type { CutManifest } from "./journal.ts";
import { keyOf, type GroupList, type Groups, type Position, type Rewinds } from "./rewinds.ts";

/** Decides, without I/O, where the groups stand in a cut that lacks some of the source's records. */

const READINGS_MAX = 32;
const OFFSETS_MAX = 1_000_000;

/** The readings of the groups' offsets whose records no cut has had yet. They are lost with the process, which only delays the groups. */
export class Readings {
  /** Oldest first. */
  #waiting: Reading[] = [];

  add(reading: Reading): void {
    if (reading.hasAllEnds) this.#waiting.push(reading);
    // The oldest stays, because it is reached first.
    while (this.#waiting.length > 2 && isTooMuch(this.#waiting)) this.#waiting.splice(mostCrowded(this.#waiting), 1);
  }

  /** The newest reading whose records are all in the cut. It stays, in case the cut is never stored. */
  reachedBy(cut: CutManifest): Reading | undefined {
    const index = this.#waiting.findLastIndex((reading) => isReached(reading, cut));
    const reached = this.#waiting[index];
    if (reached === undefined) return undefined;
    this.#waiting = this.#waiting.slice(index);
    // A take-over that then refused may have stored a later cut.
    return reached.startedMs >= (cut.completeMs ?? 0) ? reached : undefined;
  }
}

function isTooMuch(readings: readonly Reading[]): boolean {
  const offsets = sumOf(readings, ({ topics }) => sumOf([...topics.values()], ({ groups }) => groups.length));
  return readings.length > READINGS_MAX || offsets > OFFSETS_MAX;
}

/** The index of the reading, other than the first and the last, whose neighbours are closest in time. */
function mostCrowded(readings: readonly Reading[]): number {
  const spans = readings.slice(2).map(({ startedMs }, index) => startedMs - (readings[index]?.startedMs ?? 0));
  return 1 + spans.indexOf(spans.reduce((least, span) => Math.min(least, span)));
}

function isReached({ topics }: Reading, cut: CutManifest): boolean {
  return [...topics].every(([number, { ends }]) =>
    ends.every((end, index) => (cut.topics[number - 1]?.partitions[index]?.next ?? 0) >= (end?.committedEnd ?? 0)),
  );
}

/**
 * Moves each of the copy's groups to its `latest` offset, but not beyond the one that is known to be safe: that of the
 * `reached` reading, or else that of the `previous` cut, or else the start.
 */
export function withSafeGroups(
  copy: TopicCopy,
  { latest, reached, previous }: Record<"latest" | "reached" | "previous", Groups | undefined>,
  rewinds?: Rewinds,
): TopicCopy {
  const move = <T extends Position>(
    list: GroupList,
    entriesOf: (groups: Groups | undefined) => T[] | undefined,
    start: Partial<T>,
  ): T[] => {
    const byKey = (...all: (Groups | undefined)[]): Map<string, T> =>
      new Map(all.flatMap((groups) => entriesOf(groups) ?? []).map((one) => [keyOf(one), one]));
    const [newest, safe] = [byKey(previous, latest), byKey(previous, reached)];
    return (entriesOf(copy) ?? []).map((stored) => {
      const { newer, ...found } = newest.get(keyOf(stored)) ?? stored;
      const known = safe.get(keyOf(stored)) ?? { ...stored, ...start, offset: 0 };
      const rewoundTo = rewinds?.limitOf(copy.number, list, stored) ?? Infinity;
      const limit = rewoundTo < known.offset ? { ...stored, ...start, offset: rewoundTo } : known;
      const offset = newer ?? found.offset;
      return offset > limit.offset ? { ...limit, newer: offset } : { ...stored, ...found, offset, newer: undefined };
    });
  };
  return {
    ...copy,
    groups: move<GroupOffset>("groups", (groups) => groups?.groups, { metadata: "" }),
    zookeeperGroups: copy.zookeeperGroups && move("zookeeperGroups", (groups) => groups?.zookeeperGroups, {}),
  };
}
