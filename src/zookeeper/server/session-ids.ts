import { firstSessionId } from "../protocol/connect.ts";
import { sessionId, type SessionId } from "../protocol/ids.ts";

/**
 * Generates session ids, counting up from the server id and the wall-clock start time. Apache's server uses the
 * system's monotonic clock. Ours may restart with each process, and a reused id would give one client's session to
 * another. Source: SessionTrackerImpl.initializeNextSession.
 */
export class SessionIds {
  #next: SessionId;

  constructor(serverId: number, wallMs: number) {
    this.#next = firstSessionId(serverId, wallMs);
  }

  /** Returns the next id that is not in `known`. */
  next(known: { has(id: SessionId): boolean }): SessionId {
    while (known.has(this.#next)) this.#next = sessionId(this.#next + 1n);
    const id = this.#next;
    this.#next = sessionId(id + 1n);
    return id;
  }
}
