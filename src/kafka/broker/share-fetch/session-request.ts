import type { Decoded } from "../../../codec/schema.ts";
import type { Pace } from "../../../host/scheduler/pace.ts";
import { onGroup, type Action } from "../../network/authorizer.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { ShareSessionEpoch, type shareAcknowledge } from "../../protocol/messages/share-fetch.ts";
import { refused, type Refusal } from "../../records/validate.ts";
import { acknowledgementProblem, type AcknowledgementBatch } from "../../share/acknowledgements.ts";
import { NOTHING_HELD } from "../../share/share-partition.ts";
import type { ShareSession, TopicIdPartition } from "./share-session.ts";
import type { ShareMember } from "./share-sessions.ts";
import type { ShareView } from "./share-view.ts";

/** What ShareFetch and ShareAcknowledge have in common. */
type SessionRequest = Decoded<typeof shareAcknowledge.request>;

const MEMBER_ID_CHARS_MAX = 36;

export interface NamedPartition extends TopicIdPartition {
  /** The request's own list, which `acknowledgeAll` empties. */
  readonly batches: AcknowledgementBatch[];
  readonly isRepeated: boolean;
}

export interface Acknowledged extends TopicIdPartition {
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

export function requiredActions({ groupId }: SessionRequest): Action[] {
  return groupId === null ? [] : [onGroup("Read", groupId)];
}

export function memberOf({ groupId, memberId }: SessionRequest): ShareMember | Refusal {
  if (groupId === null) return refused(ErrorCode.INVALID_REQUEST, "The request has no group id.");
  if (memberId === null || memberId === "") return refused(ErrorCode.INVALID_REQUEST, "The request has no member id.");
  if (memberId.length > MEMBER_ID_CHARS_MAX)
    return refused(ErrorCode.INVALID_REQUEST, `A member id can have at most ${MEMBER_ID_CHARS_MAX} characters.`);
  return { groupId, memberId };
}

export function refusedResponse({ error, message }: Refusal): {
  errorCode: ErrorCode;
  errorMessage: string;
  responses: [];
  nodeEndpoints: [];
} {
  return { errorCode: error, errorMessage: message, responses: [], nodeEndpoints: [] };
}

export async function namedPartitions(
  { services, context }: ShareView,
  { topics }: SessionRequest,
): Promise<NamedPartition[]> {
  await services.topicIds.learn(topics, services.metadata);
  return context.pace.flatMap(topics, ({ topicId, partitions }) =>
    partitions.map((item) => ({
      topicId,
      partition: item.partitionIndex,
      batches: item.acknowledgementBatches,
      isRepeated: context.repeated?.has(item) === true,
    })),
  );
}

/** Applies the acknowledgements, and then ends the session if the request asks for that. */
export async function acknowledgeAll(
  view: ShareView,
  session: ShareSession,
  request: SessionRequest,
  named: readonly NamedPartition[],
): Promise<Acknowledged[]> {
  const results = await view.context.pace.map(named, async (one): Promise<Acknowledged> => {
    const { topicId, partition } = one;
    const saving = acknowledge(view, session, one, request.isRenewAck);
    // The request stays in memory while it waits for the coordinator or for records, and may have a batch for each job.
    one.batches.length = 0;
    const outcome = (await saving) ?? ErrorCode.NONE;
    if (typeof outcome === "number") return { topicId, partition, errorCode: outcome, errorMessage: null };
    return { topicId, partition, errorCode: outcome.error, errorMessage: outcome.message };
  });
  if (request.shareSessionEpoch === ShareSessionEpoch.close) view.services.sessions.end(session);
  return results;
}

function acknowledge(
  view: ShareView,
  { groupId, memberId }: ShareMember,
  named: NamedPartition,
  isRenewAck: boolean,
): Promise<Refusal | undefined> | Refusal | ErrorCode {
  const { batches } = named;
  // Only the last of the entries is left, and its result would seem to confirm the others too.
  if (named.isRepeated) return refused(ErrorCode.INVALID_REQUEST, "The request names the partition more than once.");
  view.context.pace.spend(batches.reduce((sum, batch) => sum + batch.acknowledgeTypes.length, 0) / 4);
  const problem = acknowledgementProblem(batches, isRenewAck);
  if (problem !== undefined) return refused(ErrorCode.INVALID_REQUEST, problem);
  const partition = view.findLed(named);
  if (typeof partition === "number") return partition;
  if (batches.length === 0) return ErrorCode.NONE;
  return view.services.partitions.find(groupId, partition)?.acknowledge(memberId, batches) ?? NOTHING_HELD;
}

export async function byTopicId<T extends TopicIdPartition, P>(
  pace: Pace,
  items: Iterable<T>,
  toPartition: (item: T) => P,
): Promise<{ topicId: string; partitions: P[] }[]> {
  const topics = new Map<string, { topicId: string; partitions: P[] }>();
  await pace.map(items, (item) => {
    const topic = topics.get(item.topicId) ?? { topicId: item.topicId, partitions: [] };
    topics.set(item.topicId, topic);
    topic.partitions.push(toPartition(item));
  });
  return [...topics.values()];
}
