import { hold, nameOf, type Holdings, type TopicKey } from "./assignment.ts";
import type { ConsumerMember } from "./member.ts";
import { endRebalanceTimeout, startRebalanceTimeout, type Scope } from "./scope.ts";

/**
 * Moves a group towards its target assignment, one member at a time. A member first revokes what it must lose. Only then
 * does it get the new epoch, and those partitions of its target that no other member holds.
 * Source: CurrentAssignmentBuilder and GroupMetadataManager.maybeUpdateTargetAssignment at 4.3.1.
 */

/** The partitions of a topic that a member reports as its own. */
export type Owned = (topic: TopicKey) => readonly number[] | undefined;

/** Raises the group's epoch if `isChanged` or if its topics have changed, and computes the targets if they are due. */
export function updateTargets({ context, group, now }: Scope, isChanged: boolean): void {
  const environment = context.consumers;
  if (isChanged || group.epoch > group.assignmentEpoch) group.subscriptions.assumeMatches(group.members.values());
  const fits = (assignableBytes: number): boolean =>
    environment.admitsPartitions?.(group.id, assignableBytes - group.partitionBytes) ?? true;
  const topics = group.subscriptions.refresh(environment.topics, fits);
  if (isChanged || topics === "changed") {
    group.raiseEpoch();
    context.histories.begin(group, "topics", now);
  }
  const isOutdated = group.epoch > group.assignmentEpoch;
  if (topics === "pending" || !(isOutdated || group.areTargetsAssumed)) return;
  if (now.ms < group.assignedAtMs + environment.timingOf(group.id).assignmentIntervalMs) return;
  const assignor = group.assignor(environment.assignors);
  const isDifferent = group.assign(assignor);
  group.areTargetsAssumed = false;
  if (!isOutdated && !isDifferent) return;
  if (!isOutdated) group.raiseEpoch();
  group.assignmentEpoch = group.epoch;
  group.assignedAtMs = now.ms;
  group.unsaved.add("group");
  context.log("info", "Computed a target assignment", {
    group: group.id,
    epoch: group.epoch,
    members: group.members.size,
    assignor,
  });
}

export interface OwnershipReport {
  /** The epoch that the member believes it has. */
  readonly epoch: number;
  /** Undefined if it reported nothing, in which case it may own all that it holds. */
  readonly owned: Owned | undefined;
  readonly hasNewSubscription: boolean;
}

/** Returns true if the partitions that the member may consume have changed. */
export function reconcile(scope: Scope, member: ConsumerMember, report: OwnershipReport): boolean {
  const { group } = scope;
  if (member.isReconciledTo(group.assignmentEpoch) && !report.hasNewSubscription) return false;
  const isSubscribed = (topic: TopicKey): boolean => group.subscriptions.includes(member.subscription, nameOf(topic));
  const before = { epoch: member.epoch, isRevoking: member.revoking.size > 0 };
  let isChanged: boolean;
  if (ownsAny(report.owned, member.revoking)) {
    // The rest of a newer target waits until this revocation is done.
    isChanged = report.hasNewSubscription && revoke(member, (topic) => (isSubscribed(topic) ? undefined : []));
    if (!isChanged) return false;
  } else {
    finishRevoking(scope, member);
    isChanged = revoke(member, (topic) => (isSubscribed(topic) ? (member.target.get(topic) ?? []) : []));
    if (!ownsAny(report.owned, member.revoking)) {
      finishRevoking(scope, member);
      isChanged = advance(scope, member, isSubscribed) || isChanged;
    }
  }
  if (member.revoking.size > 0) awaitRevocation(scope, member);
  if (isChanged || before.isRevoking || member.epoch !== before.epoch) {
    member.previousEpoch = report.epoch;
    group.unsaved.add("assignment", member.id);
  }
  scope.context.histories.settle(group, scope.now);
  return isChanged;
}

/** A classic member's timeouts follow its JoinGroup and SyncGroup instead. */
export function awaitRevocation(scope: Scope, member: ConsumerMember): void {
  if (member.details.classic === null)
    startRebalanceTimeout(scope, member, "it did not revoke its partitions within the rebalance timeout");
}

export function finishRevoking(scope: Scope, member: ConsumerMember): void {
  scope.group.release(member.revoking);
  endRebalanceTimeout(scope, member);
}

function ownsAny(owned: Owned | undefined, holdings: Holdings): boolean {
  for (const [topic, partitions] of holdings)
    if (owned === undefined || owned(topic)?.some((partition) => partitions.has(partition)) === true) return true;
  return false;
}

/** Starts revoking what `kept` does not list; undefined keeps the whole topic. Returns true if there was any. */
function revoke({ assigned, revoking }: ConsumerMember, kept: Owned): boolean {
  let isAny = false;
  for (const [topic, partitions] of assigned) {
    const keeps = new Set(kept(topic) ?? partitions.keys());
    for (const [partition, epoch] of partitions) {
      if (keeps.has(partition)) continue;
      partitions.delete(partition);
      hold(revoking, topic, partition, epoch);
      isAny = true;
    }
    if (partitions.size === 0) assigned.delete(topic);
  }
  return isAny;
}

/** Gives the member the target's epoch and free partitions. Returns true if there were any. */
function advance({ group }: Scope, member: ConsumerMember, isSubscribed: (topic: TopicKey) => boolean): boolean {
  let isAny = false;
  member.epoch = group.assignmentEpoch;
  member.isWaiting = false;
  for (const [topic, partitions] of member.target) {
    if (!isSubscribed(topic)) continue;
    for (const partition of partitions) {
      if (member.assigned.get(topic)?.has(partition) === true) continue;
      if (group.acquire(member.assigned, topic, partition, member.epoch)) isAny = true;
      else member.isWaiting = true;
    }
  }
  return isAny;
}
