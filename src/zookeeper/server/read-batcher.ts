/** The shortest delay that timers support. */
export const PAUSE_MS = 1;
/** The length of the window over which the request rate is measured. */
const WINDOW_MS = 25;
/** The minimum request rate at which a pause is worth the cost of its timer. */
const REQUESTS_PER_MS_MIN = 4;
/** Reads that hold this many requests on average are large enough without pauses. */
const REQUESTS_PER_READ_ENOUGH = 32;
/** The fraction by which a measured rate may drop and still count as noise. */
const TOLERANCE = 0.2;
/** How long a decision stands. The time doubles, up to the maximum, each time pausing turns out to slow the client. */
const DECISION_MS = 1000;
const DECISION_MS_MAX = 64_000;

/**
 * Decides whether to pause briefly between socket reads so that a client's requests arrive in batches. Otherwise a
 * pipelining client is read two or three requests at a time, each costing both sides a wake-up, a read and a write.
 * A pause is free while the client has responses to process, but stalls a client that has reached its in-flight limit.
 * The server cannot see that limit, so it measures: if the request rate drops with pauses, it stops pausing.
 * Times are monotonic clock times in ms.
 */
export class ReadBatcher {
  #pausing = false;
  /** Requests per ms, measured without pauses. */
  #rate = 0;
  #windowStart = 0;
  #requests = 0;
  #reads = 0;
  /** Whether any read in this window held more than one request. */
  #pipelined = false;
  #decisionUntil = 0;
  #backoffMs = DECISION_MS;

  /** Records a read that held `requests` requests. Returns true if reading should pause for PAUSE_MS. */
  read(requests: number, now: number): boolean {
    this.#requests += requests;
    this.#reads += 1;
    if (requests > 1) this.#pipelined = true;
    const elapsedMs = now - this.#windowStart;
    if (elapsedMs >= WINDOW_MS) this.#decide(this.#requests / elapsedMs, now);
    return this.#pausing;
  }

  #hasSmallBatches(): boolean {
    return this.#pipelined && this.#requests < this.#reads * REQUESTS_PER_READ_ENOUGH;
  }

  #decide(rate: number, now: number): void {
    const decisionStands = now < this.#decisionUntil;
    if (this.#pausing) {
      const slowsClient = rate < this.#rate * (1 - TOLERANCE);
      // While the decision stands, keep measuring from the first pause instead of starting a new window.
      if (decisionStands && !slowsClient) return;
      this.#pausing = false;
      if (slowsClient) this.#decisionUntil = now + this.#backoffMs;
      this.#backoffMs = slowsClient ? Math.min(2 * this.#backoffMs, DECISION_MS_MAX) : DECISION_MS;
    } else if (!decisionStands && this.#hasSmallBatches() && rate >= REQUESTS_PER_MS_MIN) {
      this.#pausing = true;
      this.#rate = rate;
      this.#decisionUntil = now + DECISION_MS;
    }
    this.#windowStart = now;
    this.#requests = 0;
    this.#reads = 0;
    this.#pipelined = false;
  }
}
