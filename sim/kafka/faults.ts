import type { SimNode } from "../../src/host/sim/node.ts";
import type { Range } from "../../src/host/sim/options.ts";
import { assertNever, must } from "../../src/lib/assert.ts";
import { FaultInjector, type Fault } from "../fault-plan.ts";
import { BROKER_PORT, type ClusterWorld } from "./cluster-world.ts";
import { DAMAGE_FOUND } from "./log-coverage.ts";
import { choosePartition, rotBatch } from "./rot.ts";

/** Which brokers a fault hits. The fault's `dice` choose among them when it is injected. */
export type Target = "any" | "controller" | "leader" | "coordinator" | "two" | "all";

export const FAULT_KINDS = [
  "kill",
  "power",
  "bounce",
  "stop",
  "rolling",
  "ambush",
  "member",
  "pause",
  "isolate",
  "pair",
  "reject",
  "zookeeper",
  "clients",
  "clog",
  "reset",
  "halfOpen",
  "slowDisk",
  "hungDisk",
  "fullDisk",
  "badDisk",
  "failedSync",
  "rot",
  "slowNet",
  "clock",
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** Faults that are safe only if brokers fsync before they acknowledge. */
export const SYNCED_KINDS: ReadonlySet<string> = new Set<FaultKind>(["power", "failedSync"]);

export type BrokerFault = Fault<FaultKind, Target>;

/**
 * The range of each kind's duration, in ms. Unless brokers fsync before they acknowledge, only members lose power: in
 * Kafka, a broker that loses acknowledged records and returns before it leaves the ISR may become the leader.
 */
export const LENGTHS: Readonly<Record<FaultKind, readonly [number, number]>> = {
  kill: [1, 10_000],
  power: [1, 10_000],
  bounce: [1, 100],
  stop: [1, 3000],
  rolling: [1000, 8000],
  ambush: [1, 4000],
  member: [1, 3000],
  pause: [50, 12_000],
  isolate: [100, 10_000],
  pair: [100, 8000],
  reject: [100, 6000],
  zookeeper: [100, 10_000],
  clients: [100, 5000],
  clog: [10, 3000],
  reset: [1, 1],
  halfOpen: [1, 1],
  slowDisk: [500, 5000],
  hungDisk: [500, 10_000],
  fullDisk: [50, 4000],
  badDisk: [50, 4000],
  failedSync: [50, 4000],
  rot: [1000, 8000],
  slowNet: [500, 4000],
  clock: [1, 1],
};

/** Log messages at which a broker may be killed. */
export const AMBUSHES = [
  "Truncated follower log",
  "Shrinking ISR",
  "Expanding ISR",
  "Altered ISRs",
  "Handled controlled shutdown request",
  "Elected as controller",
  "Controller is ready",
  "Starting topic deletion",
  "Creating partitions",
  "Deleted log segments",
  "stopping",
  "Follower fenced by a newer leader epoch",
  "Read a corrupt batch; checking the log",
  DAMAGE_FOUND,
  "Repaired a damaged replica",
] as const;

export const TARGETS: readonly Target[] = [
  "any",
  "any",
  "any",
  "controller",
  "controller",
  "leader",
  "leader",
  "two",
  "all",
];

export interface FaultContext {
  readonly cluster: ClusterWorld;
  /** According to the clients' metadata. */
  readonly controller: () => number | undefined;
  readonly leader: () => number | undefined;
  /** A group coordinator, in worlds that have groups. */
  readonly coordinator?: () => number | undefined;
  /** Log messages at which a broker may be killed, in addition to AMBUSHES. */
  readonly ambushes?: readonly string[];
  /** The topics that are never deleted. Bits may rot in all their partitions. */
  readonly topics: readonly string[];
  /** Whether brokers may lose power. */
  readonly synced: boolean;
  /** Registers a callback for the next broker that logs this message. */
  readonly onLine: (message: string, listener: (broker: SimNode) => void) => void;
}

/** Latencies to restore after a fault. */
interface Baseline {
  readonly netMs: Range;
  readonly diskMs: Range;
  readonly syncMs: Range;
}

/** Injects faults into brokers, their ZooKeeper members and the links between them. */
export class BrokerFaultInjector extends FaultInjector {
  readonly #context: FaultContext;
  readonly #baseline: Baseline;
  /** Each undoes a flipped bit that no broker has had reason to read. */
  readonly #restorers: (() => void)[] = [];

  constructor(context: FaultContext) {
    super(context.cluster.world);
    const { world, brokers } = context.cluster;
    const { latencyMs, syncMs } = must(brokers[0], "broker").disk.options;
    this.#context = context;
    this.#baseline = { netMs: world.net.options.latencyMs, diskMs: latencyMs, syncMs };
  }

  begin(plan: readonly BrokerFault[], startMs = 0): void {
    this.schedule(plan, startMs, (fault) => this.#inject(fault));
  }

  /** Ends all active faults and cancels those that are still scheduled. */
  heal(): void {
    this.end();
    const { world, members, brokers, clients } = this.#context.cluster;
    world.net.heal();
    world.net.options.resetsPerMillion = 0;
    world.net.options.latencyMs = this.#baseline.netMs;
    for (const { disk } of brokers) {
      disk.thaw();
      disk.options.latencyMs = this.#baseline.diskMs;
      disk.options.syncMs = this.#baseline.syncMs;
    }
    for (const node of [...members, ...brokers, ...clients]) node.resume();
    for (const restore of this.#restorers.splice(0)) restore();
    for (const node of brokers) this.#context.cluster.recoverFromDiskFailure(node);
    for (const node of [...members, ...brokers]) this.#context.cluster.restart(node);
  }

  #inject(fault: BrokerFault): boolean {
    const { after } = this;
    const context = this.#context;
    const baseline = this.#baseline;
    const { cluster } = context;
    const { world, members, brokers, clients } = cluster;
    const die = (index: number, bound: number): number => must(fault.dice[index], "die") % bound;
    const victims = choose(context, fault);
    const victim = must(victims[0], "victim");
    const others = brokers.filter((node) => !victims.includes(node));
    // Cutting a member's power also cuts that of a broker on the same machine.
    const mayLosePower = (node: SimNode): boolean => context.synced || !brokers.includes(node);
    const heal = (): void => after(fault.forMs, () => world.net.heal());
    switch (fault.kind) {
      case "kill":
      case "power":
      case "bounce": {
        const up = victims.filter((node) => node.up);
        // As a pod does, the node returns under a new address, of which the DNS learns late.
        const moves = fault.kind === "kill" && die(5, 4) === 0;
        for (const [index, node] of up.entries()) {
          if (fault.kind === "power") node.powerLoss();
          else node.kill();
          if (moves) {
            world.net.misname(node, die(index, 2) === 0 ? node.address : undefined);
            world.net.move(node);
          }
          after(1 + (fault.forMs * (1 + die(index, 4))) / 4, () => cluster.restart(node));
        }
        if (moves) after(fault.forMs * 1.5, () => world.net.heal());
        return up.length > 0;
      }
      case "stop":
        for (const node of victims) {
          cluster.terminate(brokers.indexOf(node) + 1);
          after(fault.forMs, () => cluster.restart(node));
        }
        return true;
      case "rolling":
        for (const [index, node] of brokers.entries()) {
          after((fault.forMs * index) / brokers.length, () => {
            cluster.terminate(index + 1);
            after(1 + die(index % 4, 300), () => cluster.restart(node));
          });
        }
        return true;
      case "ambush": {
        const ambushes = [...AMBUSHES, ...(context.ambushes ?? [])];
        context.onLine(must(ambushes[die(0, ambushes.length)], "ambush"), (node) => {
          // Usually within the next few requests, sometimes much later.
          after(die(1, die(2, 3) === 0 ? 100_000 : 5000) / 1000, () => {
            if (context.synced && die(2, 2) === 0) node.powerLoss();
            else node.kill();
            after(fault.forMs, () => cluster.restart(node));
          });
        });
        return true;
      }
      case "member": {
        const alone = must(members[die(1, members.length)], "member");
        if (die(0, 4) === 1 && members.length > 1) {
          world.net.partition([alone], members);
          heal();
          return true;
        }
        const struck = die(0, 4) === 0 ? members : [alone];
        for (const node of struck) {
          if (die(2, 2) === 0 || !mayLosePower(node)) node.kill();
          else node.powerLoss();
          after(fault.forMs, () => cluster.restart(node));
        }
        return true;
      }
      case "pause":
        for (const node of victims) {
          node.pause();
          after(fault.forMs, () => node.resume());
        }
        return true;
      case "isolate": {
        // Only from the other brokers, so that every ZooKeeper session stays alive.
        const [from, to] = die(0, 2) === 0 ? [victims, others] : [others, victims];
        if (die(2, 3) === 0) for (const node of to) world.net.drop(from, node, BROKER_PORT);
        else world.net.partition(from, to, { oneWay: die(1, 2) === 0 });
        heal();
        return others.length > 0;
      }
      case "pair":
        world.net.partition([victim], [others[0] ?? victim], { oneWay: die(1, 2) === 0 });
        heal();
        return true;
      case "reject":
        world.net.reject(die(0, 2) === 0 ? others : others.slice(0, 1), victim, BROKER_PORT);
        // Sometimes delay its reply to the probe, so that it is declared dead while it still serves clients.
        if (die(1, 2) === 0) for (const member of members) world.net.clog(victim, member, die(2, 1500));
        heal();
        return others.length > 0;
      case "zookeeper": {
        const [from, to] = die(0, 2) === 0 ? [victims, members] : [members, victims];
        world.net.partition(from, to, { oneWay: die(1, 3) === 0 });
        // Sometimes cut it off from the other brokers and the clients too.
        if (die(2, 3) === 0) world.net.partition(victims, [...others, ...clients]);
        heal();
        return true;
      }
      case "clients":
        world.net.partition([must(clients[die(0, clients.length)], "client")], victims, { oneWay: die(1, 2) === 0 });
        heal();
        return true;
      case "clog": {
        const nodes = [...brokers, ...members];
        const [from, to] = [must(nodes[die(0, nodes.length)], "node"), must(nodes[die(1, nodes.length)], "node")];
        world.net.clog(from, to, fault.forMs);
        if (die(2, 2) === 0) world.net.clog(to, from, fault.forMs);
        return from !== to;
      }
      case "reset": {
        const nodes = [...brokers, ...members, ...clients];
        return world.net.resetConnections(victim, must(nodes[die(0, nodes.length)], "node")) > 0;
      }
      case "halfOpen": {
        const [one, other] = [
          victim,
          must([...brokers, ...members, ...clients][die(0, brokers.length + members.length + clients.length)], "node"),
        ];
        return (die(1, 2) === 0 ? world.net.halfOpen(one, other) : world.net.halfOpen(other, one)) > 0;
      }
      case "slowDisk":
        for (const { disk } of victims) {
          disk.options.latencyMs = [1, 5 + die(0, 100)];
          disk.options.syncMs = [5, 20 + die(0, 300)];
          after(fault.forMs, () => {
            disk.options.latencyMs = baseline.diskMs;
            disk.options.syncMs = baseline.syncMs;
          });
        }
        return true;
      case "hungDisk":
        for (const { disk } of victims) {
          const of = must(([["read"], ["sync"], ["write", "sync"]] as const)[die(0, 3)], "operations");
          disk.hang({ of, blocks: die(1, 3) === 0 });
          after(fault.forMs, () => disk.thaw());
        }
        return true;
      case "fullDisk":
      case "badDisk":
      case "failedSync":
        for (const node of victims) {
          cluster.injectDiskFailure(
            node,
            fault.kind === "badDisk" && die(1, 3) === 2 ? "readOnlyDisk" : fault.kind,
            die(0, 4),
          );
          after(fault.forMs, () => cluster.repairDisk(node));
        }
        return true;
      case "rot": {
        const { synced } = context;
        const target = choosePartition(cluster, context.topics, Math.floor(die(3, 1_000_000) / brokers.length));
        // No broker crashes, or the victims do, or all do and the victims restart first.
        const crashing = must([[], victims, victims, brokers][die(2, 4)], "crashing brokers");
        const before = this.#restorers.length;
        for (const [index, node] of victims.entries()) {
          const crashes =
            crashing.includes(node) && cluster.running(brokers.indexOf(node) + 1) !== undefined && !cluster.stopping;
          const dice = [die(0, 1_000_000) + index, die(1, 1_000_000)] as const;
          const restore = rotBatch(cluster, node, { ...target, synced, crashes, dice });
          if (restore !== undefined) this.#restorers.push(restore);
        }
        for (const node of crashing.filter(({ up }) => up)) {
          node.kill();
          after(victims.includes(node) ? 1 + die(4, fault.forMs) : fault.forMs, () => cluster.restart(node));
        }
        return this.#restorers.length > before;
      }
      case "slowNet":
        world.net.options.latencyMs = [1, 5 + die(0, 60)];
        after(fault.forMs, () => (world.net.options.latencyMs = baseline.netMs));
        return true;
      case "clock":
        for (const node of victims) node.clock.step(die(0, 2) === 0 ? die(1, 120_000) : -die(1, 120_000));
        return true;
      default:
        return assertNever(fault.kind);
    }
  }
}

function choose({ cluster, controller, leader, coordinator }: FaultContext, { target, dice }: BrokerFault): SimNode[] {
  const { brokers } = cluster;
  const start = must(dice[3], "die");
  const rotated = brokers.map((_, index) => must(brokers[(start + index) % brokers.length], "broker"));
  const known = (id: number | undefined): SimNode[] => (id === undefined ? rotated.slice(0, 1) : [cluster.node(id)]);
  switch (target) {
    case "any":
      return rotated.slice(0, 1);
    case "controller":
      return known(controller());
    case "leader":
      return known(leader());
    case "coordinator":
      return known(coordinator?.());
    case "two":
      return rotated.slice(0, 2);
    case "all":
      return rotated;
    default:
      return assertNever(target);
  }
}
