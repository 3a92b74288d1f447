import { formatAddress } from "../../lib/network/address.ts";
import { assert, must } from "../../lib/assert.ts";
import type { OperationalCode } from "../../lib/error-codes.ts";
import { isOperational, OperationalError } from "../../lib/error.ts";
import type { FileSender, LentChunk } from "../file-range.ts";
import type { ConnectionHandlers } from "../net.ts";
import type { SenderTurns } from "../sender-turns.ts";
import type { Endpoint, Fabric, Machine, Stalled } from "./fabric.ts";
import type { Life } from "./life.ts";
import { eventKinds, type EventKind, type ScheduledEvent } from "./schedule.ts";

/** Node reads at most this much from a socket at once. */
const chunkBytesMax = 64 * 1024;

/** Maximum kernel and event-loop latency between two steps on one machine. */
const turnUsMax = 10;

/** How long `end` waits for the peer's FIN, as on the real host. */
const endLingerUs = 2_000_000;

type Segment =
  | { readonly kind: "data"; readonly bytes: Buffer; readonly arrivalUs: number }
  | { readonly kind: "fin" | "reset"; readonly arrivalUs: number };

export interface EndpointOptions {
  readonly fabric: Fabric;
  readonly machine: Machine;
  readonly life: Life;
  readonly localHost: string;
  readonly localPort: number;
  readonly remoteHost: string;
  readonly remotePort: number;
}

/**
 * One end of a TCP connection: the process's socket, its kernel buffers, and the wire to the peer. Data flows `write` →
 * queue → wire (one flush per turn) → the peer's inbox → `data`. The kernel side keeps working while the process is
 * paused, and still delivers what is on the wire after the process has died.
 */
export class SimConnection implements Endpoint, Stalled {
  readonly machine: Machine;
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost: string;
  readonly localPort: number;
  readonly #fabric: Fabric;
  readonly #life: Life;
  readonly #boot: number;
  #peer: SimConnection | undefined;

  // Process side.
  isConnecting = false;
  #handlers: ConnectionHandlers | undefined;
  #paused = false;
  #ending = false;
  #closed = false;
  #closeError: Error | undefined;
  #closeNotified = false;
  #queue: Buffer[] = [];
  #queuedBytes = 0;
  /** Total bytes ever written. */
  #writtenBytes = 0;
  /** Write callbacks in order, each due once `upTo` bytes are on the wire. */
  #writeCallbacks: { readonly upTo: number; readonly taken: () => void }[] = [];
  #wantDrain = false;
  #flushEvent: ScheduledEvent | undefined;
  #deliverEvent: ScheduledEvent | undefined;

  // Kernel side.
  #open = true;
  #finSent = false;
  #finReceived = false;
  #inbox: Buffer[] = [];
  #inboxBytes = 0;
  /** The FIN or error to deliver once the inbox is empty. */
  #terminal: "fin" | Error | undefined;

  // The wire to the peer.
  #wire: Segment[] = [];
  /**
   * Bytes on the wire or in the peer's inbox. Includes `#unackableBytes`, which the peer has read but cannot
   * acknowledge because the return link is down. 0 ≤ unackable ≤ unacked.
   */
  #unackedBytes = 0;
  #unackableBytes = 0;
  #lastArrivalUs = 0;
  #arriveEvent: ScheduledEvent | undefined;
  #timeoutEvent: ScheduledEvent | undefined;

  constructor(options: EndpointOptions) {
    this.#fabric = options.fabric;
    this.machine = options.machine;
    this.#life = options.life;
    this.#boot = options.machine.boots;
    this.localHost = options.localHost;
    this.localPort = options.localPort;
    this.remoteHost = options.remoteHost;
    this.remotePort = options.remotePort;
    this.#fabric.ends.add(this);
  }

  static join(a: SimConnection, b: SimConnection): void {
    a.#peer = b;
    b.#peer = a;
  }

  get life(): Life {
    return this.#life;
  }

  get peerMachine(): Machine {
    return this.#other.machine;
  }

  get bufferedBytes(): number {
    return this.#queuedBytes;
  }

