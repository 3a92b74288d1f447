import type { Steps } from "../../lib/async/steps.ts";

export interface ExistingTopics extends Iterable<string> {
  has(name: string): boolean;
}

/** A name with more separators has too many spellings to look each of them up. */
const SEPARATORS_MAX = 8;

/**
 * The names that one request finds taken: those that exist, and those that it adds. Names collide if they differ only in
 * '.' and '_'. An ordinary name costs a few lookups, however many topics exist.
 */
export class TopicNames {
  readonly #existing: ExistingTopics;
  /** The added names, and the existing ones with many separators once they are needed. By their name in metrics. */
  readonly #byFlatName = new Map<string, Set<string>>();
  #hasScanned = false;

  constructor(existing: ExistingTopics) {
    this.#existing = existing;
  }

  add(name: string): void {
    const flat = flatName(name);
    this.#byFlatName.set(flat, (this.#byFlatName.get(flat) ?? new Set<string>()).add(name));
  }

  has(name: string): boolean {
    return this.#existing.has(name) || this.#byFlatName.get(flatName(name))?.has(name) === true;
  }

  /** `name` must be valid. */
  *colliding(name: string): Steps<string[]> {
    const spellings = hasManySeparators(name) ? [] : spellingsOf(name);
    if (spellings.length === 0) yield* this.#scan();
    yield spellings.length / 4;
    const existing = spellings.filter((spelling) => this.#existing.has(spelling));
    return [...new Set([...existing, ...(this.#byFlatName.get(flatName(name)) ?? [])])];
  }

  *#scan(): Steps<void> {
    if (this.#hasScanned) return;
    this.#hasScanned = true;
    for (const name of this.#existing) {
      if (hasManySeparators(name)) this.add(name);
      yield 0.5;
    }
  }
}

function flatName(name: string): string {
  return name.replaceAll(".", "_");
}

function hasManySeparators(name: string): boolean {
  return name.split(/[._]/).length - 1 > SEPARATORS_MAX;
}

function spellingsOf(name: string): string[] {
  const [first = "", ...rest] = name.split(/[._]/);
  let spellings = [first];
  for (const part of rest) spellings = spellings.flatMap((start) => [`${start}.${part}`, `${start}_${part}`]);
  return spellings;
}
