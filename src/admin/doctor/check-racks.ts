import { defaultMinIsr } from "../../kafka/config/replication-defaults.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { maxOf, minOf } from "../../lib/collections/lists.ts";
import { chosenRack } from "../../lib/network/racks.ts";
import type { Finding } from "../finding.ts";
import type { ClusterFacts, ReplicationKey } from "../health/facts.ts";
import { rackFindings } from "../health/rack-advice.ts";
import { racksOf, type RackDefault, type RackLayout, type RackVoter } from "../health/rack-loss.ts";
import { machinesIn } from "./check-shared-machines.ts";
import type { Facts } from "./facts.ts";

export function spansRacks(facts: Facts): boolean {
  return racksOf(rackLayoutOf(facts)).length > 0;
}

export function checkRacks(facts: Facts): Finding[] {
  return rackFindings(rackLayoutOf(facts));
}

/** Why the quorum was not judged. One voter without a rack is the usual member in a third place. */
export function uncheckedQuorum(facts: Facts): string | undefined {
  const { voters } = rackLayoutOf(facts);
  const unknown = voters.filter(({ rack }) => rack === undefined);
  if (2 * unknown.length < voters.length) return undefined;
  return voters.length === 0
    ? "its voters are unknown or have weights"
    : "its voters' host names are not those of brokers, so their racks are unknown. No rack may have half of them";
}

/** A partition that is being moved counts with the replicas that it will have. */
export function rackLayoutOf(facts: Facts): RackLayout {
  const { cluster } = facts;
  if (cluster === undefined || cluster.brokers.every(({ rack }) => rack === undefined))
    return { voters: [], brokers: [], partitions: [] };
  const machines = machinesIn(facts);
  return {
    voters: votersOf(cluster),
    isKraft: cluster.kraft !== undefined,
    brokers: cluster.brokers.map(({ id, rack }) => ({ id, rack, machine: machines.get(id) })),
    partitions: (cluster.topics ?? []).flatMap(({ name, minInsyncReplicas, partitions }) =>
      partitions.map(({ replicas, removing }) => ({
        topic: name,
        replicas: replicas.filter((id) => !removing.includes(id)),
        minIsr: minInsyncReplicas ?? minIsrOf(cluster, "min.insync.replicas", replicas.length - removing.length),
      })),
    ),
    defaults: defaultsOf(cluster),
  };
}

/** Empty if they are unknown, or if a majority of them is not what makes a quorum. */
function votersOf(cluster: ClusterFacts): RackVoter[] {
  const { kraft, ensemble, members } = cluster;
  if (kraft !== undefined)
    return (
      kraft.quorum?.voters.map(({ id, address }) => ({ id, rack: address && rackAt(cluster, address.host) })) ?? []
    );
  if (ensemble.length > 0)
    return ensemble
      .filter(({ vote }) => vote === undefined)
      .map(({ id, host }) => ({ id, rack: rackAt(cluster, host) }));
  const alone = members.find(({ state }) => state.kind === "serving" && state.mode === "standalone");
  return alone === undefined ? [] : [{ id: alone.id ?? 1, rack: rackAt(cluster, alone.address.host) }];
}

/** A host name that brokers of several racks share says nothing. */
function rackAt({ memberRacks, brokers }: ClusterFacts, host: string): string | undefined {
  const there = brokers.filter(({ advertised, presumed, otherListeners }) =>
    [advertised, presumed, ...otherListeners].some((port) => port?.address.host.toLowerCase() === host.toLowerCase()),
  );
  const [rack, ...others] = new Set(there.map((broker) => chosenRack(broker.id, broker.rack)));
  return memberRacks?.get(host) ?? (others.length === 0 ? rack : undefined);
}

const DEFAULTS = [
  ["default.replication.factor", "min.insync.replicas", undefined],
  ["offsets.topic.replication.factor", "min.insync.replicas", GROUP_METADATA_TOPIC],
  ["transaction.state.log.replication.factor", "transaction.state.log.min.isr", TRANSACTION_STATE_TOPIC],
] as const;

function defaultsOf(cluster: ClusterFacts): RackDefault[] {
  return DEFAULTS.flatMap(([key, minIsrKey, topic]) => {
    const factors = valuesOf(cluster, key);
    // Once an internal topic exists, its own replicas count.
    if (factors.length === 0 || cluster.topics?.some(({ name }) => name === topic) === true) return [];
    return { key, factor: minOf(factors), minIsr: minIsrOf(cluster, minIsrKey, minOf(factors)) };
  });
}

function minIsrOf(cluster: ClusterFacts, key: ReplicationKey, replicas: number): number {
  const configured = valuesOf(cluster, key);
  return configured.length === 0 ? defaultMinIsr(replicas) : maxOf(configured);
}

function valuesOf({ brokers }: ClusterFacts, key: ReplicationKey): number[] {
  return brokers.flatMap(({ settings }) => settings[key] ?? []);
}
