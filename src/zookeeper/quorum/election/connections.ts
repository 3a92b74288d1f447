import type { Timer } from "../../../host/clock.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Connection, Listener, Network } from "../../../host/net.ts";
import { listenWithRetry } from "../../../host/listen-with-retry.ts";
import { Sleeper } from "../../../host/wait.ts";
import { formatAddress, type Address } from "../../../lib/network/address.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import { FrameDecoder } from "../../../lib/bytes/frames.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import type { Greeting } from "../../security/quorum-network.ts";
import { decodeInitialMessage, encodeInitialMessage, FRAME_BYTES_MAX, type InitialMessage } from "./notification.ts";

/**
 * Keeps one connection per pair of members, opened by the one with the larger id. The smaller may dial too: it sends
 * its id and disconnects, and the larger dials back. Source: server/quorum/QuorumCnxManager.java.
 *
 * Each peer has a one-message send queue, in which a newer message replaces an older one. If the queue is empty when a
 * connection opens, the last message is resent, since it may have been lost with the previous connection. There is no
 * automatic reconnect: only the next `send` or `connectAll` dials again.
 */

export interface ConnectionsOptions {
  readonly host: Pick<Host, "clock" | "net" | "timers" | "log" | "fail">;
  readonly id: number;
  /** This member's election address, as advertised to its peers. */
  readonly address: Address;
  /** Undefined listens on all addresses. */
  readonly listenHost: string | undefined;
  /** Called for each dial. Returns undefined if the id is not a member. */
  readonly addressOf: (id: number) => Address | undefined;
  /** Tried if `addressOf` fails: the peer may already have activated a config that is still pending here. */
  readonly nextAddressOf?: (id: number) => Address | undefined;
  readonly connectTimeoutMs: number;
  /** How long an inbound connection may take to send its initial message. */
  readonly handshakeTimeoutMs: number;
  /** The number of attempts to bind the port; 0 means unlimited. */
  readonly bindTries: number;
  /** Returns the network to use instead of the host's, if members authenticate each other. */
  readonly secured?: ((greeting: Greeting) => Network & { readonly sendsGreeting: boolean }) | undefined;
  /** Receives a message without its length prefix. The buffer is only valid during the call. */
  readonly onMessage: (from: number, message: Buffer) => void;
}

const BIND_RETRY_MS = 1000;
/** The limit on inbound connections that have not yet sent their id. */
const UNIDENTIFIED_MAX = 256;
/** The limit on tracked peers, which only non-members could reach. */
const PEERS_MAX = 1024;

interface Peer {
  readonly id: number;
  link: Link | undefined;
  dialling: boolean;
  /** Why the last dial failed. */
  failure: string | undefined;
  /** The message waiting for a connection, or for the socket to drain. */
  queued: Buffer | undefined;
  last: Buffer | undefined;
}

interface Link {
  readonly connection: Connection;
  readonly decoder: FrameDecoder;
  /** Undefined until the remote end has sent its id. */
  peer: Peer | undefined;
  /** The bytes of the initial message received so far. */
  handshake: Buffer;
  timer: Timer | undefined;
  /** The remote end sent this member's own id, and is ignored until the handshake times out. */
  ignored: boolean;
  /** The socket's send buffer is full. */
  full: boolean;
  dropped: boolean;
}

export class Connections {
  readonly #options: ConnectionsOptions;
  /** Undefined if the network sends it. */
  readonly #initialMessage: Buffer | undefined;
  readonly #peers = new Map<number, Peer>();
  readonly #unidentified = new Set<Link>();
  readonly #dials: TaskGroup;
  #nextAnonymousId = -1;
  #listener: Listener | undefined;
  readonly #bindRetry: Sleeper;
  #closed = false;

  constructor(options: ConnectionsOptions) {
    const own = encodeInitialMessage(options.id, options.address);
    const net = options.secured?.({ own, endsWithin: (bytes) => decodeInitialMessage(bytes).kind !== "incomplete" });
    this.#options = net === undefined ? options : { ...options, host: { ...options.host, net } };
    this.#bindRetry = new Sleeper(options.host.timers);
    this.#initialMessage = net?.sendsGreeting === true ? undefined : own;
    this.#dials = new TaskGroup((error) => options.host.fail(error));
  }

