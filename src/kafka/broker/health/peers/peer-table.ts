import { formatAddress, type Address } from "../../../../lib/network/address.ts";
import type { Incarnation, ProbedBroker } from "../../../znodes/probes.ts";
import type { CrashDetector } from "./crash-detector.ts";
import type { Pinger } from "./pinger.ts";

/** One registration of another broker, at one inter-broker address. */
export interface Peer extends Incarnation {
  readonly address: Address;
}

/**
 * What watches a peer. Each has a connection of its own. A ping that times out closes its connection, and the crash
 * detector would take that for the end of the peer's process.
 */
interface Detectors {
  /** Notices a dead process. For a peer that has a probe znode. */
  crashDetector?: CrashDetector | undefined;
  /** Notices a silent link. For a peer that has a health report. */
  pinger?: Pinger | undefined;
}

interface Row {
  readonly peer: Peer;
  readonly detectors: Detectors;
}

/** The other brokers that this one watches. A peer has a row for as long as it has a detector. */
export class PeerTable {
  readonly #brokerId: number;
  readonly #interBrokerListener: string;
  /** By `keyOf`, so a broker that registers again or moves gets new detectors. */
  readonly #rows = new Map<string, Row>();

  constructor(brokerId: number, interBrokerListener: string) {
    this.#brokerId = brokerId;
    this.#interBrokerListener = interBrokerListener;
  }

  /** In the order in which their pingers started, which is also their order in this broker's health report. */
  get rows(): Iterable<Row> {
    return this.#rows.values();
  }

  /** Starts a detector of this kind for each of `brokers` that lacks one, and closes those of all other peers. */
  watchOnly<Kind extends keyof Detectors>(
    kind: Kind,
    brokers: readonly ProbedBroker[],
    start: (peer: Peer) => Detectors[Kind],
  ): void {
    const unlisted = new Set(this.#rows.values());
    for (const peer of this.#peersAmong(brokers)) {
      const row: Row = this.#rows.get(keyOf(peer)) ?? { peer, detectors: {} };
      // A new pinger moves its row to the end.
      if (kind === "pinger" && row.detectors.pinger === undefined) this.#rows.delete(keyOf(peer));
      this.#rows.set(keyOf(peer), row);
      row.detectors[kind] ??= start(peer);
      unlisted.delete(row);
    }
    for (const row of unlisted) this.#close(kind, row);
  }

  closeAll(kind: keyof Detectors): void {
    for (const row of this.#rows.values()) this.#close(kind, row);
  }

  #close(kind: keyof Detectors, { peer, detectors }: Row): void {
    detectors[kind]?.close();
    detectors[kind] = undefined;
    if (Object.values(detectors).every((detector) => detector === undefined)) this.#rows.delete(keyOf(peer));
  }

  #peersAmong(brokers: readonly ProbedBroker[]): Peer[] {
    return brokers.flatMap(({ id, epoch, endpoints }) => {
      const address = endpoints.find(({ listenerName }) => listenerName === this.#interBrokerListener);
      return id === this.#brokerId || address === undefined ? [] : [{ id, epoch, address }];
    });
  }
}

function keyOf({ epoch, address }: Peer): string {
  return `${epoch}@${formatAddress(address)}`;
}
