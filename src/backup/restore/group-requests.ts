import type { Admin } from "../../admin/admin.ts";
import type { OffsetToCommit } from "../../kafka/client/group-offsets.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { errorCode } from "../../lib/error.ts";
import type { Transfer } from "../transfer.ts";

/** The requests that a restore sends to group coordinators. */

const OFFSETS_PER_REQUEST = 2000;

export async function hasMembers(transfer: Transfer, group: string): Promise<boolean> {
  if (!(await transfer.mayAskCoordinators())) return false;
  const described = await transfer.admin.groups.describe([group]);
  return described.some(({ members }) => members.length > 0);
}

export async function committedOffsets(transfer: Transfer, group: string): Promise<OffsetToCommit[]> {
  if (!(await transfer.mayAskCoordinators())) return [];
  const committed = await transfer.admin.groups.offsets(group).catch((error: unknown) => {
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
  const code = transfer.isDryRun
    ? await predictCommit(transfer, group)
    : await commitInParts(transfer.admin, group, offsets);
  if (code === undefined) return true;
  const isRunning = code === ErrorCode.UNKNOWN_MEMBER_ID || code === ErrorCode.REBALANCE_IN_PROGRESS;
  const reason = isRunning ? "it has members. Stop its consumers" : `the broker returned ${errorName(code)}`;
  transfer.problems.push(`Group ${group} was not restored: ${reason}.`);
  return false;
}

async function predictCommit(transfer: Transfer, group: string): Promise<number | undefined> {
  return (await hasMembers(transfer, group)) ? ErrorCode.UNKNOWN_MEMBER_ID : undefined;
}

/** Returns the first error code. A group's members committed their offsets apart, so together they may be too large. */
export async function commitInParts(
  admin: Admin,
  group: string,
  offsets: readonly OffsetToCommit[],
): Promise<number | undefined> {
  if (offsets.length <= OFFSETS_PER_REQUEST) {
    // The coordinator may not know a new topic yet.
    const again = (codes: number[]): boolean => codes.includes(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    const codes = await admin.client.retry({ again }, () => admin.groups.resetOffsets(group, offsets));
    const code = codes.find((one) => one !== ErrorCode.NONE);
    if (code !== ErrorCode.INVALID_COMMIT_OFFSET_SIZE || offsets.length === 1) return code;
  }
  const half = offsets.length >> 1;
  return (
    (await commitInParts(admin, group, offsets.slice(0, half))) ?? commitInParts(admin, group, offsets.slice(half))
  );
}
