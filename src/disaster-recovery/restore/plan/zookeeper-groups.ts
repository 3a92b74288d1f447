import { partitionName } from "../../../admin/partitions.ts";
import { offsetPath, type ZooKeeperOffset } from "../../../kafka/znodes/consumer-offsets.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import type { PlacedOffset, Planning, ZooKeeperChange } from "./actions.ts";
import { precedesLoss, type LivePartition, type Loss } from "./survey.ts";

/** Decides where the groups go on that keep their offsets in ZooKeeper. */

export function planZooKeeperGroups(planning: Planning, placed: readonly PlacedOffset[]): void {
  const { plan } = planning;
  const offered = placed.filter(({ inZooKeeper }) => inZooKeeper === true);
  const found = foundOrReport(planning, offered);
  if (found === undefined) return;
  const present = new Map(found.map((one) => [offsetPath(one), one.offset]));
  const kept: ZooKeeperOffset[] = [];
  for (const { group, topic, partition, offset, foundEnd } of offered) {
    const one = { group, topic, partition, offset };
    const replaces = present.get(offsetPath(one));
    if (replaces === one.offset) continue;
    // Deleting a topic leaves these offsets behind. They move before the first record, while that can still be seen.
    const isLeftOver = replaces !== undefined && replaces > foundEnd;
    if (isLeftOver) plan.groups.zookeeperMoves.push({ ...one, replaces });
    else if (replaces === undefined) plan.groups.zookeeperOffers.push({ ...one, replaces });
    else kept.push(one);
  }
  if (kept.length > 0)
    plan.notices.push(`These groups already have other offsets in ZooKeeper, and keep them: ${groupsOf(kept)}.`);
}

/** Deleting a topic leaves these offsets behind, so a replaced topic's are still as they were saved. */
export function zookeeperChangesOf(placed: readonly PlacedOffset[], saved: TopicCopy): ZooKeeperChange[] {
  const present = new Map(saved.zookeeperGroups?.map((one) => [offsetPath({ ...one, topic: saved.name }), one.offset]));
  return placed
    .filter((one) => one.inZooKeeper === true && present.get(offsetPath(one)) !== one.offset)
    .map((one) => ({ ...one, replaces: present.get(offsetPath(one)) }));
}

export interface RefilledPartition {
  readonly live: LivePartition;
  readonly loss: Loss;
  /** For the backup's offsets. */
  readonly translate: (offset: number) => number;
}

/**
 * A znode has no metadata that could show whether an interrupted run has translated it. So a group goes no further than
 * the backup's offset, which is certainly untranslated.
 */
export function planZooKeeperMoves(planning: Planning, refilled: readonly RefilledPartition[]): void {
  const storedOf = ({ live, loss }: RefilledPartition) =>
    loss.copy.zookeeperGroups?.filter(({ partition }) => partition === live.partition) ?? [];
  const unwritten = refilled.filter(({ loss }) => !loss.overlap.hasBegun);
  const found = foundOrReport(planning, unwritten.flatMap(storedOf));
  if (found === undefined) return;
  const byPartition = Map.groupBy(found, partitionName);
  for (const one of unwritten) {
    const { topic, partition } = one.live;
    const { survivedEnd } = one.loss.overlap;
    const present = new Map(byPartition.get(partitionName(one.live))?.map(({ group, offset }) => [group, offset]));
    const stored = new Map(storedOf(one).map(({ group, offset }) => [group, offset]));
    for (const group of new Set([...present.keys(), ...stored.keys()])) {
      const [replaces, copied] = [present.get(group), stored.get(group)];
      const reached = replaces ?? Infinity;
      const translated = Math.max(
        replaces === undefined ? 0 : survivedEnd,
        copied === undefined ? 0 : one.translate(copied),
      );
      if (!precedesLoss(one.loss.overlap, reached) || reached === translated) continue;
      const wasRewound = reached < (copied ?? 0);
      const offset = wasRewound ? survivedEnd : translated;
      planning.plan.groups.zookeeperMoves.push({ group, topic, partition, replaces, offset });
    }
  }
}

function foundOrReport(
  { plan, survey }: Planning,
  wanted: readonly { group: string }[],
): readonly ZooKeeperOffset[] | undefined {
  const found = survey.zookeeperOffsets;
  if (found !== undefined && !(found instanceof Error)) return found;
  if (wanted.length === 0) return undefined;
  const line = `The offsets that these groups keep in ZooKeeper are not restored: ${groupsOf(wanted)}`;
  if (found === undefined) plan.notices.push(`${line}. Add --zookeeper.`);
  else plan.problems.push(`${line}. ${found.message}.`);
  return undefined;
}

export function groupsOf(offsets: readonly { group: string }[]): string {
  return someOf([...new Set(offsets.map(({ group }) => group))]);
}
