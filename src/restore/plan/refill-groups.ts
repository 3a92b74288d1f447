import type { OffsetToCommit } from "../../kafka/client/group-offsets.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { ignoreCodes } from "../../lib/error.ts";
import type { GroupOffset, StoredGroup } from "../../backup/format/manifest.ts";
import { commitOffsets, committedOffsets, listGroups } from "../client/group-requests.ts";
import { storedOffset, type RestoreOptions } from "../select/select.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import { nameOf } from "../client/comparison.ts";
import type { LivePartition, LiveTopic, Loss } from "../client/survey-losses.ts";

/**
 * The groups' offsets in a refill. They are committed before the first record is written, because only then does an
 * offset behind the partition's end show that it dates from before the loss.
 */
export class RefillOffsets {
  readonly #transfer: Transfer;
  readonly #options: RestoreOptions;
  /** The cluster's groups, and those that only the backup has. */
  readonly #groups = new Map<string, StoredGroup>();
  /** By partition and group. */
  readonly #committed = new Map<string, Map<string, GroupOffset>>();
  /** By group. */
  readonly #staged = new Map<string, OffsetToCommit[]>();

  constructor(transfer: Transfer, options: RestoreOptions) {
    this.#transfer = transfer;
    this.#options = options;
  }

  async read(topics: readonly LiveTopic[]): Promise<void> {
    const { admin } = this.#transfer;
    for (const live of topics.flatMap(({ partitions }) => partitions)) this.#committed.set(nameOf(live), new Map());
    for (const listed of await listGroups(admin)) this.#groups.set(listed.group, listed);
    for (const { groups } of topics.flatMap(({ copies }) => copies))
      for (const { group, share } of groups) if (!this.#groups.has(group)) this.#groups.set(group, { group, share });
    await forEach([...this.#groups.values()], REQUESTS_AT_ONCE, (stored) => this.#readGroup(stored));
  }

  async #readGroup(stored: StoredGroup): Promise<void> {
    const { group } = stored;
    const offsets = await committedOffsets(this.#transfer, stored).catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"));
    if (offsets === undefined) {
      this.#groups.delete(group);
      this.#transfer.problems.push(`Group ${group} was not restored: this cluster does not serve share groups.`);
      return;
    }
    for (const { topic, partition, offset, metadata } of offsets)
      this.#committed
        .get(nameOf({ topic, partition }))
        ?.set(group, { ...stored, partition, offset: Number(offset), metadata: metadata ?? "" });
  }

  /** In a partition that has lost nothing, a group that has lost its offset gets the backup's, untranslated. */
  stageIntact({ copies, partitions }: LiveTopic, live: LivePartition): void {
    // A run after the disaster has dropped such a group, but the copy from before it has not.
    const relevant = live.intact.filter(
      (copy) => copy === copies[0] || partitions.some(({ loss }) => loss?.copy === copy),
    );
    for (const one of this.#missing(
      live,
      relevant.flatMap(({ groups }) => groups),
    ))
      this.#stage(live, { ...one, offset: Math.min(one.offset, live.bounds.end) });
  }

  /** --newest-offsets applies only to groups that have lost their offsets, and an earlier run may have restored those. */
  reportHeldBack(live: LivePartition): void {
    if (this.#options.newestOffsets !== true) return;
    const { loss, intact } = live;
    const stored = (loss?.copy ?? intact[0])?.groups ?? [];
    const heldBack = stored.filter(({ partition, newer }) => partition === live.partition && newer !== undefined);
    for (const { group, offset } of heldBack) {
      const committed = this.#committed.get(nameOf(live))?.get(group);
      if (committed === undefined) continue;
      const original = loss === undefined ? undefined : untranslated(loss, committed);
      if ((original ?? committed.offset) === offset)
        this.#transfer.problems.push(
          `--newest-offsets had no effect. Group ${group} already has its earlier offset for ${nameOf(live)}. ` +
            "Move it with odradek groups reset.",
        );
    }
  }

  /** The offsets that the refill must set. Names the groups that keep theirs. */
  findOutdated(live: LivePartition, loss: Loss): GroupOffset[] {
    const { hasBegun, end } = loss.comparison;
    const committed = [...(this.#committed.get(nameOf(live))?.values() ?? [])];
    const outdated = hasBegun ? [] : this.#missing(live, loss.copy.groups);
    for (const one of committed) {
      const original = untranslated(loss, one);
      const isTranslated = original !== undefined || one.offset > end;
      // The earlier run wrote no record, and may have had other options.
      if (original !== undefined && !hasBegun) outdated.push({ ...one, offset: original });
      else if (hasBegun && isTranslated) {
        // The earlier run did not reckon with newer records.
        if (this.#options.append === true) outdated.push(one);
      } else if (one.offset > end) outdated.push(one.share ? this.#withinBackup(loss, one) : one);
      else
        this.#transfer.notice(
          `Group ${one.group} stays at offset ${one.offset} of ${nameOf(live)}, and will read the refilled records.`,
        );
    }
    return outdated;
  }

  /**
   * A start offset has no metadata that could show whether an interrupted run has translated it. So the share group goes
   * no further than the backup's offset, which is certainly untranslated.
   */
  #withinBackup({ copy, comparison }: Loss, present: GroupOffset): GroupOffset {
    const stored = copy.groups.find(
      ({ group, partition }) => group === present.group && partition === present.partition,
    );
    const finished = stored?.share ? storedOffset(stored, this.#options).offset : 0;
    return { ...present, offset: Math.max(comparison.survivedEnd, Math.min(present.offset, finished)) };
  }

  /** `positions` says for each of the `outdated` offsets how many of the copy's records lie before it. */
  stageTranslated(
    live: LivePartition,
    loss: Loss,
    outdated: readonly GroupOffset[],
    positions: readonly GroupOffset[],
  ): void {
    const positionOf = new Map(positions.map(({ group, offset }) => [group, offset]));
    for (const one of outdated) {
      const offset = this.#translate(loss, one.offset, must(positionOf.get(one.group), "the group's position"));
      this.#stage(live, offset === one.offset ? one : { ...one, offset, metadata: translationMark(loss) + one.offset });
    }
  }

  /** Returns the number of groups that got offsets, and the names of the partitions in which one did not. */
  async commit(): Promise<{ groups: number; failed: Set<string> }> {
    const result = { groups: 0, failed: new Set<string>() };
    await forEach([...this.#staged], REQUESTS_AT_ONCE, async ([group, offsets]) => {
      const stored = must(this.#groups.get(group), "the staged group");
      if (await commitOffsets(this.#transfer, stored, offsets)) result.groups++;
      else for (const one of offsets) result.failed.add(nameOf(one));
    });
    return result;
  }

  #translate({ comparison }: Loss, offset: number, position: number): number {
    if (offset <= comparison.survivedEnd) return offset;
    // Newer records, which the group has not read, may lie anywhere among the refilled ones.
    if (this.#options.append === true) return comparison.survivedEnd;
    return comparison.end + Math.max(0, position - comparison.position);
  }

  /** Of each group that has no offset in the partition, the first of the `stored` ones. */
  #missing(live: LivePartition, stored: readonly GroupOffset[]): GroupOffset[] {
    const known = new Set(this.#committed.get(nameOf(live))?.keys());
    const missing: GroupOffset[] = [];
    for (const one of stored) {
      if (one.partition !== live.partition || known.has(one.group)) continue;
      const present = this.#groups.get(one.group);
      const isSameGroup = present !== undefined && present.share === one.share;
      if (!isSameGroup) continue;
      known.add(one.group);
      missing.push(storedOffset(one, this.#options));
    }
    return missing;
  }

  #stage(live: LivePartition, { group, share, partition, offset, metadata }: GroupOffset): void {
    const isUnchanged = this.#committed.get(nameOf(live))?.get(group)?.offset === offset;
    // A share group must still forget its acknowledgements, because other records may get those offsets.
    if (isUnchanged && !share) return;
    const offsets = this.#staged.get(group) ?? [];
    offsets.push({ topic: live.topic, partition, offset, metadata });
    this.#staged.set(group, offsets);
  }
}

/** The metadata of a translated offset is this and the original offset, so that no run translates the result again. */
function translationMark({ target }: Loss): string {
  return `odradek-refill-${target.producerId}-`;
}

/** Undefined unless this refill has translated the offset. */
function untranslated(loss: Loss, { metadata }: GroupOffset): number | undefined {
  const mark = translationMark(loss);
  if (!metadata.startsWith(mark)) return undefined;
  const offset = Number(metadata.slice(mark.length));
  return Number.isSafeInteger(offset) ? offset : undefined;
}
