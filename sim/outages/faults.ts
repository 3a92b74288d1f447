import type { SimNode } from "../../src/host/sim/node.ts";
import type { World } from "../../src/host/sim/world.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { BROKER_PORT } from "../kafka/cluster-world.ts";

/** The two processes of one server. */
export interface Server {
  readonly id: number;
  readonly broker: SimNode;
  readonly member: SimNode;
}

export interface FaultSite {
  readonly world: World;
  readonly victim: Server;
  readonly others: readonly [Server, Server];
  readonly draws: Prng;
}

type Machine = Pick<Server, "broker"> & Partial<Server>;

/** Enough for the faults that need no member on the brokers' servers. */
export interface BrokerSite extends Pick<FaultSite, "world" | "draws"> {
  readonly victim: Machine;
  readonly others: readonly Machine[];
}

const both = ({ broker, member }: Machine): SimNode[] => (member === undefined ? [broker] : [broker, member]);

function cut({ world, draws }: BrokerSite, one: readonly SimNode[], other: readonly SimNode[]): void {
  const [from, to] = draws.chance(1, 2) ? [one, other] : [other, one];
  world.net.partition(from, to, { oneWay: draws.chance(1, 2) });
}

/** What can happen to one server. Each lasts until everything is healed. */
export const OUTAGES = {
  silent({ world, victim }: BrokerSite): void {
    for (const node of both(victim)) {
      node.pause();
      world.net.isolate(node);
    }
  },
  frozenDisk({ victim, draws }: BrokerSite): void {
    const blocks = draws.chance(1, 2);
    for (const { disk } of both(victim)) disk.hang({ of: ["write", "sync"], blocks });
  },
  hungSyncs({ victim }: BrokerSite): void {
    for (const { disk } of both(victim)) disk.hang({ of: ["sync"], blocks: false });
  },
  hungReads({ victim }: BrokerSite): void {
    for (const { disk } of both(victim)) disk.hang({ of: ["read"], blocks: false });
  },
  slowDisk({ victim, draws }: BrokerSite): void {
    const ms = draws.between(2500, 9000);
    for (const { disk } of both(victim)) disk.hang({ ms, blocks: false });
  },
  cutFromBrokers: (site: BrokerSite) =>
    cut(
      site,
      [site.victim.broker],
      site.others.map(({ broker }) => broker),
    ),
  cutFromOneBroker: (site) => cut(site, [site.victim.broker], [site.others[0].broker]),
  cutFromZooKeeper: (site) =>
    cut(
      site,
      [site.victim.broker],
      [site.victim, ...site.others].map(({ member }) => member),
    ),
  cutFromOneServer: (site) => cut(site, both(site.victim), both(site.others[0])),
  cutFromServers: (site) => cut(site, both(site.victim), site.others.flatMap(both)),
  memberCut: (site) =>
    cut(
      site,
      [site.victim.member],
      site.others.map(({ member }) => member),
    ),
  unreachable: ({ world, victim, others }: BrokerSite) =>
    world.net.drop(
      others.map(({ broker }) => broker),
      victim.broker,
      BROKER_PORT,
    ),
  rejecting: ({ world, victim, others }: BrokerSite) =>
    world.net.reject(
      others.map(({ broker }) => broker),
      victim.broker,
      BROKER_PORT,
    ),
  reachesNobody({ world, victim, others }: BrokerSite): void {
    for (const { broker } of others) world.net.drop([victim.broker], broker, BROKER_PORT);
  },
} satisfies Record<string, (site: FaultSite) => void>;

/** What must move no role. */
export const NUISANCES = {
  pauses({ world, victim, others, draws }): void {
    for (let atMs = 0; atMs < 12_000; atMs += 3000)
      for (const node of both(draws.pick([victim, victim, ...others]))) {
        world.after(atMs, () => node.pause());
        world.after(atMs + 2000, () => node.resume());
      }
  },
  delay({ world }): void {
    world.net.options.latencyMs = [90, 110];
  },
  allDisksSlow({ victim, others, draws }: BrokerSite): void {
    for (const { broker } of [victim, ...others]) broker.disk.hang({ ms: draws.between(2500, 4000), blocks: false });
  },
  zooKeeperDown({ victim, others }): void {
    for (const { member } of [victim, ...others]) member.kill();
  },
} satisfies Record<string, (site: FaultSite) => void>;
