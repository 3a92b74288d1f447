import type { Admin } from "../../admin/admin.ts";
import type { OffsetToCommit } from "../../kafka/client/group-offsets.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { someOf } from "../../lib/text/wording.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../transfer.ts";
import type { TopicPlan } from "./plan.ts";

const OFFSETS_PER_REQUEST = 2000;

/** Commits each translated offset that the group does not have yet. Returns the number of groups that got one. */
export async function restoreGroups(transfer: Transfer, topics: readonly TopicPlan[]): Promise<number> {
  const byGroup = new Map<string, OffsetToCommit[]>();
  for (const { copy, partitions } of topics) {
    for (const { group, partition, offset, metadata } of partitions.flatMap(({ groups }) => groups)) {
      const offsets = byGroup.get(group) ?? [];
      byGroup.set(group, offsets);
      offsets.push({ topic: copy.name, partition, offset, metadata });
    }
  }
  let [restored, done] = [0, 0];
  await forEach([...byGroup], REQUESTS_AT_ONCE, async ([group, offsets]) => {
    try {
      if (await restoreGroup(transfer, group, offsets)) restored++;
    } catch (error) {
      if (!isOperational(error)) throw error;
      transfer.problems.push(`Group ${group} was not restored: ${toError(error).message}.`);
    }
    transfer.options.onGroups?.(++done, byGroup.size);
  });
  return restored;
}

async function restoreGroup(transfer: Transfer, group: string, offsets: readonly OffsetToCommit[]): Promise<boolean> {
  const nameOf = ({ topic, partition }: OffsetToCommit): string => `${topic}-${partition}`;
  const committed = await committedOffsets(transfer.admin, group);
  const existing = new Map(committed.map((one) => [nameOf(one), one.offset]));
  const kept = offsets.filter((one) => (existing.get(nameOf(one)) ?? one.offset) !== one.offset);
  if (kept.length > 0)
    transfer.notice(`Group ${group} already has other offsets for ${someOf(kept.map(nameOf))}, and keeps them.`);
  const missing = offsets.filter((one) => !existing.has(nameOf(one)));
  return missing.length > 0 && commitOffsets(transfer, group, missing);
}

export async function committedOffsets({ groups }: Admin, group: string): Promise<OffsetToCommit[]> {
  const committed = await groups.offsets(group).catch((error: unknown) => {
    if (errorCode(error) !== "GROUP_ID_NOT_FOUND") throw error;
    return [];
  });
  return committed.filter(({ offset }) => offset >= 0);
}

/** Reports a problem and returns false if the coordinator refuses. */
export async function commitOffsets(
  transfer: Transfer,
  group: string,
  offsets: readonly OffsetToCommit[],
): Promise<boolean> {
  const code = await commit(transfer.admin, group, offsets);
  if (code === undefined) return true;
  const hasMembers = code === ErrorCode.UNKNOWN_MEMBER_ID || code === ErrorCode.REBALANCE_IN_PROGRESS;
  const reason = hasMembers ? "it has members. Stop its consumers" : `the broker returned ${errorName(code)}`;
  transfer.problems.push(`Group ${group} was not restored: ${reason}.`);
  return false;
}

/** Returns the first error code. A group's members committed their offsets apart, so together they may be too large. */
async function commit(admin: Admin, group: string, offsets: readonly OffsetToCommit[]): Promise<number | undefined> {
  if (offsets.length <= OFFSETS_PER_REQUEST) {
    // The coordinator may not know a new topic yet.
    const again = (codes: number[]): boolean => codes.includes(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    const codes = await admin.client.retry({ again }, () => admin.groups.resetOffsets(group, offsets));
    const code = codes.find((one) => one !== ErrorCode.NONE);
    if (code !== ErrorCode.INVALID_COMMIT_OFFSET_SIZE || offsets.length === 1) return code;
  }
  const half = offsets.length >> 1;
  return (await commit(admin, group, offsets.slice(0, half))) ?? commit(admin, group, offsets.slice(half));
}
