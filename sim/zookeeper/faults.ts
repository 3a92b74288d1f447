import type { SimNode } from "../../src/host/sim/node.ts";
import type { Range } from "../../src/host/sim/options.ts";
import type { World } from "../../src/host/sim/world.ts";
import { assertNever, must } from "../../src/lib/assert.ts";
import { FaultInjector, type Fault } from "../fault-plan.ts";
import type { SyncBegin } from "./quorum-tap.ts";

/** Which members a fault hits. The fault's `dice` choose among them when it is injected. */
export type Target = "any" | "leader" | "majority" | "all";

export const FAULT_KINDS = [
  "kill",
  "power",
  "storm",
  "absence",
  "ambush",
  "pause",
  "partition",
  "oneWay",
  "fork",
  "clients",
  "hop",
  "clog",
  "reset",
  "slowDisk",
  "sickDisk",
  "slowNet",
  "clock",
  "burst",
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

export type MemberFault = Fault<FaultKind, Target>;

/** The range of each kind's duration, in ms. */
export const LENGTHS: Readonly<Record<FaultKind, readonly [number, number]>> = {
  kill: [1, 3000],
  power: [1, 3000],
  storm: [200, 3000],
  absence: [3000, 9000],
  ambush: [500, 3000],
  pause: [50, 6000],
  partition: [100, 6000],
  oneWay: [100, 6000],
  fork: [1500, 4000],
  clients: [100, 8000],
  hop: [50, 1000],
  clog: [10, 2000],
  reset: [1, 1],
  slowDisk: [500, 5000],
  sickDisk: [50, 3000],
  slowNet: [500, 4000],
  clock: [1, 1],
  burst: [1, 1],
};

export const TARGETS: readonly Target[] = ["any", "any", "any", "any", "leader", "leader", "leader", "majority", "all"];

export interface FaultContext {
  readonly world: World;
  readonly members: readonly SimNode[];
  readonly clients: readonly SimNode[];
  /** The member that last announced an epoch. */
  readonly leader: () => SimNode | undefined;
  /** Cuts the node's power, or only kills it if it hosts a broker that must not lose unsynced data. */
  readonly powerLoss: (node: SimNode) => void;
  /** For a stopped node that also hosts a broker: drops page cache contents that a failed sync left unwritten. */
  readonly forgetUnsynced?: (node: SimNode) => void;
  /** Starts a new process on a node that is down. */
  readonly restart: (node: SimNode) => void;
  /** Registers a callback for the next learner synchronization. */
  readonly onSync: (listener: (begin: SyncBegin) => void) => void;
  readonly memberOf: (id: number) => SimNode;
  readonly burst: (dice: number, count: number) => void;
}

/** Latencies to restore after a fault. */
interface Baseline {
  readonly latencyMs: Range;
  readonly syncMs: Range;
}

/** Injects faults into members, clients and the links between them. */
export class MemberFaultInjector extends FaultInjector {
  readonly #context: FaultContext;
  readonly #baseline: Baseline;

  constructor(context: FaultContext) {
    super(context.world);
    this.#context = context;
    this.#baseline = {
      latencyMs: context.world.net.options.latencyMs,
      syncMs: must(context.members[0], "member").disk.options.syncMs,
    };
  }

  begin(plan: readonly MemberFault[], startMs = 0): void {
    this.schedule(plan, startMs, (fault) => this.#inject(fault, startMs + fault.atMs + fault.forMs));
  }

  /** Ends all active faults and cancels those that are still scheduled. */
  heal(): void {
    this.end();
    const { world, members, clients, restart } = this.#context;
    world.net.heal();
    world.net.options.resetsPerMillion = 0;
    world.net.options.latencyMs = this.#baseline.latencyMs;
    for (const node of members) {
      node.disk.options.syncMs = this.#baseline.syncMs;
      repairDisk(node, this.#context);
    }
    for (const node of [...members, ...clients]) {
      node.resume();
      if (!node.up) restart(node);
    }
  }

  #inject(fault: MemberFault, untilMs: number): boolean {
    const { after } = this;
    const context = this.#context;
    const baseline = this.#baseline;
    const { world, members, clients, leader } = context;
    const die = (index: number, bound: number): number => must(fault.dice[index], "die") % bound;
    const victims = choose(context, fault);
    const [victim] = victims;
    if (victim === undefined) return false;
    const others = members.filter((node) => !victims.includes(node));
    const restart = (node: SimNode): void => {
      if (!node.up) context.restart(node);
    };
    switch (fault.kind) {
      case "kill":
      case "power":
        // Put requests in flight before the crash.
        context.burst(die(0, 100), die(1, 40));
        after(die(2, 40_000) / 1000, () => {
          for (const [index, node] of victims.entries()) {
            if (fault.kind === "power") context.powerLoss(node);
            else node.kill();
            after(1 + (fault.forMs * (1 + die(index, 4))) / 4, () => restart(node));
          }
        });
        return true;
      case "storm":
        clients.forEach((_, index) => context.burst(index, die(2, 40)));
        for (let round = 0; round < 2 + die(0, 5); round++) {
          after((fault.forMs * round) / 8, () => (die(round % 6, 3) === 0 ? context.powerLoss(victim) : victim.kill()));
          after((fault.forMs * (round + 0.2 + die(1, 60) / 100)) / 8, () => restart(victim));
        }
        return true;
      case "absence":
        victim.kill();
        after(fault.forMs, () => restart(victim));
        after(fault.forMs / 4, () => context.burst(die(0, 100), 100 + die(1, 500)));
        return true;
      case "ambush":
        context.onSync((begin) => {
          const victimNode = context.memberOf(die(0, 3) === 0 ? begin.leader : begin.learner);
          after(die(1, 60_000) / 1000, () => {
            if (die(2, 2) === 0) victimNode.kill();
            else context.powerLoss(victimNode);
            after(fault.forMs, () => restart(victimNode));
          });
        });
        return true;
      case "pause":
        for (const node of victims) {
          node.pause();
          after(fault.forMs, () => node.resume());
        }
        return true;
      case "partition":
      case "oneWay": {
        const oneWay = fault.kind === "oneWay";
        const from = oneWay && die(0, 2) === 0 ? others : victims;
        // Some clients are cut off from the first side too; the others reach both sides.
        const along = clients.filter((_, index) => die(index % 6, 3) === 0);
        world.net.partition(from, [...(from === victims ? others : victims), ...along], { oneWay });
        if (victims.length === members.length) for (const node of members) world.net.isolate(node);
        after(fault.forMs, () => world.net.heal());
        return true;
      }
      case "fork": {
        // Clients write to an isolated leader, and are then cut off, so it rejoins before the new epoch has any write.
        const alone = leader() ?? victim;
        const rest = members.filter((node) => node !== alone);
        world.net.partition([alone, ...clients], rest);
        after(30, () => clients.forEach((_, index) => context.burst(index, 5)));
        const rejoin = (): void => {
          if (leader() === alone && world.nowMs < untilMs) {
            after(10, rejoin);
            return;
          }
          world.net.heal();
          world.net.partition(clients, members);
          after(500 + die(0, 1000), () => world.net.heal());
        };
        after(100, rejoin);
        return true;
      }
      case "clients": {
        const client = must(clients[die(0, clients.length)], "client");
        switch (die(1, 3)) {
          case 0:
            client.kill();
            after(fault.forMs, () => restart(client));
            return true;
          case 1:
            client.pause();
            after(fault.forMs, () => client.resume());
            return true;
          default:
            world.net.partition([client], victims, { oneWay: die(2, 2) === 0 });
            after(fault.forMs, () => world.net.heal());
            return true;
        }
      }
      case "hop": {
        // Clients move to a member that lags behind what they have seen, or away from one whose requests are delayed.
        const comes = die(0, 2) === 0;
        for (const other of members)
          if (other !== victim) world.net.clog(comes ? other : victim, comes ? victim : other, fault.forMs);
        clients.forEach((_, index) => context.burst(index, 3));
        after(5 + die(1, 50), () => {
          for (const client of clients)
            for (const member of members) if ((member === victim) !== comes) world.net.resetConnections(client, member);
        });
        return true;
      }
      case "clog": {
        const [from, to] = [
          must(members[die(0, members.length)], "member"),
          must(members[die(1, members.length)], "member"),
        ];
        world.net.clog(from, to, fault.forMs);
        if (die(2, 2) === 0) world.net.clog(to, from, fault.forMs);
        return from !== to;
      }
      case "reset": {
        const nodes = [...members, ...clients];
        return world.net.resetConnections(victim, must(nodes[die(0, nodes.length)], "node")) > 0;
      }
      case "slowDisk":
        for (const node of victims) {
          node.disk.options.syncMs = [5, 20 + die(0, 300)];
          after(fault.forMs, () => (node.disk.options.syncMs = baseline.syncMs));
        }
        return true;
      case "sickDisk":
        // The member exits on the first failed sync or write.
        victim.disk.options.syncErrorsPerMillion = 20_000;
        victim.disk.options.writeErrorsPerMillion = 5000;
        after(fault.forMs, () => {
          repairDisk(victim, context);
          restart(victim);
        });
        return true;
      case "slowNet":
        world.net.options.latencyMs = [1, 5 + die(0, 60)];
        after(fault.forMs, () => (world.net.options.latencyMs = baseline.latencyMs));
        return true;
      case "clock":
        for (const node of victims) node.clock.step(die(0, 2) === 0 ? die(1, 120_000) : -die(1, 120_000));
        return true;
      case "burst":
        context.burst(die(0, 100), 20 + die(1, 100));
        return true;
      default:
        return assertNever(fault.kind);
    }
  }
}

function repairDisk(node: SimNode, { forgetUnsynced }: FaultContext): void {
  const { options } = node.disk;
  if (options.syncErrorsPerMillion === 0) return;
  options.syncErrorsPerMillion = 0;
  options.writeErrorsPerMillion = 0;
  if (!node.up) forgetUnsynced?.(node);
}

function choose({ members, leader }: FaultContext, { target, dice }: MemberFault): SimNode[] {
  const start = must(dice[5], "die");
  const rotated = members.map((_, index) => must(members[(start + index) % members.length], "member"));
  switch (target) {
    case "any":
      return rotated.slice(0, 1);
    case "leader":
      return [leader() ?? must(rotated[0], "member")];
    case "majority":
      return rotated.slice(0, Math.floor(members.length / 2) + 1);
    case "all":
      return rotated;
    default:
      return assertNever(target);
  }
}
