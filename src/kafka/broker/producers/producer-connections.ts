/** An estimate for a map entry and its key, without the key's characters. */
const ENTRY_BYTES = 280;

/**
 * The newest connection on which each key was seen. It keeps two generations of keys, and drops the older one when the
 * current one is full. A forgotten key counts as new, so lack of memory never makes a request late.
 */
export class ProducerConnections {
  readonly #generationBytesMax: number;
  #current = new Map<string, number>();
  #previous = new Map<string, number>();
  #currentBytes = 0;

  constructor(bytesMax: number) {
    this.#generationBytesMax = bytesMax / 2;
  }

  /** Returns the newest connection that the key had before this call, if it is remembered. */
  record(key: string, connectionNumber: number): number | undefined {
    const current = this.#current.get(key);
    if (current !== undefined && connectionNumber <= current) return current;
    const newest = current ?? this.#previous.get(key);
    if (current === undefined) this.#reserve(ENTRY_BYTES + 2 * key.length);
    this.#current.set(key, Math.max(connectionNumber, newest ?? -1));
    return newest;
  }

  #reserve(bytes: number): void {
    this.#currentBytes += bytes;
    if (this.#currentBytes <= this.#generationBytesMax) return;
    this.#previous = this.#current;
    this.#current = new Map();
    this.#currentBytes = bytes;
  }
}
