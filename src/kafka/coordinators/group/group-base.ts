import { textBytes } from "../../../lib/bytes/heap-bytes.ts";
import { Bytes } from "../sizes.ts";
import { GroupOffsets } from "./group-offsets.ts";

/** A partition of the offsets topic that this broker leads, and the groups stored in it. */
export interface GroupHome<G> {
  readonly partition: number;
  state: "loading" | "owned";
  epoch: number;
  /** When it became `owned`. */
  loadedAtMs: number;
  /** Whether it had any groups then. */
  hadGroups: boolean;
  readonly groups: Map<string, G>;
  /** The groups that have offsets in open transactions. */
  readonly inTransaction: Set<G>;
  /** The number of the last deletion of topics. */
  lastDeletion: number;
}

/** What a group keeps when it is converted to another kind. */
export type GroupIdentity = Pick<GroupBase, "id" | "home" | "offsets" | "lastDeletion">;

export function newIdentity(id: string, home: GroupHome<GroupBase>): GroupIdentity {
  return { id, home, offsets: new GroupOffsets(), lastDeletion: home.lastDeletion };
}

/**
 * What the kinds of group have in common. An object never changes its kind: a conversion replaces it with another that
 * has the same identity. A pending append may therefore refer to an object that is no longer current.
 */
export abstract class GroupBase {
  readonly id: string;
  readonly home: GroupHome<GroupBase>;
  readonly offsets: GroupOffsets;
  /** The number of the last deletion of topics that its offsets reflect. */
  lastDeletion: number;
  /** What `GroupContext.recount` last saw of `bytes` and `memberBytes`. */
  countedBytes = 0;
  countedMemberBytes = 0;

  constructor({ id, home, offsets, lastDeletion }: GroupIdentity) {
    this.id = id;
    this.home = home;
    this.offsets = offsets;
    this.lastDeletion = lastDeletion;
  }

  /** False once the group has been converted, deleted or unloaded. */
  get isCurrent(): boolean {
    return this.home.groups.get(this.id) === this;
  }

  /** An estimate of the memory that stays when the members have left. */
  get bytes(): number {
    return Bytes.group + textBytes(this.id) + textBytes(this.protocolType ?? "") + this.offsets.bytes;
  }

  /** An estimate of the members' memory. */
  abstract get memberBytes(): number;

  abstract get protocolType(): string | undefined;

  abstract get hasMembers(): boolean;

  /** Whether the log has a record of the group itself. */
  abstract get isStored(): boolean;

  /** Whether the group has no members, pending members or offsets, and so can be removed. */
  abstract get isUnused(): boolean;

  abstract staticMemberId(instanceId: string): string | undefined;
}
