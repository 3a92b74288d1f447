import { ErrorCode } from "../../../protocol/error-codes.ts";
import type { CommitRequest } from "../types.ts";
import { nameOf } from "./assignment.ts";
import type { ConsumerGroup } from "./consumer-group.ts";
import type { ConsumerMember } from "./member.ts";

/** Source: ConsumerGroup.validateOffsetCommit and validateOffsetFetch at 4.3.1. */

/**
 * A commit can overtake the heartbeat response that raises its member's epoch. So an older epoch is accepted for
 * partitions that the member has held ever since (KIP-1251).
 */
export function checkConsumerCommit(group: ConsumerGroup, request: CommitRequest): ErrorCode {
  const { generation: epoch, memberId, instanceId } = request;
  if (epoch < 0 && group.members.size === 0) return ErrorCode.NONE;
  if (request.producer !== undefined && epoch === -1 && memberId === "" && instanceId === null) return ErrorCode.NONE;
  const member = group.members.get(memberId);
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
  if (request.predatesMemberEpochs === true && member.details.classic === null) return ErrorCode.UNSUPPORTED_VERSION;
  return epoch === member.epoch || (epoch < member.epoch && hasHeldSince(member, request))
    ? ErrorCode.NONE
    : stale(member);
}

function hasHeldSince({ assigned, revoking }: ConsumerMember, { partitions, generation }: CommitRequest): boolean {
  const byName = [assigned, revoking].map(
    (held) => new Map(Array.from(held, ([key, epochs]) => [nameOf(key), epochs])),
  );
  return partitions.every(({ topic, partition }) =>
    byName.some((held) => (held.get(topic)?.get(partition) ?? Infinity) <= generation),
  );
}

/** Administrators name no member. */
export function checkConsumerFetch(group: ConsumerGroup, memberId: string | null, epoch: number): ErrorCode {
  if ((memberId ?? "") === "" && epoch < 0) return ErrorCode.NONE;
  const member = group.members.get(memberId ?? "");
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
  return member.epoch === epoch ? ErrorCode.NONE : stale(member);
}

function stale({ details }: ConsumerMember): ErrorCode {
  return details.classic === null ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.ILLEGAL_GENERATION;
}
