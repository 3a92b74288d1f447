import { paths } from "../../src/kafka/znodes/paths.ts";
import {
  decodePartitionState,
  decodeTopic,
  isBeingReassigned,
  originReplicas,
  targetReplicas,
  type LeaderAndIsr,
  type ReplicaAssignment,
} from "../../src/kafka/znodes/topic.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { toHex } from "../../src/zookeeper/protocol/ids.ts";
import { OpCode } from "../../src/zookeeper/protocol/op-codes.ts";
import type { Transaction, TxnBody } from "../../src/zookeeper/protocol/transactions.ts";
import { Violation } from "../zookeeper/violation.ts";

// Replays the ZooKeeper transaction log and checks every change to the cluster's state. Invariants:
// 1. The controller epoch increases by one, and no stale controller writes a partition state.
// 2. The ISR is a non-empty subset of the replicas, and contains the leader.
// 3. Leader epochs never decrease, and each new leader gets a new epoch.
// 4. A leader is elected from the ISR, unless the topic allows unclean elections.
// 5. A partition keeps its original replicas until its reassignment completes with all target replicas in sync.
// 6. Once all brokers are back, they have carried out and removed their deletion orders.

/** The cluster's history according to ZooKeeper's transaction log. */
export interface ZnodeHistory {
  readonly elections: number;
  readonly uncleanElections: number;
  readonly shrinks: number;
  readonly expansions: number;
  /** The number of controller elections. */
  readonly controllers: number;
  readonly topicsCreated: number;
  /** The deletions that were stored for absent brokers, and the topics that took such a name before those had returned. */
  readonly deletionOrders: number;
  readonly namesReused: number;
  readonly pendingOrders: ReadonlySet<string>;
  readonly movesCompleted: number;
  /** Reassignments that lost a new replica to a cancellation or another target. */
  readonly movesCancelled: number;
  /** The final replicas of each partition, by topic. */
  readonly topics: ReadonlyMap<string, ReadonlyMap<number, readonly number[]>>;
  /** The final state of each partition, by name. */
  readonly states: ReadonlyMap<string, LeaderAndIsr>;
  /** The partitions that had an unclean election. */
  readonly unclean: ReadonlySet<string>;
}

const STATE = /^\/brokers\/topics\/([^/]+)\/partitions\/(\d+)\/state$/;
const TOPIC = /^\/brokers\/topics\/([^/]+)$/;
const ORDER = /^\/brokers\/deletions\/\d+\/./;

export function readZnodes(
  transactions: readonly Transaction[],
  options: { readonly chroot: string; readonly mayBeUnclean: (topic: string) => boolean },
): ZnodeHistory {
  const replay = new ZnodeReplay(options.mayBeUnclean);
  for (const { header, body } of transactions) {
    const singles = body.type === OpCode.multi ? body.record.txns : [body];
    // A failed multi is logged with the operations before its error, but none of them is applied.
    if (singles.some(({ type }) => type === OpCode.error)) continue;
    for (const single of singles) {
      const change = changeOf(single);
      if (change === undefined || !change.path.startsWith(`${options.chroot}/`)) continue;
      try {
        replay.apply({ ...change, path: change.path.slice(options.chroot.length) });
      } catch (error) {
        if (error instanceof Violation) error.message += ` (zxid 0x${toHex(header.zxid)})`;
        throw error;
      }
    }
  }
  return replay;
}

interface Change {
  readonly kind: "create" | "set" | "delete";
  readonly path: string;
  readonly data: Buffer | null;
  readonly version: number;
}

function changeOf(body: TxnBody): Change | undefined {
  switch (body.type) {
    case OpCode.create:
    case OpCode.create2:
      return { kind: "create", path: body.record.path, data: body.record.data, version: 0 };
    case OpCode.setData:
      return { kind: "set", path: body.record.path, data: body.record.data, version: body.record.version };
    case OpCode.delete:
      return { kind: "delete", path: body.record.path, data: null, version: -1 };
    default:
      return undefined;
  }
}

class ZnodeReplay implements ZnodeHistory {
  elections = 0;
  uncleanElections = 0;
  shrinks = 0;
  expansions = 0;
  controllers = 0;
  topicsCreated = 0;
  deletionOrders = 0;
  namesReused = 0;
  readonly pendingOrders = new Set<string>();
  movesCompleted = 0;
  movesCancelled = 0;
  readonly topics = new Map<string, Map<number, readonly number[]>>();
  readonly states = new Map<string, LeaderAndIsr>();
  readonly unclean = new Set<string>();
  readonly #mayBeUnclean: (topic: string) => boolean;
  readonly #assignments = new Map<string, ReadonlyMap<number, ReplicaAssignment>>();
  /** Topics that are queued for deletion. */
  readonly #deleting = new Set<string>();
  #controllerEpoch = 0;

  constructor(mayBeUnclean: (topic: string) => boolean) {
    this.#mayBeUnclean = mayBeUnclean;
  }