  /** Binds the election port. Rejects with EADDRINUSE, EADDRNOTAVAIL, EACCES, … after `bindTries` failed attempts. */
  async listen(): Promise<void> {
    const { host, listenHost, address, bindTries } = this.#options;
    const at = { host: listenHost, port: address.port };
    const accept = (connection: Connection): void => this.#accept(connection);
    const unbound = new Condition(host, host.log);
    for (let tries = 1; !this.#closed; tries++) {
      try {
        // Only the first attempt waits for the address to come up. If it is still missing, it is misconfigured.
        const listener = await (tries === 1 ? listenWithRetry(host, at, accept) : host.net.listen(at, accept));
        unbound.end("Bound the election port", { port: address.port });
        if (this.#closed) await listener.close();
        else this.#listener = listener;
        return;
      } catch (error) {
        if (tries === bindTries || !isOperational(error)) {
          unbound.close();
          throw error;
        }
        unbound.holds(() => ({
          message: "Failed to bind the election port, retrying",
          reason: toError(error).message,
          action: "Check this member's server.N line and myid, and whether another process uses the port",
          fields: { port: address.port },
        }));
      }
      await this.#bindRetry.sleep(BIND_RETRY_MS);
    }
    unbound.close();
  }

  /** `frame` is a length-prefixed message. The caller must not modify it afterwards. */
  send(to: number, frame: Buffer): void {
    const peer = this.#peer(to);
    if (this.#closed || peer === undefined) return;
    peer.queued = frame;
    if (peer.link === undefined) this.#dial(peer, this.#options.addressOf(to));
    else this.#flush(peer, peer.link);
  }

  /** Dials every peer that is not connected. */
  connectAll(): void {
    for (const peer of this.#peers.values()) this.#dial(peer, this.#options.addressOf(peer.id));
  }

  /** Whether at least one peer's queue has been fully sent. */
  get delivered(): boolean {
    for (const { queued, last, link } of this.#peers.values())
      if (queued === undefined && (last !== undefined || link !== undefined)) return true;
    return false;
  }

  /** The ids of the connected peers, in no particular order. */
  get connected(): number[] {
    return [...this.#peers.values()].filter(({ link }) => link !== undefined).map(({ id }) => id);
  }

  /** Why there is no connection to a peer; undefined if there is one. */
  failureOf(id: number): string | undefined {
    const peer = this.#peers.get(id);
    return peer?.link === undefined ? (peer?.failure ?? "not connected") : undefined;
  }

  /** Stops sending and receiving. A dial in progress completes without effect. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#bindRetry.close();
    for (const link of this.#unidentified) this.#drop(link);
    for (const { link } of this.#peers.values()) if (link !== undefined) this.#drop(link);
    await this.#listener?.close();
  }

  #peer(id: number): Peer | undefined {
    const known = this.#peers.get(id);
    if (known !== undefined || this.#peers.size >= PEERS_MAX) return known;
    const peer: Peer = { id, link: undefined, dialling: false, failure: undefined, queued: undefined, last: undefined };
    this.#peers.set(id, peer);
    return peer;
  }

  /** Drops the state of a disconnected peer that is not in the ensemble. */
  #forgetNonMember(peer: Peer): void {
    if (peer.link === undefined && !peer.dialling && this.#options.addressOf(peer.id) === undefined)
      this.#peers.delete(peer.id);
  }

  #dial(peer: Peer, address: Address | undefined): void {
    if (this.#closed || peer.link !== undefined || peer.dialling) return;
    if (address === undefined) {
      this.#options.host.log.warn("No election address known for peer", { peer: peer.id });
      this.#forgetNonMember(peer);
      return;
    }
    peer.dialling = true;
    this.#dials.run(async () => {
      const { host, connectTimeoutMs, nextAddressOf } = this.#options;
      const next = nextAddressOf?.(peer.id) ?? address;
      let connection: Connection | undefined;
      for (const at of formatAddress(next) === formatAddress(address) ? [address] : [address, next]) {
        try {
          connection = await host.net.connect({ ...at, timeoutMs: connectTimeoutMs });
          peer.failure = undefined;
          break;
        } catch (error) {
          if (!isOperational(error)) throw error;
          peer.failure = toError(error).message;
          host.log.debug("Failed to connect to a peer's election port", { peer: peer.id, reason: peer.failure });
        }
      }
      peer.dialling = false;
      if (connection !== undefined) this.#dialled(peer, connection);
      this.#forgetNonMember(peer);
    });
  }

  #dialled(peer: Peer, connection: Connection): void {
    // A link opened in the meantime is the larger id's, and that peer would close it on receiving our initial message.
    if (this.#closed || peer.link !== undefined) {
      connection.destroy();
    } else if (peer.id > this.#options.id) {
      connection.start({ data: () => undefined, close: () => undefined });
      if (this.#initialMessage !== undefined) connection.write(this.#initialMessage);
      connection.end();
    } else {
      const link = this.#link(connection);
      if (this.#initialMessage !== undefined) connection.write(this.#initialMessage);
      this.#adopt(peer, link);
    }
  }

  #accept(connection: Connection): void {
    if (this.#closed || this.#unidentified.size >= UNIDENTIFIED_MAX) {
      connection.destroy();
      return;
    }
    const link = this.#link(connection);
    link.timer = this.#options.host.timers.after(this.#options.handshakeTimeoutMs, () => this.#drop(link));
    this.#unidentified.add(link);
  }

  #link(connection: Connection): Link {
    const decoder = new FrameDecoder({ frameBytesMax: FRAME_BYTES_MAX });
    const link: Link = {
      connection,
      decoder,
      peer: undefined,
      handshake: Buffer.alloc(0),
      timer: undefined,
      ignored: false,
      full: false,
      dropped: false,
    };
    connection.start({
      data: (chunk) => this.#received(link, chunk),
      drain: () => {
        link.full = false;
        if (link.peer !== undefined) this.#flush(link.peer, link);
      },
      close: () => this.#drop(link),
    });
    return link;
  }

  #received(link: Link, chunk: Buffer): void {
    if (link.dropped) return;
    if (link.peer !== undefined) {
      this.#readFrames(link, link.peer, chunk);
      return;
    }
    if (link.ignored) return;
    link.handshake = Buffer.concat([link.handshake, chunk]);
    const message = decodeInitialMessage(link.handshake);
    if (message.kind === "incomplete") return;
    if (message.kind === "malformed") {
      this.#options.host.log.warn("Received an invalid initial message on the election port", {
        from: link.connection.remoteHost,
        why: message.why,
      });
      this.#drop(link);
      return;
    }
    this.#identified(link, message);
  }

  #identified(link: Link, { id: given, address, bytes }: Extract<InitialMessage, { kind: "complete" }>): void {
    const { host, id: ownId, addressOf } = this.#options;
    const id = given ?? this.#nextAnonymousId--;
    const rest = link.handshake.subarray(bytes);
    link.handshake = Buffer.alloc(0);
    if (id === ownId) {
      host.log.warn("Election peer has this member's own id: check for a duplicate myid", {
        from: link.connection.remoteHost,
      });
      link.ignored = true;
      return;
    }
    if (id < ownId) {
      this.#drop(link);
      // A peer dials only when it has no connection, so any link we hold for it is stale.
      const stale = this.#peers.get(id)?.link;
      if (stale !== undefined) this.#drop(stale);
    }
    const peer = this.#peer(id);
    if (peer === undefined) {
      this.#drop(link);
    } else if (id < ownId) {
      this.#dial(peer, address ?? addressOf(id));
    } else {
      this.#adopt(peer, link);
      if (rest.length > 0) this.#readFrames(link, peer, rest);
    }
  }

  #readFrames(link: Link, peer: Peer, chunk: Buffer): void {
    const wellFormed = link.decoder.push(chunk, (frame) => {
      if (link.dropped) return;
      if (frame.length > 0) this.#options.onMessage(peer.id, frame);
      else this.#refuse(link, peer, 0);
    });
    if (!wellFormed) this.#refuse(link, peer, link.decoder.refusedLength);
  }

  #refuse(link: Link, peer: Peer, length: number | undefined): void {
    this.#options.host.log.warn("Received an election message with an invalid length", { peer: peer.id, length });
    this.#drop(link);
  }

  #adopt(peer: Peer, link: Link): void {
    const before = peer.link;
    peer.link = link;
    peer.failure = undefined;
    link.peer = peer;
    link.timer?.cancel();
    this.#unidentified.delete(link);
    if (before !== undefined) this.#drop(before);
    if (peer.queued === undefined && peer.last !== undefined) link.full = !link.connection.write(peer.last);
    this.#flush(peer, link);
  }

  #flush(peer: Peer, link: Link): void {
    if (peer.queued === undefined || link.full) return;
    peer.last = peer.queued;
    peer.queued = undefined;
    link.full = !link.connection.write(peer.last);
  }

  #drop(link: Link): void {
    if (link.dropped) return;
    link.dropped = true;
    link.timer?.cancel();
    this.#unidentified.delete(link);
    link.connection.destroy();
    const { peer } = link;
    if (peer?.link !== link) return;
    peer.link = undefined;
    this.#forgetNonMember(peer);
  }
}
