import type { OptionalState } from "../../../../host/state-limits.ts";
import type { PartitionProgress, PastStall } from "../../../protocol/group-activity/types.ts";
import type { Group } from "../group.ts";
import type { CommitPartition, Now } from "../types.ts";
import { CommitHabit } from "./commit-habit.ts";
import { GroupHistory, habitBytesMax, newHistoryBytes, occurrenceBytes, stallBytes } from "./group-history.ts";
import { occurrenceOf, type Happening } from "./occurrences.ts";

export interface HistoryRoom {
  readonly bytesMax: number;
  /** It may call `clear`. */
  admits(addedBytes: number): boolean;
}

const NO_ROOM: HistoryRoom = { bytesMax: 0, admits: () => false };
/** So that a flood of new groups, or a pool that is short of room, displaces only a few others at a time. */
const EVICTIONS_MAX = 4;
const EMPTY_GROUP_MS = 3_600_000;
const SEEN_STALLS_MAX = 2000;

/**
 * The histories of a coordinator's groups. They are in memory only, and nothing but diagnosis depends on them. Without
 * room, the history that has gone longest without growing is dropped.
 */
export class GroupHistories implements OptionalState {
  readonly kind = "histories";
  readonly #room: HistoryRoom;
  /** In the order in which they last grew. */
  readonly #groups = new Map<string, GroupHistory>();
  #bytes = 0;

  constructor(room: HistoryRoom = NO_ROOM) {
    this.#room = room;
  }

  bytes(): number {
    return this.#bytes;
  }

  clear(): void {
    this.#groups.clear();
    this.#bytes = 0;
  }

  find(groupId: string): GroupHistory | undefined {
    return this.#groups.get(groupId);
  }

  forget(groupId: string): void {
    this.#bytes -= this.#groups.get(groupId)?.bytes ?? 0;
    this.#groups.delete(groupId);
  }

  /** Call after the member was added or removed, and before the rebalance that follows can end. */
  record(group: Group, happening: Happening, now: Now): void {
    const occurrence = occurrenceOf(happening, now.ms, group.members.size === 0);
    const { cause, connection } = happening;
    // A history with a gap would take the time of this rebalance for a pause of the members.
    if (!this.#makeRoom(occurrenceBytes(occurrence) + newHistoryBytes(group.id))) return this.forget(group.id);
    this.#change(group.id, (history) => {
      if (cause === "joined" && connection !== undefined) history.noteReturn(connection);
      history.add(occurrence);
    });
  }

  /** For a rebalance that no member may have caused. */
  begin(group: Group, cause: Happening["cause"], now: Now): void {
    if (this.find(group.id)?.isRebalancing !== true) this.record(group, { cause }, now);
  }

  /** Ends the group's rebalance if its members have their partitions. */
  settle(group: Group, now: Now): void {
    const history = this.find(group.id);
    if (history?.isRebalancing !== true) return;
    const { state } = group;
    if (state === "Stable" || state === "Empty") history.settle(now.ms);
  }

  /** Commits that a transaction later aborts count too: an application that keeps failing repeats them. */
  committed(group: Group, partitions: readonly CommitPartition[], now: Now): void {
    if (!group.hasMembers) return;
    const known = this.find(group.id);
    for (const commit of partitions) {
      const habit = known?.habitOf(commit);
      if (known !== undefined && habit !== undefined) habit.commit(commit.offset, now.ms, known.settledAtMs);
      else if (!this.#addHabit(group.id, commit, now)) return;
    }
  }

  /**
   * Takes the partitions of the members that are stuck now. The evidence ends when they stop or hand their partitions
   * over, so it cannot be derived again later.
   */
  noteStalls(group: Group, stuck: readonly PartitionProgress[], now: Now): void {
    const earlier = this.find(group.id)?.stalls ?? [];
    const seen = [...stuck.map((progress) => ({ progress, atMs: now.ms })), ...earlier];
    const byPartition = Map.groupBy(seen, ({ progress }) => `${progress.partition}/${progress.topic}`);
    const stalls = [...byPartition.values()].flatMap((same) => same.slice(0, 1)).slice(0, SEEN_STALLS_MAX);
    if (!this.#hasRoom(stallBytes(stalls) - stallBytes(earlier) + newHistoryBytes(group.id))) return;
    this.#change(group.id, (history) => (history.stalls = stalls));
  }

  /** Forgets the partitions whose offsets have moved, and the members that are left without a waiting record. */
  pastStalls(group: Group, now: Now): PastStall[] {
    const seen = this.find(group.id)?.stalls ?? [];
    const unmoved = seen.filter(
      ({ progress: { topic, partition, offset } }) =>
        group.offsets.find(topic, partition)?.committed?.offset === offset,
    );
    const blocked = new Set(unmoved.flatMap(({ progress }) => (progress.waiting ? progress.memberId : [])));
    const kept = unmoved.filter(({ progress }) => blocked.has(progress.memberId));
    if (kept.length < seen.length) this.#change(group.id, (history) => (history.stalls = kept));
    return kept.map(({ progress, atMs }) => ({ ...progress, seenAgoMs: Math.floor(now.ms - atMs) }));
  }

  /** Drops the history of a group that has long been without members, unless it still stands where it was stuck. */
  expire(group: Group, now: Now): void {
    const settledAtMs = this.find(group.id)?.settledAtMs ?? Infinity;
    const isAbandoned = !group.hasMembers && now.ms - settledAtMs > EMPTY_GROUP_MS;
    if (isAbandoned && this.pastStalls(group, now).length === 0) this.forget(group.id);
  }

  /** A habit displaces nothing. Otherwise groups with very many offsets would keep erasing each other's histories. */
  #addHabit(groupId: string, commit: CommitPartition, now: Now): boolean {
    if (!this.#hasRoom(habitBytesMax(commit.topic) + newHistoryBytes(groupId))) return false;
    this.#change(groupId, (history) => {
      const habit = history.habitOf(commit) ?? history.addHabit(commit, new CommitHabit(commit.offset, now.ms));
      habit.commit(commit.offset, now.ms, history.settledAtMs);
    });
    return true;
  }

  #makeRoom(addedBytes: number): boolean {
    for (let evictions = 0; !this.#hasRoom(addedBytes); evictions++) {
      const oldest = this.#groups.keys().next().value;
      if (oldest === undefined || evictions === EVICTIONS_MAX) return false;
      this.forget(oldest);
    }
    return true;
  }

  #hasRoom(addedBytes: number): boolean {
    return this.#bytes + addedBytes <= this.#room.bytesMax && this.#room.admits(addedBytes);
  }

  #change(groupId: string, change: (history: GroupHistory) => void): void {
    const history = this.find(groupId) ?? new GroupHistory(groupId);
    this.forget(groupId);
    change(history);
    this.#groups.set(groupId, history);
    this.#bytes += history.bytes;
  }
}
