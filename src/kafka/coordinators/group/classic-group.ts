import { assert, must } from "../../../lib/assert.ts";
import { stringBytes, textBytes } from "../../../lib/bytes/heap-bytes.ts";
import { LazyMap } from "../../../lib/collections/lazy-map.ts";
import { subscribedTopics } from "../../protocol/consumer-protocol.ts";
import type { DeadlineHandle } from "../deadlines.ts";
import { Bytes } from "../sizes.ts";
import { GroupBase, type GroupIdentity } from "./group-base.ts";
import type { Member } from "./member.ts";
import type { GroupProtocol, JoinResult, StoredGroup } from "./types.ts";

/** The state names in DescribeGroups and ListGroups. There is no Dead: a deleted group is removed at once. */
export type ClassicGroupState = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable";

const allowedFrom: Readonly<Record<ClassicGroupState, readonly ClassicGroupState[]>> = {
  Empty: ["PreparingRebalance"],
  PreparingRebalance: ["Stable", "CompletingRebalance", "Empty"],
  CompletingRebalance: ["PreparingRebalance"],
  Stable: ["CompletingRebalance"],
};

/** Subscriptions are parsed in every rebalance. Beyond this size they count as unknown, which keeps every offset. */
const SUBSCRIPTION_BYTES_MAX = 2 * 1024 * 1024;

/** No topic has this character in its name. */
const TOPIC_SEPARATOR = "/";

/**
 * How the join phase ends. `join` ends as soon as all members have joined, or at its deadline with those that have.
 * `initial`, used when the group was empty, ends only at its deadline, which is extended while new members arrive.
 */
export type Rebalance =
  | { readonly kind: "join"; readonly deadline: DeadlineHandle }
  | {
      readonly kind: "initial";
      readonly deadline: DeadlineHandle;
      readonly delayMs: number;
      readonly remainingMs: number;
    };

/**
 * The state and members of a group that uses the classic protocol, or that only stores offsets. It maintains its own
 * counters and validates state transitions; the responses that follow from a transition are sent by rebalance.ts,
 * join.ts and sync.ts. Source: GroupMetadata.
 */
export class ClassicGroup extends GroupBase {
  readonly kind = "classic";
  /** In join order, which breaks every tie: the next leader, equal protocol votes, the order of responses. */
  readonly members = new LazyMap<string, Member>();
  readonly pendingMembers = new LazyMap<string, DeadlineHandle>();
  /** Members that have not yet sent a SyncGroup for this generation. */
  readonly pendingSync = new LazyMap<Member, true>();
  syncDeadline: DeadlineHandle | undefined;
  rebalance: Rebalance | undefined;
  /** The token of the pending append of this generation's assignments. */
  assignmentToken: number | undefined;
  /** A member joined since the current initial delay began. */
  newMemberAdded = false;
  #memberBytes = 0;
  #state: ClassicGroupState = "Empty";
  /** When the state last changed. Undefined if loaded from an old record without that field. */
  #stateWallMs: number | undefined;
  #generation = 0;
  #protocolType: string | undefined;
  #protocolName: string | undefined;
  #leaderId: string | undefined;
  /** One string, because a set can take many times the memory that was admitted for the members' metadata. */
  #subscribedTopics: string | undefined;
  #waiting = 0;
  readonly #staticMembers = new LazyMap<string, string>();
  readonly #protocolCounts = new LazyMap<string, number>();

  constructor(identity: GroupIdentity, wallMs: number) {
    super(identity);
    this.#stateWallMs = wallMs;
  }

