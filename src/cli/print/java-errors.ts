import type { AdminOutcome } from "../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";

/** The default messages that Apache's tools print for the errors of elections and deletions. Source: Errors.java. */
const MESSAGES: ReadonlyMap<number, string> = new Map([
  [ErrorCode.OFFSET_OUT_OF_RANGE, "The requested offset is not within the range of offsets maintained by the server."],
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "This server does not host this topic-partition."],
  [
    ErrorCode.LEADER_NOT_AVAILABLE,
    "There is no leader for this topic-partition as we are in the middle of a leadership election.",
  ],
  [ErrorCode.REQUEST_TIMED_OUT, "The request timed out."],
  [ErrorCode.POLICY_VIOLATION, "Request parameters do not satisfy the configured policy."],
  [ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, "The preferred leader was not available."],
  [ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, "Eligible topic partition leaders are not available."],
]);

/** The exceptions that are not named after their error code. */
const CLASS_WORDS: ReadonlyMap<number, string> = new Map([
  [ErrorCode.REQUEST_TIMED_OUT, "TIMEOUT"],
  [ErrorCode.NON_EMPTY_GROUP, "GROUP_NOT_EMPTY"],
]);

/** The class of the exception that Apache's client throws for an error code of the admin APIs. */
export function exceptionClass(code: number): string {
  const words = CLASS_WORDS.get(code) ?? errorName(code);
  const name = words
    .replace(/_(?:EXCEPTION|ERROR|FAILED)$/, "")
    .split("_")
    .map((word) => word.charAt(0) + word.slice(1).toLowerCase());
  return `org.apache.kafka.common.errors.${name.join("")}Exception`;
}

export function exceptionMessage({ code, message }: AdminOutcome): string {
  return message ?? MESSAGES.get(code) ?? errorName(code);
}

export function exceptionText(outcome: AdminOutcome): string {
  return `${exceptionClass(outcome.code)}: ${exceptionMessage(outcome)}`;
}
