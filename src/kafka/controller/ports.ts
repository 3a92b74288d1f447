import type { Decoded, Input } from "../../codec/schema.ts";
import type { Api } from "../protocol/api.ts";
import type { ZkReply, ZkRequest } from "../znodes/requests.ts";
import type { LiveBroker } from "./context.ts";

export interface WatchEvent {
  readonly kind: "created" | "deleted" | "dataChanged" | "childrenChanged";
  readonly path: string;
}

export interface ZooKeeperListener {
  /**
   * A watch set by a request fires once. Events are ordered with replies: an event arrives before the reply to any
   * later request. Watches survive a reconnect, but not the end of the session.
   */
  watch(event: WatchEvent): void;
  /** The session's watches and ephemeral znodes are gone. Called before any request can reach the next session. */
  sessionExpired(): void;
  sessionStarted(sessionId: bigint): void;
}

/** A ZooKeeper client that starts a new session whenever one ends. */
export interface ZooKeeperPort {
  /** 0 if there is no session. */
  readonly sessionId: bigint;
  /**
   * Sends the requests in order and resolves with one reply for each. After a connection loss, requests without a reply
   * are resent in order in the same session, so a create may find its own znode and a versioned write its own new
   * version. Rejects only if the session has ended or the client is closed.
   */
  request(batch: readonly ZkRequest[]): Promise<readonly ZkReply[]>;
  /** Returns a function that removes the listener. */
  listen(listener: ZooKeeperListener): () => void;
}

/** A connection to one broker's inter-broker listener, opened on first use and again after a failure. */
export interface BrokerLink {
  /** One request at a time. Rejects with an operational error if the broker is unreachable or does not respond. */
  send<A extends Api>(api: A, version: number, request: Input<A["request"]>): Promise<Decoded<A["response"]>>;
  /** Rejects the request in flight. */
  close(): void;
}

export interface BrokerLinks {
  /** `current` returns the latest registration, whose endpoints can change within a broker epoch. */
  open(broker: LiveBroker, current: () => LiveBroker | undefined): BrokerLink;
}
