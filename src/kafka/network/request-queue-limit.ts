/**
 * Counts the requests that have been read but not yet started, across all listeners of a broker (queued.max.requests).
 * At the limit no connection reads ahead. A request that can start at once is never queued, so it is never held up.
 */
export class RequestQueueLimit {
  queued = 0;
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  get isReached(): boolean {
    return this.queued >= this.#max;
  }
}
