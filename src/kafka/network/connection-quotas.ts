/**
 * Counts the connections from each address, across all listeners of a broker. `limitOf` is called for every new
 * connection, because the limits are dynamic configs. Source: ConnectionQuotas in SocketServer.scala.
 */
export class ConnectionQuotas {
  readonly #limitOf: (address: string) => number;
  readonly #counts = new Map<string, number>();

  constructor(limitOf: (address: string) => number) {
    this.#limitOf = limitOf;
  }

  countOf(address: string): number {
    return this.#counts.get(address) ?? 0;
  }

  /** Counts a new connection. Returns false, without counting it, if the address is at its limit. */
  take(address: string): boolean {
    const count = this.countOf(address);
    if (count >= this.#limitOf(address)) return false;
    this.#counts.set(address, count + 1);
    return true;
  }

  release(address: string): void {
    const left = this.countOf(address) - 1;
    if (left > 0) this.#counts.set(address, left);
    else this.#counts.delete(address);
  }
}

/** What the connection rates say about a new connection: it is served or closed after `delayMs`. */
export interface Admission {
  readonly isAdmitted: boolean;
  readonly delayMs: number;
}

/** The most connections of one listener that wait because of a connection rate. Further ones are closed at once. */
export const DELAYED_CONNECTIONS_MAX = 1000;
