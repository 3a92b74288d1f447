import { isOperational } from "../../../../lib/error.ts";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import type { SharePartitionKey, ShareState, ShareStateStore, ShareStateWrite } from "../../../protocol/share-state.ts";

interface Sources {
  read(key: SharePartitionKey): ShareState | ErrorCode;
  write(key: SharePartitionKey, write: ShareStateWrite, isLeaderConfirmed: boolean): Promise<ErrorCode>;
  currentLeaderEpoch(key: SharePartitionKey): Promise<number | undefined>;
}

/**
 * The states of the groups that this broker coordinates. Leader epochs can go back when ZooKeeper's data is rebuilt or
 * restored. So before a leader is fenced for its epoch, ZooKeeper is asked whether that epoch is the current one.
 */
export function localShareStates(sources: Sources): ShareStateStore {
  return {
    read: (key) => Promise.resolve(sources.read(key)),
    write: async (key, write) => {
      const outcome = await sources.write(key, write, false);
      if (outcome !== ErrorCode.FENCED_LEADER_EPOCH) return outcome;
      try {
        if ((await sources.currentLeaderEpoch(key)) !== write.leaderEpoch) return outcome;
      } catch (error) {
        if (isOperational(error)) return ErrorCode.COORDINATOR_NOT_AVAILABLE;
        throw error;
      }
      return sources.write(key, write, true);
    },
  };
}
