import { textBytes } from "../../../../lib/bytes/heap-bytes.ts";
import type { DeadlineHandle } from "../../deadlines.ts";
import { Bytes, protocolBytes } from "../../sizes.ts";
import { NO_PARTITIONS, type Assignment, type Holdings } from "./assignment.ts";
import type { MemberDetails } from "./types.ts";

/** Members that subscribe to the same names and pattern share one of these. */
export interface Subscription {
  readonly key: string;
  /** Sorted. */
  readonly names: ReadonlySet<string>;
  /** "" if there is none. */
  readonly pattern: string;
  members: number;
}

/** One member of a consumer group. Only `ConsumerGroup` may set `details` and `subscription`, because it counts them. */
export class ConsumerMember {
  readonly id: string;
  details: MemberDetails;
  subscription: Subscription;
  epoch = 0;
  /** The epoch that the member still has if it missed the response that raised it. */
  previousEpoch = 0;
  /** The partitions that it may consume. */
  assigned: Holdings = new Map();
  /** The partitions that it was told to give up, and has not yet reported as given up. */
  revoking: Holdings = new Map();
  target: Assignment = NO_PARTITIONS;
  /** Other members still hold a part of its target. */
  isWaiting = false;
  /** Undefined if it joined under an earlier coordinator. */
  joinedAtMs: number | undefined;
  expiresAtMs = Infinity;
  /** The timer that checks `expiresAtMs`. It never fires later than that, but often earlier. */
  sessionDeadline: DeadlineHandle | undefined;
  /** Set while the member must revoke partitions or, in the classic protocol, rejoin or sync. */
  rebalanceDeadline: DeadlineHandle | undefined;

  constructor(id: string, details: MemberDetails, subscription: Subscription) {
    this.id = id;
    this.details = details;
    this.subscription = subscription;
  }

  /** Whether it has exactly its target of that epoch. */
  isReconciledTo(assignmentEpoch: number): boolean {
    return this.epoch === assignmentEpoch && !this.isWaiting && this.revoking.size === 0;
  }
}

export type CountedDetails = Pick<MemberDetails, "instanceId" | "clientId" | "rackId" | "classic">;

/** An estimate of a member's memory, without its subscription and partitions. */
export function consumerMemberBytes(id: string, { instanceId, clientId, rackId, classic }: CountedDetails): number {
  const names = textBytes(id) + textBytes(instanceId) + textBytes(clientId) + textBytes(rackId);
  return Bytes.consumerMember + names + protocolBytes(classic?.protocols ?? []);
}
