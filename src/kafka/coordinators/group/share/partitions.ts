import { UNRESOLVED_START_OFFSET } from "../../../protocol/share-state.ts";
import { isSameAssignment, NO_PARTITIONS, topicKey, type TopicKey } from "../consumer/assignment.ts";
import type { ShareScope } from "./scope.ts";
import type { Cohort } from "./share-group.ts";
import { assignShares } from "./simple-assignor.ts";
import { storedState } from "./states.ts";
import type { StartOffset } from "./types.ts";

/** Finds a cohort's partitions. Those that have stored state are assigned, and the others must be initialized first. */

/** A new state's record with the longest topic name, but without the group id. */
const STATE_RECORD_BYTES = 400;

/** How many new states fit in an append of about this size. */
export function statesPerAppend(groupId: string, bytes: number): number {
  return Math.ceil(bytes / (STATE_RECORD_BYTES + Buffer.byteLength(groupId)));
}

/** Returns the cohort's next partitions that need a first state, as many as fit in one save. */
export function partitionsToInitialize(scope: ShareScope, cohort: Cohort): StartOffset[] {
  const { context, group } = scope;
  // A first state must not overwrite the one that an operator is setting.
  if (group.isChangingOffsets) return [];
  survey(scope, cohort);
  const wanted: StartOffset[] = [];
  const countMax = statesPerAppend(group.id, group.appendBytes);
  for (const topic of cohort.uninitialized) {
    const found = context.consumers.topics.find(topic);
    if (typeof found !== "object") continue;
    const entries = Array.from({ length: found.partitions }, (_, partition) => group.offsets.find(topic, partition));
    const isNewTopic = group.partlyInitialized === topic || entries.every((entry) => entry?.committed === undefined);
    const startOffset = isNewTopic ? UNRESOLVED_START_OFFSET : 0;
    for (const [partition, entry] of entries.entries()) {
      if (storedState(context, entry) !== undefined) continue;
      if (wanted.length === countMax) {
        if (isNewTopic) group.partlyInitialized = topic;
        return wanted;
      }
      wanted.push({ topic, partition, startOffset });
    }
  }
  return wanted;
}

/** Runs the assignor if the cohort's members or partitions have changed, and its last run is long enough ago. */
export function updateShareTargets(scope: ShareScope, cohort: Cohort): void {
  const { context, group, now } = scope;
  survey(scope, cohort);
  if (cohort.needsAssignment) {
    const isTooSoon = now.ms < cohort.assignedAtMs + context.shares.timingOf(group.id).assignmentIntervalMs;
    if (isTooSoon || cohort.surveyed === undefined) return;
    assign(scope, cohort);
  }
  group.assignmentEpoch = group.epoch;
}

function assign({ context, group, now }: ShareScope, cohort: Cohort): void {
  if (group.epoch === group.assignmentEpoch) group.raiseEpoch();
  const members = [...cohort.members];
  const previous = members.map(({ target }) => target ?? NO_PARTITIONS);
  const targets = assignShares(cohort.assignable, previous);
  for (const [at, member] of members.entries()) {
    const target = targets[at] ?? NO_PARTITIONS;
    if (member.target === undefined || !isSameAssignment(member.target, target)) member.target = target;
  }
  cohort.needsAssignment = false;
  cohort.assignedAtMs = now.ms;
  group.recount(cohort);
  context.log("info", "Computed a share assignment", { group: group.id, epoch: group.epoch, members: members.length });
}

/** Brings `assignable` and `uninitialized` up to date. */
function survey({ context, group }: ShareScope, cohort: Cohort): void {
  const catalog = context.consumers.topics;
  // The size reveals the states that a topic's deletion has removed.
  const version = `${catalog.version} ${group.statesVersion} ${group.offsets.size}`;
  if (cohort.surveyed === version) return;
  cohort.surveyed = version;
  const assignable = new Map<TopicKey, number>();
  const uninitialized: string[] = [];
  for (const topic of cohort.topicNames ?? []) {
    const found = catalog.find(topic);
    if (found === "pending") cohort.surveyed = undefined;
    if (typeof found !== "object") continue;
    let count = 0;
    while (count < found.partitions && storedState(context, group.offsets.find(topic, count)) !== undefined) count++;
    if (count > 0) assignable.set(topicKey(found.id, topic), count);
    if (count < found.partitions) uninitialized.push(topic);
    else if (group.partlyInitialized === topic) group.partlyInitialized = undefined;
  }
  cohort.uninitialized = uninitialized;
  if (cohort.surveyed === undefined || hasSameCounts(assignable, cohort.assignable)) return;
  cohort.assignable = assignable;
  cohort.needsAssignment = true;
}

function hasSameCounts(one: ReadonlyMap<TopicKey, number>, other: ReadonlyMap<TopicKey, number>): boolean {
  return one.size === other.size && [...one].every(([topic, count]) => other.get(topic) === count);
}
