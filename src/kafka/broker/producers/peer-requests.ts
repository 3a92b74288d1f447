import type { Host } from "../../../host/host.ts";
import { isOperational } from "../../../lib/error.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { NegotiatedConnection } from "../../client/connection/api-negotiation.ts";
import type { BrokerEndpoint } from "../../client/connection/controller-link.ts";
import { PeerLink } from "../../client/connection/peer-link.ts";
import type { ClientSecurity } from "../../client/connection/security.ts";
import { peerClientId, type PeerPurpose } from "../../protocol/peer-client-ids.ts";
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
  /** Whether the broker cannot be reached from here, or its disk hangs. */
  isUnresponsive(brokerId: number): boolean;
}

export interface PeerProtocol<Item, Result> {
  /** Ends the client id. */
  readonly name: PeerPurpose;
  /** Responses identify items by this key, so a request holds at most one item with each. */
  keyOf(item: Item): string | number;
  /** Whether a broker other than the intended one would give this result. A missing result counts as one. */
  readonly isDenial?: (result: Result) => boolean;
  /** Sends one request. Resolves with the results by key. */
  exchange(connection: NegotiatedConnection, items: readonly Item[]): Promise<ReadonlyMap<string | number, Result>>;
}

interface Queued<Item, Result> {
  readonly item: Item;
  readonly settle: (result: Result | undefined) => void;
}

interface Peer<Item, Result> {
  readonly endpoint: BrokerEndpoint;
  readonly link: PeerLink<NegotiatedConnection>;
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
  readonly #known = new Map<number, Peer<Item, Result>>();
  readonly #tasks: TaskGroup;
  #closed = false;

  constructor(peers: Peers, protocol: PeerProtocol<Item, Result>) {
    this.#peers = peers;
    this.#protocol = protocol;
    this.#tasks = new TaskGroup((error) => peers.host.fail(error));
    // Such a broker may never respond, and its work may have moved to others.
    peers.metadata.watch(() => {
      for (const peer of this.#known.values()) {
        const now = endpointOf(peers.metadata, peers.listenerName, peer.endpoint.id);
        const isGone = now?.host !== peer.endpoint.host || now.port !== peer.endpoint.port;
        if (isGone || peers.isUnresponsive(peer.endpoint.id)) this.#drop(peer);
      }
      return this.#closed;
    });
  }

  /** Makes one attempt. Resolves with undefined if the broker is unknown, unreachable or does not respond in time. */
  send(brokerId: number, item: Item): Promise<Result | undefined> {
    const peer = this.#peerOf(brokerId);
    if (peer === undefined) return Promise.resolve(undefined);
    if (!peer.isBusy) this.#tasks.run(() => this.#drain(peer));
    peer.isBusy = true;
    return new Promise((settle) => peer.queue.push({ item, settle }));
  }

  /** Ends the attempts that wait for this broker. */
  abandon(brokerId: number): void {
    const peer = this.#known.get(brokerId);
    if (peer !== undefined) this.#drop(peer);
  }

  close(): void {
    this.#closed = true;
    for (const peer of this.#known.values()) this.#drop(peer);
  }

  #peerOf(brokerId: number): Peer<Item, Result> | undefined {
    const known = this.#known.get(brokerId);
    if (known !== undefined || this.#closed) return known;
    const endpoint = endpointOf(this.#peers.metadata, this.#peers.listenerName, brokerId);
    if (endpoint === undefined) return undefined;
    const peer = {
      endpoint,
      link: new PeerLink({
        address: () => endpoint,
        connect: (_, onHandshake) => this.#connect(endpoint, onHandshake),
      }),
      sending: [],
      queue: [],
      isBusy: false,
    };
    this.#known.set(brokerId, peer);
    return peer;
  }

  async #drain(peer: Peer<Item, Result>): Promise<void> {
    try {
      while (peer.queue.length > 0) {
        const connection = await peer.link.connection();
        const items = this.#take(peer);
        const results = await this.#protocol.exchange(connection, items);
        for (const { item, settle } of peer.sending.splice(0)) settle(results.get(this.#protocol.keyOf(item)));
        // The peer's name may have led to another broker, so the next request looks it up again.
        if ([...results.values()].every((result) => this.#protocol.isDenial?.(result) === true)) peer.link.disconnect();
      }
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#drop(peer);
    }
    peer.isBusy = false;
  }

  /** Moves the items of the next request out of the queue. */
  #take(peer: Peer<Item, Result>): Item[] {
    const keys = new Set<string | number>();
    for (const queued of peer.queue.splice(0)) {
      const key = this.#protocol.keyOf(queued.item);
      (keys.has(key) || keys.size >= ITEMS_PER_REQUEST_MAX ? peer.queue : peer.sending).push(queued);
      keys.add(key);
    }
    return peer.sending.map(({ item }) => item);
  }

  #connect(
    { host: address, port }: BrokerEndpoint,
    onHandshake: (abort: () => void) => void,
  ): Promise<NegotiatedConnection> {
    const { host, brokerId, requestTimeoutMs, security } = this.#peers;
    const clientId = peerClientId(brokerId, this.#protocol.name);
    return NegotiatedConnection.connect(host, {
      host: address,
      port,
      clientId,
      security,
      onHandshake,
      connectTimeoutMs: requestTimeoutMs,
      requestTimeoutMs,
    });
  }

  #drop(peer: Peer<Item, Result>): void {
    if (this.#known.get(peer.endpoint.id) === peer) this.#known.delete(peer.endpoint.id);
    peer.link.close();
    for (const { settle } of [...peer.sending.splice(0), ...peer.queue.splice(0)]) settle(undefined);
  }
}
