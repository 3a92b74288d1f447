import type { StateLimit, StatePool } from "../../host/state-limits.ts";
import { stringBytes } from "../../lib/bytes/heap-bytes.ts";
import type { ClientConnection } from "./connection.ts";

/** Every connection may have this much, so that an ordinary login works with a full pool. */
const FREE_BYTES = 4096;

/** Decides whether a connection may add a digest identity. Anyone can invent those, because they are not verified. */
export class IdentityLimit {
  readonly #limit: StateLimit;
  readonly #bytesByConnection = new Map<number, number>();
  #bytes = 0;

  constructor(pool: StatePool) {
    this.#limit = pool.add("identities", { bytes: () => this.#bytes });
  }

  get refusal(): string {
    return this.#limit.refusal;
  }

  /** If so, the identity counts until `release`. Its user name is a slice that keeps the credentials in memory. */
  admits({ id, remoteHost }: ClientConnection, credentials: string): boolean {
    const bytes = stringBytes(credentials);
    const ownBytes = (this.#bytesByConnection.get(id) ?? 0) + bytes;
    const entry = { key: `${id} ${ownBytes}`, bytes, exists: () => this.#bytesByConnection.has(id) };
    const client = { clientHost: remoteHost, clientId: null };
    if (ownBytes > FREE_BYTES && !this.#limit.admits(client, "more", entry)) return false;
    this.#bytesByConnection.set(id, ownBytes);
    this.#bytes += bytes;
    return true;
  }

  release({ id }: ClientConnection): void {
    this.#bytes -= this.#bytesByConnection.get(id) ?? 0;
    this.#bytesByConnection.delete(id);
  }
}
