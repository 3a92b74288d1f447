import { Reader } from "../../codec/reader.ts";
import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import type { RequestBudget } from "../../host/request-budget.ts";
import { RequestReader, type ReceivedRequest } from "../../host/request-reader.ts";
import type { Account } from "../../host/scheduler/account.ts";
import { must } from "../../lib/assert.ts";
import { decodeConnectRequest, FRAME_HEADER_BYTES, type ConnectRequest } from "../protocol/connect.ts";
import { NO_SESSION, ZXID_ZERO, type SessionId, type Zxid } from "../protocol/ids.ts";
import { CONNECT_BYTES_MAX } from "../protocol/limits.ts";
import { requestHeader, type Id } from "../protocol/records.ts";
import type { WatcherId } from "../tree/watches.ts";
import type { Expiring } from "./expiry-queue.ts";
import { isFourLetterWord } from "./four-letter-words.ts";
import type { OutputBudget, Recipient } from "./output-budget.ts";
import { ReadBatcher, PAUSE_MS } from "./read-batcher.ts";
import { requestCost, READ_COST } from "./request-cost.ts";
import { ConnectionStats } from "./stats.ts";

/** Events that a connection reports to its server. */
export interface ConnectionListener {
  /** Bytes were received or sent. */
  active(connection: ClientConnection): void;
  /** A complete packet was received. */
  received(connection: ClientConnection): void;
  /** `responseBytes` excludes the length prefix, and is undefined for the connect response. */
  sent(connection: ClientConnection, responseBytes: number | undefined): void;
  /** The connection stops reading until `Hold.handshake` is released. */
  connect(connection: ClientConnection, request: ConnectRequest): void;
  /** `cost` is that of `requestCost`. */
  request(connection: ClientConnection, xid: number, type: number, body: Buffer, cost: number): void;
  /** A four-letter word. `argument` is the eight bytes that follow stmk. The connection closes after the response. */
  command(connection: ClientConnection, word: string, argument: Buffer | undefined): void;
  /** The client sent invalid input, and the connection is being closed. */
  refused(connection: ClientConnection, reason: string): void;
  /** Called exactly once, after all other events. */
  closed(connection: ClientConnection): void;
}

/** Reasons for pausing a connection's input, as bit flags. */
export const Hold = { handshake: 1, throttled: 2, output: 4, batching: 8, turn: 16, restoring: 32, login: 64 } as const;
export type Hold = (typeof Hold)[keyof typeof Hold];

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
export class ClientConnection implements Expiring, Recipient {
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
  isOnSecurePort = false;
  /** Set once the client has requested a persistent watch. */
  hasPersistentWatches = false;
  /** The number of requests on this connection that are waiting for a response. */
  outstanding = 0;
  /** Their estimated cost. */
  outstandingCost = 0;
  readonly #host: Pick<Host, "buffers" | "clock" | "timers">;
  readonly #socket: Connection;
  readonly #listener: ConnectionListener;
  readonly #frameBytesMax: number;
  readonly #loginBytesMax: number;
  /** On the monotonic clock. The check for idle connections may come a whole timeout later. */
  readonly #connectByMs: number;
  readonly #output: OutputBudget;
  /** Its work is counted in requests. */
  readonly #account: Account;
  readonly #reader: RequestReader;
  readonly #batcher = new ReadBatcher();
  #ids: readonly Id[];
  #phase: Phase = "word";
  /** Buffers the first bytes (a four-letter word or a frame length) if they arrive in pieces. */
  #first: Buffer = Buffer.alloc(0);
  #holds = 0;
  /** What the client may still send before it has logged in. */
  #bytesLeft: number;
  /** Since the connection last let others run. */
  #cost = 0;
  /** The rest of the response to a four-letter word. */
  #text: Iterator<string> | undefined;
  /** The requests that are waiting for a response, oldest first. Their memory counts until then. */
  readonly #unanswered: ReceivedRequest[] = [];
  #isReading = false;
  #isPaused = false;

