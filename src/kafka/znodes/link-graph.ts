import { must } from "../../lib/assert.ts";
import type { HealthReport } from "./health.ts";
import type { Incarnation } from "./probes.ts";

/** Broker `from` gets no answer from broker `to`. */
export interface CutLink {
  readonly from: number;
  readonly to: number;
}

interface Peers {
  /** In either direction. */
  readonly cut: Set<number>;
  readonly reached: ReadonlySet<number>;
}

/** What the health reports say about each link between two brokers: it is cut, it works, or that is not known yet. */
export class LinkGraph {
  readonly cuts: readonly CutLink[];
  readonly #peers = new Map<number, Peers>();
  /** A broker without pings never confirms a link. While one is registered, every link that is not cut counts as working. */
  readonly #hasBrokerWithoutPings: boolean;

  constructor(reports: readonly HealthReport[]) {
    const epochs = new Map(reports.map(({ id, epoch }) => [id, epoch]));
    // A report about an earlier registration of a broker says nothing about its present one.
    const present = (peers: readonly Incarnation[]): number[] =>
      peers.filter(({ id, epoch }) => epochs.get(id) === epoch).map(({ id }) => id);
    this.#hasBrokerWithoutPings = reports.some(({ reaches }) => reaches === undefined);
    for (const { id, reaches = [] } of reports)
      this.#peers.set(id, { cut: new Set(), reached: new Set(present(reaches)) });
    this.cuts = reports.flatMap(({ id: from, unreachable }) => present(unreachable).map((to) => ({ from, to })));
    for (const { from, to } of this.cuts) {
      this.#peersOf(from).cut.add(to);
      this.#peersOf(to).cut.add(from);
    }
  }

  cutCount(broker: number): number {
    return this.#peersOf(broker).cut.size;
  }

  hasMoreCuts(broker: number, other: number): boolean {
    return this.cutCount(broker) > this.cutCount(other);
  }

  /** Whether that holds even if `other` turns out to share each cut of `broker` on which it has no verdict yet. */
  surelyHasMoreCuts(broker: number, other: number): boolean {
    if (!this.hasMoreCuts(broker, other)) return false;
    const undecided = [...this.#peersOf(broker).cut].filter((peer) => peer !== other && this.#isUndecided(other, peer));
    return this.cutCount(broker) > this.cutCount(other) + undecided.length;
  }

  /** No broker can be worse connected than such a one, however the other links turn out. */
  isCutFromAll(broker: number): boolean {
    return this.cutCount(broker) === this.#peers.size - 1;
  }

  #isUndecided(one: number, other: number): boolean {
    if (this.#hasBrokerWithoutPings || this.#peersOf(one).cut.has(other)) return false;
    return !this.#peersOf(one).reached.has(other) || !this.#peersOf(other).reached.has(one);
  }

  #peersOf(broker: number): Peers {
    return must(this.#peers.get(broker), "a broker with a report");
  }
}