  get memberBytes(): number {
    if (this.#memberBytes === 0) return 0;
    return this.#memberBytes + Bytes.activeGroup + stringBytes(this.#subscribedTopics ?? null);
  }

  get state(): ClassicGroupState {
    return this.#state;
  }

  get stateWallMs(): number | undefined {
    return this.#stateWallMs;
  }

  get generation(): number {
    return this.#generation;
  }

  /** Undefined until the first member joins; kept after all members leave. */
  get protocolType(): string | undefined {
    return this.#protocolType;
  }

  get protocolName(): string | undefined {
    return this.#protocolName;
  }

  get leaderId(): string | undefined {
    return this.#leaderId;
  }

  /** Whether the members are consumers, as opposed to Connect workers, for example. */
  get hasConsumerProtocolType(): boolean {
    return this.#protocolType === "consumer";
  }

  /** Undefined if the members are not consumers, or their subscriptions are unknown. */
  subscribedTopics(): ReadonlySet<string> | undefined {
    return this.#subscribedTopics === undefined ? undefined : new Set(this.#subscribedTopics.split(TOPIC_SEPARATOR));
  }

  /** The number of members with a waiting JoinGroup. */
  get waiting(): number {
    return this.#waiting;
  }

  get allJoined(): boolean {
    return this.#waiting === this.members.size && this.pendingMembers.size === 0;
  }

  /** The largest rebalance timeout among the current members. */
  get rebalanceTimeoutMs(): number {
    let greatest = 0;
    for (const member of this.members.values()) greatest = Math.max(greatest, member.rebalanceTimeoutMs);
    return greatest;
  }

  get hasMembers(): boolean {
    return this.#state !== "Empty";
  }

  get isStored(): boolean {
    return this.#generation > 0;
  }

  get isUnused(): boolean {
    return !this.hasMembers && this.pendingMembers.size === 0 && this.offsets.isEmpty;
  }

  staticMemberId(instanceId: string): string | undefined {
    return this.#staticMembers.get(instanceId);
  }

  moveTo(state: ClassicGroupState, wallMs: number): void {
    assert(allowedFrom[state].includes(this.#state), `group ${this.id} cannot go from ${this.#state} to ${state}`);
    this.#state = state;
    this.#stateWallMs = wallMs;
  }

  /** Restores the group from its stored record. The caller starts the members' sessions. */
  restore(stored: StoredGroup, members: readonly Member[]): void {
    assert(this.members.size === 0 && this.#generation === 0, `group ${this.id} is restored twice`);
    this.#protocolType = stored.protocolType === "" ? undefined : stored.protocolType;
    for (const member of members) {
      const sameInstance = member.instanceId === null ? undefined : this.#staticMembers.get(member.instanceId);
      this.remove(member.id);
      if (sameInstance !== undefined) this.remove(sameInstance);
      this.#insert(member);
    }
    this.#generation = stored.generation;
    this.#protocolName = stored.protocolName ?? (members.length === 0 ? undefined : "");
    if (stored.leaderId !== null && this.members.has(stored.leaderId)) this.#leaderId = stored.leaderId;
    this.#stateWallMs = stored.stateWallMs;
    this.#state = members.length === 0 ? "Empty" : "Stable";
    this.#subscribedTopics = this.#computeSubscribedTopics();
  }

  /** Adds a new member with its waiting JoinGroup. */
  add(member: Member, protocolType: string, ticket: number): void {
    if (this.members.size === 0) this.#protocolType = protocolType;
    assert(this.#protocolType === protocolType, `members of group ${this.id} have different protocol types`);
    this.#insert(member);
    this.awaitJoin(member, ticket);
  }

  addPending(memberId: string, deadline: DeadlineHandle): void {
    this.removePending(memberId);
    this.pendingMembers.set(memberId, deadline);
    this.#memberBytes += Bytes.pendingMember + textBytes(memberId);
  }

  removePending(memberId: string): boolean {
    if (!this.pendingMembers.delete(memberId)) return false;
    this.#memberBytes -= Bytes.pendingMember + textBytes(memberId);
    return true;
  }

  assign(member: Member, assignment: Buffer): void {
    this.#memberBytes += assignment.length - member.assignment.length;
    member.assignment = assignment;
  }

  #insert(member: Member): void {
    assert(
      !this.members.has(member.id) && !this.pendingMembers.has(member.id),
      `member ${member.id} is already in group ${this.id}`,
    );
    if (member.instanceId !== null) {
      assert(
        !this.#staticMembers.has(member.instanceId),
        `instance ${member.instanceId} is already in group ${this.id}`,
      );
      this.#staticMembers.set(member.instanceId, member.id);
    }
    this.members.set(member.id, member);
    this.#leaderId ??= member.id;
    this.#count(member, 1);
  }

  /** Removes the member and all references to it. Its tickets must already be settled. */
  remove(memberId: string): Member | undefined {
    const member = this.members.get(memberId);
    if (member === undefined) return undefined;
    assert(
      member.joinTicket === undefined && member.syncTicket === undefined,
      `member ${memberId} is removed from group ${this.id} with a request still waiting`,
    );
    this.members.delete(memberId);
    this.#count(member, -1);
    if (member.instanceId !== null) this.#staticMembers.delete(member.instanceId);
    this.pendingSync.delete(member);
    if (this.#leaderId === memberId) this.#leaderId = this.members.keys().next().value;
    return member;
  }

  /** Gives a restarted static member its new id, keeping its position in the join order. */
  rename(member: Member, memberId: string): void {
    const order = [...this.members.values()];
    if (this.#leaderId === member.id) this.#leaderId = memberId;
    this.#staticMembers.set(must(member.instanceId, "instance id of a static member"), memberId);
    member.id = memberId;
    this.members.clear();
    for (const each of order) this.members.set(each.id, each);
  }

  setProtocols(member: Member, protocols: readonly GroupProtocol[]): void {
    this.#count(member, -1);
    member.protocols = protocols;
    this.#count(member, 1);
  }

  /** Registers the member's waiting JoinGroup. Returns the ticket that this supersedes, if any. */
  awaitJoin(member: Member, ticket: number): number | undefined {
    const before = member.joinTicket;
    if (before === undefined) this.#waiting++;
    member.joinTicket = ticket;
    return before;
  }

  endJoin(member: Member): number | undefined {
    const ticket = member.joinTicket;
    if (ticket !== undefined) this.#waiting--;
    member.joinTicket = undefined;
    return ticket;
  }

  /** Ensures that the leader is a member that has rejoined. Returns false if none has. */
  electJoinedLeader(): boolean {
    const leader =
      this.#leaderId === undefined ? undefined : must(this.members.get(this.#leaderId), `leader of group ${this.id}`);
    if (leader === undefined) return false;
    if (leader.joinTicket !== undefined) return true;
    for (const member of this.members.values()) {
      if (member.joinTicket === undefined) continue;
      this.#leaderId = member.id;
      return true;
    }
    return false;
  }

  /** Ends the join phase: the new generation is either empty or waits for the leader's assignments. */
  beginGeneration(wallMs: number): void {
    this.#generation++;
    this.#protocolName = this.members.size === 0 ? undefined : this.selectProtocol();
    this.#subscribedTopics = this.#computeSubscribedTopics();
    this.moveTo(this.members.size === 0 ? "Empty" : "CompletingRebalance", wallMs);
  }

  /** Whether a member with these protocols is compatible with the current members. */
  supports(protocolType: string, protocols: readonly GroupProtocol[]): boolean {
    if (this.#state === "Empty") return protocolType !== "" && protocols.length > 0;
    if (this.#protocolType !== protocolType) return false;
    return protocols.some(({ name }) => (this.#protocolCounts.get(name) ?? 0) === this.members.size);
  }

  /** Of the protocols that all members support, returns the one with the most votes. */
  selectProtocol(): string {
    const candidates = new Set<string>();
    for (const [name, count] of this.#protocolCounts) if (count === this.members.size) candidates.add(name);
    const votes = new Map<string, number>();
    for (const member of this.members.values()) {
      const name = member.vote(candidates);
      votes.set(name, (votes.get(name) ?? 0) + 1);
    }
    let [chosen, most] = ["", 0];
    for (const [name, count] of votes) if (count > most) [chosen, most] = [name, count];
    assert(most > 0, `group ${this.id} has no protocol votes`);
    return chosen;
  }

  /** The leader's input for computing assignments: every member with its metadata for the chosen protocol. */
  memberMetadata(): JoinResult["members"] {
    const protocol = must(this.#protocolName, `protocol of group ${this.id}`);
    return Array.from(this.members.values(), (member) => ({
      memberId: member.id,
      instanceId: member.instanceId,
      metadata: member.metadataFor(protocol),
    }));
  }

  /** The group's metadata record: its current state, with the assignments given by `assignmentOf`. */
  stored(assignmentOf: (member: Member) => Buffer): StoredGroup {
    const protocol = this.#protocolName;
    assert(
      (protocol === undefined) === (this.members.size === 0),
      `group ${this.id} must have a protocol if and only if it has members`,
    );
    return {
      protocolType: this.#protocolType ?? "",
      generation: this.#generation,
      protocolName: protocol ?? null,
      leaderId: this.#leaderId ?? null,
      stateWallMs: this.#stateWallMs,
      members: Array.from(this.members.values(), (member) => member.stored(protocol ?? "", assignmentOf(member))),
    };
  }

  #count(member: Member, change: 1 | -1): void {
    this.#memberBytes += change * member.bytes;
    for (const name of member.protocolNames) {
      const count = (this.#protocolCounts.get(name) ?? 0) + change;
      if (count === 0) this.#protocolCounts.delete(name);
      else this.#protocolCounts.set(name, count);
    }
  }

  #computeSubscribedTopics(): string | undefined {
    if (!this.hasConsumerProtocolType) return undefined;
    const topics = new Set<string>();
    let bytesLeft = SUBSCRIPTION_BYTES_MAX;
    let previous: Buffer | undefined;
    for (const member of this.members.values()) {
      const metadata = member.metadataFor(this.#protocolName ?? "");
      if (previous?.equals(metadata) === true) continue;
      previous = metadata;
      if ((bytesLeft -= metadata.length) < 0) return undefined;
      const subscription = subscribedTopics(metadata);
      if (subscription === undefined) return undefined;
      for (const topic of subscription) topics.add(topic);
    }
    return [...topics].join(TOPIC_SEPARATOR);
  }
}
