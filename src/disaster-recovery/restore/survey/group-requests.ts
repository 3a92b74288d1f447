import type { Admin } from "../../../admin/admin.ts";
import { groupPositions } from "../../../admin/group-positions.ts";
import type { StoredGroup } from "../../backup/format/manifest.ts";
import type { Transfer } from "../../backup/transfer.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { errorCode, ignoreCodes } from "../../../lib/error.ts";
import { GROUP_REFUSALS, groupProblem } from "../plan/groups.ts";

/** The requests that a restore sends to group coordinators. A share group's start offsets count as its committed ones. */

const OFFSETS_PER_REQUEST = 2000;
const HAS_MEMBERS: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.NON_EMPTY_GROUP,
]);

export async function listGroups({ groups }: Admin): Promise<StoredGroup[]> {
  return storedGroups(await groups.list());
}

export function storedGroups(listed: readonly { readonly groupId: string; readonly type: string }[]): StoredGroup[] {
  return listed.map(({ groupId: group, type }) => (type === "share" ? { group, share: true } : { group }));
}

export async function hasMembers({ groups, shareGroups }: Admin, { group, share }: StoredGroup): Promise<boolean> {
  const described = await (share ? shareGroups : groups).describe([group]);
  return described.some(({ members }) => members.length > 0);
}

/** Rejects with ERR_UNSUPPORTED_VERSION for a share group, if the cluster does not serve those. */
export async function committedOffsets(admin: Admin, { group, share }: StoredGroup): Promise<OffsetToCommit[]> {
  const positions = groupPositions(admin, group, share ? "share" : "consumer");
  const committed = (await positions.read("storedStartOffset").catch(ignoreCodes("GROUP_ID_NOT_FOUND"))) ?? [];
  return committed.filter(({ offset }) => offset >= 0);
}

/** Reports a problem and returns false if the coordinator refuses. */
export async function commitOffsets(
  transfer: Transfer,
  stored: StoredGroup,
  offsets: readonly OffsetToCommit[],
): Promise<boolean> {
  const code = await commitInParts(transfer.admin, stored, offsets);
  if (code === undefined) return true;
  transfer.problems.push(groupProblem(stored, reasonOf(code)));
  return false;
}

export function reasonOf(code: number): string {
  if (HAS_MEMBERS.has(code)) return GROUP_REFUSALS.hasMembers;
  if (code === ErrorCode.GROUP_ID_NOT_FOUND) return GROUP_REFUSALS.otherType;
  if (code === ErrorCode.UNSUPPORTED_VERSION) return GROUP_REFUSALS.unsupported;
  return `the broker returned ${errorName(code)}`;
}

/** Returns the first error code. A group's members committed their offsets apart, so together they may be too large. */
export async function commitInParts(
  admin: Admin,
  stored: StoredGroup,
  offsets: readonly OffsetToCommit[],
): Promise<number | undefined> {
  if (offsets.length <= OFFSETS_PER_REQUEST) {
    // The coordinator may not know a new topic yet.
    const again = (codes: number[]): boolean => codes.includes(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    const codes = await admin.client.retry({ again }, () =>
      stored.share ? setStartOffsets(admin, stored.group, offsets) : admin.groups.resetOffsets(stored.group, offsets),
    );
    const code = codes.find((one) => one !== ErrorCode.NONE);
    if (code !== ErrorCode.INVALID_COMMIT_OFFSET_SIZE || offsets.length === 1) return code;
  }
  const half = offsets.length >> 1;
  return (
    (await commitInParts(admin, stored, offsets.slice(0, half))) ?? commitInParts(admin, stored, offsets.slice(half))
  );
}

/** Like OffsetCommit, this returns the group's refusal as a partition's error code. */
async function setStartOffsets(admin: Admin, group: string, offsets: readonly OffsetToCommit[]): Promise<number[]> {
  try {
    return [...(await groupPositions(admin, group, "share").write(offsets))];
  } catch (error) {
    const code = Object.values(ErrorCode).find((one) => errorName(one) === errorCode(error));
    if (code === undefined) throw error;
    return [code];
  }
}
