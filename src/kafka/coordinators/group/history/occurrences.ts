import { subscribedTopics } from "../../../protocol/consumer-protocol.ts";
import type { RebalanceCause } from "../../../protocol/group-activity/types.ts";
import { nameOf } from "../consumer/assignment.ts";
import type { ConsumerMember } from "../consumer/member.ts";
import { Member } from "../member.ts";
import type { GroupProtocol, LeavingMember } from "../types.ts";
import type { Occurrence } from "./group-history.ts";

/** Turns what the coordinator sees of members of either protocol into the entries of a history. */

const TEXT_CHARS_MAX = 255;
const TOPICS_MAX = 20;
/** A larger subscription is not parsed just to name a cause. */
const COMPARED_BYTES_MAX = 64 * 1024;

const DEPARTURES: ReadonlySet<RebalanceCause> = new Set([
  "left",
  "removed",
  "poll-interval",
  "session-expired",
  "rejoin-timeout",
]);

export interface Happening {
  readonly cause: RebalanceCause;
  readonly member?: Member | ConsumerMember;
  /** The client's own words. */
  readonly reason?: string | null | undefined;
  readonly timeoutMs?: number | undefined;
  /** The number of the connection on which the member joined or left. */
  readonly connection?: number | undefined;
}

type AnyMember = NonNullable<Happening["member"]>;

export function occurrenceOf(happening: Happening, nowMs: number, leftEmpty: boolean): Occurrence {
  const { cause, member, reason, timeoutMs, connection } = happening;
  const joinedAtMs = DEPARTURES.has(cause) ? member?.joinedAtMs : undefined;
  const membershipMs = joinedAtMs === undefined ? undefined : Math.floor(nowMs - joinedAtMs);
  const details = member && detailsOf(member);
  const pollIntervalMs = details?.rebalanceTimeoutMs ?? Infinity;
  const isUnexplained = cause === "left" && (reason ?? "") === "";
  const mayBeOverdue = isUnexplained && connection !== undefined && (membershipMs ?? Infinity) >= pollIntervalMs;
  return {
    cause,
    atMs: nowMs,
    // Its unique part is at the end.
    memberId: clipped(member?.id.slice(-TEXT_CHARS_MAX)),
    clientId: clipped(details?.clientId),
    host: details?.clientHost ?? "",
    assignor: clipped(member && protocolsOf(member)[0]?.name),
    reason: clipped(reason),
    membershipMs,
    timeoutMs: mayBeOverdue ? pollIntervalMs : timeoutMs,
    leftEmpty,
    overdueConnection: mayBeOverdue ? connection : undefined,
    topics: leftEmpty && member !== undefined ? someTopicsOf(member) : [],
  };
}

/** The two reasons are those of Apache's Java consumer and admin client. */
export function leavingOf(member: AnyMember, { memberId, reason, connection }: LeavingMember): Happening {
  // oxlint-disable-next-line odradek/no-message-matching -- the client wrote it
  if (memberId === "" || reason?.includes("removed by an admin") === true) return { cause: "removed", member, reason };
  // oxlint-disable-next-line odradek/no-message-matching -- the client wrote it
  if (reason?.startsWith("consumer poll timeout has expired") === true)
    return { cause: "poll-interval", member, reason, timeoutMs: detailsOf(member).rebalanceTimeoutMs };
  return { cause: "left", member, reason, connection };
}

export function rejoinTimeoutOf(member: AnyMember): Happening {
  return { cause: "rejoin-timeout", member, timeoutMs: detailsOf(member).rebalanceTimeoutMs };
}

/** Call before the member's protocols are replaced. A cooperative member's metadata also changes with its partitions. */
export function rejoinCause({ protocols }: Member, next: readonly GroupProtocol[]): RebalanceCause {
  const [before, after] = [topicsOf(protocols), topicsOf(next)];
  if (before === undefined || after === undefined) return "rejoined";
  const isSame = before.size === after.size && containsAll(after, before);
  return isSame ? "rejoined" : subscriptionCause(before, after);
}

/** A client that matches a pattern by itself adds each new topic to its subscription. */
export function subscriptionCause(before: ReadonlySet<string>, after: ReadonlySet<string>): RebalanceCause {
  return after.size > before.size && containsAll(after, before) ? "topics" : "subscription";
}

function containsAll(all: ReadonlySet<string>, some: ReadonlySet<string>): boolean {
  return [...some].every((topic) => all.has(topic));
}

function topicsOf([first]: readonly GroupProtocol[]): ReadonlySet<string> | undefined {
  if (first === undefined || first.metadata.length > COMPARED_BYTES_MAX) return undefined;
  const topics = subscribedTopics(first.metadata);
  return topics && new Set(topics);
}

function someTopicsOf(member: AnyMember): string[] {
  const topics =
    member instanceof Member
      ? topicsOf(member.protocols)
      : new Set([...member.subscription.names, ...Array.from(member.assigned.keys(), nameOf)]);
  return [...(topics ?? [])].slice(0, TOPICS_MAX).map(clipped);
}

export function detailsOf(member: AnyMember): Pick<Member, "clientId" | "clientHost" | "rebalanceTimeoutMs"> {
  return member instanceof Member ? member : member.details;
}

function protocolsOf(member: AnyMember): readonly GroupProtocol[] {
  return member instanceof Member ? member.protocols : (member.details.classic?.protocols ?? []);
}

/** A slice of a string would keep all of it in memory, so this copies. */
export function clipped(text: string | null | undefined): string {
  if (text === null || text === undefined || text.length < TEXT_CHARS_MAX) return text ?? "";
  return Buffer.from(text.slice(0, TEXT_CHARS_MAX)).toString();
}
