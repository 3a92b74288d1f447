import { Reader } from "../../codec/reader.ts";
import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import type { RequestBudget } from "../../host/request-budget.ts";
import { RequestReader, type ReceivedRequest } from "../../host/request-reader.ts";
import { must } from "../../lib/assert.ts";
import { decodeConnectRequest, type ConnectRequest } from "../protocol/connect.ts";
import { NO_SESSION, ZXID_ZERO, type SessionId, type Zxid } from "../protocol/ids.ts";
import { requestHeader, type Id } from "../protocol/records.ts";
import type { WatcherId } from "../tree/watches.ts";
import type { Expiring } from "./expiry-queue.ts";
import { isFourLetterWord } from "./four-letter-words.ts";
import { ReadBatcher, PAUSE_MS } from "./read-batcher.ts";
import { ConnectionStats } from "./stats.ts";

/** Events that a connection reports to its server. */
export interface ConnectionListener {
  /** Bytes were received or sent. */
  active(connection: ClientConnection): void;
  /** A complete packet was received. */
  received(connection: ClientConnection): void;
  sent(connection: ClientConnection): void;
  /** The connection stops reading until `Hold.handshake` is released. */
  connect(connection: ClientConnection, request: ConnectRequest): void;
  request(connection: ClientConnection, xid: number, type: number, body: Buffer): void;
  /** A four-letter word. `argument` is the eight bytes that follow stmk. The connection closes after the response. */
  command(connection: ClientConnection, word: string, argument: Buffer | undefined): void;
  /** The client sent invalid input, and the connection is being closed. */
  refused(connection: ClientConnection, reason: string): void;
  /** Called exactly once, after all other events. */
  closed(connection: ClientConnection): void;
}

/** Reasons for pausing a connection's input, as bit flags. */
export const Hold = { handshake: 1, throttled: 2, output: 4, batching: 8 } as const;
export type Hold = (typeof Hold)[keyof typeof Hold];

/** Reading pauses while more than this much output is buffered for the client. */
const UNREAD_BYTES_MAX = 4 * 1024 * 1024;
const WORD_BYTES = 4;
/** The size of stmk's argument: the trace mask as a long. */
const ARGUMENT_BYTES = 8;

/**
 * `word`: the first four bytes may be a four-letter word. `argument`: waiting for stmk's argument. `connect`: expecting
 * a ConnectRequest. `session`: reading requests. `command`: running a four-letter word.
 */
type Phase = "word" | "argument" | "connect" | "session" | "command" | "closed";

/**
 * A client's socket. Detects four-letter words, reads requests while no hold is active and memory allows, and writes
 * responses. The server interprets the messages. Source: NIOServerCnxn.
 */
export class ClientConnection implements Expiring {
  readonly id: WatcherId;
  readonly stats = new ConnectionStats();
  /** ms since the Unix epoch. */
  readonly establishedMs: number;
  expiresAt: number | undefined = undefined;
  session: SessionId = NO_SESSION;
  /**
   * The last zxid proposed when the session attached to this connection. Transactions up to it belong to earlier
   * connections, which may have used the same xids.
   */
  attachedAtZxid: Zxid = ZXID_ZERO;
  /** The idle timeout. Once there is a session, this is the session timeout. */
  timeoutMs: number;
  /** False if the ConnectRequest had no readOnly byte, in which case the response must omit it too. */
  sentReadOnlyFlag = false;
  /** Set once the client has requested a persistent watch. */
  hasPersistentWatches = false;
  /** The number of requests on this connection that are waiting for a response. */
  outstanding = 0;
  readonly #host: Pick<Host, "buffers" | "clock" | "timers">;
  readonly #socket: Connection;
  readonly #listener: ConnectionListener;
  readonly #frameBytesMax: number;
  readonly #reader: RequestReader;
  readonly #batcher = new ReadBatcher();
  #ids: readonly Id[];
  #phase: Phase = "word";
  /** Buffers the first bytes (a four-letter word or a frame length) if they arrive in pieces. */
  #first: Buffer = Buffer.alloc(0);
  #holds = 0;
  /** The requests that are waiting for a response, oldest first. Their memory counts until then. */
  readonly #unanswered: ReceivedRequest[] = [];
  #isReading = false;
  #isPaused = false;

