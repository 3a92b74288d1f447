import { longestChain, QUIET_MS } from "./rules.ts";
import type { PartitionProgress, RebalanceEvent } from "./types.ts";

/** When a member counts as stuck in a partition. The brokers' metrics and the tools' findings both decide by these rules. */

/** Six times the clients' default auto.commit.interval.ms. */
export const STALL_MS_MIN = 30_000;
const PAUSE_FACTOR = 3;
const UNKNOWN_HABIT_MS = 15 * 60_000;
/** A new coordinator needs this long for the members to find it, and for a stall to show. */
export const NEWLY_LOADED_MS = 2 * STALL_MS_MIN;
const ATTEMPTS_MIN = 2;
/** With a shorter max.poll.interval.ms, a member that hangs has left before it would count as stuck. */
const SHORT_POLL_MS = 2 * STALL_MS_MIN;
/** Of such an interval. The rest allows for the last automatic commit, and for the gaps between the leader's samples. */
const SHORT_POLL_PART = 1 / 3;

export interface Stall {
  /** For how long the record has waited while the member advanced nowhere. */
  readonly stalledMs: number;
  /** How many of the application's members have come and gone meanwhile, one after another. */
  readonly attempts: number;
}

/** Undefined unless the partition is stuck. */
export function stallOf(progress: PartitionProgress, history: readonly RebalanceEvent[]): Stall | undefined {
  const { ownedMs, goneMs, clientId } = progress;
  const stalledMs = stalledMsOf(progress);
  if (stalledMs < STALL_MS_MIN) return undefined;
  const application = applicationOf(clientId);
  const ownEvents = history.filter((event) => applicationOf(event.clientId) === application);
  const stall = { stalledMs, attempts: longestChain(ownEvents, stalledMs).length };
  if (keepsCrashing(progress, stall)) return stall;
  if (goneMs !== undefined) return hasHung(progress, stalledMs - goneMs, history.at(-1)) ? stall : undefined;
  return Math.min(stalledMs, ownedMs) >= patienceMs(progress) ? stall : undefined;
}

/** All partitions of the members that are stuck in one of them. */
export function ofStuckMembers<Progress extends PartitionProgress>(
  stalls: readonly Progress[],
  history: readonly RebalanceEvent[],
): Progress[] {
  const stuck = new Set(stalls.filter((one) => stallOf(one, history) !== undefined).map(({ memberId }) => memberId));
  return stalls.filter(({ memberId }) => stuck.has(memberId));
}

/** Whether a partition that is not stuck would be, if its member's habit of committing were known. */
export function isUndecided(progress: PartitionProgress, history: readonly RebalanceEvent[]): boolean {
  const ifCommitWereDue = { ...progress, isAutomatic: true };
  return stallOf(progress, history) === undefined && stallOf(ifCommitWereDue, history) !== undefined;
}

/** A consumer with a backlog may finish the fetched records of one partition before it turns to the next. */
function stalledMsOf({ memberUnmovedMs, waiting }: PartitionProgress): number {
  return Math.min(memberUnmovedMs, waiting?.waitedMs ?? 0);
}

/** Java numbers the consumers of a process, and replicas number their ids. */
function applicationOf(clientId: string): string {
  return clientId.replaceAll(/\d+/g, "");
}

/** A consumer that crashes on a record never has its partition for long. */
function keepsCrashing(progress: PartitionProgress, { stalledMs, attempts }: Stall): boolean {
  const { goneMs = 0 } = progress;
  return attempts >= ATTEMPTS_MIN && goneMs <= QUIET_MS && stalledMs - goneMs >= usualPatienceMs(progress);
}

/** `triedMs` is for how long the record had waited when the member left. */
function hasHung(progress: PartitionProgress, triedMs: number, last: RebalanceEvent | undefined): boolean {
  if (last?.leftEmpty !== true || last.timeoutMs === undefined) return false;
  if (last.cause === "poll-interval") return triedMs > 0;
  if (last.cause !== "left") return false;
  // A member that left long after its poll interval would have ended was still polling, and so was stopped.
  const stoodStillMs = Math.min(triedMs, last.membershipMs ?? triedMs);
  if (stoodStillMs > last.timeoutMs + patienceMs(progress)) return false;
  // So was one that left long before.
  const wasOverdue = progress.memberUnmovedMs - (progress.goneMs ?? 0) >= last.timeoutMs - STALL_MS_MIN;
  if (last.timeoutMs >= SHORT_POLL_MS) return wasOverdue && triedMs >= patienceMs(progress);
  return triedMs >= SHORT_POLL_PART * last.timeoutMs && stalledMsOf(progress) >= patienceMs(progress);
}

function usualPatienceMs({ pauseMs = 0 }: PartitionProgress): number {
  return Math.max(STALL_MS_MIN, PAUSE_FACTOR * pauseMs);
}

function patienceMs(progress: PartitionProgress): number {
  return Math.max(usualPatienceMs(progress), isCommitDue(progress) ? 0 : UNKNOWN_HABIT_MS);
}

/** An application that commits after a number of records has short pauses only while records come quickly. */
function isCommitDue({ pauseMs, isAutomatic, isRepeated, lag, advance }: PartitionProgress): boolean {
  return isAutomatic || (pauseMs !== undefined && (isRepeated || lag >= advance));
}
