import { counted, someOf } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";
import { machineCount, sharedMachines } from "../health/machines.ts";
import { partitionsWhere } from "../health/predicates.ts";
import type { Facts } from "./facts.ts";

/** Machines that run several brokers, or should. */

export function machinesIn({ cluster }: Facts): ReadonlyMap<number, string> {
  return sharedMachines(
    (cluster?.brokers ?? []).flatMap(({ id, advertised }) =>
      advertised === undefined ? [] : { id, host: advertised.address.host },
    ),
  );
}

export function checkSaturation({ cluster }: Facts): Finding[] {
  const brokers = cluster?.brokers ?? [];
  const spread = brokers.some(({ saturation }) => saturation === undefined)
    ? 'If other brokers have less to do, run "odradek rebalance" first. '
    : "";
  return brokers.flatMap(({ id, saturation }) =>
    saturation === undefined
      ? []
      : warning(
          "event-loop-saturated",
          `The event loop of broker ${id} has been ${saturation.loopPercent} % busy for a minute, ` +
            `beside ${counted(saturation.idleCores, "idle core")}.`,
          `${spread}To use those cores, run more brokers on its server: ` +
            `raise "brokers" for that host in cluster.yaml, deploy, and rebalance (docs/operate/sizing.md).`,
        ),
  );
}

export function checkSharedMachines(facts: Facts): Finding[] {
  const { topics = [], brokers = [] } = facts.cluster ?? {};
  const shared = machinesIn(facts);
  // A replica that moves between two brokers of a machine is on both for a while.
  const crowded = (factorMin: number): string[] =>
    partitionsWhere(
      topics,
      ({ replicas, adding }) =>
        adding.length === 0 && replicas.length >= factorMin && machineCount(replicas, shared) < replicas.length,
    );
  const names = crowded(0);
  if (names.length === 0) return [];
  const machines = machineCount(
    brokers.map(({ id }) => id),
    shared,
  );
  const message = `${counted(names.length, "partition")} with two replicas on one machine, which are lost together: ${someOf(names)}.`;
  return [
    crowded(machines + 1).length > 0
      ? warning(
          "replicas-share-machine",
          message,
          `The cluster has ${counted(machines, "machine")}. Add one and rebalance, ` +
            "or lower the replication factor of each topic that has more replicas:",
          `odradek topics alter TOPIC --replication-factor ${machines}`,
        )
      : warning(
          "replicas-share-machine",
          message,
          "Move them apart. Clients can go on meanwhile.",
          "odradek rebalance --execute",
        ),
  ];
}