  get closed(): boolean {
    return this.#closed;
  }

  start(handlers: ConnectionHandlers): void {
    assert(this.#handlers === undefined, "connection is already started");
    this.#handlers = handlers;
    if (this.#closed) this.#notifyClosedSoon();
    else this.#wake();
  }

  write(bytes: Buffer, taken?: () => void): boolean {
    if (this.#closed || this.#ending || !this.#life.alive) return false;
    this.#fabric.schedule.note(eventKinds.netWrite, this.machine.index, bytes.length);
    this.#queue.push(bytes);
    this.#queuedBytes += bytes.length;
    this.#writtenBytes += bytes.length;
    if (taken !== undefined) this.#writeCallbacks.push({ upTo: this.#writtenBytes, taken });
    this.#flushSoon();
    if (this.#queuedBytes < this.#fabric.options.highWaterBytes) return true;
    this.#wantDrain = true;
    return false;
  }

  readonly fileSender: FileSender = {
    accepts: (bytes) => bytes >= this.#fabric.options.fileRangeBytesMin && !this.#senderTurns.isStuck,
    send: (lend) =>
      this.#senderTurns.run(async () => {
        const sent = this.#sendDirectly(await readLent(lend(), this.#seededRoom()));
        // As on a real host, it also resolves if the connection closes, so that nothing waits for the peer.
        return new Promise((resolve) => this.#soon(eventKinds.flush, 0, () => resolve(sent)));
      }),
  };

  get #senderTurns(): SenderTurns {
    return must(this.#life.senderTurns, "the threads that send responses");
  }

  #seededRoom(): number {
    const { cuts, options } = this.#fabric;
    const room = options.windowBytes - this.#unackedBytes;
    return cuts.chance(options.splitsPerMille, 1000) ? cuts.between(0, room) : room;
  }

  #sendDirectly(bytes: Buffer): number {
    assert(this.#queuedBytes === 0, "these bytes would overtake the buffered ones");
    if (bytes.length === 0 || this.#closed || this.#ending || !this.#open || !this.#life.alive) return 0;
    this.#unackedBytes += bytes.length;
    this.#send({ kind: "data", bytes, arrivalUs: this.#nextArrivalUs() });
    return bytes.length;
  }

  pause(): void {
    if (!this.#ending) this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#wake();
  }

  end(): void {
    if (this.#closed || this.#ending || !this.#life.alive) return;
    this.#ending = true;
    this.#flushSoon();
    // Input is discarded from now on, but must still be read to see the peer's FIN.
    this.resume();
  }

  destroy(): void {
    if (this.#closed || !this.#life.alive) return;
    this.#closed = true;
    this.#closeSocket(this.#inboxBytes > 0 ? "reset" : "fin");
    this.#notifyClosedSoon();
  }

  reset(): void {
    if (this.#closed || !this.#life.alive) return;
    this.#closed = true;
    this.#closeSocket("reset");
    this.#notifyClosedSoon();
  }

  /** The process died: its kernel closes the socket. */
  processDied(): void {
    if (!this.#open) return;
    this.#closed = true;
    const { faults, options } = this.#fabric;
    this.#closeSocket(this.#inboxBytes > 0 || faults.chance(options.killResetsPerMille, 1000) ? "reset" : "fin");
  }

  /** The machine lost power: the peer is not notified. */
  powerLost(): void {
    this.#closed = true;
    this.#release();
    this.#clearWire();
  }

  /** Breaks the connection at both ends. */
  breakBoth(): void {
    this.#other.#break("ECONNRESET", `the connection from ${this.machine.name} broke`);
    this.breakHere();
  }

  /** Breaks this end only. The peer stays half-open until it writes. */
  breakHere(): void {
    this.#break("ECONNRESET", `the connection to ${this.peerMachine.name} broke`);
  }

  /** Called by the fabric when the link may be up again. */
  retry(): void {
    this.#timeoutEvent?.cancel();
    this.#timeoutEvent = undefined;
    if (this.#unackableBytes > 0) this.#acknowledge(0);
    if (this.#wire.length > 0 && this.#arriveEvent === undefined) this.#arrive();
  }

  get #other(): SimConnection {
    return must(this.#peer, "connection peer");
  }

  // From the process to the wire.

  #flushSoon(delayUs = 0): void {
    if (this.#flushEvent !== undefined) return;
    this.#flushEvent = this.#soon(eventKinds.flush, delayUs, () => {
      this.#flushEvent = undefined;
      this.#flush();
    });
  }

  #flush(): void {
    if (!this.#open) return;
    if (this.#terminal instanceof Error) {
      // A paused socket notices a reset when it writes.
      this.#finish(this.#terminal);
      return;
    }
    const { cuts, options } = this.#fabric;
    while (this.#queuedBytes > 0 && this.#unackedBytes < options.windowBytes) {
      const most = Math.min(this.#queuedBytes, options.windowBytes - this.#unackedBytes, chunkBytesMax);
      const length = cuts.chance(options.splitsPerMille, 1000) ? cuts.between(1, most) : most;
      const bytes = take(this.#queue, length);
      this.#queuedBytes -= length;
      this.#unackedBytes += length;
      this.#send({ kind: "data", bytes, arrivalUs: this.#nextArrivalUs() });
    }
    for (
      let first = this.#writeCallbacks[0];
      first !== undefined && first.upTo <= this.#writtenBytes - this.#queuedBytes;
      first = this.#writeCallbacks[0]
    ) {
      this.#writeCallbacks.shift();
      first.taken();
    }
    if (this.#queuedBytes > 0) return;
    if (this.#ending) {
      if (!this.#finSent) this.#sendFin();
      if (this.#finReceived) this.#finish(undefined);
      else this.#soon(eventKinds.netTimeout, endLingerUs, () => this.destroy());
    } else if (this.#wantDrain) {
      this.#wantDrain = false;
      this.#handlers?.drain?.();
    }
  }

  #sendFin(): void {
    this.#finSent = true;
    this.#send({ kind: "fin", arrivalUs: this.#nextArrivalUs() });
  }

  #nextArrivalUs(): number {
    const { schedule } = this.#fabric;
    this.#lastArrivalUs = Math.max(
      this.#lastArrivalUs,
      schedule.nowUs + this.#fabric.delayUs(this.machine, this.peerMachine),
    );
    return this.#lastArrivalUs;
  }

  // The wire.

  #send(segment: Segment): void {
    this.#wire.push(segment);
    if (this.#wire.length === 1) this.#awaitArrival(segment.arrivalUs);
  }

  #awaitArrival(atUs: number): void {
    const segment = must(this.#wire[0], "segment on the wire");
    const size = segment.kind === "data" ? segment.bytes.length : 0;
    this.#arriveEvent = this.#fabric.schedule.at(
      atUs,
      eventKinds.arrive,
      this.peerMachine.index,
      undefined,
      () => this.#arrive(),
      size,
    );
  }

  #arrive(): void {
    this.#arriveEvent = undefined;
    const fabric = this.#fabric;
    const peer = this.#other;
    if (!this.machine.on || this.machine.boots !== this.#boot) {
      this.#clearWire();
      return;
    }
    // The peer may have left its address. If its socket is closed, its reset needs the return link to be up.
    if (
      (peer.machine !== this.machine && peer.machine.address !== this.remoteHost) ||
      !fabric.reachable(this.machine, peer.machine) ||
      fabric.drops(this.machine, peer.machine, this.remotePort) ||
      (!peer.#open && !fabric.reachable(peer.machine, this.machine))
    ) {
      this.#stall();
      return;
    }
    const clearUs = fabric.cloggedUntil(this.machine, peer.machine);
    if (clearUs > fabric.schedule.nowUs) {
      this.#awaitArrival(clearUs + fabric.delayUs(this.machine, peer.machine));
      return;
    }
    if (fabric.faults.chance(fabric.options.resetsPerMillion, 1_000_000)) {
      this.breakBoth();
      return;
    }
    const segment = must(this.#wire.shift(), "segment on the wire");
    const next = this.#wire[0];
    if (next !== undefined) this.#awaitArrival(next.arrivalUs);
    if (peer.#open) peer.#receive(segment);
    else if (this.#open && (segment.kind === "data" || (segment.kind === "fin" && !this.#finReceived))) this.#refuse();
  }

  /** A segment arrived at a closed socket: the peer's kernel responds with a reset. */
  #refuse(): void {
    const fabric = this.#fabric;
    const atUs = fabric.schedule.nowUs + fabric.delayUs(this.peerMachine, this.machine);
    fabric.schedule.at(atUs, eventKinds.arrive, this.machine.index, undefined, () =>
      this.#break("ECONNRESET", `${this.peerMachine.name} has no socket for this connection`),
    );
  }

  #stall(): void {
    this.#fabric.stall(this);
    if (!this.#open || this.#timeoutEvent !== undefined) return;
    const { schedule, options } = this.#fabric;
    const atUs = schedule.nowUs + Math.round(options.ackTimeoutMs * 1000);
    this.#timeoutEvent = schedule.at(atUs, eventKinds.netTimeout, this.machine.index, undefined, () =>
      this.#break("ETIMEDOUT", `${this.peerMachine.name} acknowledged nothing for ${options.ackTimeoutMs} ms`),
    );
  }

  #clearWire(): void {
    this.#wire = [];
    this.#unackedBytes = 0;
    this.#unackableBytes = 0;
    this.#arriveEvent?.cancel();
    this.#arriveEvent = undefined;
    this.#timeoutEvent?.cancel();
    this.#timeoutEvent = undefined;
    this.#fabric.unstall(this);
  }

  /** The peer's process has read `length` of what this end sent. */
  #acknowledge(length: number): void {
    if (this.#unackedBytes === 0) return;
    this.#unackableBytes += length;
    if (!this.#fabric.reachable(this.peerMachine, this.machine)) {
      this.#stall();
      return;
    }
    this.#unackedBytes -= this.#unackableBytes;
    this.#unackableBytes = 0;
    if (this.#queuedBytes > 0 && this.#open && this.#life.alive)
      this.#flushSoon(this.#fabric.delayUs(this.peerMachine, this.machine));
  }

  // From the wire to the process.

  #receive(segment: Segment): void {
    if (this.#terminal instanceof Error) return;
    if (segment.kind === "data") {
      this.#inbox.push(segment.bytes);
      this.#inboxBytes += segment.bytes.length;
    } else if (segment.kind === "fin") this.#terminal = "fin";
    else return this.#break("ECONNRESET", `${this.peerMachine.name} reset the connection`);
    this.#deliverNow();
  }

  /** Fails this end. The error is delivered after the data already in the inbox. */
  #break(code: OperationalCode, message: string): void {
    if (!this.#open || this.#terminal instanceof Error) return;
    this.#clearWire();
    this.#terminal = new OperationalError(
      code,
      `${formatAddress({ host: this.localHost, port: this.localPort })} to ` +
        `${formatAddress({ host: this.remoteHost, port: this.remotePort })}: ${message}`,
    );
    this.#deliverNow();
  }

  #deliverNow(): void {
    if (this.#life.held) this.#wake();
    else this.#life.turn(() => this.#deliver());
  }

  #wake(): void {
    if (this.#deliverEvent !== undefined || (this.#inboxBytes === 0 && this.#terminal === undefined)) return;
    this.#deliverEvent = this.#soon(eventKinds.deliver, 0, () => {
      this.#deliverEvent = undefined;
      this.#deliver();
    });
  }

  /** Delivers one chunk, or the FIN or error. */
  #deliver(): void {
    const handlers = this.#handlers;
    if (handlers === undefined || this.#closed || this.#paused) return;
    if (this.#inboxBytes > 0) {
      const chunk = this.#nextChunk();
      this.#inboxBytes -= chunk.length;
      this.#other.#acknowledge(chunk.length);
      this.#wake();
      const space = this.#ending ? undefined : handlers.space?.();
      if (space !== undefined && space.length >= chunk.length) handlers.data(space.subarray(0, chunk.copy(space)));
      else if (!this.#ending) handlers.data(chunk);
      if (handlers.chunksAreBorrowed === true) chunk.fill(POISON);
    } else if (this.#terminal === "fin") {
      this.#terminal = undefined;
      this.#finReceived = true;
      if (handlers.end === undefined) this.end();
      else handlers.end();
      if (this.#finSent) this.#finish(undefined);
    } else if (this.#terminal !== undefined) this.#finish(this.#terminal);
  }

  /** A single segment is already a private copy. Several segments are merged into one read. */
  #nextChunk(): Buffer {
    const [first] = this.#inbox;
    if (this.#inbox.length > 1 || first === undefined || first.length > chunkBytesMax)
      return take(this.#inbox, Math.min(this.#inboxBytes, chunkBytesMax));
    this.#inbox = [];
    return first;
  }

  // Closing.

  #finish(error: Error | undefined): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#closeError = error;
    this.#release();
    this.#notifyClosed();
  }

  /** The process closes the socket; the kernel sends a FIN or a reset. */
  #closeSocket(how: "fin" | "reset"): void {
    this.#release();
    if (this.#terminal instanceof Error) return;
    if (how === "reset") {
      // A reset discards a random suffix of the data on the wire.
      const kept = this.#fabric.cuts.below(this.#wire.length + 1);
      const [first] = this.#wire;
      this.#wire.length = kept;
      if (kept === 0 && first !== undefined) {
        this.#arriveEvent?.cancel();
        this.#arriveEvent = undefined;
      }
      this.#send({ kind: "reset", arrivalUs: this.#nextArrivalUs() });
    } else if (!this.#finSent) this.#sendFin();
  }

  #release(): void {
    this.#open = false;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#writeCallbacks = [];
    this.#inbox = [];
    this.#inboxBytes = 0;
    this.#fabric.ends.delete(this);
    this.#timeoutEvent?.cancel();
    this.#timeoutEvent = undefined;
  }

  #notifyClosedSoon(): void {
    this.#soon(eventKinds.closed, 0, () => this.#notifyClosed());
  }

  #notifyClosed(): void {
    if (this.#closeNotified || this.#handlers === undefined) return;
    this.#closeNotified = true;
    this.#handlers.close(this.#closeError);
  }

  /** Schedules an event for this end's process. */
  #soon(kind: EventKind, delayUs: number, action: () => void): ScheduledEvent {
    return this.#life.after(delayUs + 1 + this.#fabric.cuts.below(turnUsMax), kind, action);
  }
}

/** Overwrites a borrowed chunk after delivery, to expose use after the callback. */
const POISON = 0xdb;

/** Removes the first `length` bytes from `chunks` and returns a copy of them. */
function take(chunks: Buffer[], length: number): Buffer {
  const taken = Buffer.allocUnsafe(length);
  let at = 0;
  let used = 0;
  while (at < length) {
    const chunk = must(chunks[used], "queued bytes");
    const copied = chunk.copy(taken, at);
    at += copied;
    if (copied === chunk.length) used++;
    else chunks[used] = chunk.subarray(copied);
  }
  chunks.splice(0, used);
  return taken;
}

/** The chunks' first bytes. Like a thread, it waits for a slow disk, and stops at a read that fails. */
async function readLent(chunks: readonly LentChunk[], bytesMax: number): Promise<Buffer> {
  const wanted = chunks.reduce((sum, { length }) => sum + length, 0);
  const bytes = Buffer.allocUnsafe(Math.min(bytesMax, wanted));
  let filled = 0;
  for (const chunk of chunks) {
    const into = bytes.subarray(filled, filled + chunk.length);
    const count = Buffer.isBuffer(chunk)
      ? chunk.copy(into)
      : await chunk.file.read(into, chunk.position).catch(noBytes);
    filled += count;
    if (count < chunk.length) break;
  }
  return bytes.subarray(0, filled);
}

function noBytes(error: unknown): number {
  if (isOperational(error)) return 0;
  throw error;
}
