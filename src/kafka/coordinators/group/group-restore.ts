import { ClassicGroup } from "./classic-group.ts";
import { deleteMemberRecords, restoreConsumerGroup } from "./consumer/storage.ts";
import type { GroupContext } from "./context.ts";
import { newIdentity, type GroupIdentity } from "./group-base.ts";
import type { Group, GroupsPartition } from "./group.ts";
import { Member } from "./member.ts";
import { prepareRebalance } from "./rebalance.ts";
import { isShareGroup } from "./share/records.ts";
import { restoreShareGroup } from "./share/storage.ts";
import type { LoadedGroup, Now, StoredMember } from "./types.ts";

/** Installs a group that was read from the log. Its record decides its kind. */
export function restoreGroup(context: GroupContext, home: GroupsPartition, loaded: LoadedGroup, now: Now): Group {
  const identity = newIdentity(loaded.groupId, home);
  identity.offsets.restore(loaded);
  if (loaded.group?.consumer !== undefined) return restoreConsumerGroup(context, identity, loaded, now);
  if (isShareGroup(loaded.group)) return restoreShareGroup(context, identity, loaded, now);
  return restoreClassicGroup(context, identity, loaded, now);
}

function restoreClassicGroup(
  context: GroupContext,
  identity: GroupIdentity,
  loaded: LoadedGroup,
  now: Now,
): ClassicGroup {
  const group = new ClassicGroup(identity, now.wallMs);
  const stored = loaded.group;
  if (stored !== undefined) {
    const members = stored.members.map((member) => restoreMember(member, stored.protocolName ?? ""));
    group.restore(stored, members);
  }
  group.home.groups.set(group.id, group);
  // These records are from a time when it was a consumer group.
  const leftBehind = [...(loaded.members?.keys() ?? [])];
  if (leftBehind.length > 0) deleteMemberRecords(context, group, leftBehind, stored ?? null);
  if (group.members.size > context.rules.maxSize)
    prepareRebalance(context, group, "the group exceeds group.max.size", now);
  for (const member of group.members.values()) context.restartSession(group, member, now);
  return group;
}

function restoreMember(stored: StoredMember, protocolName: string): Member {
  const member = new Member(stored);
  member.protocols = [{ name: protocolName, metadata: stored.subscription }];
  member.assignment = stored.assignment;
  return member;
}
