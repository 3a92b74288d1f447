import type { Host } from "../../host/host.ts";
import { Fill, StateLimit } from "../../host/state-limits.ts";

const CONNECTION_BYTES = { plaintext: 8 * 1024, tls: 48 * 1024 } as const;
/** An address with fewer connections may use the reserve. If it is a peer's, the memory does not limit it. */
const FEW_CONNECTIONS = 50;

/**
 * Counts the connections from each address, across all listeners of a broker. `limitOf` is called for every new
 * connection, because the limits are dynamic configs. Source: ConnectionQuotas in SocketServer.scala.
 */
export class ConnectionQuotas {
  readonly #limitOf: (address: string) => number;
  readonly #peers: ReadonlySet<string>;
  readonly #counts = new Map<string, number>();

  /** Undefined without a host. */
  readonly memory: StateLimit | undefined;
  #bytes = 0;

  constructor(limitOf: (address: string) => number, host?: Host, peers: ReadonlySet<string> = new Set()) {
    this.#peers = peers;
    this.memory = host && new StateLimit(host, "connections", { bytes: () => this.#bytes });
    this.#limitOf = limitOf;
  }

  countOf(address: string): number {
    return this.#counts.get(address) ?? 0;
  }

  isAtLimit(address: string): boolean {
    return this.countOf(address) >= this.#limitOf(address);
  }

  /** Counts a new connection. Returns false, without counting it, if the memory is at its limit. */
  take(address: string, isTls: boolean, isProtected = false): boolean {
    const count = this.countOf(address);
    const hasFew = count < FEW_CONNECTIONS;
    const upTo = isProtected || (hasFew && this.#peers.has(address)) ? Infinity : hasFew ? Fill.reserve : Fill.full;
    if (this.memory?.admits({ clientHost: address, clientId: null }, upTo) === false) return false;
    this.#bytes += CONNECTION_BYTES[isTls ? "tls" : "plaintext"];
    this.#counts.set(address, count + 1);
    return true;
  }

  release(address: string, isTls = false): void {
    this.#bytes -= CONNECTION_BYTES[isTls ? "tls" : "plaintext"];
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
