import { assert, must } from "../../../../lib/assert.ts";
import { textBytes } from "../../../../lib/bytes/heap-bytes.ts";
import { LazyMap } from "../../../../lib/collections/lazy-map.ts";
import { Bytes, holdingBytes } from "../../sizes.ts";
import { GroupBase, type GroupIdentity } from "../group-base.ts";
import { assignmentOf, hold, isSameAssignment, nameOf, type Holdings, type TopicKey } from "./assignment.ts";
import { assignors, type AssignorName } from "./assignors.ts";
import { ConsumerMember, consumerMemberBytes } from "./member.ts";
import { count, Subscriptions } from "./subscriptions.ts";
import type { ConsumerGroupDescription, ConsumerGroupState, MemberDetails } from "./types.ts";
import { Unsaved } from "./unsaved.ts";

/**
 * The members, epochs and partition ownership of a group that uses the consumer protocol (KIP-848). It maintains its
 * own counters, and notes which records each change affects. Source: ConsumerGroup at 4.3.1.
 */
export class ConsumerGroup extends GroupBase {
  readonly kind = "consumer";
  readonly incarnation: number;
  readonly members = new LazyMap<string, ConsumerMember>();
  readonly subscriptions = new Subscriptions();
  readonly unsaved = new Unsaved();
  /** Rises whenever the target assignment may have to change. */
  epoch: number;
  /** The epoch for which the members' targets were computed. */
  assignmentEpoch: number;
  assignedAtMs = -Infinity;
  /** Targets are not stored. After a load they equal the assignments, until the assignor has checked them. */
  areTargetsAssumed = false;
  /** When the group was last known to have members. */
  activeWallMs: number;
  #classicMembers = 0;
  #memberBytes = 0;
  #heldPartitions = 0;
  readonly #staticMembers = new LazyMap<string, ConsumerMember>();
  readonly #assignorVotes = new LazyMap<string, number>();
  readonly #protocolCounts = new LazyMap<string, number>();
  /** The partitions that some member is assigned or is revoking. */
  readonly #held = new LazyMap<TopicKey, Set<number>>();

  constructor(identity: GroupIdentity, incarnation: number, epoch: number, wallMs: number) {
    super(identity);
    this.incarnation = incarnation;
    this.epoch = this.assignmentEpoch = epoch;
    this.activeWallMs = wallMs;
    this.unsaved.add("group");
  }

  get state(): ConsumerGroupState {
    if (this.members.size === 0) return "Empty";
    if (this.epoch > this.assignmentEpoch) return "Assigning";
    for (const member of this.members.values()) if (!member.isReconciledTo(this.assignmentEpoch)) return "Reconciling";
    return "Stable";
  }

  override get bytes(): number {
    return super.bytes + Bytes.consumerGroup;
  }

