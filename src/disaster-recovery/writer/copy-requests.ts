import type { Admin } from "../../admin/admin.ts";
import { partitionName } from "../../admin/partitions.ts";
import { outcomeOf, type AdminOutcome } from "../../kafka/client/admin/cluster-admin.ts";
import { perTopic } from "../../kafka/client/group-offsets.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { COPY_ACKS } from "../../kafka/protocol/extensions.ts";
import { produce } from "../../kafka/protocol/messages/produce.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";

/** Where the writer writes. */
export interface Writing {
  readonly admin: Admin;
  /** How long a partition may make no progress. */
  readonly timeoutMs: number;
}

/** Its topic has `mark` as its `odradek.standby`, so it takes only copied batches. */
export interface ClosedPartition extends TopicPartition {
  readonly mark: string;
}

/** Appends batches at their own offsets, if the topic has the mark and the partition this end. */
export interface Append extends ClosedPartition {
  readonly expectedEnd: number;
  readonly batches: Buffer;
}

/** The first version of Produce with tagged fields. */
const TAGGED_FROM = 9;

/** Makes one attempt. Returns a lookup of each partition's outcome, which is NETWORK_EXCEPTION without a response. */
export async function sendAppends(
  { admin: { client }, timeoutMs }: Writing,
  leader: number,
  appends: readonly Append[],
): Promise<(at: TopicPartition) => AdminOutcome> {
  const unable: AdminOutcome = {
    code: ErrorCode.UNSUPPORTED_VERSION,
    message: `broker ${leader} cannot keep offsets, which needs Odradek on all brokers`,
  };
  const topicData = perTopic(appends, (one) => one).map(({ name, partitions }) => ({
    name,
    standbyMark: partitions[0]?.mark ?? "",
    partitionData: partitions.map(({ partition: index, expectedEnd, batches }) => ({
      index,
      expectedEnd,
      records: [batches],
    })),
  }));
  try {
    const request = { transactionalId: null, acks: COPY_ACKS, timeoutMs, topicData };
    const options = { channel: "copy", versions: { first: TAGGED_FROM } };
    const { response } = await client.send(leader, produce, () => request, options);
    const outcomes = new Map<string, AdminOutcome>();
    for (const { name: topic, partitionResponses } of response.responses)
      for (const one of partitionResponses) {
        const outcome = outcomeOf(one);
        outcomes.set(partitionName({ topic, partition: one.index }), isFromOtherEngine(outcome) ? unable : outcome);
      }
    return (at) => outcomes.get(partitionName(at)) ?? { code: ErrorCode.UNKNOWN_SERVER_ERROR, message: null };
  } catch (error) {
    if (!isOperational(error)) throw error;
    if (errorCode(error) === "ERR_UNSUPPORTED_VERSION") return () => unable;
    return () => ({ code: ErrorCode.NETWORK_EXCEPTION, message: toError(error).message });
  }
}

/**
 * Apache's brokers object to several batches before they look at `acks`. They give that the code of any invalid record, so
 * only their words tell.
 */
function isFromOtherEngine({ code, message }: AdminOutcome): boolean {
  return code === ErrorCode.INVALID_REQUIRED_ACKS || message?.includes("exactly one record batch") === true;
}
