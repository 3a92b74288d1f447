import { BROKER_ID_STEP, firstBrokerOf } from "../../lib/network/racks.ts";

export { BROKER_ID_STEP };

export interface AdvertisedBroker {
  readonly id: number;
  readonly host: string;
}

/**
 * By broker id, a name for the machine of each broker that shares it with another. Kafka does not say which do, and one
 * advertised host may be a proxy's. So they must also have the ids that `odradek deploy` gives a host's brokers.
 */
export function sharedMachines(brokers: readonly AdvertisedBroker[]): Map<number, string> {
  const shared = new Map<number, string>();
  for (const { id, host } of brokers) {
    const first = firstBrokerOf(id);
    if (first === id || !brokers.some((other) => other.id === first && other.host === host)) continue;
    for (const one of [first, id]) shared.set(one, `host ${first}`);
  }
  return shared;
}

/** On how many machines these brokers are. */
export function machineCount(ids: Iterable<number>, shared: ReadonlyMap<number, string>): number {
  return new Set(Array.from(ids, (id) => shared.get(id) ?? id)).size;
}
