import type { Admin } from "../../../admin/admin.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { offsetPath, readZooKeeperOffsets, type ZooKeeperOffset } from "../../../kafka/znodes/consumer-offsets.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import { brokerError, isCoordinatorMoving, isLeaderMoving } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { writeConsumerOffset } from "../../../kafka/znodes/operations.ts";
import { expectCode, remove, sendOne, ZkCode } from "../../../kafka/znodes/requests.ts";
import { ignoreCodes } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { commitInParts, committedOffsets, hasMembers, reasonOf } from "../../restore/survey/group-requests.ts";
import { withRestorableGroups } from "../../restore/select/share-groups.ts";
import { currentCopies } from "../cuts.ts";
import { formerGroups, planOffsets, positionIn, wantedGroups, type WantedGroup } from "../plan/groups.ts";
import { attempt, attemptEach, type Applying } from "./context.ts";

/** Compares with the standby's own offsets each time, because they can expire, and a drill can move them. */
export async function applyGroups(applying: Applying, copies: readonly TopicCopy[]): Promise<void> {
  const { host, applied, hasLoss, outcome } = applying;
  const reader = { host, notice: (line: string): void => void outcome.notices.push(line) };
  const wanted = wantedGroups(withRestorableGroups(reader, copies));
  const followed = new Set(copies.map(({ name }) => name));
  // Only the offsets of these copies are removed.
  const earlier =
    applied === undefined || hasLoss ? [] : currentCopies(applied).filter(({ name }) => followed.has(name));
  const removable = wantedGroups(earlier);
  const withKeptOffsets: string[] = [];
  for (const groups of [formerGroups(earlier, wanted), [...wanted.values()]])
    await attemptEach(
      outcome,
      groups,
      ({ group }) => `set the offsets of group ${group}`,
      async (group) => {
        const kept = await applyGroup(applying, group, removable.get(group.group)?.offsets ?? []);
        if (kept.some(({ topic }) => followed.has(topic))) withKeptOffsets.push(group.group);
      },
    );
  if (withKeptOffsets.length > 0)
    outcome.notices.push(
      `These groups have offsets on the standby in partitions where the source has none: ${someOf(withKeptOffsets.toSorted())}.`,
    );
  await attempt(outcome, "set the offsets in ZooKeeper", () =>
    applyZooKeeperOffsets(applying, zookeeperOffsetsOf(copies), zookeeperOffsetsOf(earlier)),
  );
}

/** Returns the offsets that only the standby has. */
async function applyGroup(
  applying: Applying,
  group: WantedGroup,
  removable: readonly OffsetToCommit[],
): Promise<OffsetToCommit[]> {
  const { admin } = applying.standby;
  const present = await committedOffsets(admin, group);
  const { commits, removals, kept } = planOffsets(group, present, removable);
  const keepsNone = group.offsets.length === 0 && removals.length === present.length;
  const codes: (number | undefined)[] = [];
  if (commits.length > 0) codes.push(await commitInParts(admin, group, commits));
  if (removals.length > 0) {
    const results = keepsNone ? await admin.groups.delete([group.group]) : await removeOffsets(admin, group, removals);
    codes.push(results.find((one) => one !== ErrorCode.NONE));
  }
  const code = codes.find((one) => one !== undefined);
  if (code !== undefined) await reportRefusal(applying, group, code);
  return kept;
}

async function reportRefusal(
  { standby: { admin }, outcome, defersActiveGroups }: Applying,
  group: WantedGroup,
  code: number,
): Promise<void> {
  if (isCoordinatorMoving(code) || isLeaderMoving(code)) throw brokerError("its coordinator is not ready", code);
  if (defersActiveGroups === true && (await hasMembers(admin, group)))
    return void outcome.notices.push(
      `Group ${group.group} has members in this cluster. Stop them for the take-over, so that it gets its offsets in the moved topics.`,
    );
  outcome.problems.push(`Group ${group.group} does not have the source's offsets on the standby: ${reasonOf(code)}.`);
}

async function removeOffsets(
  admin: Admin,
  { group, share }: WantedGroup,
  partitions: readonly TopicPartition[],
): Promise<number[]> {
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const removing = share
    ? admin.shareGroups.deleteOffsets(group, topics).then((results) => results.map(({ code }) => code))
    : admin.groups.deleteOffsets(group, partitions);
  return (await removing.catch(ignoreCodes("NON_EMPTY_GROUP"))) ?? [ErrorCode.NON_EMPTY_GROUP];
}

function zookeeperOffsetsOf(copies: readonly TopicCopy[]): ZooKeeperOffset[] {
  return copies.flatMap((copy) =>
    (copy.zookeeperGroups ?? [])
      .filter(({ partition }) => partition < copy.partitions.length)
      .map((one) => ({ ...one, topic: copy.name, offset: positionIn(copy, one) })),
  );
}

async function applyZooKeeperOffsets(
  { standby: { zookeeper } }: Applying,
  wanted: readonly ZooKeeperOffset[],
  earlier: readonly ZooKeeperOffset[],
): Promise<void> {
  if (wanted.length + earlier.length === 0) return;
  const { offsets } = await zookeeper.run(readZooKeeperOffsets(undefined));
  const present = new Map(offsets.map((one) => [offsetPath(one), one.offset]));
  for (const { group, topic, partition, offset } of wanted.filter((one) => present.get(offsetPath(one)) !== one.offset))
    await zookeeper.run(writeConsumerOffset(group, topic, partition, offset));
  const kept = new Set(wanted.map(offsetPath));
  for (const path of earlier.map(offsetPath).filter((one) => present.has(one) && !kept.has(one)))
    expectCode(remove(path), await zookeeper.run(sendOne(remove(path))), ZkCode.NO_NODE);
}