  constructor(
    host: Pick<Host, "buffers" | "clock" | "timers">,
    socket: Connection,
    listener: ConnectionListener,
    options: {
      readonly id: WatcherId;
      readonly frameBytesMax: number;
      readonly timeoutMs: number;
      readonly budget: RequestBudget;
    },
  ) {
    this.#host = host;
    this.#socket = socket;
    this.#listener = listener;
    this.#frameBytesMax = options.frameBytesMax;
    this.#reader = new RequestReader(host, {
      budget: options.budget,
      frameBytesMax: options.frameBytesMax,
      kindOf: () => "write",
      onReady: () => this.#readRequests(),
      onStalled: (reason) => this.refuse(`an incomplete request timed out: ${reason}`),
    });
    this.#ids = [{ scheme: "ip", id: socket.remoteHost }];
    this.id = options.id;
    this.timeoutMs = options.timeoutMs;
    this.establishedMs = host.clock.wallMs();
  }

  start(): void {
    this.#socket.start({
      data: (chunk) => this.#receive(chunk),
      chunksAreBorrowed: true,
      drain: () => this.release(Hold.output),
      // A client may half-close right after sending a four-letter word, and still expects the response.
      end: () => this.#phase !== "command" && this.end(),
      close: () => this.#markClosed(),
    });
  }

  get remoteHost(): string {
    return this.#socket.remoteHost;
  }

  get remotePort(): number {
    return this.#socket.remotePort;
  }

  get open(): boolean {
    return this.#phase !== "closed";
  }

  /** Whether input is being read (no hold is active). */
  get reading(): boolean {
    return this.#holds === 0;
  }

  /** Whether output is buffered for the client. */
  get writing(): boolean {
    return this.#socket.bufferedBytes > 0;
  }

  /** The client's auth ids: its IP address, then those it authenticated as. The list is replaced, never mutated. */
  get ids(): readonly Id[] {
    return this.#ids;
  }

  addId(id: Id): void {
    if (!this.#ids.some((held) => held.scheme === id.scheme && held.id === id.id)) this.#ids = [...this.#ids, id];
  }

  /** Sends one packet. */
  send(chunks: readonly Buffer[]): void {
    if (this.#phase === "closed") return;
    this.stats.packetsSent += 1;
    this.#listener.sent(this);
    this.#listener.active(this);
    for (const chunk of chunks) this.#socket.write(chunk);
    this.#releaseRequests(this.outstanding);
    if (this.#socket.bufferedBytes > UNREAD_BYTES_MAX) this.hold(Hold.output);
  }

  /** Stops reading, flushes pending output and closes the connection. */
  end(finalText?: string): void {
    if (this.#phase === "closed") return;
    if (finalText !== undefined) this.#socket.write(Buffer.from(finalText));
    this.#socket.end();
    this.#markClosed();
  }

  /** Closes the connection immediately because of invalid input. */
  refuse(reason: string): void {
    if (this.#phase === "closed") return;
    this.#listener.refused(this, reason);
    this.destroy();
  }

  /** Closes the connection immediately. */
  destroy(): void {
    this.#socket.destroy();
    this.#markClosed();
  }

  hold(reason: Hold): void {
    this.#holds |= reason;
    this.#setPaused(true);
  }

  /** Releasing the last hold processes the input that was left over and resumes reading. */
  release(reason: Hold): void {
    if ((this.#holds & reason) === 0) return;
    this.#holds &= ~reason;
    this.#readRequests();
  }

  #setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused || this.#phase === "closed") return;
    this.#isPaused = isPaused;
    if (isPaused) this.#socket.pause();
    else this.#socket.resume();
  }

  /** Releases the memory of all but the newest `kept` requests. */
  #releaseRequests(kept: number): void {
    while (this.#unanswered.length > kept) {
      const { lane, frame } = must(this.#unanswered.shift(), "an unanswered request");
      this.#reader.release(lane, frame.length);
    }
  }

  #markClosed(): void {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    this.#reader.close();
    this.#releaseRequests(0);
    this.#listener.closed(this);
  }

  #receive(chunk: Buffer): void {
    if (this.#phase === "closed" || this.#phase === "command") return;
    this.#listener.active(this);
    const receivedBefore = this.stats.packetsReceived;
    const frames = this.#phase === "word" || this.#phase === "argument" ? this.#readFirstBytes(chunk) : chunk;
    if (frames === undefined) return;
    this.#reader.push(frames);
    this.#readRequests();
    this.#reader.keepInput();
    if (
      this.#phase === "session" &&
      this.#batcher.read(this.stats.packetsReceived - receivedBefore, this.#host.clock.monotonicMs())
    )
      this.#pauseToBatch();
  }

  #pauseToBatch(): void {
    this.hold(Hold.batching);
    this.#host.timers.after(PAUSE_MS, () => this.release(Hold.batching));
  }

  /** Returns the bytes to decode as frames, or undefined if they are, or may still become, a four-letter word. */
  #readFirstBytes(chunk: Buffer): Buffer | undefined {
    const first = Buffer.concat([this.#first, chunk]);
    this.#first = first;
    if (first.length < WORD_BYTES) return undefined;
    const word = first.toString("latin1", 0, WORD_BYTES);
    if (isFourLetterWord(word)) {
      this.#takeCommand(word, first);
      return undefined;
    }
    this.#first = Buffer.alloc(0);
    this.#phase = "connect";
    return first;
  }

  #takeCommand(word: string, first: Buffer): void {
    const takesArgument = word === "stmk";
    if (takesArgument && first.length < WORD_BYTES + ARGUMENT_BYTES) {
      this.#phase = "argument";
      return;
    }
    this.#phase = "command";
    this.stats.packetsReceived += 1;
    this.#listener.received(this);
    this.#listener.command(
      this,
      word,
      takesArgument ? first.subarray(WORD_BYTES, WORD_BYTES + ARGUMENT_BYTES) : undefined,
    );
  }

  #readRequests(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#holds === 0) {
      const request = this.#reader.next();
      if (request === undefined) break;
      const before = this.outstanding;
      if (this.#phase === "connect") this.#connect(request.frame);
      else this.#request(request.frame);
      if (this.outstanding > before && this.open) this.#unanswered.push(request);
      else this.#reader.release(request.lane, request.frame.length);
    }
    this.#isReading = false;
    const { refusedLength, isBlocked } = this.#reader;
    if (refusedLength !== undefined)
      this.refuse(`invalid packet length ${refusedLength} (jute.maxbuffer is ${this.#frameBytesMax})`);
    this.#setPaused(this.#holds !== 0 || isBlocked);
  }

  #connect(frame: Buffer): void {
    const request = decodeConnectRequest(frame);
    if (request === undefined) {
      this.refuse("malformed connect request");
      return;
    }
    this.#phase = "session";
    this.#countPacket();
    this.hold(Hold.handshake);
    this.#listener.connect(this, request);
  }

  #request(frame: Buffer): void {
    const reader = new Reader(frame);
    const { xid, type } = requestHeader.read(reader);
    if (reader.bad) {
      this.refuse("malformed request header");
      return;
    }
    this.#countPacket();
    this.#listener.request(this, xid, type, frame.subarray(reader.position));
  }

  #countPacket(): void {
    this.stats.packetsReceived += 1;
    this.#listener.received(this);
  }
}
