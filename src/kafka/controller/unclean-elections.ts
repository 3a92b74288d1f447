/** A string of the protocol holds 32,767 bytes. */
const TEXT_LENGTH_MAX = 30_000;

/** The unclean elections that this broker has held since it started. */
export class UncleanElections {
  total = 0;
  readonly #latest: string[] = [];
  #length = 0;

  add(partition: string, leaderEpoch: number): void {
    const entry = `${partition}:${leaderEpoch}`;
    this.total++;
    this.#latest.push(entry);
    this.#length += entry.length + 1;
    while (this.#length > TEXT_LENGTH_MAX) this.#length -= (this.#latest.shift() ?? "").length + 1;
  }

  /** As many of the latest as fit, oldest first, as in `orders-0:5,orders-1:3`. */
  get text(): string {
    return this.#latest.join();
  }
}
