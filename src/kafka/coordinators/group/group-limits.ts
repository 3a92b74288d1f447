import type { Host } from "../../../host/host.ts";
import { Fill, StateLimit, type StateClient } from "../../../host/state-limits.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { protocolBytes } from "../sizes.ts";
import type { Refusal } from "./consumer/types.ts";
import type { GroupCore } from "./group-core.ts";
import type { CommitRequest, JoinRequest } from "./types.ts";

/** An offset's metadata may always grow by this much, because that of Kafka Streams varies a little. */
const METADATA_GROWTH_CHARS = 64;

type Joining = Pick<JoinRequest, "groupId" | "memberId" | "instanceId"> & Partial<Pick<JoinRequest, "protocols">>;

/** Decides whether a request may add a group, a member or an offset. Those that add nothing always pass. */
export class GroupLimits {
  readonly groups: StateLimit;
  readonly members: StateLimit;
  readonly #core: () => GroupCore;

  constructor(host: Host, core: () => GroupCore, part: () => number) {
    this.#core = core;
    this.groups = new StateLimit(host, "groups", { bytes: () => core().usage.groupBytes, part });
    this.members = new StateLimit(host, "group_members", { bytes: () => core().usage.memberBytes, part });
  }

  refuseJoin({ groupId, memberId, instanceId, protocols = [] }: Joining, client?: StateClient): Refusal | undefined {
    const group = this.#core().find(groupId);
    if (typeof group === "number") return undefined;
    if (group === undefined) {
      if (!this.groups.admits(client)) return { error: ErrorCode.POLICY_VIOLATION, message: this.groups.refusal };
    } else {
      const replaced =
        instanceId === null
          ? undefined
          : (group.consumer?.staticMember(instanceId) ?? group.staticMemberId(instanceId));
      if (replaced !== undefined || (group.consumer ?? group).members.has(memberId)) return undefined;
    }
    // The reserve lets the consumers of an application restart while another one leaks them.
    const isModest = group !== undefined && group.memberBytes < this.members.limitBytes / 4;
    if (this.members.admits(client, isModest ? Fill.reserve : Fill.full, protocolBytes(protocols))) return undefined;
    return { error: ErrorCode.GROUP_MAX_SIZE_REACHED, message: this.members.refusal };
  }

  admitsCommit({ groupId, partitions }: CommitRequest, client?: StateClient): boolean {
    const group = this.#core().find(groupId);
    if (typeof group === "number") return true;
    if (group === undefined) return this.groups.admits(client);
    const grows = partitions.some(({ topic, partition, metadata }) => {
      const entry = group.offsets.find(topic, partition);
      return entry === undefined || metadata.length > (entry.committed?.metadata.length ?? 0) + METADATA_GROWTH_CHARS;
    });
    return !grows || this.groups.admits(client, Fill.reserve);
  }
}
