import { partitionName } from "../../src/kafka/log/files/names.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { Prng } from "../../src/lib/prng.ts";
import { Violation } from "../zookeeper/violation.ts";
import { orUndefined, type ClusterClient } from "./client.ts";
import {
  keyOf,
  PROTOCOL_GROUP,
  ProtocolMember,
  type MemberWorld,
  type OwnedPartition,
} from "./consumer-protocol-member.ts";
import { SHARED_PARTITIONS, SHARED_TOPIC, TRANSIENT_TOPIC } from "./group-draw.ts";
import type { Owner } from "./group-history.ts";
import type { Harness } from "./harness.ts";

export interface ProtocolDraw {
  /** One entry for each member: whether it is static. */
  readonly members: readonly boolean[];
  readonly sessionTimeoutMs: number;
  /** One heartbeat in this many is followed by an incident. */
  readonly incidentEvery: number;
  readonly brokerSettings: readonly string[];
}

export interface ProtocolOutcome {
  /** How often a partition went to another member. */
  readonly handOvers: number;
  readonly commits: number;
  /** Refused commits: those of removed members, and those with an outdated epoch. */
  readonly refused: { readonly removed: number; readonly stale: number };
}

const HEARTBEAT_MS = 200;

export function drawProtocolGroup(seed: string): ProtocolDraw {
  const draws = new Prng(seed).fork("consumer protocol");
  const sessionTimeoutMs = draws.pick([1000, 1500, 3000]);
  return {
    members: Array.from({ length: draws.between(2, 4) }, () => draws.chance(1, 3)),
    sessionTimeoutMs,
    incidentEvery: draws.pick([6, 12]),
    brokerSettings: [
      `group.consumer.session.timeout.ms=${sessionTimeoutMs}`,
      `group.consumer.min.session.timeout.ms=${sessionTimeoutMs}`,
      `group.consumer.heartbeat.interval.ms=${HEARTBEAT_MS}`,
      `group.consumer.min.heartbeat.interval.ms=${HEARTBEAT_MS}`,
      `group.consumer.assignment.interval.ms=${draws.pick([0, 300])}`,
      `group.consumer.assignors=${draws.pick(["uniform", "range"])}`,
    ],
  };
}

/**
 * A group of the consumer protocol whose members leave, crash, stall and are slow to revoke. Invariants:
 * 1. No partition has two owners whose sessions are alive.
 * 2. A member whose session is alive is not fenced, also not by a failover.
 * 3. A commit is refused once its partition has gone to another member, or its epoch is from before a revocation.
 * 4. After healing the group converges, which `instability` tells.
 */
export class ProtocolWork {
  readonly #harness: Harness;
  readonly #draw: ProtocolDraw;
  readonly #world: MemberWorld;
  /** The running process of each member. */
  readonly #members: ProtocolMember[] = [];
  /** The member that was last confirmed as each partition's owner. */
  readonly #lastOwners = new Map<string, ProtocolMember>();
  /** The partition of each commit that was not acknowledged, by its number. */
  readonly #unknown = new Map<number, string>();
  readonly #counts = { processes: 0, numbers: 0, handOvers: 0, commits: 0, removed: 0, stale: 0, incidents: 0 };
  #runs: Promise<void>[] = [];
  #phase: "incidents" | "calm" | "silent" | "leaving" = "incidents";
  #sharedId = "";

