import { apis } from "../../../kafka/protocol/apis.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";

/** The names that an injection takes. The types of both packages repeat them, and a test compares those. */

export const API_NAMES: readonly string[] = Object.values(apis)
  .map(({ name }) => name)
  .toSorted();

export const ERROR_CODES: ReadonlyMap<string, number> = new Map([
  ...Object.entries<number>(ErrorCode).filter(([, code]) => code !== ErrorCode.NONE),
  // kafkajs and librdkafka still use this error's old name.
  ["NOT_LEADER_FOR_PARTITION", ErrorCode.NOT_LEADER_OR_FOLLOWER],
]);
