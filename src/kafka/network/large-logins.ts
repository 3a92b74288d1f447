/** Only a login with a long token exceeds this. */
export const SMALL_LOGIN_BYTES = 4096;
const LARGE_LOGINS_MAX = 256;

/**
 * The connections of a listener that are sending a large request before they have authenticated. A real client sends it
 * at once, so when there are too many, the one that has taken longest gives way.
 */
export class LargeLogins {
  /** Oldest first. */
  readonly #evictions = new Set<() => void>();

  add(evict: () => void): void {
    this.#evictions.add(evict);
    for (const oldest of this.#evictions) {
      if (this.#evictions.size <= LARGE_LOGINS_MAX) return;
      this.#evictions.delete(oldest);
      oldest();
    }
  }

  delete(evict: () => void): void {
    this.#evictions.delete(evict);
  }
}
