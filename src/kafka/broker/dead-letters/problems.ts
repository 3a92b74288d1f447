import { DeadLetterConfig } from "../../protocol/dead-letters.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import type { LetterProblem } from "../../share/dead-letter-outbox.ts";

/** Why a dead letter was not written, and what the operator can do. */

const { topicName, topicPrefix, groupEnable, autoCreate, copyRecord } = DeadLetterConfig;
const CHECK_REPLICAS = "Check that the topic has leaders and enough in-sync replicas (odradek doctor)";
const CREATE_TOPIC = `Create the topic with ${groupEnable}=true`;

/** The errors of Produce that last until an operator acts, each with its remedy. */
const REFUSALS: ReadonlyMap<ErrorCode, string> = new Map([
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, "Allow the brokers' principal to write to the topic"],
  [ErrorCode.MESSAGE_TOO_LARGE, "Raise the topic's max.message.bytes"],
  [ErrorCode.RECORD_LIST_TOO_LARGE, "Raise the topic's segment.bytes"],
  [ErrorCode.INVALID_RECORD, "Set the topic's cleanup.policy to delete, because a dead letter may have no key"],
  [ErrorCode.INVALID_TIMESTAMP, "Check the brokers' clocks, and the topic's limits on timestamps"],
]);

export const MISSING: LetterProblem = {
  reason: "the topic does not exist",
  action: `${CREATE_TOPIC}, or set the brokers' ${autoCreate}`,
};

export const NOT_ENABLED: LetterProblem = {
  reason: "the topic does not allow dead letters",
  action: `Set the topic's ${groupEnable} to true`,
};

export const NO_LEADER: LetterProblem = { reason: "the topic has no leader", action: CHECK_REPLICAS };

export const LINK_CUT: LetterProblem = {
  reason: "this broker cannot reach any leader of the topic",
  action: "Repair the network between the brokers (odradek doctor), or add partitions to the topic on other brokers",
};

export function badName(reason: string): LetterProblem {
  return { reason, action: `Change the group's ${topicName}` };
}

export function lacksPrefix(prefix: string): LetterProblem {
  return badName(`the topic's name does not begin with "${prefix}", which the brokers' ${topicPrefix} requires`);
}

export function unreadable(cause: string): LetterProblem {
  return {
    reason: `this broker cannot read the records to copy: ${cause}`,
    action: `Check the partition (odradek doctor), or set the group's ${copyRecord} to false`,
  };
}

export function lookupFailed(cause: string): LetterProblem {
  return {
    reason: `this broker cannot look up the topic: ${cause}`,
    action: "Check ZooKeeper (odradek doctor)",
  };
}

/** `error` is undefined if the controller did not respond. Even a topic that was created has no leader yet. */
export function afterCreation(error: ErrorCode | undefined): LetterProblem {
  if (error === ErrorCode.NONE || error === ErrorCode.TOPIC_ALREADY_EXISTS) return NO_LEADER;
  return {
    reason: `creating the topic fails with ${errorName(error ?? ErrorCode.REQUEST_TIMED_OUT)}`,
    action: CREATE_TOPIC,
  };
}

/** `error` is undefined if the leader did not respond. */
export function afterProduce(error: ErrorCode | undefined, leader: number): LetterProblem | undefined {
  if (error === ErrorCode.NONE) return undefined;
  if (error === undefined) return { ...NO_LEADER, reason: `the topic's leader, broker ${leader}, does not respond` };
  const reason = `writing to the topic fails with ${errorName(error)}`;
  return { reason, action: REFUSALS.get(error) ?? CHECK_REPLICAS };
}
