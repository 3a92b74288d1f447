import type { RequestContext } from "./request.ts";

/**
 * Detects late requests. A broker that times out resends its request over a new connection, and the original may arrive
 * afterwards, when the sender no longer waits for its response. Kafka 2.7.1 applies such requests.
 */
export class BrokerConnections {
  /** The newest connection used, by listener and sender. */
  readonly #newest = new Map<string, number>();

  isLate(senderId: number, { listenerName, connectionNumber }: RequestContext): boolean {
    const key = `${listenerName}/${senderId}`;
    if (connectionNumber < (this.#newest.get(key) ?? -1)) return true;
    this.#newest.set(key, connectionNumber);
    return false;
  }
}
