import { lagDeadlineOf, type StandbyRecord } from "../../kafka/znodes/standby.ts";
import { counted, durationText, lineIf, someOf } from "../../lib/text/wording.ts";

/** How far a standby is behind its source. `status`, `standby status` and the console give this as JSON. */
export interface StandbyLag extends Pick<
  StandbyRecord,
  "id" | "state" | "source" | "maxLagMs" | "problems" | "notices"
> {
  readonly directory: string | null;
  /** Null unless only these names and patterns move. */
  readonly topics: readonly string[] | null;
  /** The time up to which the standby has all of the source. Null during the first copy. */
  readonly cut: string | null;
  /** Null during the first copy, and after a take-over. */
  readonly lagMs: number | null;
  /** Null unless the standby also has some records of a later cut. */
  readonly partialCut: PartialCut | null;
  /** Null unless the directory has later transactions, which the standby does not get because they may be split. */
  readonly waitingCut: { readonly time: string; readonly ageMs: number } | null;
  readonly overdue: boolean;
  readonly lastReport: string;
  readonly followerGone: boolean;
  /** Why transactions may be split. Null if they are whole. */
  readonly doubt: string | null;
  readonly progress: string | null;
  readonly differences: StandbyRecord["differences"];
  readonly takeOver: { readonly offsetGap: number; readonly nothingLost: boolean } | null;
}

interface PartialCut {
  readonly time: string;
  /** How many groups have moved on at the source, but not here. */
  readonly deferredGroups: number;
  /** The age of their positions, now or at the take-over. Null during the first copy. */
  readonly groupsAgeMs: number | null;
}

export function standbyLag(record: StandbyRecord, nowMs: number): StandbyLag {
  const { state, source, maxLagMs, problems, notices, cutMs, waitingMs, reportedMs, takeOver } = record;
  const isFollowing = state === "following";
  return {
    id: record.id,
    directory: record.directory ?? null,
    topics: record.topics ?? null,
    state,
    source,
    cut: cutMs === undefined ? null : new Date(cutMs).toISOString(),
    // The follower's clock may be ahead of this one.
    lagMs: isFollowing && cutMs !== undefined ? Math.max(0, Math.round(nowMs - cutMs)) : null,
    partialCut: partialCutOf(record, state === "taken-over" ? reportedMs : nowMs),
    waitingCut:
      waitingMs === undefined
        ? null
        : { time: new Date(waitingMs).toISOString(), ageMs: Math.max(0, Math.round(nowMs - waitingMs)) },
    maxLagMs,
    overdue: isFollowing && nowMs > lagDeadlineOf(record),
    lastReport: new Date(reportedMs).toISOString(),
    followerGone: isFollowing && nowMs > reportedMs + maxLagMs,
    doubt: record.doubt ?? null,
    progress: record.progress ?? null,
    takeOver: takeOver === undefined ? null : { offsetGap: takeOver.offsetGap, nothingLost: takeOver.isProven },
    problems,
    notices,
    differences: record.differences,
  };
}

function partialCutOf({ cutMs, partialCut }: StandbyRecord, nowMs: number): PartialCut | null {
  if (partialCut === undefined) return null;
  return {
    time: new Date(partialCut.timeMs).toISOString(),
    deferredGroups: partialCut.deferredGroups,
    groupsAgeMs: cutMs === undefined ? null : Math.max(0, Math.round(nowMs - cutMs)),
  };
}

/** False while a take-over would lose more than usual, or is unfinished. */
export function isStandbyHealthy({ state, cut, overdue, problems }: StandbyLag): boolean {
  if (state !== "following") return state === "taken-over";
  return cut !== null && !overdue && problems.length === 0;
}

/** Undefined unless a standby that follows has other records than its source. */
export function differingTopics({ state, differences }: StandbyLag): string | undefined {
  if (state !== "following" || differences.length === 0) return undefined;
  const names = [...new Set(differences.flatMap(({ topics }) => topics))].join(", ");
  return differences.some(({ count, topics }) => count > topics.length) ? `${names} and more` : names;
}

/** The source, and for a move what tells it from others. */
export function sourceText({ source, topics, directory }: StandbyLag): string {
  return topics === null ? `cluster ${source}` : `cluster ${source} (--topic ${someOf(topics)}, through ${directory})`;
}

export function standbyLines(lag: StandbyLag): string[] {
  const { state, cut, partialCut, progress } = lag;
  const source = sourceText(lag);
  if (state === "taken-over") {
    const which = partialCut === null ? `cut of ${cut ?? "an unknown time"}` : `incomplete cut of ${partialCut.time}`;
    return [`took over from ${source} at its ${which}`, ...contentLines(lag)];
  }
  if (state === "taking-over")
    return [`taking over from ${source}: if that has stopped, run odradek standby take-over again`];
  const differing = differingTopics(lag);
  return [
    `standby of ${source}: ${lagText(lag)}`,
    ...lineIf(lag.followerGone, `the follower is gone: it last reported at ${lag.lastReport}`),
    ...(progress === null || lag.followerGone ? [] : [progress]),
    ...contentLines(lag),
    ...lineIf(differing !== undefined, `records: differ from the source's in ${differing}`),
    ...lag.problems.map((line) => `problem: ${line}`),
  ];
}

/** What the standby has, other than one complete cut with its groups. */
export function contentLines({ cut, lagMs, partialCut, waitingCut, doubt }: StandbyLag): string[] {
  const ages =
    waitingCut === null
      ? ""
      : `, and ${Math.round((lagMs ?? 0) / 1000)} s old. ` +
        `The directory's are ${Math.round(waitingCut.ageMs / 1000)} s old, and may be split`;
  const transactions =
    doubt === null
      ? lineIf(cut !== null, `transactions: whole${ages}`)
      : [`transactions: may be split, because ${doubt}`];
  if (partialCut === null) return transactions;
  const { time, deferredGroups, groupsAgeMs } = partialCut;
  const positions =
    groupsAgeMs === null
      ? "the start or an old position"
      : `positions that are ${Math.round(groupsAgeMs / 1000)} s old`;
  // A group whose coordinator is offline does not count as deferred, because nothing shows that it has moved on.
  const groups =
    deferredGroups > 0
      ? `${counted(deferredGroups, "group")} at ${positions}, because later output may be missing`
      : `any that the source did not deliver are at ${positions}`;
  return [
    `records: ${cut === null ? "" : `all up to ${cut}, and `}some up to ${time}`,
    `groups: ${groups}`,
    ...transactions,
  ];
}

function lagText({ lagMs, overdue, maxLagMs }: StandbyLag): string {
  if (lagMs === null) return "the first copy has not finished";
  const behind = `${Math.round(lagMs / 1000)} s behind`;
  return overdue ? `${behind}, which exceeds the limit of ${durationText(maxLagMs)}` : behind;
}
