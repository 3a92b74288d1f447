import { grouped, maxOf } from "../../../lib/collections/lists.ts";
import type { PartitionProgress, RebalanceCause, RebalanceEvent } from "./types.ts";

/** When a group counts as unstable or stuck. The brokers' metrics and the tools' findings both decide by these. */

export const REBALANCE_WINDOW_MS = 30 * 60_000;
/** A group that has been free of its trouble for this long has recovered. */
const QUIET_MS = 10 * 60_000;
/** A rolling restart adds one membership to a chain, however many members the group has. */
const CHAIN_MIN = { evictions: 3, restarts: 5 } as const;
/** A cooperative rebalance takes up to two further rounds, and Kafka Streams asks for one every ten minutes. */
const REQUESTS_MIN = 10;

const EVICTIONS: ReadonlySet<RebalanceCause> = new Set(["poll-interval", "session-expired", "rejoin-timeout"]);
const REQUESTS: ReadonlySet<RebalanceCause> = new Set(["subscription", "rejoined"]);

export interface Instability {
  /** Members are thrown out, or they come and go, or one that stays keeps asking for rebalances. */
  readonly kind: "evictions" | "restarts" | "requests";
  /** The events that show it, oldest first. */
  readonly events: readonly RebalanceEvent[];
}

export function instabilityOf(history: readonly RebalanceEvent[]): Instability | undefined {
  const recent = history.filter(({ ageMs }) => ageMs <= REBALANCE_WINDOW_MS);
  const evictions = recent.filter(({ cause }) => EVICTIONS.has(cause));
  // A job that ends leaves its group empty, and its next run disturbs nobody.
  const sinceEmpty = recent.slice(recent.findLastIndex(({ leftEmpty }) => leftEmpty) + 1);
  const candidates = [
    { kind: "evictions", events: longestChain(evictions, REBALANCE_WINDOW_MS), least: CHAIN_MIN.evictions },
    { kind: "restarts", events: longestChain(sinceEmpty, REBALANCE_WINDOW_MS), least: CHAIN_MIN.restarts },
    { kind: "requests", events: mostRequests(recent), least: REQUESTS_MIN },
  ] as const;
  const found = candidates.find(
    ({ events, least }) => events.length >= least && events.some(({ ageMs }) => ageMs <= QUIET_MS),
  );
  return found && { kind: found.kind, events: found.events };
}

/** How many rebalances the events of the last half hour belong to, and how long ago the first of them was. */
export function recentRebalances(events: readonly RebalanceEvent[]): { count: number; withinMs: number } {
  const recent = events.filter(({ ageMs }) => ageMs <= REBALANCE_WINDOW_MS);
  const ages = recent.map(({ ageMs }) => ageMs);
  return { count: new Set(recent.map(({ rebalance }) => rebalance)).size, withinMs: maxOf(ages, 0) };
}

/** The ends of the most memberships that began within `windowMs`, each after the one before it had ended. */
function longestChain(events: readonly RebalanceEvent[], windowMs: number): RebalanceEvent[] {
  const chain: RebalanceEvent[] = [];
  let freeSinceMs = windowMs;
  for (const event of events.toSorted((a, b) => lastSeenMs(b) - lastSeenMs(a))) {
    if (event.membershipMs === undefined || event.ageMs + event.membershipMs > freeSinceMs) continue;
    chain.push(event);
    freeSinceMs = lastSeenMs(event);
  }
  return chain;
}

/** A killed process stays a member until its session expires, by when its successor has joined. */
function lastSeenMs({ cause, ageMs, timeoutMs = 0 }: RebalanceEvent): number {
  return cause === "session-expired" ? ageMs + timeoutMs : ageMs;
}

/** The requests of the member that has made the most since anything else happened. */
function mostRequests(events: readonly RebalanceEvent[]): readonly RebalanceEvent[] {
  const requests = events.slice(events.findLastIndex(({ cause }) => !REQUESTS.has(cause)) + 1);
  const byMember = [...grouped(requests, ({ memberId }) => memberId).values()];
  return byMember.reduce((most, own) => (own.length > most.length ? own : most), []);
}

/** Six times the clients' default auto.commit.interval.ms. */
const STALL_MS_MIN = 30_000;
const PAUSE_FACTOR = 3;
const UNKNOWN_HABIT_MS = 15 * 60_000;
const ATTEMPTS_MIN = 2;
/** An application that commits its first record at once, and then rarely, is faster than this. */
const TIMER_MS_MIN = 600;

export interface Stall {
  /** For how long the record has waited while the offset stayed the same. */
  readonly stalledMs: number;
  /** How many members with this client id have come and gone meanwhile, one after another. */
  readonly attempts: number;
}

/** Undefined unless the partition is stuck. */
export function stallOf(progress: PartitionProgress, history: readonly RebalanceEvent[]): Stall | undefined {
  const { waiting, unmovedMs, ownedMs, goneMs = 0, pauseMs, firstPauseMs = 0, clientId } = progress;
  if (waiting === undefined) return undefined;
  const stalledMs = Math.min(unmovedMs, waiting.waitedMs);
  const ownEvents = history.filter((event) => event.clientId === clientId);
  const attempts = longestChain(ownEvents, stalledMs).length;
  // A consumer that crashes on a record never has its partition for long.
  const isCrashing = attempts >= ATTEMPTS_MIN;
  const triedMs = Math.min(stalledMs - goneMs, isCrashing ? Infinity : ownedMs);
  const habitMs = pauseMs === undefined ? undefined : PAUSE_FACTOR * pauseMs;
  // librdkafka's timer starts before it joins, so its only commit may come too soon to show a habit.
  const hasStoppedInBacklog = firstPauseMs >= TIMER_MS_MIN && waiting.waitedMs > unmovedMs;
  const patienceMs = Math.max(STALL_MS_MIN, habitMs ?? (isCrashing || hasStoppedInBacklog ? 0 : UNKNOWN_HABIT_MS));
  return triedMs >= patienceMs ? { stalledMs, attempts } : undefined;
}
