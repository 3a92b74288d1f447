import type { SimNode } from "../../src/host/sim/node.ts";
import { must } from "../../src/lib/assert.ts";
import { BROKER_PORT, type ClusterWorld } from "../kafka/cluster-world.ts";
import { NUISANCES, OUTAGES, type BrokerSite } from "../outages/faults.ts";

interface Broker {
  readonly id: number;
  readonly broker: SimNode;
}

interface Site extends BrokerSite {
  readonly cluster: ClusterWorld;
  readonly victim: Broker;
  /** In random order. */
  readonly others: readonly Broker[];
  readonly forMs: number;
  readonly reserveBytes: number;
}

/** What a fault has broken. */
export interface Damage {
  readonly description: string;
  /** Pairs of brokers whose link is cut in at least one direction. */
  readonly links?: readonly (readonly [number, number])[];
  /** Brokers with a fault of their own. */
  readonly brokers?: readonly number[];
  /** The broker whose ZooKeeper session may expire. */
  readonly silenced?: number;
}

/** Each lasts until everything is healed. */
export const FAULTS = {
  cutLink: (site) => cut(site, 1),
  flappingLink,
  cutFromSeveral: (site) => cut(site, site.draws.between(2, site.others.length)),
  fullDirectory: (site) => fill(site, 0),
  fullDirectories: (site) => fill(site, site.draws.between(1, site.others.length)),
  frozenDisk: silencing((site) => OUTAGES.frozenDisk(site)),
  hungSyncs: onVictim((site) => OUTAGES.hungSyncs(site)),
  hungReads: onVictim((site) => OUTAGES.hungReads(site)),
  slowDisk: onVictim((site) => OUTAGES.slowDisk(site)),
  hungDirectory: onVictim(({ victim, cluster, draws }) =>
    victim.broker.disk.hang({ under: draws.pick(cluster.logDirectories), blocks: false }),
  ),
  allDisksSlow(site): Damage {
    NUISANCES.allDisksSlow(site);
    return { description: "on all brokers", brokers: site.cluster.brokerIds };
  },
  silent: silencing((site) => OUTAGES.silent(site)),
  cutFromZooKeeper: silencing(({ world, victim, cluster }) => world.net.partition([victim.broker], cluster.members)),
  zooKeeperDown({ world, cluster: { members, brokers } }): Damage {
    for (const member of members) member.kill();
    for (const broker of brokers) world.net.dropNew(brokers, broker, BROKER_PORT);
    return { description: "with no new connections between brokers" };
  },
} satisfies Record<string, (site: Site) => Damage>;

export type TwinKind = keyof typeof FAULTS;

function onVictim(inject: (site: Site) => void): (site: Site) => Damage {
  return (site) => {
    inject(site);
    return { description: `on ${site.victim.id}`, brokers: [site.victim.id] };
  };
}

function silencing(inject: (site: Site) => void): (site: Site) => Damage {
  return (site) => ({ ...onVictim(inject)(site), silenced: site.victim.id });
}

function cut(site: Site, count: number): Damage {
  const { victim, draws } = site;
  const others = site.others.slice(0, count);
  const how = draws.pick(["cutFromBrokers", "cutFromBrokers", "unreachable", "rejecting", "reachesNobody"] as const);
  OUTAGES[how]({ ...site, others });
  return {
    description: `between ${victim.id} and ${others.map(({ id }) => id).join()} (${how})`,
    links: others.map(({ id }) => [victim.id, id]),
  };
}

function flappingLink({ world, victim, others, draws, forMs }: Site): Damage {
  const other = must(others[0], "another broker");
  for (let atMs = 0; atMs < forMs;) {
    const downMs = Math.min(draws.between(1000, 12_000), forMs - atMs);
    world.after(atMs, () => {
      world.net.clog(victim.broker, other.broker, downMs);
      world.net.clog(other.broker, victim.broker, downMs);
    });
    atMs += downMs + draws.between(300, 6000);
  }
  return { description: `between ${victim.id} and ${other.id}`, links: [[victim.id, other.id]] };
}

/** Leaves producers no room on either side: a part of the reserve with safeguards, and nothing without. */
function fill({ cluster, victim, others, draws, reserveBytes }: Site, moreBrokers: number): Damage {
  const full = [victim, ...others.slice(0, moreBrokers)];
  const places = full.map(({ id, broker }) => {
    const directory = draws.pick(cluster.logDirectories);
    // Followers stop at half of the reserve.
    const share = draws.pick([0.4, 0.9]);
    broker.disk.leaveFree(directory, share * reserveBytes);
    return `${id}:${directory} (${share} reserves left)`;
  });
  return { description: `on ${places.join(", ")}`, brokers: full.map(({ id }) => id) };
}
