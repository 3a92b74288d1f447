import type { StateClient, StateEntry } from "../../../host/state-holders.ts";
import type { Demand, StateLimit, StatePool } from "../../../host/state-limits.ts";
import { stringBytes, textBytes } from "../../../lib/bytes/heap-bytes.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { Bytes } from "../sizes.ts";
import type { GroupRefusal, TopicCatalog } from "./consumer/types.ts";
import type { GroupCore } from "./group-core.ts";
import type { Group } from "./group.ts";
import { syncGrowth, type MemberGrowth } from "./member-growth.ts";
import type { CommitRequest, SyncRequest } from "./types.ts";

/** It is routine for an offset's metadata to grow by this much, because that of Kafka Streams varies a little. */
const METADATA_GROWTH_CHARS = 64;
/** The part of the pool by which it is routine for a member to grow, as its owned partitions and user data do. */
const MEMBER_GROWTH_PART = 0.01;
/** The average size up to which a classic group's members are taken to grow only by rebalancing. */
const ORDINARY_MEMBER_BYTES = 64 * 1024;

/** Decides whether a request may add or enlarge a group, a member or an offset. Those that add nothing always pass. */
export class GroupLimits {
  readonly #groups: StateLimit;
  readonly #members: StateLimit;
  readonly #catalog: TopicCatalog;
  readonly #core: () => GroupCore;
  readonly #routineMemberBytes: number;

  constructor(pool: StatePool, catalog: TopicCatalog, core: () => GroupCore, part: () => number) {
    this.#catalog = catalog;
    this.#core = core;
    this.#routineMemberBytes = MEMBER_GROWTH_PART * pool.bytes;
    this.#groups = pool.add("groups", { bytes: () => core().usage.groupBytes, part });
    this.#members = pool.add("group_members", { bytes: () => core().usage.memberBytes, part });
  }

  /** For a JoinGroup, or a heartbeat of the newer protocols. */
  refuseMember<R extends { readonly groupId: string }>(
    request: R,
    growthOf: (group: Group | undefined, request: R, catalog: TopicCatalog) => MemberGrowth,
    client?: StateClient,
  ): GroupRefusal | undefined {
    const { groupId } = request;
    const group = this.#core().find(groupId);
    if (typeof group === "number") return undefined;
    const growth = growthOf(group, request, this.#catalog);
    const { isNewMember, memberBytes, groupBytes = 0 } = growth;
    const isNewGroup = isNewMember && group === undefined;
    if (!this.#admitsGroup(groupId, isNewGroup ? "new" : "routine", groupBytes, client))
      return { error: ErrorCode.POLICY_VIOLATION, message: this.#groups.refusal };
    const isFirstMember = isNewMember && group?.hasMembers !== true;
    const addedBytes = memberBytes + (isFirstMember ? Bytes.activeGroup : 0);
    if (this.#admitsMembers(groupId, this.#memberDemand(group, growth), addedBytes, client)) return undefined;
    return { error: ErrorCode.GROUP_MAX_SIZE_REACHED, message: this.#members.refusal };
  }

  admitsSync(request: SyncRequest, client?: StateClient): boolean {
    const group = this.#core().find(request.groupId);
    if (typeof group === "number") return true;
    const addedBytes = syncGrowth(group, request);
    return this.#admitsMembers(request.groupId, routineDemand(group, addedBytes), addedBytes, client);
  }

  /** For a consumer group whose topics were created or enlarged after it subscribed. */
  admitsPartitions(groupId: string, addedBytes: number): boolean {
    return this.#admitsMembers(groupId, "routine", addedBytes);
  }

  refuseCommit({ groupId, partitions, producer }: CommitRequest, client?: StateClient): ErrorCode | undefined {
    const group = this.#core().find(groupId);
    if (typeof group === "number") return undefined;
    let addedBytes = 0;
    let demand: Demand = "routine";
    for (const { topic, partition, metadata } of partitions) {
      const entry = group?.offsets.find(topic, partition);
      const before = entry?.committed?.metadata ?? "";
      addedBytes += stringBytes(metadata) - stringBytes(before) + (entry === undefined ? Bytes.offset : 0);
      if (entry === undefined || metadata.length - before.length > METADATA_GROWTH_CHARS) demand = "more";
    }
    if (!this.#admitsGroup(groupId, group === undefined ? "new" : demand, addedBytes, client))
      return ErrorCode.POLICY_VIOLATION;
    if (producer === undefined || group === undefined) return undefined;
    const stagedBytes = group.offsets.stagingGrowth(producer.producerId, partitions);
    // Producers retry this error, and the end of other transactions makes room.
    return this.#admitsGroup(groupId, "routine", stagedBytes, client)
      ? undefined
      : ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
  }

  admitsShareStates(groupId: string, partitions: readonly TopicPartition[], client?: StateClient): boolean {
    const group = this.#core().find(groupId);
    if (typeof group === "number") return true;
    const added = partitions.filter(({ topic, partition }) => group?.offsets.find(topic, partition) === undefined);
    const addedBytes = added.length * (Bytes.offset + Bytes.shareState);
    return this.#admitsGroup(groupId, group === undefined ? "new" : "more", addedBytes, client);
  }

  #memberDemand(group: Group | undefined, { isNewMember, memberBytes }: MemberGrowth): Demand {
    if (!isNewMember) return memberBytes <= this.#routineMemberBytes ? routineDemand(group, memberBytes) : "more";
    // This lets the consumers of an application restart while another one at the same address leaks them.
    const isModest = group !== undefined && group.memberBytes <= this.#members.bytes / 4;
    return isModest ? "more" : "new";
  }

  #admitsMembers(groupId: string, demand: Demand, bytes: number, client?: StateClient): boolean {
    return bytes <= 0 || this.#members.admits(client, demand, this.#growth(groupId, "memberBytes", bytes));
  }

  /** The demand "new" adds the group itself. */
  #admitsGroup(groupId: string, demand: Demand, addedBytes: number, client?: StateClient): boolean {
    const bytes = addedBytes + (demand === "new" ? Bytes.group + textBytes(groupId) : 0);
    return bytes <= 0 || this.#groups.admits(client, demand, this.#growth(groupId, "countedBytes", bytes));
  }

  /**
   * Describes an addition to a group for the sample of holders. It counts for as long as the group is larger than it was
   * before. The key rounds both sizes, so that a group that shrinks and grows again does not add up.
   */
  #growth(groupId: string, size: "countedBytes" | "memberBytes", bytes: number): StateEntry {
    const sizeNow = (): number => {
      const group = this.#core().find(groupId);
      return typeof group === "object" ? group[size] : 0;
    };
    const sizeBefore = sizeNow();
    const step = 2 ** Math.floor(Math.log2(bytes));
    return { key: `${groupId} ${step} ${Math.floor(sizeBefore / step)}`, bytes, exists: () => sizeNow() > sizeBefore };
  }
}

/** In the other kinds of group, a rebalance adds nothing. */
function routineDemand(group: Group | undefined, addedBytes: number): Demand {
  if (group?.kind !== "classic") return "routine";
  const staysOrdinary = group.memberBytes + addedBytes <= ORDINARY_MEMBER_BYTES * group.members.size;
  return staysOrdinary ? "rebalance" : "routine";
}
