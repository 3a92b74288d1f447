import type { GroupContext } from "../context.ts";
import type { Now } from "../types.ts";
import type { ShareGroup, ShareMember } from "./share-group.ts";

/** One input to one share group. */
export interface ShareScope {
  readonly context: GroupContext;
  readonly group: ShareGroup;
  readonly now: Now;
}

/** Gives the member a full session timeout. */
export function restartShareSession(scope: ShareScope, member: ShareMember): void {
  const { context, group, now } = scope;
  member.expiresAtMs = now.ms + context.shares.timingOf(group.id).sessionTimeoutMs;
  // An earlier timer can stay: when it fires, it sees the later expiry and is set again.
  const timerMs = member.sessionDeadline?.atMs ?? Infinity;
  if (timerMs > member.expiresAtMs) setSessionDeadline(scope, member);
}

export function setSessionDeadline({ context, group }: ShareScope, member: ShareMember): void {
  context.deadlines.cancel(member.sessionDeadline);
  member.sessionDeadline = context.deadlines.set(member.expiresAtMs, { kind: "share session", group, member });
}