  apply(change: Change): void {
    const [, stateTopic, partition] = STATE.exec(change.path) ?? [];
    const topic = TOPIC.exec(change.path)?.[1];
    if (stateTopic !== undefined) this.#state(stateTopic, Number(partition), change);
    else if (topic !== undefined) this.#topic(topic, change);
    else if (change.path === paths.controllerEpoch) this.#epoch(change);
    else if (ORDER.test(change.path)) this.#order(change);
    else if (change.path.startsWith(`${paths.deleteTopics}/`))
      this.#deleting[change.kind === "delete" ? "delete" : "add"](change.path.slice(paths.deleteTopics.length + 1));
  }

  #order({ kind, path }: Change): void {
    this.pendingOrders[kind === "delete" ? "delete" : "add"](path);
    if (kind === "create") this.deletionOrders += 1;
  }

  #topic(topic: string, { kind, data }: Change): void {
    const before = kind === "set" ? this.#assignments.get(topic) : undefined;
    if (kind === "delete") {
      this.topics.delete(topic);
      return;
    }
    const { partitions } = decodeTopic(topic, data);
    this.#assignments.set(topic, partitions);
    this.topics.set(topic, new Map([...partitions].map(([partition, { replicas }]) => [partition, replicas])));
    if (kind === "create") this.topicsCreated += 1;
    if (kind === "create" && [...this.pendingOrders].some((path) => path.includes(`/${topic}@`))) this.namesReused += 1;
    for (const [partition, assignment] of before ?? [])
      this.#assignment(topic, partition, assignment, partitions.get(partition));
  }

  #assignment(topic: string, partition: number, before: ReplicaAssignment, next: ReplicaAssignment | undefined): void {
    const name = partitionName(topic, partition);
    const isr = this.states.get(name)?.isr ?? [];
    const violation = (rule: string): Violation =>
      new Violation(rule, `${name} goes from ${JSON.stringify(before)} to ${JSON.stringify(next)}, ISR ${isr.join()}`);
    if (next === undefined) throw violation("partitions are never removed");
    if (isr.some((id) => !next.replicas.includes(id))) throw violation("the ISR is a subset of the replicas");
    if (sameMembers(originReplicas(before), originReplicas(next))) {
      if (before.adding.some((id) => !next.replicas.includes(id))) this.movesCancelled += 1;
      return;
    }
    if (this.#deleting.has(topic) && sameMembers(before.replicas, next.replicas)) return;
    if (isBeingReassigned(next) || next.replicas.join() !== targetReplicas(before).join())
      throw violation("a partition keeps its replicas until it reaches its target");
    if (!sameMembers(isr, next.replicas)) throw violation("a move ends with all target replicas in sync");
    this.movesCompleted += 1;
  }

  #epoch({ kind, data }: Change): void {
    const epoch = Number(data?.toString());
    if (kind !== "delete" && epoch !== this.#controllerEpoch + 1 && !(kind === "create" && epoch <= 1))
      throw new Violation("controller epochs increase by one", `${epoch} comes after ${this.#controllerEpoch}`);
    this.#controllerEpoch = epoch;
    this.controllers = epoch;
  }

  #state(topic: string, partition: number, { kind, path, data, version }: Change): void {
    const name = partitionName(topic, partition);
    if (kind === "delete") {
      this.states.delete(name);
      return;
    }
    const next = decodePartitionState(path, data, version);
    const before = this.states.get(name);
    this.states.set(name, next);
    const fail = (rule: string): never => {
      throw new Violation(rule, `${name} goes from ${JSON.stringify(before)} to ${JSON.stringify(next)}`);
    };
    const replicas = this.topics.get(topic)?.get(partition) ?? [];
    if (
      next.isr.length === 0 ||
      new Set(next.isr).size !== next.isr.length ||
      next.isr.some((id) => !replicas.includes(id))
    )
      fail("the ISR is a subset of the replicas");
    if (next.leader !== -1 && !next.isr.includes(next.leader)) fail("the leader is in the ISR");
    if (next.controllerEpoch > this.#controllerEpoch) fail("only a controller writes states");
    if (before === undefined) return;
    if (next.zkVersion <= before.zkVersion) fail("znode versions increase");
    if (next.controllerEpoch < before.controllerEpoch) fail("a stale controller writes nothing");
    if (next.leaderEpoch < before.leaderEpoch) fail("leader epochs never decrease");
    if (next.leader !== before.leader && next.leaderEpoch === before.leaderEpoch)
      fail("each new leader has a new epoch");
    const [gained, lost] = [
      next.isr.filter((id) => !before.isr.includes(id)),
      before.isr.filter((id) => !next.isr.includes(id)),
    ];
    if (next.leaderEpoch === before.leaderEpoch) {
      if (gained.length > 0) this.expansions += 1;
      if (lost.length > 0) this.shrinks += 1;
      return;
    }
    if (next.leader !== before.leader) this.elections += 1;
    if (gained.length === 0) return;
    if (!this.#mayBeUnclean(topic)) fail("leaders are elected from the ISR");
    this.uncleanElections += 1;
    this.unclean.add(name);
  }
}

function sameMembers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id));
}
