/** The weight of earlier responses in a follower's speed. */
const DECAY = 0.8;
/** In-sync followers are held to this part of the speed of one that catches up. The rest shortens its backlog. */
const SPEED_PART = 0.7;
/** They are never slowed by more than this factor, and not at all for a follower that would need more. */
const SLOWDOWN_MAX = 2;

/** How fast a follower replicates while its responses are full. */
export class FetchSpeed {
  #bytes = 0;
  #ms = 0;
  /** Undefined unless the last response was full. */
  #last: { readonly bytes: number; sentMs: number } | undefined;

  sentFull(bytes: number, nowMs: number): void {
    if (this.#last !== undefined) {
      this.#bytes = DECAY * this.#bytes + this.#last.bytes;
      this.#ms = DECAY * this.#ms + nowMs - this.#last.sentMs;
    }
    this.#last = { bytes, sentMs: nowMs };
  }

  sentPartial(): void {
    this.#last = undefined;
  }

  /** A pause is no part of the follower's own time. */
  paused(ms: number): void {
    if (this.#last !== undefined) this.#last.sentMs += ms;
  }

  /** How long this follower's next response must wait, so that `lagging` gains on it. */
  pauseMsFor(lagging: FetchSpeed, nowMs: number): number {
    const [own, other] = [this.#msPerByte(nowMs), lagging.#msPerByte(nowMs)];
    if (this.#last === undefined || own === undefined || other === undefined) return 0;
    if (other >= SLOWDOWN_MAX * own) return 0;
    const wanted = Math.min(other / SPEED_PART, SLOWDOWN_MAX * own);
    return Math.max(0, (wanted - own) * this.#last.bytes);
  }

  /** A follower that has stopped fetching appears ever slower. */
  #msPerByte(nowMs: number): number | undefined {
    if (this.#last === undefined || this.#bytes === 0) return undefined;
    const withLast = (this.#ms + nowMs - this.#last.sentMs) / (this.#bytes + this.#last.bytes);
    return Math.max(this.#ms / this.#bytes, withLast);
  }
}
