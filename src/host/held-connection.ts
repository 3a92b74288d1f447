import type { Connection, ConnectionHandlers } from "./net.ts";

/** A connection whose first bytes are read by a handshake. `start` then delivers the rest. */
export class HeldConnection implements Connection {
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost: string;
  readonly localPort: number;
  readonly #inner: Connection;
  #held = Buffer.alloc(0);
  #handlers: ConnectionHandlers | undefined;
  /** What happened before `start`, other than data. */
  readonly #missed: ((handlers: ConnectionHandlers) => void)[] = [];
  #failure: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(inner: Connection, closedError: () => Error) {
    this.remoteHost = inner.remoteHost;
    this.remotePort = inner.remotePort;
    this.localHost = inner.localHost;
    this.localPort = inner.localPort;
    this.#inner = inner;
    const last = (event: (handlers: ConnectionHandlers) => void): void => {
      if (this.#handlers !== undefined) return event(this.#handlers);
      this.#missed.push(event);
      this.fail(closedError());
    };
    inner.start({
      data: (chunk) => {
        if (this.#handlers !== undefined) return this.#handlers.data(chunk);
        this.#held = Buffer.concat([this.#held, chunk]);
        this.#wake?.();
      },
      drain: () => this.#handlers?.drain?.(),
      end: () => last((handlers) => (handlers.end === undefined ? inner.end() : handlers.end())),
      close: (error) => last((handlers) => handlers.close(error)),
    });
  }

  get bufferedBytes(): number {
    return this.#inner.bufferedBytes;
  }

  get closed(): boolean {
    return this.#inner.closed;
  }

  /** Waits for the next bytes, and leaves them unread. */
  async peek(length: number): Promise<Buffer> {
    while (this.#held.length < length) {
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#held.subarray(0, length);
  }

  async take(length: number): Promise<Buffer> {
    const bytes = await this.peek(length);
    this.#held = this.#held.subarray(length);
    return bytes;
  }

  /** Makes bytes that were taken the next to be read. */
  putBack(bytes: Buffer): void {
    this.#held = Buffer.concat([bytes, this.#held]);
  }

  /** Makes `peek` and `take` reject instead of waiting. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#wake?.();
  }

  start(handlers: ConnectionHandlers): void {
    this.#handlers = handlers;
    // Handlers are never called from inside `start`. This runs before the next simulated event.
    void Promise.resolve().then(() => this.#deliverHeld(handlers));
  }

  #deliverHeld(handlers: ConnectionHandlers): void {
    if (this.#held.length > 0 && !this.closed) handlers.data(this.#held);
    for (const event of this.#missed) event(handlers);
  }

  write(bytes: Buffer, taken?: () => void): boolean {
    return this.#inner.write(bytes, taken);
  }

  pause(): void {
    this.#inner.pause();
  }

  resume(): void {
    this.#inner.resume();
  }

  end(): void {
    this.#inner.end();
  }

  destroy(): void {
    this.#inner.destroy();
  }

  reset(): void {
    this.#inner.reset();
  }
}
