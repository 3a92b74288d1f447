import { maxOf } from "../../../lib/collections/lists.ts";
import type { RebalanceCause, RebalanceEvent } from "./types.ts";

/** When a group counts as unstable. The brokers' metrics and the tools' findings both decide by these rules. */

export const REBALANCE_WINDOW_MS = 30 * 60_000;
/** A group that has been free of its trouble for this long has recovered. */
export const QUIET_MS = 10 * 60_000;
/** A rolling restart adds one membership to a chain, however many members the group has. */
const CHAIN_MIN = { evictions: 3, restarts: 5 } as const;
/** A cooperative rebalance takes up to two further rounds, and Kafka Streams asks for one every ten minutes. */
const REQUESTS_MIN = 10;
/** Twice the rate of a job that runs every minute. */
const LONE_RESTARTS = { least: 10, windowMs: 5 * 60_000 };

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
    { kind: "restarts", events: longestChain(recent, LONE_RESTARTS.windowMs), least: LONE_RESTARTS.least },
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
export function longestChain(events: readonly RebalanceEvent[], windowMs: number): RebalanceEvent[] {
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

/** The requests of the member that has made the most since the members last changed. */
function mostRequests(history: readonly RebalanceEvent[]): readonly RebalanceEvent[] {
  const events = history.filter(({ cause }) => cause !== "topics");
  const requests = events.slice(events.findLastIndex(({ cause }) => !REQUESTS.has(cause)) + 1);
  const byMember = [...Map.groupBy(requests, ({ memberId }) => memberId).values()];
  return byMember.reduce((most, own) => (own.length > most.length ? own : most), []);
}
