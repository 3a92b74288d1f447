import type { Random } from "../../host/random.ts";

const ID_MAX = 0x7fff_ffff;

export interface SessionCacheOptions {
  /** max.incremental.fetch.session.cache.slots */
  readonly slots: number;
  readonly random: Random;
}

interface Cached {
  readonly id: number;
  beginRequest(): void;
  close(): void;
}

/**
 * Fetch sessions by id. Followers and consumers have one cache each; Apache Kafka shares one and gives followers
 * priority. Source: FetchSessionCache in kafka/server/FetchSession.scala.
 */
export class FetchSessionCache<S extends Cached> {
  readonly #options: SessionCacheOptions;
  readonly #sessions = new Map<number, S>();

  constructor(options: SessionCacheOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Least recently used first. */
  get sessions(): Iterable<S> {
    return this.#sessions.values();
  }

  get isFull(): boolean {
    return this.#sessions.size >= this.#options.slots;
  }

  get(id: number): S | undefined {
    return this.#sessions.get(id);
  }

  /** Creates a session with an unused id. The cache must not be full. */
  add(create: (id: number) => S): S {
    for (;;) {
      const id = 1 + this.#options.random.below(ID_MAX);
      if (this.#sessions.has(id)) continue;
      const session = create(id);
      this.#sessions.set(id, session);
      return session;
    }
  }

  /** Begins the session's next request. */
  resume(session: S): void {
    session.beginRequest();
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
  }

  drop(session: S): void {
    this.#sessions.delete(session.id);
    session.close();
  }
}
