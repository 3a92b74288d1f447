import type { Admin } from "../../admin/admin.ts";
import type { ApplicationFinding } from "../../admin/applications/finding.ts";
import { groupFindings, undecidedGroups } from "../../admin/applications/group-findings.ts";
import { surveyGroups, type GroupFacts } from "../../admin/applications/group-survey.ts";
import { unreadPartitions, type UnreadPartition } from "../../admin/applications/unread.ts";
import { recentRebalances } from "../../kafka/protocol/group-activity/rules.ts";
import { stallOf } from "../../kafka/protocol/group-activity/stalls.ts";
import type { RebalanceEvent } from "../../kafka/protocol/group-activity/types.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { existingGroup } from "./groups.ts";

/** Why a group rebalances or is stuck, from the same facts and findings as `odradek groups describe`. */

export interface GroupActivityView {
  /** The ages count back from this time. */
  readonly atMs: number;
  readonly history: GroupFacts["history"];
  readonly findings: readonly ApplicationFinding[];
  /** Whether the coordinator cannot tell yet if the group is stuck. */
  readonly isUndecided: boolean;
  readonly recent: { readonly count: number; readonly withinMs: number };
  /** Newest first. */
  readonly events: readonly RebalanceEvent[];
  /** The partitions whose committed offset stands still, although a record waits. */
  readonly unmoved: readonly UnmovedPartition[];
}

interface UnmovedPartition extends TopicPartition {
  /** Of the record that waits. */
  readonly offset: number;
  readonly unmovedMs: number;
  readonly isStuck: boolean;
}

/** Rejects with GROUP_ID_NOT_FOUND if the group does not exist. */
export async function groupActivity(admin: Admin, id: string): Promise<GroupActivityView> {
  await existingGroup(admin, id);
  const facts = must((await surveyGroups(admin, [id]))[0], `the facts of group ${id}`);
  const { surveyedAtMs, history, events, stalls } = facts;
  return {
    atMs: surveyedAtMs,
    history,
    findings: groupFindings(facts),
    isUndecided: undecidedGroups([facts]).length > 0,
    recent: recentRebalances(events),
    events: events.toReversed(),
    unmoved: stalls
      .filter(({ waiting }) => waiting !== undefined)
      .map((progress) => ({
        topic: progress.topic,
        partition: progress.partition,
        offset: progress.waiting?.offset ?? progress.offset,
        unmovedMs: progress.unmovedMs,
        isStuck: stallOf(progress, events) !== undefined,
      })),
  };
}

export async function groupUnread(admin: Admin, id: string): Promise<{ partitions: UnreadPartition[] }> {
  await existingGroup(admin, id);
  return { partitions: await unreadPartitions(admin, id) };
}
