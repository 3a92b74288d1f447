import { isLoopback } from "../../lib/address.ts";

/** Followed by the host's id. */
export const HOST_RACK = "host-";

export interface AdvertisedBroker {
  readonly id: number;
  readonly host: string;
  readonly rack: string | null;
}

/**
 * By broker id, a name for the machine of each broker that shares it with another. Kafka does not say which do, so they are
 * those that advertise one host and have the same rack, or none. A whole cluster at one host is a local one or is
 * behind a proxy, unless it has the rack that `odradek deploy` gives a host. A loopback address says nothing.
 */
export function sharedMachines(brokers: readonly AdvertisedBroker[]): Map<number, string> {
  const isOneHost = brokers.every(({ host }) => host === brokers[0]?.host);
  const nameOf = ({ host, rack }: AdvertisedBroker): string => (rack === null ? host : `${host} in rack ${rack}`);
  const known = brokers.filter(({ host, rack }) => !isLoopback(host) && (!isOneHost || rack?.startsWith(HOST_RACK)));
  const shared = known.filter((one) => known.some((other) => other !== one && nameOf(other) === nameOf(one)));
  return new Map(shared.map((broker) => [broker.id, nameOf(broker)]));
}

/** On how many machines these brokers are. */
export function machineCount(ids: Iterable<number>, shared: ReadonlyMap<number, string>): number {
  return new Set(Array.from(ids, (id) => shared.get(id) ?? id)).size;
}
