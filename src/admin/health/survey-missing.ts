import type { BrokerRegistration } from "../../kafka/znodes/broker.ts";
import { formatAddress, sameAddress, type Address } from "../../lib/network/address.ts";
import type { PortFacts } from "./facts.ts";
import type { BrokerProbes } from "./survey-brokers.ts";

export interface MissingBrokers {
  readonly ids: readonly number[];
  readonly registered: readonly BrokerRegistration[];
  /** The ports at which this client reaches the registered brokers. */
  readonly ports: readonly number[];
  readonly bootstrap: readonly Address[];
  readonly members: readonly Address[];
}

/**
 * Looks for brokers that have lost their registration, and with it their address: among the bootstrap addresses, and
 * beside the members, if the other brokers run beside theirs. Returns what it finds by broker id.
 */
export async function findMissingBrokers(probes: BrokerProbes, known: MissingBrokers): Promise<Map<number, PortFacts>> {
  const { ids, registered, ports, bootstrap, members } = known;
  const found = new Map<number, PortFacts>();
  if (ids.length === 0) return found;
  const taken = registered.flatMap(({ endpoints }) => endpoints);
  const hasBroker = ({ host }: Address): boolean => taken.some((at) => at.host === host);
  const bare = members.some(hasBroker) ? members.filter((member) => !hasBroker(member)) : [];
  const candidates = [...bootstrap, ...bare.flatMap(({ host }) => ports.map((port) => ({ host, port })))];
  const distinct = new Map(candidates.map((at) => [formatAddress(at), at]));
  const unclaimed = [...distinct.values()].filter((at) => !taken.some((other) => sameAddress(at, other)));
  const responses = await Promise.all(unclaimed.map((at) => probes.ask(at)));
  for (const { address, metadata } of responses) {
    const id = metadata?.brokers.find((broker) => sameAddress(broker, address))?.nodeId;
    if (id !== undefined && ids.includes(id)) found.set(id, { address, error: undefined });
  }
  // An address that does not answer cannot say whose it is, so there must be no choice.
  const [mute, ...otherMutes] = responses.filter(({ error }) => error !== undefined);
  const [id, ...otherIds] = ids.filter((each) => !found.has(each));
  if (mute !== undefined && id !== undefined && otherMutes.length + otherIds.length === 0)
    found.set(id, { address: mute.address, error: mute.error });
  return found;
}