  /** Partitions count from their subscription on, because the heartbeats that acquire them are never refused. */
  get partitionBytes(): number {
    return Math.max(holdingBytes(this.#held.size, this.#heldPartitions), this.subscriptions.assignableBytes);
  }

  get memberBytes(): number {
    const bytes = this.#memberBytes + this.subscriptions.bytes + this.partitionBytes;
    return bytes === 0 ? 0 : bytes + Bytes.activeGroup;
  }

  get protocolType(): string {
    return "consumer";
  }

  get hasMembers(): boolean {
    return this.members.size > 0;
  }

  get isStored(): boolean {
    return true;
  }

  get isUnused(): boolean {
    return !this.hasMembers && this.offsets.isEmpty;
  }

  get classicMembers(): number {
    return this.#classicMembers;
  }

  staticMember(instanceId: string | null): ConsumerMember | undefined {
    return instanceId === null ? undefined : this.#staticMembers.get(instanceId);
  }

  staticMemberId(instanceId: string): string | undefined {
    return this.staticMember(instanceId)?.id;
  }

  isSubscribedTo(topic: string): boolean {
    return this.subscriptions.anyIncludes(topic);
  }

  /** Whether all classic members support this assignment protocol. */
  isCommonProtocol(name: string): boolean {
    return (this.#protocolCounts.get(name) ?? 0) === this.#classicMembers;
  }

  raiseEpoch(): void {
    this.epoch++;
    this.unsaved.add("group");
  }

  add(id: string, details: MemberDetails, names: Iterable<string>, pattern: string): ConsumerMember {
    assert(!this.members.has(id), `member ${id} is already in the group`);
    assert(
      this.staticMember(details.instanceId) === undefined,
      `instance ${details.instanceId} is already in the group`,
    );
    const member = new ConsumerMember(id, details, this.subscriptions.acquire(names, pattern));
    this.members.set(id, member);
    this.#count(member, 1);
    this.markBothRecords(id);
    return member;
  }

  /** Frees the member's partitions. Its deadlines must already be cancelled. */
  remove(member: ConsumerMember): void {
    this.members.delete(member.id);
    this.#count(member, -1);
    this.subscriptions.release(member.subscription);
    this.release(member.assigned);
    this.release(member.revoking);
    this.markBothRecords(member.id);
  }

  /** Gives a restarted static member a new id. It keeps its subscription, partitions and target. */
  replace(old: ConsumerMember, id: string): ConsumerMember {
    const { assigned, revoking, target, details, subscription } = old;
    const member = Object.assign(new ConsumerMember(id, details, subscription), { assigned, revoking, target });
    this.#memberBytes += textBytes(id) - textBytes(old.id);
    this.members.delete(old.id);
    this.members.set(id, member);
    this.#staticMembers.set(must(details.instanceId, "instance id of a static member"), member);
    this.markBothRecords(old.id);
    this.markBothRecords(id);
    return member;
  }

  markBothRecords(memberId: string): void {
    this.unsaved.add("subscription", memberId);
    this.unsaved.add("assignment", memberId);
  }

  setDetails(member: ConsumerMember, details: MemberDetails): void {
    this.#count(member, -1);
    member.details = details;
    this.#count(member, 1);
    this.unsaved.add("subscription", member.id);
  }

  /** Null keeps that part. Returns true if the subscription changed. */
  subscribe(member: ConsumerMember, names: readonly string[] | null, pattern: string | null): boolean {
    const before = member.subscription;
    if (names === null && (pattern ?? before.pattern) === before.pattern) return false;
    member.subscription = this.subscriptions.acquire(names ?? before.names, pattern ?? before.pattern);
    this.subscriptions.release(before);
    if (member.subscription === before) return false;
    this.unsaved.add("subscription", member.id);
    return true;
  }

  #count(member: ConsumerMember, change: 1 | -1): void {
    const { instanceId, assignor, classic } = member.details;
    this.#memberBytes += change * consumerMemberBytes(member.id, member.details);
    if (instanceId !== null && change > 0) this.#staticMembers.set(instanceId, member);
    if (instanceId !== null && change < 0) this.#staticMembers.delete(instanceId);
    if (assignor !== null) count(this.#assignorVotes, assignor, change);
    if (classic === null) return;
    this.#classicMembers += change;
    for (const name of new Set(classic.protocols.map((each) => each.name))) count(this.#protocolCounts, name, change);
  }

  /** The topics in which a member has a partition. */
  heldTopics(): string[] {
    return Array.from(this.#held.keys(), nameOf);
  }

  isHeld(topic: TopicKey, partition: number): boolean {
    return this.#held.get(topic)?.has(partition) === true;
  }

  /** Adds the partition to a member's `holdings`, unless some member holds it. Returns whether it did. */
  acquire(holdings: Holdings, topic: TopicKey, partition: number, epoch: number): boolean {
    if (this.isHeld(topic, partition)) return false;
    this.#held.set(topic, (this.#held.get(topic) ?? new Set<number>()).add(partition));
    this.#heldPartitions++;
    hold(holdings, topic, partition, epoch);
    return true;
  }

  /** Empties a member's `holdings`. */
  release(holdings: Holdings): void {
    for (const [topic, partitions] of holdings) {
      const held = must(this.#held.get(topic), `held partitions of ${topic}`);
      for (const partition of partitions.keys()) held.delete(partition);
      this.#heldPartitions -= partitions.size;
      if (held.size === 0) this.#held.delete(topic);
    }
    holdings.clear();
  }

  /** The one that most members ask for. Ties go to the earlier one in `allowed`. */
  assignor(allowed: readonly AssignorName[]): AssignorName {
    const votes = (name: string): number => this.#assignorVotes.get(name) ?? 0;
    return allowed.reduce((best, name) => (votes(name) > votes(best) ? name : best));
  }

  /** Computes all members' targets. Returns true if any changed. */
  assign(assignor: AssignorName): boolean {
    const topics = this.subscriptions.resolve();
    const members = [...this.members.values()];
    const targets = assignors[assignor](
      members.map(({ id, details, subscription, target }) => ({
        id,
        instanceId: details.instanceId,
        topics: must(topics.get(subscription), "topics of a subscription"),
        previous: target,
      })),
    );
    let isChanged = false;
    for (const [at, member] of members.entries()) {
      const target = must(targets[at], "target of a member");
      if (isSameAssignment(target, member.target)) continue;
      member.target = target;
      isChanged = true;
    }
    return isChanged;
  }

  describe(allowed: readonly AssignorName[]): ConsumerGroupDescription {
    const names = new Map<ReadonlySet<string>, string[]>();
    const members = Array.from(this.members.values(), (member) => {
      const { subscription } = member;
      const topicNames = names.get(subscription.names) ?? [...subscription.names];
      names.set(subscription.names, topicNames);
      return {
        ...member.details,
        memberId: member.id,
        epoch: member.epoch,
        topicNames,
        pattern: subscription.pattern,
        assignment: assignmentOf(member.assigned, member.revoking),
        target: member.target,
      };
    });
    const { state, epoch, assignmentEpoch } = this;
    return { state, epoch, assignmentEpoch, assignor: this.assignor(allowed), members };
  }
}
