import type { OffsetToCommit } from "../kafka/client/group-offsets.ts";
import { ignoreCodes } from "../lib/error.ts";
import type { Admin } from "./admin.ts";

/** `consumer` stands for both rebalance protocols. */
export type GroupKind = "consumer" | "share";

/** What a reset moves: the committed offsets of a consumer group, or the start offsets of a share group. */
export interface GroupPositions {
  /** A share group's partition has the offset -1 until the group has fetched from it. */
  read(which?: "startOffset" | "storedStartOffset"): Promise<readonly OffsetToCommit[]>;
  /** Returns error codes in the order of `offsets`. */
  write(offsets: readonly OffsetToCommit[]): Promise<readonly number[]>;
}

export function groupPositions({ groups, shareGroups }: Admin, group: string, kind: GroupKind): GroupPositions {
  if (kind === "consumer")
    return {
      read: async () => (await groups.offsets(group)).filter(({ offset }) => offset >= 0),
      write: (offsets) => groups.resetOffsets(group, offsets),
    };
  return {
    async read(which = "startOffset") {
      const starts = (await shareGroups.offsets(group).catch(ignoreCodes("GROUP_ID_NOT_FOUND"))) ?? [];
      return starts.map((one) => ({ topic: one.topic, partition: one.partition, offset: one[which] }));
    },
    async write(offsets) {
      const starts = offsets.map(({ topic, partition, offset }) => ({ topic, partition, startOffset: Number(offset) }));
      return (await shareGroups.alterOffsets(group, starts)).map(({ code }) => code);
    },
  };
}
