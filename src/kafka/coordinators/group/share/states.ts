import { sumOf } from "../../../../lib/collections/lists.ts";
import { isOtherTopic } from "../../../log/files/topic-identity.ts";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import { isValidProgress, isValidWriter, unpackBatches } from "../../../protocol/packed-share-state.ts";
import { NO_TOTALS, NO_WRITER, type ShareStateWrite } from "../../../protocol/share-state.ts";
import type { GroupContext, ShareAppend, StateChange } from "../context.ts";
import type { OffsetEntry } from "../group-offsets.ts";
import type { CommittedOffset, StoredRecord } from "../types.ts";
import { BARE_SUFFIX, startOffsetOf, stateValue, suffixOf } from "./records.ts";
import type { ShareScope } from "./scope.ts";
import type { ShareGroup } from "./share-group.ts";
import type { SharePosition, StartOffset, StoredShareState } from "./types.ts";

/** The states of a group's share partitions. A change takes effect in memory only when its append has succeeded. */

/** Undefined if the entry has no stored state, or only that of an earlier topic of the same name. */
export function storedState(context: GroupContext, entry: OffsetEntry | undefined): CommittedOffset | undefined {
  if (entry === undefined) return undefined;
  const value = entry.committed;
  return isOtherTopic(value?.share?.identity, context.shares.identityOf(entry.topic)) ? undefined : value;
}

/** Grouped by topic. It includes the partitions that `partitionsToInitialize` will start at offset 0. */
export function positionsOf(context: GroupContext, group: ShareGroup): SharePosition[] {
  const partitionCounts = new Map<string, number>();
  for (const { topic, partition, committed } of group.offsets.entries())
    if (committed !== undefined) partitionCounts.set(topic, Math.max(partition + 1, partitionCounts.get(topic) ?? 0));
  const positions: SharePosition[] = [];
  for (const [topic, storedCount] of partitionCounts) {
    const found = context.consumers.topics.find(topic);
    const expectedCount = typeof found === "object" && group.partlyInitialized !== topic ? found.partitions : 0;
    for (let partition = 0; partition < Math.max(storedCount, expectedCount); partition++) {
      const value = storedState(context, group.offsets.find(topic, partition));
      if (value !== undefined)
        positions.push({
          topic,
          partition,
          startOffset: startOffsetOf(value),
          isStored: true,
          ...describedSuffix(value),
        });
      else if (partition < expectedCount)
        positions.push({ topic, partition, startOffset: 0, isStored: false, ...BARE_SUFFIX });
    }
  }
  return positions;
}

/** Records that wait for their dead letters count as dropped. After a failover, they wait until a worker fetches. */
function describedSuffix(value: CommittedOffset): StoredShareState {
  const suffix = suffixOf(value);
  if (suffix.packedLetters === "") return suffix;
  const waiting = sumOf(unpackBatches(0, suffix.packedBatches, suffix.packedLetters), (batch) =>
    batch.awaitedLetter === undefined ? 0 : batch.lastOffset - batch.firstOffset + 1,
  );
  return { ...suffix, dropped: suffix.dropped + waiting };
}

/** A state that no leader has seen. Its random epoch fences whoever still has an earlier one. */
export function freshState(
  { context, group, now }: ShareScope,
  { topic, partition, startOffset }: StartOffset,
): StateChange {
  const stateEpoch = context.shares.randomStateEpoch();
  const state = { startOffset, stateBatches: [], ...NO_TOTALS, stateEpoch, ...NO_WRITER };
  const value = stateValue(state, context.shares.identityOf(topic), now.wallMs);
  return { entry: group.offsets.entry(topic, partition), value };
}

/** `isLeaderConfirmed` says that ZooKeeper has the write's leader epoch as the partition's current one. */
export function checkWrite(
  { entry, value }: { readonly entry: OffsetEntry; readonly value: CommittedOffset },
  write: ShareStateWrite,
  isLeaderConfirmed: boolean,
): ErrorCode {
  const hasValidEpochs = isValidWriter(write) && write.nextStateEpoch >= 0;
  if (!hasValidEpochs || !isValidProgress(write)) return ErrorCode.INVALID_REQUEST;
  // The pending change decides which epoch this write must have.
  if (entry.pendingCommits > 0) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
  const { stateEpoch, leaderEpoch } = suffixOf(value);
  if (write.leaderEpoch < leaderEpoch && !isLeaderConfirmed) return ErrorCode.FENCED_LEADER_EPOCH;
  const isExpected = stateEpoch === write.stateEpoch || stateEpoch === write.nextStateEpoch;
  return isExpected ? ErrorCode.NONE : ErrorCode.FENCED_STATE_EPOCH;
}

/** Appends the changes in one batch, after the group's record if that is given. */
export function appendChanges(context: GroupContext, append: ShareAppend, groupRecord?: StoredRecord): void {
  const { group, changes } = append;
  const records = groupRecord === undefined ? [] : [groupRecord];
  for (const { entry, value } of changes) {
    entry.pendingCommits++;
    records.push({ kind: "offset", groupId: group.id, topic: entry.topic, partition: entry.partition, value });
  }
  context.append(group.home.partition, records, context.newToken(), append);
}

/** `appendedOffset` is undefined if the append failed. Returns false if the state was deleted during the append. */
export function settleChange(
  { offsets }: ShareGroup,
  { entry, value }: StateChange,
  appendedOffset: number | undefined,
): boolean {
  if (offsets.find(entry.topic, entry.partition) !== entry) return false;
  // A failed append may be in the log. So even an entry without state stays, and gets a tombstone with its group.
  if (appendedOffset === undefined) entry.pendingCommits--;
  else if (value === null) offsets.forget(entry);
  else offsets.settle(entry, value, appendedOffset);
  return true;
}
