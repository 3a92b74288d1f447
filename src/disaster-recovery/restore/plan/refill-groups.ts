import { partitionName } from "../../../admin/partitions.ts";
import type { GroupOffset } from "../../backup/format/manifest.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import { must } from "../../../lib/assert.ts";
import { encodeMark, markInOffset } from "../../../kafka/marks/marks.ts";
import { storedOffset } from "../select/selection.ts";
import { forecastCommit, GROUP_REFUSALS, groupProblem } from "./groups.ts";
import type { Planning } from "./actions.ts";
import {
  nextPosition,
  precedesLoss,
  type LivePartition,
  type LiveTopic,
  type Loss,
  type LossScan,
  type TargetSurvey,
} from "./survey.ts";
import { planZooKeeperMoves, type RefilledPartition } from "./zookeeper-groups.ts";

/**
 * The groups' offsets in a refill. They are committed before the first record is written, because only then does an
 * offset behind the partition's end show that it dates from before the loss. One within a gap shows that too.
 */
export class RefillOffsets {
  readonly #planning: Planning;
  /** By partition and group. */
  readonly #committed: Map<string, Map<string, GroupOffset>>;
  /** By group. */
  readonly #staged = new Map<string, OffsetToCommit[]>();
  readonly #refilled: RefilledPartition[] = [];

  constructor(planning: Planning) {
    this.#planning = planning;
    this.#committed = committedByPartition(planning.survey.groups);
    for (const found of planning.survey.groups.values())
      if (found.offsets instanceof Error) planning.plan.problems.push(groupProblem(found, GROUP_REFUSALS.unsupported));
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
  reportDeferred(live: LivePartition): void {
    if (this.#planning.options.newestOffsets !== true) return;
    const { loss, intact } = live;
    const stored = (loss?.copy ?? intact[0])?.groups ?? [];
    const deferred = stored.filter(({ partition, newer }) => partition === live.partition && newer !== undefined);
    for (const { group, offset } of deferred) {
      const committed = this.#committed.get(partitionName(live))?.get(group);
      if (committed === undefined) continue;
      const original = loss === undefined ? undefined : untranslated(loss, committed);
      if ((original ?? committed.offset) === offset)
        this.#planning.plan.problems.push(
          `--newest-offsets had no effect. Group ${group} already has its earlier offset for ${partitionName(live)}. ` +
            "Move it with odradek groups reset.",
        );
    }
  }

  /** The offsets that the refill must set. Names the groups that keep theirs. */
  #findOutdated(live: LivePartition, loss: Loss): GroupOffset[] {
    const { hasBegun, end } = loss.overlap;
    const committed = [...(this.#committed.get(partitionName(live))?.values() ?? [])];
    const outdated = hasBegun ? [] : this.#missing(live, loss.copy.groups);
    for (const one of committed) {
      const original = untranslated(loss, one);
      const isTranslated = original !== undefined || one.offset > end;
      // The earlier run wrote no record, and may have had other options.
      if (original !== undefined && !hasBegun) outdated.push({ ...one, offset: original });
      else if (hasBegun && isTranslated) {
        // The earlier run did not reckon with newer records.
        if (this.#planning.options.append === true) outdated.push(one);
      } else if (!hasBegun && precedesLoss(loss.overlap, one.offset))
        outdated.push(one.share ? this.#withinBackup(loss, one) : one);
      else
        this.#planning.plan.notices.push(
          `Group ${one.group} stays at offset ${one.offset} of ${partitionName(live)}, and will read the refilled records.`,
        );
    }
    return outdated;
  }

  /**
   * A start offset has no metadata that could show whether an interrupted run has translated it. So the share group goes
   * no further than the backup's offset, which is certainly untranslated.
   */
  #withinBackup({ copy, overlap }: Loss, present: GroupOffset): GroupOffset {
    const stored = copy.groups.find(
      ({ group, partition }) => group === present.group && partition === present.partition,
    );
    const finished = stored?.share ? storedOffset(stored, this.#planning.options).offset : 0;
    return { ...present, offset: Math.max(overlap.survivedEnd, Math.min(present.offset, finished)) };
  }

  stageTranslated(live: LivePartition, loss: Loss, scan: LossScan): void {
    this.#refilled.push({ live, loss, translate: (offset) => this.#translate(loss, scan, offset) });
    for (const one of this.#findOutdated(live, loss)) {
      const offset = this.#translate(loss, scan, one.offset);
      const metadata = encodeMark({ kind: "translated", restoreId: loss.target.producerId, original: one.offset });
      this.#stage(live, offset === one.offset ? one : { ...one, offset, metadata });
    }
  }

  /** Returns the names of the partitions in which a group is expected to refuse its offset. */
  planMoves(): Set<string> {
    const blocked = new Set<string>();
    for (const [name, offsets] of this.#staged) {
      const group = { group: name, share: this.#planning.survey.groups.get(name)?.share };
      this.#planning.plan.groups.moves.push({ group, offsets });
      if (!forecastCommit(this.#planning, group)) for (const one of offsets) blocked.add(partitionName(one));
    }
    planZooKeeperMoves(this.#planning, this.#refilled);
    return blocked;
  }

  #translate(loss: Loss, { positions }: LossScan, offset: number): number {
    const { overlap } = loss;
    if (offset <= overlap.survivedEnd) return offset;
    // Newer records, which the group has not read, may lie anywhere among the refilled ones.
    if (this.#planning.options.append === true) return overlap.survivedEnd;
    return overlap.end + Math.max(0, must(positions.get(offset), "the group's position") - nextPosition(loss));
  }

  /** Of each group that has no offset in the partition, the first of the `stored` ones. */
  #missing(live: LivePartition, stored: readonly GroupOffset[]): GroupOffset[] {
    const known = new Set(this.#committed.get(partitionName(live))?.keys());
    const missing: GroupOffset[] = [];
    for (const one of stored) {
      if (one.partition !== live.partition || known.has(one.group)) continue;
      const present = this.#planning.survey.groups.get(one.group);
      const isSameGroup = present !== undefined && present.share === one.share;
      if (!isSameGroup || present.offsets instanceof Error) continue;
      known.add(one.group);
      missing.push(storedOffset(one, this.#planning.options));
    }
    return missing;
  }

  #stage(live: LivePartition, { group, share, partition, offset, metadata }: GroupOffset): void {
    const isUnchanged = this.#committed.get(partitionName(live))?.get(group)?.offset === offset;
    // A share group must still forget its acknowledgements, because other records may get those offsets.
    if (isUnchanged && !share) return;
    this.#staged.getOrInsert(group, []).push({ topic: live.topic, partition, offset, metadata });
  }
}

/** By partition and group. */
export function committedByPartition(groups: TargetSurvey["groups"]): Map<string, Map<string, GroupOffset>> {
  const committed = new Map<string, Map<string, GroupOffset>>();
  for (const { group, share, offsets } of groups.values()) {
    for (const { topic, partition, offset, metadata = "" } of offsets instanceof Error ? [] : offsets) {
      const name = partitionName({ topic, partition });
      const byGroup = committed.getOrInsertComputed(name, () => new Map());
      byGroup.set(group, { group, share, partition, offset: Number(offset), metadata });
    }
  }
  return committed;
}

/** Undefined unless this refill has translated the offset. */
export function untranslated({ target }: Loss, { group, metadata }: GroupOffset): number | undefined {
  const mark = markInOffset(group, metadata);
  return mark?.kind === "translated" && mark.restoreId === target.producerId ? mark.original : undefined;
}
