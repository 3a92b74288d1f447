import type { Decoded } from "../../../codec/schema.ts";
import type { describeGroupsResponse } from "../messages/describe-groups.ts";
import { REBALANCE_CAUSES, type GroupActivity, type PartitionProgress } from "./types.ts";

type ActivityFields = Pick<
  Decoded<typeof describeGroupsResponse>["groups"][number],
  "hasActivity" | "rebalanceEvents" | "stalls" | "isNewlyLoaded" | "pastStalls" | "activityTopics"
>;
type StallFields = ActivityFields["stalls"][number];

const ABSENT = -1;

export function encodeActivity({ events, stalls, isNewlyLoaded, pastStalls, topics }: GroupActivity): ActivityFields {
  return {
    hasActivity: true,
    isNewlyLoaded,
    rebalanceEvents: events.map((event) => ({
      ...event,
      cause: REBALANCE_CAUSES.indexOf(event.cause),
      durationMs: event.durationMs ?? ABSENT,
      membershipMs: event.membershipMs ?? ABSENT,
      timeoutMs: event.timeoutMs ?? ABSENT,
    })),
    stalls: stalls.map(encodeStall),
    pastStalls: pastStalls.map((stall) => ({ ...encodeStall(stall), seenAgoMs: stall.seenAgoMs })),
    activityTopics: [...topics],
  };
}

function encodeStall({ waiting, ...stall }: PartitionProgress): StallFields {
  return {
    ...stall,
    goneMs: stall.goneMs ?? ABSENT,
    pauseMs: stall.pauseMs ?? ABSENT,
    waitingOffset: waiting?.offset ?? ABSENT,
    waitedMs: waiting?.waitedMs ?? 0,
  };
}

/** Undefined if the broker is Apache's, or one of ours that keeps no history. */
export function decodeActivity(fields: ActivityFields): GroupActivity | undefined {
  const { hasActivity, rebalanceEvents, stalls, isNewlyLoaded, pastStalls, activityTopics: topics } = fields;
  if (!hasActivity) return undefined;
  return {
    isNewlyLoaded,
    events: rebalanceEvents.map((event) => ({
      ...event,
      cause: REBALANCE_CAUSES[event.cause] ?? "other",
      durationMs: ifPresent(event.durationMs),
      membershipMs: ifPresent(event.membershipMs),
      timeoutMs: ifPresent(event.timeoutMs),
    })),
    stalls: stalls.map(decodeStall),
    pastStalls: pastStalls.map((stall) => ({ ...decodeStall(stall), seenAgoMs: stall.seenAgoMs })),
    topics,
  };
}

function decodeStall({ waitingOffset, waitedMs, ...stall }: StallFields): PartitionProgress {
  return {
    ...stall,
    memberUnmovedMs: ifPresent(stall.memberUnmovedMs) ?? stall.unmovedMs,
    goneMs: ifPresent(stall.goneMs),
    pauseMs: ifPresent(stall.pauseMs),
    waiting: waitingOffset < 0 ? undefined : { offset: waitingOffset, waitedMs },
  };
}

function ifPresent(value: number): number | undefined {
  return value < 0 ? undefined : value;
}
