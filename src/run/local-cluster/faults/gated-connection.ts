import type { Connection, ConnectionHandlers } from "../../../host/net.ts";
import type { SecuredConnection } from "../../../host/tls.ts";

export interface Gate {
  isShut(): boolean;
  /** Runs `action` now if the gate is open, and otherwise once it opens. */
  whenOpen(action: () => void): void;
}

/**
 * A connection that falls silent while its gate is shut. As with TCP across a broken link, nothing is lost: what was
 * held back in either direction is delivered in order when the gate opens.
 */
export class GatedConnection implements Connection {
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost: string;
  readonly localPort: number;
  readonly #inner: Connection;
  readonly #gate: Gate;
  #held: (() => void)[] = [];
  #heldBytes = 0;
  #awaitsRelease = false;
  #heldClose: (() => void) | undefined;
  #isPausedByOwner = false;
  #isClosedByOwner = false;

  constructor(inner: Connection, gate: Gate) {
    this.remoteHost = inner.remoteHost;
    this.remotePort = inner.remotePort;
    this.localHost = inner.localHost;
    this.localPort = inner.localPort;
    this.#inner = inner;
    this.#gate = gate;
  }

  get bufferedBytes(): number {
    return this.#inner.bufferedBytes + this.#heldBytes;
  }

  get closed(): boolean {
    return this.#inner.closed && this.#heldClose === undefined;
  }

  /** TLS takes over the real connection, so the gate moves to the connection that it returns. */
  async secured(secure: (inner: Connection) => Promise<SecuredConnection>): Promise<SecuredConnection> {
    const { connection, isEncrypted, peer } = await secure(this.#inner);
    return { connection: new GatedConnection(connection, this.#gate), isEncrypted, peer };
  }

  start(handlers: ConnectionHandlers): void {
    this.#inner.start({
      chunksAreBorrowed: handlers.chunksAreBorrowed === true,
      data: (chunk) => {
        if (!this.#isHolding) return handlers.data(chunk);
        const copy = Buffer.from(chunk);
        this.#inner.pause();
        this.#hold(() => handlers.data(copy));
      },
      drain: () => this.#pass(() => handlers.drain?.()),
      end: () => this.#pass(() => (handlers.end === undefined ? this.end() : handlers.end())),
      close: (error) => {
        this.#heldClose = () => {
          this.#heldClose = undefined;
          handlers.close(error);
        };
        this.#pass(() => this.#heldClose?.());
      },
    });
  }

  write(bytes: Buffer, taken?: () => void): boolean {
    if (!this.#isHolding) return this.#inner.write(bytes, taken);
    this.#heldBytes += bytes.length;
    this.#hold(() => {
      this.#heldBytes -= bytes.length;
      this.#inner.write(bytes, taken);
    });
    return true;
  }

  pause(): void {
    this.#isPausedByOwner = true;
    this.#inner.pause();
  }

  resume(): void {
    this.#isPausedByOwner = false;
    if (this.#held.length === 0) this.#inner.resume();
  }

  end(): void {
    // Held bytes are sent only if the gate is open by now.
    if (!this.#gate.isShut() && this.#held.length > 0) return this.#hold(() => this.#close("end"));
    this.#close("end");
  }

  destroy(): void {
    this.#close("destroy");
  }

  reset(): void {
    this.#close("reset");
  }

  /** The owner waits for the close event, so the gate no longer holds that back. */
  #close(how: "end" | "destroy" | "reset"): void {
    this.#isClosedByOwner = true;
    this.#held = [];
    this.#heldBytes = 0;
    if (this.#heldClose === undefined) this.#inner[how]();
    else queueMicrotask(() => this.#heldClose?.());
  }

  get #isHolding(): boolean {
    return !this.#isClosedByOwner && (this.#held.length > 0 || this.#gate.isShut());
  }

  #pass(event: () => void): void {
    if (this.#isHolding) this.#hold(event);
    else event();
  }

  #hold(event: () => void): void {
    this.#held.push(event);
    if (this.#awaitsRelease) return;
    this.#awaitsRelease = true;
    this.#gate.whenOpen(() => this.#release());
  }

  #release(): void {
    while (this.#held.length > 0) this.#held.shift()?.();
    this.#awaitsRelease = false;
    if (!this.#isPausedByOwner && !this.#isClosedByOwner) this.#inner.resume();
  }
}
