import type { Timers } from "../../../host/clock.ts";
import { within } from "../../../host/wait.ts";
import { settled } from "../../../lib/error.ts";
import { formatAddress, type Address } from "../../../lib/network/address.ts";

interface Attempt<Connection> {
  readonly endpoint: Address;
  readonly connection: Promise<Connection>;
}

interface Rules<Connection> {
  readonly connect: (endpoint: Address) => Promise<Connection>;
  /** After this time the next endpoint is tried too, so that a broker that hangs costs no more. */
  readonly aloneMs: number;
}

/** Connects to each endpoint once, in their order, and hands the attempts out as they end. */
export class ConnectAttempts<Connection> {
  readonly #timers: Timers;
  readonly #rules: Rules<Connection>;
  /** The next one is first. */
  readonly #untried: Address[];
  readonly #pending = new Map<Address, Promise<Attempt<Connection>>>();

  constructor(timers: Timers, endpoints: readonly Address[], rules: Rules<Connection>) {
    this.#timers = timers;
    this.#rules = rules;
    const byName = new Map<string, Address>();
    for (const endpoint of endpoints)
      if (!byName.has(formatAddress(endpoint))) byName.set(formatAddress(endpoint), endpoint);
    this.#untried = [...byName.values()];
  }

  get hasMore(): boolean {
    return this.#untried.length + this.#pending.size > 0;
  }

  async next(): Promise<Attempt<Connection>> {
    const { connect, aloneMs } = this.#rules;
    for (;;) {
      const endpoint = this.#untried.shift();
      if (endpoint !== undefined) {
        const attempt = { endpoint, connection: connect(endpoint) };
        const ending = settled(attempt.connection).then(() => attempt);
        this.#pending.set(endpoint, ending);
      }
      const first = Promise.race(this.#pending.values());
      const hasAlternative = this.#untried.length > 0 && aloneMs < Infinity;
      const ended = await (hasAlternative ? within(this.#timers, aloneMs, first) : first);
      if (ended === undefined) continue;
      this.#pending.delete(ended.endpoint);
      return ended;
    }
  }
}
