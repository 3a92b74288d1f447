import type { Host } from "../../../host/host.ts";
import { isOperational } from "../../../lib/error.ts";
import { TaskGroup } from "../../../lib/task-group.ts";
import { NegotiatedConnection } from "../../client/api-negotiation.ts";
import type { BrokerEndpoint } from "../../client/controller-link.ts";
import type { ClientSecurity } from "../../client/security.ts";
import { endpointOf } from "../metadata/endpoints.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** How to reach the other brokers. */
export interface Peers {
  readonly host: Host;
  readonly brokerId: number;
  readonly metadata: MetadataCache;
  /** The inter-broker listener. */
  readonly listenerName: string;
  readonly security?: ClientSecurity;
  readonly requestTimeoutMs: number;
}

export interface PeerProtocol<Item, Result> {
  /** Ends the client id. */
  readonly name: string;
  /** Responses identify items by this key, so a request holds at most one item with each. */
  keyOf(item: Item): string | number;
  /** Sends one request. Resolves with the results by key. */
  exchange(connection: NegotiatedConnection, items: readonly Item[]): Promise<ReadonlyMap<string | number, Result>>;
}

interface Queued<Item, Result> {
  readonly item: Item;
  readonly settle: (result: Result | undefined) => void;
}

interface Link<Item, Result> {
  readonly endpoint: BrokerEndpoint;
  connection: NegotiatedConnection | undefined;
  /** The items of the request in flight. */
  sending: Queued<Item, Result>[];
  queue: Queued<Item, Result>[];
  isBusy: boolean;
}

const ITEMS_PER_REQUEST_MAX = 1000;

/**
 * Sends items to other brokers, with one request in flight to each. Items that arrive meanwhile share the next request.
 * Source: kafka/common/InterBrokerSendThread.scala.
 */
export class PeerRequests<Item, Result> {
  readonly #peers: Peers;
  readonly #protocol: PeerProtocol<Item, Result>;
  readonly #links = new Map<number, Link<Item, Result>>();
  /** Not awaited by `close`: a connection attempt cannot be aborted, and its result is then discarded. */
  readonly #tasks: TaskGroup;
  #closed = false;

  constructor(peers: Peers, protocol: PeerProtocol<Item, Result>) {
    this.#peers = peers;
    this.#protocol = protocol;
    this.#tasks = new TaskGroup((error) => peers.host.fail(error));
    // A broker that has left the cluster may never respond, and its work has moved to others.
    peers.metadata.watch(() => {
      for (const link of this.#links.values()) {
        const now = endpointOf(peers.metadata, peers.listenerName, link.endpoint.id);
        if (now?.host !== link.endpoint.host || now.port !== link.endpoint.port) this.#drop(link);
      }
      return this.#closed;
    });
  }

  /** Makes one attempt. Resolves with undefined if the broker is unknown, unreachable or does not respond in time. */
  send(brokerId: number, item: Item): Promise<Result | undefined> {
    const link = this.#linkTo(brokerId);
    if (link === undefined) return Promise.resolve(undefined);
    if (!link.isBusy) this.#tasks.run(() => this.#drain(link));
    link.isBusy = true;
    return new Promise((settle) => link.queue.push({ item, settle }));
  }

  close(): void {
    this.#closed = true;
    for (const link of this.#links.values()) this.#drop(link);
  }

  #linkTo(brokerId: number): Link<Item, Result> | undefined {
    const known = this.#links.get(brokerId);
    if (known !== undefined || this.#closed) return known;
    const endpoint = endpointOf(this.#peers.metadata, this.#peers.listenerName, brokerId);
    if (endpoint === undefined) return undefined;
    const link = { endpoint, connection: undefined, sending: [], queue: [], isBusy: false };
    this.#links.set(brokerId, link);
    return link;
  }

  async #drain(link: Link<Item, Result>): Promise<void> {
    try {
      while (link.queue.length > 0) {
        if (link.connection?.closed !== false) link.connection = await this.#connect(link.endpoint);
        if (this.#links.get(link.endpoint.id) !== link) break;
        const items = this.#take(link);
        const results = await this.#protocol.exchange(link.connection, items);
        for (const { item, settle } of link.sending.splice(0)) settle(results.get(this.#protocol.keyOf(item)));
      }
      link.isBusy = false;
      if (this.#links.get(link.endpoint.id) !== link) this.#drop(link);
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#drop(link);
    }
  }

  /** Moves the items of the next request out of the queue. */
  #take(link: Link<Item, Result>): Item[] {
    const keys = new Set<string | number>();
    for (const queued of link.queue.splice(0)) {
      const key = this.#protocol.keyOf(queued.item);
      (keys.has(key) || keys.size >= ITEMS_PER_REQUEST_MAX ? link.queue : link.sending).push(queued);
      keys.add(key);
    }
    return link.sending.map(({ item }) => item);
  }

  #connect({ host: address, port }: BrokerEndpoint): Promise<NegotiatedConnection> {
    const { host, brokerId, requestTimeoutMs, security } = this.#peers;
    const clientId = `broker-${brokerId}-${this.#protocol.name}`;
    return NegotiatedConnection.connect(host, {
      host: address,
      port,
      clientId,
      security,
      connectTimeoutMs: requestTimeoutMs,
      requestTimeoutMs,
    });
  }

  #drop(link: Link<Item, Result>): void {
    if (this.#links.get(link.endpoint.id) === link) this.#links.delete(link.endpoint.id);
    link.connection?.close();
    for (const { settle } of [...link.sending.splice(0), ...link.queue.splice(0)]) settle(undefined);
  }
}
