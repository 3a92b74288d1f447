import type { StateClient, StateEntry } from "../../../host/state-holders.ts";
import type { StateLimit, StatePool } from "../../../host/state-limits.ts";
import { textBytes } from "../../../lib/bytes/heap-bytes.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { Bytes, protocolBytes } from "../sizes.ts";
import type { GroupRefusal } from "./consumer/types.ts";
import type { GroupCore } from "./group-core.ts";
import type { Group } from "./group.ts";
import type { CommitRequest, JoinRequest } from "./types.ts";

/** An offset's metadata may always grow by this much, because that of Kafka Streams varies a little. */
const METADATA_GROWTH_CHARS = 64;

type Joining = Pick<JoinRequest, "groupId" | "memberId" | "instanceId"> & Partial<Pick<JoinRequest, "protocols">>;

/** Decides whether a request may add a group, a member or an offset. Those that add nothing always pass. */
export class GroupLimits {
  readonly #groups: StateLimit;
  readonly #members: StateLimit;
  readonly #core: () => GroupCore;

  constructor(pool: StatePool, core: () => GroupCore, part: () => number) {
    this.#core = core;
    this.#groups = pool.add("groups", { bytes: () => core().usage.groupBytes, part });
    this.#members = pool.add("group_members", { bytes: () => core().usage.memberBytes, part });
  }

  refuseJoin(
    { groupId, memberId, instanceId, protocols = [] }: Joining,
    client?: StateClient,
  ): GroupRefusal | undefined {
    const group = this.#core().find(groupId);
    if (typeof group === "number") return undefined;
    if (group !== undefined) {
      const replacesMember = instanceId !== null && group.staticMemberId(instanceId) !== undefined;
      if (replacesMember || group.members.has(memberId)) return undefined;
    }
    // This lets the consumers of an application restart while another one at the same address leaks them.
    const isModest = group !== undefined && group.memberBytes <= this.#members.bytes / 4;
    const addedBytes = Bytes.member + protocolBytes(protocols) + (group?.hasMembers === true ? 0 : Bytes.activeGroup);
    if (!this.#members.admits(client, isModest ? "more" : "new", this.#growth(groupId, "memberBytes", addedBytes)))
      return { error: ErrorCode.GROUP_MAX_SIZE_REACHED, message: this.#members.refusal };
    if (group !== undefined) return undefined;
    const newGroup = this.#growth(groupId, "countedBytes", groupBytes(groupId));
    if (this.#groups.admits(client, "new", newGroup)) return undefined;
    return { error: ErrorCode.POLICY_VIOLATION, message: this.#groups.refusal };
  }

  admitsCommit({ groupId, partitions }: CommitRequest, client?: StateClient): boolean {
    const group = this.#core().find(groupId);
    if (typeof group === "number") return true;
    let addedBytes = 0;
    for (const { topic, partition, metadata } of partitions) {
      const entry = group?.offsets.find(topic, partition);
      const addedChars = metadata.length - (entry?.committed?.metadata.length ?? 0);
      if (entry === undefined) addedBytes += Bytes.offset + addedChars;
      else if (addedChars > METADATA_GROWTH_CHARS) addedBytes += addedChars;
    }
    return this.#admitsOffsets(groupId, group, addedBytes, client);
  }

  admitsShareStates(groupId: string, partitions: readonly TopicPartition[], client?: StateClient): boolean {
    const group = this.#core().find(groupId);
    if (typeof group === "number") return true;
    const added = partitions.filter(({ topic, partition }) => group?.offsets.find(topic, partition) === undefined);
    return this.#admitsOffsets(groupId, group, added.length * (Bytes.offset + Bytes.shareState), client);
  }

  #admitsOffsets(groupId: string, group: Group | undefined, offsetBytes: number, client?: StateClient): boolean {
    let addedBytes = offsetBytes;
    if (group === undefined) addedBytes += groupBytes(groupId);
    if (addedBytes === 0) return true;
    const demand = group === undefined ? "new" : "more";
    return this.#groups.admits(client, demand, this.#growth(groupId, "countedBytes", addedBytes));
  }

  /**
   * Describes an addition to a group for the sample of holders. It counts for as long as the group is larger than it was
   * before. The key rounds that size, so that members that leave and join again do not add up.
   */
  #growth(groupId: string, size: "countedBytes" | "memberBytes", bytes: number): StateEntry {
    const sizeNow = (): number => {
      const group = this.#core().find(groupId);
      return typeof group === "object" ? group[size] : 0;
    };
    const sizeBefore = sizeNow();
    return { key: `${groupId} ${Math.floor(sizeBefore / bytes)}`, bytes, exists: () => sizeNow() > sizeBefore };
  }
}

function groupBytes(groupId: string): number {
  return Bytes.group + textBytes(groupId);
}
