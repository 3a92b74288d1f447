import { must } from "../../../lib/assert.ts";
import { textBytes } from "../../../lib/bytes/heap-bytes.ts";
import type { DeadlineHandle } from "../deadlines.ts";
import { Bytes, protocolBytes } from "../sizes.ts";
import type { GroupProtocol, StoredMember } from "./types.ts";

export const noBytes = Buffer.alloc(0);

/**
 * One member of a group. Bytes kept from a request are copied, because they are views that would retain the whole
 * frame. Source: MemberMetadata.
 */
export class Member {
  /** Changes when a static member restarts. */
  id: string;
  /** Null: a dynamic member. */
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  rebalanceTimeoutMs: number;
  sessionTimeoutMs: number;
  /** Once the member is in a group, only `Group` may set this. */
  assignment: Buffer = noBytes;
  /** The member's waiting JoinGroup. Only `Group` may set this, because it counts them. */
  joinTicket: number | undefined;
  /** The SyncGroup that waits for the leader's assignment. */
  syncTicket: number | undefined;
  /** Undefined if it joined under an earlier coordinator. */
  joinedAtMs: number | undefined;
  /** Has not yet received a generation, so it cannot send heartbeats. */
  isNew = false;
  /** Infinity while the member waits for a response, because it sends no heartbeats then. */
  expiresAtMs = Infinity;
  /** The timer that checks `expiresAtMs`. It never fires later than that, but often earlier. */
  deadline: DeadlineHandle | undefined;
  /** In order of preference. Once the member is in a group, only `Group` may set them, because it counts them. */
  protocols: readonly GroupProtocol[] = [];

  constructor(
    member: Pick<
      StoredMember,
      "memberId" | "instanceId" | "clientId" | "clientHost" | "rebalanceTimeoutMs" | "sessionTimeoutMs"
    >,
  ) {
    this.id = member.memberId;
    this.instanceId = member.instanceId;
    this.clientId = member.clientId;
    this.clientHost = member.clientHost;
    this.rebalanceTimeoutMs = member.rebalanceTimeoutMs;
    this.sessionTimeoutMs = member.sessionTimeoutMs;
  }

  /** An estimate of its memory. */
  get bytes(): number {
    return classicMemberBytes(this) + this.assignment.length;
  }

  get isStatic(): boolean {
    return this.instanceId !== null;
  }

  /** Without duplicates, even if the client's list has some. */
  get protocolNames(): Iterable<string> {
    return new Set(this.protocols.map(({ name }) => name));
  }

  metadataFor(protocol: string): Buffer {
    return must(
      this.protocols.find(({ name }) => name === protocol)?.metadata,
      `metadata of member ${this.id} for protocol ${protocol}`,
    );
  }

  /** Whether `protocols` equals the current list in names, order and metadata bytes. */
  matches(protocols: readonly GroupProtocol[]): boolean {
    if (protocols.length !== this.protocols.length) return false;
    return protocols.every((protocol, at) => {
      const known = this.protocols[at];
      return known?.name === protocol.name && known.metadata.equals(protocol.metadata);
    });
  }

  /** The first of its protocols that is among the candidates. */
  vote(candidates: ReadonlySet<string>): string {
    return must(
      this.protocols.find(({ name }) => candidates.has(name)),
      `protocol that member ${this.id} has in common with its group`,
    ).name;
  }

  stored(protocol: string, assignment: Buffer): StoredMember {
    return this.#described(this.metadataFor(protocol), assignment);
  }

  /** The member as DescribeGroups shows it while the group is not stable: without metadata or assignment. */
  get described(): StoredMember {
    return this.#described(noBytes, noBytes);
  }

  #described(subscription: Buffer, assignment: Buffer): StoredMember {
    const { id, instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = this;
    return {
      memberId: id,
      instanceId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      sessionTimeoutMs,
      subscription,
      assignment,
    };
  }
}

/** A request's protocols, copied out of its frame. */
export function copyProtocols(protocols: readonly GroupProtocol[]): GroupProtocol[] {
  return protocols.map(({ name, metadata }) => ({ name, metadata: Buffer.from(metadata) }));
}

/** Without its assignment. Its id repeats one of the two names. */
export function classicMemberBytes(member: Pick<Member, "clientId" | "instanceId" | "protocols">): number {
  const names = 2 * (textBytes(member.clientId) + textBytes(member.instanceId));
  return Bytes.member + names + protocolBytes(member.protocols);
}
