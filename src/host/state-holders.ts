/** Who asks for a new entry. */
export interface StateClient {
  readonly clientId: string | null;
  readonly clientHost: string;
  readonly principal?: { readonly name: string };
}

export interface Holder {
  /** The user, or the address of a client that has not logged in. A careless client often has a new id each time. */
  readonly name: string;
  bytes: number;
  lastHost: string;
  lastClientId: string | null;
}

const HOLDERS_MAX = 1000;
/** Long enough that nearly all admitted entries have been stored. */
const RECONCILE_INTERVAL_MS = 1000;
/** Once the state has shrunk to this part of its peak, the counts no longer tell whose entries are left. */
const FORGET_BELOW_PEAK = 0.75;

/**
 * Estimates how much of one kind of state each user or address holds. Kafka's formats store no owner, so this counts
 * what each has added. What is removed is taken from the smallest holders first, so that a client that keeps replacing
 * a few entries does not come to look large.
 */
export class StateHolders {
  readonly #holders = new Map<string, Holder>();
  /** The size that the state would have if nothing had been removed since the last reconciliation. */
  #expectedBytes = 0;
  #peakBytes = 0;
  #reconciledMs = -Infinity;

  bytesOf(client: StateClient): number {
    return this.#holders.get(holderName(client))?.bytes ?? 0;
  }

  largestFirst(): Holder[] {
    return [...this.#holders.values()].toSorted((a, b) => b.bytes - a.bytes);
  }

  add(client: StateClient, addedBytes: number): void {
    const name = holderName(client);
    const bytes = this.bytesOf(client) + addedBytes;
    this.#holders.set(name, { name, bytes, lastHost: client.clientHost, lastClientId: client.clientId });
    this.#expectedBytes += addedBytes;
    if (this.#holders.size <= HOLDERS_MAX) return;
    for (const small of this.largestFirst().slice(HOLDERS_MAX / 2)) this.#holders.delete(small.name);
  }

  /** Accounts for removed entries, given the size of the whole state. */
  reconcile(bytes: number, nowMs: number): void {
    if (nowMs - this.#reconciledMs < RECONCILE_INTERVAL_MS) return;
    this.#reconciledMs = nowMs;
    if (bytes < FORGET_BELOW_PEAK * this.#peakBytes) {
      this.#holders.clear();
      this.#peakBytes = 0;
    }
    if (bytes < this.#expectedBytes) this.#remove(this.#expectedBytes - bytes);
    this.#expectedBytes = bytes;
    this.#peakBytes = Math.max(this.#peakBytes, bytes);
  }

  #remove(removedBytes: number): void {
    let left = removedBytes;
    for (const holder of this.largestFirst().toReversed()) {
      if (holder.bytes > left) {
        holder.bytes -= left;
        return;
      }
      left -= holder.bytes;
      this.#holders.delete(holder.name);
    }
  }
}

function holderName({ principal, clientHost }: StateClient): string {
  const hasLoggedIn = principal !== undefined && principal.name !== "ANONYMOUS";
  return hasLoggedIn ? `User:${principal.name}` : clientHost;
}
