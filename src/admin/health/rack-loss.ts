import {
  GROUP_METADATA_TOPIC,
  isInternalTopic,
  TRANSACTION_STATE_TOPIC,
} from "../../kafka/protocol/internal-topics.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import { chosenRack, evenShare } from "../../lib/network/racks.ts";

/** A running or planned cluster. A server whose rack is unknown is taken to survive the loss of any rack. */
export interface RackLayout {
  /** ZooKeeper's members without the observers, or KRaft's controllers. */
  readonly voters: readonly RackVoter[];
  readonly isKraft?: boolean | undefined;
  readonly brokers: readonly RackBroker[];
  readonly partitions: readonly RackPartition[];
  /** For the topics that do not exist yet. */
  readonly defaults?: readonly RackDefault[] | undefined;
}

export interface RackVoter {
  readonly id: number;
  readonly rack: string | undefined;
}

export interface RackBroker {
  readonly id: number;
  /** The `host-ID` that deploy derives counts as none. */
  readonly rack: string | undefined;
  /** The same for brokers on one machine. Undefined for one that has its own. */
  readonly machine?: string | undefined;
}

export interface RackPartition {
  readonly topic: string;
  readonly replicas: readonly number[];
  readonly minIsr: number;
}

export interface RackDefault {
  /** Such as default.replication.factor. */
  readonly key: string;
  readonly factor: number;
  readonly minIsr: number;
}

/** `unwritable`: fewer than min.insync.replicas remain, so acks=all fails. `lost`: no replica remains. */
export type Outcome = "survives" | "unwritable" | "lost";

/** Topics are judged by their worst partition and by replicas alone. Without a quorum, no leader is replaced either. */
export interface RackLoss {
  readonly rack: string;
  /** The ids of the voters in the rack. */
  readonly voters: readonly number[];
  readonly stopsQuorum: boolean;
  /** Sorted, and without the internal topics. */
  readonly lostTopics: readonly string[];
  readonly unwritableTopics: readonly string[];
  readonly groups: Outcome;
  readonly transactions: Outcome;
  /** The keys of the defaults under which a new topic may not survive. */
  readonly unsafeDefaults: readonly string[];
  /** Whether the rack alone can acknowledge writes to a partition that has replicas elsewhere, once those are out of sync. */
  readonly acknowledgesAlone: boolean;
}

/** What the loss of each rack would do while all replicas are in sync. Empty for a cluster in fewer than two racks. */
export function rackLosses(layout: RackLayout): RackLoss[] {
  const machines = machinesByRack(layout);
  return racksOf(layout).map((rack) => lossOf(rack, layout, machines));
}

/** Sorted. Empty unless there are at least two, and some broker has one. */
export function racksOf(layout: RackLayout): string[] {
  const ofBrokers = [...machinesByRack(layout).keys()];
  const racks = new Set([...ofBrokers, ...layout.voters.flatMap(({ rack }) => rack ?? [])]);
  return ofBrokers.length === 0 || racks.size < 2 ? [] : [...racks].toSorted();
}

/** How many machines run brokers in each rack. Racks without a broker are left out. */
export function machinesByRack({ brokers }: RackLayout): Map<string, number> {
  const machines = new Map<string, Set<string | number>>();
  for (const { id, rack, machine } of brokers) {
    const name = chosenRack(id, rack);
    if (name !== undefined) machines.set(name, (machines.get(name) ?? new Set()).add(machine ?? id));
  }
  return new Map(Array.from(machines, ([rack, { size }]) => [rack, size]));
}

/** Brokers cap min.insync.replicas at the replication factor. */
function outcomeOf(remaining: number, { factor, minIsr }: Omit<RackDefault, "key">): Outcome {
  if (remaining === 0) return "lost";
  return remaining < Math.min(minIsr, factor) ? "unwritable" : "survives";
}

function lossOf(rack: string, layout: RackLayout, machines: ReadonlyMap<string, number>): RackLoss {
  const brokers = new Set(layout.brokers.filter((broker) => broker.rack === rack).map(({ id }) => id));
  const voters = layout.voters.filter((voter) => voter.rack === rack).map(({ id }) => id);
  const outcomes = new Map<string, Outcome>();
  let acknowledgesAlone = false;
  for (const { topic, replicas, minIsr } of layout.partitions) {
    const inside = sumOf(replicas, (id) => Number(brokers.has(id)));
    if (inside === 0) continue;
    const outcome = outcomeOf(replicas.length - inside, { factor: replicas.length, minIsr });
    if (outcome !== "survives" && outcomes.get(topic) !== "lost") outcomes.set(topic, outcome);
    if (outcome !== "lost" && inside >= minIsr) acknowledgesAlone = true;
  }

  const unsafeDefaults: string[] = [];
  const counts = [...machines.values()];
  const areRacksKnown = layout.brokers.every((broker) => broker.rack !== undefined);
  for (const setting of areRacksKnown ? (layout.defaults ?? []) : []) {
    const inside = Math.min(machines.get(rack) ?? 0, evenShare(counts, setting.factor));
    const placed = Math.min(
      setting.factor,
      sumOf(counts, (count) => count),
    );
    if (inside > 0 && outcomeOf(placed - inside, setting) !== "survives") unsafeDefaults.push(setting.key);
    if (inside < placed && inside >= setting.minIsr) acknowledgesAlone = true;
  }

  const topicsThatAre = (outcome: Outcome): string[] =>
    [...outcomes.keys()].filter((topic) => outcomes.get(topic) === outcome && !isInternalTopic(topic)).toSorted();
  return {
    rack,
    voters,
    stopsQuorum: voters.length > 0 && 2 * voters.length >= layout.voters.length,
    lostTopics: topicsThatAre("lost"),
    unwritableTopics: topicsThatAre("unwritable"),
    groups: outcomes.get(GROUP_METADATA_TOPIC) ?? "survives",
    transactions: outcomes.get(TRANSACTION_STATE_TOPIC) ?? "survives",
    unsafeDefaults: [...new Set(unsafeDefaults)],
    acknowledgesAlone,
  };
}
