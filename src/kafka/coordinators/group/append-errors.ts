import { ErrorCode } from "../../protocol/error-codes.ts";

/** Maps a failed append of group metadata to the error its members get. Source: GroupMetadataManager.storeGroup. */
export function groupAppendError(error: ErrorCode): ErrorCode {
  switch (error) {
    case ErrorCode.REQUEST_TIMED_OUT:
      return ErrorCode.REBALANCE_IN_PROGRESS;
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
    case ErrorCode.INVALID_FETCH_SIZE:
      return ErrorCode.UNKNOWN_SERVER_ERROR;
    default:
      return leadershipError(error);
  }
}

/**
 * Maps a failed append of offsets to the OffsetCommit error. Source:
 * GroupMetadataManager.maybeConvertOffsetCommitError.
 */
export function commitAppendError(error: ErrorCode): ErrorCode {
  switch (error) {
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
    case ErrorCode.INVALID_FETCH_SIZE:
      return ErrorCode.INVALID_COMMIT_OFFSET_SIZE;
    default:
      return leadershipError(error);
  }
}

/** Maps the outcome of a share group's append. Every failure but MESSAGE_TOO_LARGE makes clients retry. */
export function shareAppendError(error: ErrorCode): ErrorCode {
  if (error === ErrorCode.NONE) return error;
  if (commitAppendError(error) === ErrorCode.INVALID_COMMIT_OFFSET_SIZE) return ErrorCode.MESSAGE_TOO_LARGE;
  const hasMoved = leadershipError(error) === ErrorCode.NOT_COORDINATOR;
  return hasMoved ? ErrorCode.NOT_COORDINATOR : ErrorCode.COORDINATOR_NOT_AVAILABLE;
}

/** Tells the client either to retry or to find the new coordinator. */
function leadershipError(error: ErrorCode): ErrorCode {
  switch (error) {
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.NOT_ENOUGH_REPLICAS:
    case ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return ErrorCode.NOT_COORDINATOR;
    default:
      return error;
  }
}