  constructor(harness: Harness, drawn: ProtocolDraw, coordinator: () => Owner | undefined) {
    this.#harness = harness;
    this.#draw = drawn;
    this.#world = {
      topics: [SHARED_TOPIC, TRANSIENT_TOPIC],
      sessionTimeoutMs: drawn.sessionTimeoutMs,
      nowMs: () => harness.world.nowMs,
      coordinator,
      onConfirmed: (member) => this.#checkOwners(member),
    };
  }

  get outcome(): ProtocolOutcome {
    const { handOvers, commits, removed, stale } = this.#counts;
    return { handOvers, commits, refused: { removed, stale } };
  }

  get epochs(): string {
    return this.#members.map(({ epoch }) => epoch).join();
  }

  /** Learns the shared topic's id, and commits a first offset, without which the group would be deleted when empty. */
  async prepare(): Promise<void> {
    const client = this.#harness.client(this.#harness.checkerNode);
    const nobody = new ProtocolMember("", null, client, this.#world);
    const request = {
      topics: [{ name: SHARED_TOPIC }],
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    while (this.#sharedId === "" || (await this.#commit(nobody, 0, -1)) !== ErrorCode.NONE) {
      const topic = (await orUndefined(client.send(client.anyBroker(), apis.metadata, 12, request)))?.topics[0];
      if (topic?.errorCode === ErrorCode.NONE) this.#sharedId = topic.topicId;
      await client.pause(50);
    }
    await client.close();
  }

  start(): void {
    this.#runs = this.#draw.members.map((isStatic, slot) => {
      const client = this.#harness.client(this.#harness.clientNode(slot));
      return this.#run(client, slot, isStatic ? `instance-${slot}` : null).catch((error: unknown) =>
        client.host.fail(error as Error),
      );
    });
  }

  endIncidents(): void {
    this.#phase = "calm";
  }

  stopCommitting(): void {
    this.#phase = "silent";
  }

  async leave(): Promise<void> {
    this.#phase = "leaving";
    await Promise.all(this.#runs);
  }

  isUnknown(groupAndPartition: string, number: number): boolean {
    return this.#unknown.get(number) === groupAndPartition;
  }

  /** Why the group is not stable yet, according to its members and its coordinator. */
  instability(): string | undefined {
    const broker = this.#world.coordinator()?.broker;
    const core = broker === undefined ? undefined : this.#harness.cluster.running(broker)?.groups.core;
    const group = core?.describeConsumerGroup(PROTOCOL_GROUP);
    if (this.#counts.incidents > 0 || group === undefined || "error" in group) return `${PROTOCOL_GROUP} is disturbed`;
    const shares = this.#members.map(({ owned }) => owned.size);
    const isStable =
      group.state === "Stable" &&
      group.members.length === this.#members.length &&
      this.#members.every((member) => member.hasLease && member.epoch === group.epoch) &&
      this.#members.flatMap((member) => this.#sharedOf(member.owned.values())).length === SHARED_PARTITIONS &&
      shares.reduce((sum, share) => sum + share) === SHARED_PARTITIONS &&
      Math.max(...shares) - Math.min(...shares) <= 1;
    return isStable
      ? undefined
      : `${PROTOCOL_GROUP} is ${group.state} in epoch ${group.epoch} with ${group.members.length} members; ` +
          `the processes have the epochs ${this.epochs} and ${shares.join()} partitions`;
  }

  async #run(client: ClusterClient, slot: number, instanceId: string | null): Promise<void> {
    const { draws } = client;
    const restart = (): ProtocolMember =>
      (this.#members[slot] = new ProtocolMember(`member-${++this.#counts.processes}`, instanceId, client, this.#world));
    let member = restart();
    let revoked: { readonly epoch: number; readonly partition: number } | undefined;
    while (this.#phase !== "leaving") {
      await member.heartbeat();
      if (this.#phase !== "silent") {
        const [partition] = this.#sharedOf(member.owned.values());
        if (partition !== undefined && draws.chance(1, 3)) await this.#commit(member, partition);
        if (revoked !== undefined && member.epoch > revoked.epoch) {
          await this.#expectRefusal(member, revoked.partition, revoked.epoch);
          revoked = undefined;
        }
      }
      await client.pause(draws.between(HEARTBEAT_MS / 2, HEARTBEAT_MS));
      if (draws.chance(1, 2)) {
        const [partition] = this.#sharedOf(member.revoke());
        if (partition !== undefined) revoked = { epoch: member.epoch, partition };
      }
      if (this.#phase !== "incidents" || !draws.chance(1, this.#draw.incidentEvery)) continue;
      this.#counts.incidents++;
      const incident = draws.pick(["stall", "crash", "leave", "leave"] as const);
      if (incident === "stall") await this.#stall(member, client);
      else {
        if (incident === "crash") member.crash();
        else await member.leave(instanceId === null ? -1 : -2);
        await client.pause(draws.between(1, 800));
        member = restart();
      }
      revoked = undefined;
      this.#counts.incidents--;
    }
    while (!(await member.leave(-1))) await client.pause(HEARTBEAT_MS);
    await client.close();
  }

  /** Sends nothing for longer than a session, and then commits as if it still had its partitions. */
  async #stall(member: ProtocolMember, client: ClusterClient): Promise<void> {
    const own = [...member.owned.values()].filter((one) => this.#lastOwners.get(keyOf(one)) === member);
    await client.pause(this.#draw.sessionTimeoutMs + client.draws.between(0, 1500));
    const [lost] = this.#sharedOf(own.filter((one) => this.#lastOwners.get(keyOf(one)) !== member));
    if (lost !== undefined) await this.#expectRefusal(member, lost, member.epoch);
  }

  #checkOwners(member: ProtocolMember): void {
    for (const key of member.owned.keys()) {
      const other = this.#members.find((one) => one !== member && one.hasLease && one.owned.has(key));
      if (other !== undefined)
        throw new Violation(
          "a partition has one owner",
          `${member.id} in epoch ${member.epoch} and ${other.id} in epoch ${other.epoch} both own ${key}`,
        );
      if ((this.#lastOwners.get(key) ?? member) !== member) this.#counts.handOvers++;
      this.#lastOwners.set(key, member);
    }
  }

  async #expectRefusal(member: ProtocolMember, partition: number, epoch: number): Promise<void> {
    const code = await this.#commit(member, partition, epoch);
    if (code === ErrorCode.NONE)
      throw new Violation(
        "a fenced member's commit is refused",
        `${member.id} committed ${partitionName(SHARED_TOPIC, partition)} with epoch ${epoch}, after it had lost it`,
      );
    if (code === ErrorCode.UNKNOWN_MEMBER_ID) this.#counts.removed++;
    if (code === ErrorCode.STALE_MEMBER_EPOCH) this.#counts.stale++;
  }

  async #commit(member: ProtocolMember, partition: number, epoch?: number): Promise<number | undefined> {
    const number = ++this.#counts.numbers;
    const code = await member.commit(SHARED_TOPIC, partition, number, epoch);
    if (code === ErrorCode.NONE) this.#counts.commits++;
    else this.#unknown.set(number, `${PROTOCOL_GROUP} ${partitionName(SHARED_TOPIC, partition)}`);
    return code;
  }

  #sharedOf(owned: Iterable<OwnedPartition>): number[] {
    return [...owned].filter(({ topicId }) => topicId === this.#sharedId).map(({ partition }) => partition);
  }
}
