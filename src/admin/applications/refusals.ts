import type { Decoded } from "../../codec/schema.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { REFUSAL_STAGES, type RefusalStage } from "../../kafka/protocol/extensions.ts";
import { describeCluster } from "../../kafka/protocol/messages/describe-cluster.ts";
import { errorCode, isOperational } from "../../lib/error.ts";

export type RefusalKind =
  | "too-large"
  | "not-authorized"
  | "unknown-topic"
  | "too-few-replicas"
  | "fenced"
  | "throttled";

/** The refusals of one kind that one client has had lately, on all brokers. Its texts come from that client. */
export interface WriteRefusal {
  readonly kind: RefusalKind;
  /** The name of Kafka's error code. */
  readonly error: string;
  readonly stage: RefusalStage;
  /** Null if the request names no topic, as at the start of a producer or the end of a transaction. */
  readonly topic: string | null;
  /** Null if it is not part of the cause, or if the caller may not describe it. */
  readonly transactionalId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly principal: string;
  /** The broker's words on the last refusal, with the sizes or limits. May be empty. */
  readonly detail: string;
  /** Requests, not records. */
  readonly count: number;
  readonly firstAgeMs: number;
  readonly lastAgeMs: number;
  /** For how long the refusals had come without a pause, up to the last one. */
  readonly runMs: number;
  /** How many times the producer was fenced. */
  readonly fencings: number;
}

/** One client's failures on one broker. `principal` is empty unless the broker knows the user, and `detail` is the reason. */
export type FailedLogins = Pick<
  WriteRefusal,
  "principal" | "clientHost" | "clientId" | "detail" | "count" | "firstAgeMs" | "lastAgeMs"
>;

export interface RefusalFacts {
  /** Newest first. */
  readonly refusals: readonly WriteRefusal[];
  readonly failedLogins: readonly FailedLogins[];
  /** Apache's brokers. */
  readonly brokersWithoutHistory: readonly number[];
  readonly silentBrokers: readonly number[];
}

type Reported = Decoded<typeof describeCluster.response>["refusals"][number];

const KINDS: ReadonlyMap<number, RefusalKind> = new Map([
  [ErrorCode.MESSAGE_TOO_LARGE, "too-large"],
  [ErrorCode.RECORD_LIST_TOO_LARGE, "too-large"],
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, "not-authorized"],
  [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "not-authorized"],
  [ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, "not-authorized"],
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "unknown-topic"],
  [ErrorCode.NOT_ENOUGH_REPLICAS, "too-few-replicas"],
  [ErrorCode.INVALID_PRODUCER_EPOCH, "fenced"],
  [ErrorCode.PRODUCER_FENCED, "fenced"],
  [ErrorCode.THROTTLING_QUOTA_EXCEEDED, "throttled"],
]);

/** Asks every broker that the client knows, once. */
export async function readRefusals(client: KafkaClient): Promise<RefusalFacts> {
  const ids = client.brokerIds.toSorted((a, b) => a - b);
  const replies = await Promise.all(ids.map((id) => askBroker(client, id)));
  const reported = replies.flatMap((reply) => (typeof reply === "string" ? [] : reply));
  return {
    refusals: mergeRefusals(reported.flatMap(refusalOf)),
    failedLogins: reported.filter(({ stage }) => REFUSAL_STAGES[stage] === "login"),
    brokersWithoutHistory: ids.filter((_, index) => replies[index] === "no history"),
    silentBrokers: ids.filter((_, index) => replies[index] === "silent"),
  };
}

async function askBroker(client: KafkaClient, id: number): Promise<Reported[] | "no history" | "silent"> {
  try {
    const request = { includeClusterAuthorizedOperations: false, wantsRefusals: true };
    const { response } = await client.send(id, describeCluster, () => request);
    return response.keepsRefusals ? response.refusals : "no history";
  } catch (error) {
    if (!isOperational(error)) throw error;
    return errorCode(error) === "ERR_UNSUPPORTED_VERSION" ? "no history" : "silent";
  }
}

/** Skips logins, and what only a later release can explain. */
function refusalOf({ code, stage: stageCode, topic, transactionalId, ...rest }: Reported): WriteRefusal[] {
  const [kind, stage] = [KINDS.get(code), REFUSAL_STAGES[stageCode]];
  if (kind === undefined || stage === undefined) return [];
  return [
    { kind, error: errorName(code), stage, topic: topic || null, transactionalId: transactionalId || null, ...rest },
  ];
}

function mergeRefusals(refusals: readonly WriteRefusal[]): WriteRefusal[] {
  const merged = new Map<string, WriteRefusal>();
  for (const refusal of refusals.toSorted((a, b) => a.lastAgeMs - b.lastAgeMs)) {
    const { error, stage, topic, transactionalId, clientId, clientHost, principal } = refusal;
    const key = JSON.stringify([error, stage, topic, transactionalId, clientId, clientHost, principal]);
    const newer = merged.get(key);
    merged.set(
      key,
      newer === undefined
        ? refusal
        : {
            ...newer,
            count: newer.count + refusal.count,
            firstAgeMs: Math.max(newer.firstAgeMs, refusal.firstAgeMs),
            runMs: Math.max(newer.runMs, refusal.runMs),
            // Several brokers may see the same fenced producer.
            fencings: Math.max(newer.fencings, refusal.fencings),
          },
    );
  }
  return [...merged.values()];
}
