import type { GroupContext } from "../context.ts";
import type { Now } from "../types.ts";
import type { ConsumerGroup } from "./consumer-group.ts";
import type { ConsumerMember } from "./member.ts";
import type { ConsumerEnvironment } from "./types.ts";

/** One input to one consumer group. */
export interface Scope {
  readonly context: GroupContext;
  readonly group: ConsumerGroup;
  readonly now: Now;
}

/** Gives the member a full session timeout. */
export function restartSession(scope: Scope, member: ConsumerMember): void {
  const { context, group, now } = scope;
  expireAt(scope, member, now.ms + sessionTimeoutOf(context.consumers, group, member));
}

export function sessionTimeoutOf(
  consumers: Pick<ConsumerEnvironment, "timingOf">,
  group: ConsumerGroup,
  member: ConsumerMember,
): number {
  return (member.details.classic ?? consumers.timingOf(group.id)).sessionTimeoutMs;
}

export function expireAt({ context, group }: Scope, member: ConsumerMember, atMs: number): void {
  member.expiresAtMs = atMs;
  const deadline = member.sessionDeadline;
  // An earlier timer can stay: when it fires, it sees the later expiry and is set again.
  if (deadline !== undefined && !deadline.cancelled && deadline.atMs <= atMs) return;
  context.deadlines.cancel(deadline);
  member.sessionDeadline = context.deadlines.set(atMs, { kind: "consumer session", group, member });
}

/** Removes the member after its rebalance timeout, unless `endRebalanceTimeout` is called. A running one continues. */
export function startRebalanceTimeout({ context, group, now }: Scope, member: ConsumerMember, reason: string): void {
  member.rebalanceDeadline ??= context.deadlines.set(now.ms + member.details.rebalanceTimeoutMs, {
    kind: "consumer rebalance",
    group,
    member,
    reason,
  });
}

export function endRebalanceTimeout({ context }: Scope, member: ConsumerMember): void {
  context.deadlines.cancel(member.rebalanceDeadline);
  member.rebalanceDeadline = undefined;
}
