import { crc32 } from "node:zlib";

/** Who asks for a new entry. */
export interface StateClient {
  readonly clientId: string | null;
  readonly clientHost: string;
  readonly principal?: { readonly name: string };
}

/** What a client asks to add. */
export interface StateEntry {
  /** The same whenever this entry is added. */
  readonly key: string;
  readonly bytes: number;
  /** It is kept as long as the entry, so it must not hold on to a request. */
  exists(): boolean;
}

export interface Holder {
  /** The user, or the address of a client that has not logged in. A careless client often has a new id each time. */
  readonly name: string;
  bytes: number;
  /** The part of `bytes` that was added to a full pool. */
  reserveBytes: number;
  lastHost: string;
  lastClientId: string | null;
}

interface Sample {
  readonly entry: StateEntry;
  readonly holder: Holder;
  /** How much state it stands for. */
  readonly bytes: number;
  readonly addedMs: number;
  isInReserve: boolean;
}

/** Also the time that an admitted entry has to come into existence. */
const CHECK_INTERVAL_MS = 2000;

/**
 * Estimates how much of one kind of state each user or address holds. An owner in every entry would cost much memory,
 * so this remembers the owners of a sample, with about one entry for every `sampleBytes`, for as long as they exist.
 */
export class StateHolders {
  readonly #sampleBytes: number;
  readonly #holders = new Map<string, Holder>();
  /** By the hash of the key, so that an entry that is removed and added again counts once. */
  readonly #samples = new Map<number, Sample>();
  #checkedMs = -Infinity;

  constructor(sampleBytes: number) {
    this.#sampleBytes = Math.ceil(sampleBytes);
  }

  find(client: StateClient): Readonly<Holder> | undefined {
    return this.#holders.get(holderName(client));
  }

  largestFirst(): Holder[] {
    return [...this.#holders.values()].toSorted((a, b) => b.bytes - a.bytes);
  }

  add(client: StateClient, entry: StateEntry, isInReserve: boolean, nowMs: number): void {
    const hash = crc32(entry.key);
    const isSampled = hash / 2 ** 32 < entry.bytes / this.#sampleBytes;
    if (!isSampled) return;
    this.#remove(hash);
    const name = holderName(client);
    const holder = this.#holders.get(name) ?? { name, bytes: 0, reserveBytes: 0, lastHost: "", lastClientId: null };
    const bytes = Math.max(Math.ceil(entry.bytes), this.#sampleBytes);
    holder.bytes += bytes;
    if (isInReserve) holder.reserveBytes += bytes;
    holder.lastHost = client.clientHost;
    holder.lastClientId = client.clientId;
    this.#holders.set(name, holder);
    this.#samples.set(hash, { entry, holder, bytes, addedMs: nowMs, isInReserve });
  }

  /** At intervals, forgets the entries that are gone, and who used the reserve if that is free again. */
  check(nowMs: number, isReserveFree: () => boolean): void {
    if (nowMs - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = nowMs;
    for (const [hash, { entry, addedMs }] of this.#samples)
      if (nowMs - addedMs >= CHECK_INTERVAL_MS && !entry.exists()) this.#remove(hash);
    if (!isReserveFree()) return;
    for (const sample of this.#samples.values()) {
      sample.isInReserve = false;
      sample.holder.reserveBytes = 0;
    }
  }

  #remove(hash: number): void {
    const sample = this.#samples.get(hash);
    if (sample === undefined) return;
    const { holder, bytes, isInReserve } = sample;
    this.#samples.delete(hash);
    holder.bytes -= bytes;
    if (isInReserve) holder.reserveBytes -= bytes;
    if (holder.bytes === 0) this.#holders.delete(holder.name);
  }
}

function holderName({ principal, clientHost }: StateClient): string {
  const hasLoggedIn = principal !== undefined && principal.name !== "ANONYMOUS";
  return hasLoggedIn ? `User:${principal.name}` : clientHost;
}
