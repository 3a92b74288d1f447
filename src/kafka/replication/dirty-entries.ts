/** An ordered set. Entries enter and leave it in every fetch, which a flag makes cheaper than a hash table. */
export class DirtyEntries<E extends { isDirty: boolean }> {
  #list: E[] = [];
  #hasDeleted = false;

  /** In the order in which they were added. It grows with further calls of `add`. */
  get list(): readonly E[] {
    if (this.#hasDeleted) this.#list = this.#list.filter(({ isDirty }) => isDirty);
    this.#hasDeleted = false;
    return this.#list;
  }

  add(entry: E): void {
    if (entry.isDirty) return;
    entry.isDirty = true;
    this.#list.push(entry);
  }

  /** For an entry that is never added again. */
  delete(entry: E): void {
    this.#hasDeleted ||= entry.isDirty;
    entry.isDirty = false;
  }

  /** Empties the list. `add` ignores each of the entries until the caller has cleared its `isDirty`. */
  take(): E[] {
    const taken = this.list as E[];
    this.#list = [];
    return taken;
  }
}

/** Returns the list itself if it is in order, as a short one usually is. */
export function byRank<E extends { readonly rank: number }>(entries: E[]): E[] {
  for (let at = 1; at < entries.length; at++)
    if ((entries[at - 1] as E).rank > (entries[at] as E).rank) return entries.toSorted((a, b) => a.rank - b.rank);
  return entries;
}
