/**
 * `corrupt`: the brokers sent a corrupt batch. `missing`: they lack records that the others have. `content`: their
 * records are not the others'. `outcome`: they treat a transaction as aborted, and the others as committed.
 * `marker`: they have abort markers that no coordinator wrote, which count once for each transaction.
 */
export type DifferenceKind = "corrupt" | "missing" | "content" | "outcome" | "marker";

export interface Difference {
  readonly kind: DifferenceKind;
  readonly brokers: readonly number[];
  readonly others: readonly number[];
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** How many records between the two offsets are affected. 0 for a corrupt batch, which cannot be counted. */
  readonly records: number;
}

/** One partition's differences. Those of one kind between the same brokers are merged, which bounds their number. */
export class Differences {
  readonly #found = new Map<string, Difference>();

  get all(): Difference[] {
    return [...this.#found.values()].toSorted((a, b) => a.firstOffset - b.firstOffset);
  }

  add(kind: DifferenceKind, brokers: readonly number[], others: readonly number[], offset: number): void {
    const name = `${kind} ${brokers.join()} ${others.join()}`;
    const { firstOffset = offset, lastOffset = offset, records = 0 } = this.#found.get(name) ?? {};
    this.#found.set(name, {
      kind,
      brokers,
      others,
      firstOffset: Math.min(firstOffset, offset),
      lastOffset: Math.max(lastOffset, offset),
      records: kind === "corrupt" ? 0 : records + 1,
    });
  }
}

/** Whether two readings of a partition have found the same thing. */
export function isSameDifference(a: Difference, b: Difference): boolean {
  return (
    a.kind === b.kind &&
    a.brokers.some((broker) => b.brokers.includes(broker)) &&
    a.firstOffset <= b.lastOffset &&
    b.firstOffset <= a.lastOffset
  );
}
