import { flatName } from "../protocol/topic-name.ts";

export interface TopicNames {
  has(name: string): boolean;
  /** The topics whose names equal this one, or differ from it only in '.' and '_'. They would share their metrics. */
  colliding(name: string): readonly string[];
}

/** Values by topic. It also finds colliding names, without visiting the others. */
export class TopicMap<V> extends Map<string, V> implements TopicNames {
  /** Only the names with a dot. Any other is its own flat name. */
  readonly #byFlatName = new Map<string, readonly string[]>();

  override set(name: string, value: V): this {
    if (name.includes(".") && !this.has(name)) this.#byFlatName.set(flatName(name), [...this.#withDots(name), name]);
    return super.set(name, value);
  }

  override delete(name: string): boolean {
    const others = this.#withDots(name).filter((other) => other !== name);
    if (others.length > 0) this.#byFlatName.set(flatName(name), others);
    else this.#byFlatName.delete(flatName(name));
    return super.delete(name);
  }

  override clear(): void {
    this.#byFlatName.clear();
    super.clear();
  }

  colliding(name: string): readonly string[] {
    const flat = flatName(name);
    return this.has(flat) ? [...this.#withDots(name), flat] : this.#withDots(name);
  }

  #withDots(name: string): readonly string[] {
    return this.#byFlatName.get(flatName(name)) ?? [];
  }
}

export function topicNamesOf(names: Iterable<string>): TopicNames {
  const topics = new TopicMap<true>();
  for (const name of names) topics.set(name, true);
  return topics;
}

/** The names that are in either at the time of a lookup. */
export function namesInEither(one: TopicNames, other: TopicNames): TopicNames {
  return {
    has: (name) => one.has(name) || other.has(name),
    colliding: (name) => [...new Set([...one.colliding(name), ...other.colliding(name)])],
  };
}