  constructor(
    host: Pick<Host, "buffers" | "clock" | "timers" | "scheduler">,
    socket: Connection,
    listener: ConnectionListener,
    options: {
      readonly id: WatcherId;
      readonly frameBytesMax: number;
      readonly timeoutMs: number;
      readonly budget: RequestBudget;
      readonly output: OutputBudget;
      /** What the client may send until it has logged in. Unlimited by default. */
      readonly loginBytesMax?: number;
    },
  ) {
    this.#host = host;
    this.#socket = socket;
    this.#listener = listener;
    this.#frameBytesMax = options.frameBytesMax;
    this.#output = options.output;
    this.#account = host.scheduler.account(() => this.release(Hold.turn));
    this.#loginBytesMax = options.loginBytesMax ?? Infinity;
    this.#bytesLeft = this.#loginBytesMax;
    this.#reader = new RequestReader(host, {
      budget: options.budget,
      frameBytesMax: CONNECT_BYTES_MAX,
      kindOf: () => "write",
      onReady: () => this.#readRequests(),
      onStalled: (reason) => this.refuse(`an incomplete request timed out: ${reason}`),
    });
    this.#ids = [{ scheme: "ip", id: socket.remoteHost }];
    this.id = options.id;
    this.timeoutMs = options.timeoutMs;
    this.#connectByMs = host.clock.monotonicMs() + options.timeoutMs;
    this.establishedMs = host.clock.wallMs();
  }

  start(): void {
    this.#socket.start({
      data: (chunk) => this.#receive(chunk),
      chunksAreBorrowed: true,
      drain: () => {
        this.#output.forget(this);
        this.release(Hold.output);
      },
      // A client may half-close right after sending a four-letter word, and still expects the response.
      end: () => this.#phase !== "command" && this.end(),
      close: () => this.#markDestroyed(),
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
    return this.unreadBytes > 0;
  }

  get unreadBytes(): number {
    return this.#socket.bufferedBytes;
  }

  /** The client's auth ids: its IP address, then those it authenticated as. The list is replaced, never mutated. */
  get ids(): readonly Id[] {
    return this.#ids;
  }

  addId(id: Id): void {
    if (!this.#ids.some((held) => held.scheme === id.scheme && held.id === id.id)) this.#ids = [...this.#ids, id];
  }

  loggedIn(): void {
    this.#bytesLeft = Infinity;
    this.#reader.setFrameBytesMax(this.#frameBytesMax);
  }

  /** Sends one packet. */
  send(chunks: readonly Buffer[]): void {
    if (this.#phase === "closed") return;
    this.stats.packetsSent += 1;
    this.#listener.active(this);
    const bytes = this.#write(chunks) - FRAME_HEADER_BYTES;
    this.#listener.sent(this, (this.#holds & Hold.handshake) === 0 ? bytes : undefined);
    this.#releaseRequests(this.outstanding);
  }

  /** Sends the response to a four-letter word, a piece in each turn and as fast as the client reads, and then ends. */
  sendText(pieces: Iterable<string>): void {
    this.#text = pieces[Symbol.iterator]();
    this.#sendNextText();
  }

  /** Stops reading, flushes pending output and closes the connection. */
  end(): void {
    if (this.#phase === "closed") return;
    this.#socket.end();
    this.#markClosed();
  }

  /** Closes the connection immediately because of invalid input, or output that the client does not read. */
  refuse(reason: string): void {
    if (this.#phase !== "closed") this.#listener.refused(this, reason);
    this.destroy();
  }

  /** Closes the connection immediately. */
  destroy(): void {
    this.#socket.destroy();
    this.#markDestroyed();
  }

  hold(reason: Hold): void {
    this.#holds |= reason;
    this.#setPaused(true);
  }

  /** Releasing the last hold processes the input that was left over and resumes reading. */
  release(reason: Hold): void {
    if ((this.#holds & reason) === 0) return;
    this.#holds &= ~reason;
    if (this.#phase === "command") this.#sendNextText();
    else this.#readRequests();
  }

  /** Returns the number of bytes. */
  #write(chunks: readonly Buffer[]): number {
    let bytes = 0;
    let hasRoom = true;
    for (const chunk of chunks) {
      bytes += chunk.length;
      hasRoom = this.#socket.write(chunk);
    }
    this.#cost += bytes;
    if (!hasRoom && this.#output.wrote(this, bytes)) this.hold(Hold.output);
    return bytes;
  }

  #sendNextText(): void {
    if (this.#holds !== 0 || this.#phase !== "command") return;
    const piece = this.#text?.next();
    if (piece === undefined || piece.done === true) return this.end();
    this.#listener.active(this);
    this.#write([Buffer.from(piece.value)]);
    this.#yieldTurn();
  }

  #yieldTurn(): void {
    this.#cost = 0;
    this.hold(Hold.turn);
    this.#account.waitForSlice("zookeeper");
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

  /** The output of a connection that has only ended counts until now. */
  #markDestroyed(): void {
    this.#output.forget(this);
    this.#markClosed();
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
    // Trickling bytes does not extend the time for the connect request.
    if (this.#phase === "session") this.#listener.active(this);
    else if (this.#host.clock.monotonicMs() > this.#connectByMs) return this.destroy();
    const receivedBefore = this.stats.packetsReceived;
    const frames = this.#phase === "word" || this.#phase === "argument" ? this.#readFirstBytes(chunk) : chunk;
    if (frames === undefined) return;
    if ((this.#bytesLeft -= frames.length) < 0) return this.refuse(this.#describeLoginLimit());
    this.#reader.push(frames);
    const wouldStartRequests = this.#phase === "session" && this.reading;
    if (wouldStartRequests && !this.#account.enter("zookeeper")) this.#yieldTurn();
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
    const first = this.#first.length === 0 ? chunk : Buffer.concat([this.#first, chunk]);
    this.#first = Buffer.copyBytesFrom(first, 0, WORD_BYTES + ARGUMENT_BYTES);
    if (first.length < WORD_BYTES) return undefined;
    const word = first.toString("latin1", 0, WORD_BYTES);
    if (isFourLetterWord(word)) {
      this.#takeCommand(word, this.#first);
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
      if (this.#cost >= READ_COST) this.#yieldTurn();
    }
    this.#isReading = false;
    const { refusedLength, isBlocked } = this.#reader;
    if (refusedLength !== undefined && this.open)
      this.refuse(`invalid packet length ${refusedLength} (${this.#describeLimit()})`);
    this.#setPaused(this.#holds !== 0 || isBlocked);
  }

  #describeLimit(): string {
    if (this.#phase === "connect") return `a connect request has at most ${CONNECT_BYTES_MAX} bytes`;
    return this.#bytesLeft === Infinity ? `jute.maxbuffer is ${this.#frameBytesMax}` : this.#describeLoginLimit();
  }

  #describeLoginLimit(): string {
    return `a client may send ${this.#loginBytesMax} bytes before the SASL login, which is required`;
  }

  #connect(frame: Buffer): void {
    const request = decodeConnectRequest(frame);
    if (request === undefined) {
      this.refuse("malformed connect request");
      return;
    }
    this.#phase = "session";
    this.#reader.setFrameBytesMax(Math.min(this.#frameBytesMax, this.#bytesLeft));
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
    const body = frame.subarray(reader.position);
    const cost = requestCost(type, body);
    this.#cost += cost;
    this.#account.countWork("zookeeper", 1);
    this.#listener.request(this, xid, type, body, cost);
  }

  #countPacket(): void {
    this.stats.packetsReceived += 1;
    this.#listener.received(this);
  }
}
