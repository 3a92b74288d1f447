interface Link<T> {
  readonly item: T;
  next: Link<T> | undefined;
}

/** First in, first out. An array that keeps running empty is slower, because it frees and allocates its room each time. */
export class Queue<T> {
  #first: Link<T> | undefined;
  #last: Link<T> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): T | undefined {
    return this.#first?.item;
  }

  push(item: T): void {
    const link: Link<T> = { item, next: undefined };
    if (this.#last === undefined) this.#first = link;
    else this.#last.next = link;
    this.#last = link;
    this.#size++;
  }

  shift(): T | undefined {
    const link = this.#first;
    if (link === undefined) return undefined;
    this.#first = link.next;
    // A dead link in the old generation would otherwise keep all later ones alive through minor collections.
    link.next = undefined;
    if (--this.#size === 0) this.#last = undefined;
    return link.item;
  }

  some(holds: (item: T) => boolean): boolean {
    for (let link = this.#first; link !== undefined; link = link.next) if (holds(link.item)) return true;
    return false;
  }

  clear(): void {
    this.#first = undefined;
    this.#last = undefined;
    this.#size = 0;
  }
}
