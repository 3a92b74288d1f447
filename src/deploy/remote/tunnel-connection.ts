import type { Socket } from "node:net";
import type { Connection, ConnectionHandlers } from "../../host/net.ts";
import { OperationalError } from "../../lib/error.ts";

/** A connection through ssh. It opens before ssh has reached the far end, so a refusal shows as an early close. */
export class TunnelConnection implements Connection {
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost = "localhost";
  readonly localPort = 0;
  readonly #socket: Socket;
  #error: Error | undefined;
  #isDestroyed = false;

  constructor(socket: Socket, to: { readonly host: string; readonly port: number }) {
    this.remoteHost = to.host;
    this.remotePort = to.port;
    this.#socket = socket.on("error", (error) => (this.#error = error));
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  get closed(): boolean {
    return this.#socket.destroyed;
  }

  start(handlers: ConnectionHandlers): void {
    const socket = this.#socket;
    let hasData = false;
    const close = (): void =>
      handlers.close(
        hasData || this.#isDestroyed
          ? this.#error
          : new OperationalError("ECONNREFUSED", `nothing responds at ${this.remoteHost}:${this.remotePort}`),
      );
    if (socket.closed) queueMicrotask(close);
    else socket.on("close", close);
    socket.on("drain", () => handlers.drain?.());
    socket.on("data", (chunk: Buffer) => {
      hasData = true;
      handlers.data(chunk);
    });
  }

  write(bytes: Buffer, taken?: () => void): boolean {
    return this.#socket.writable && this.#socket.write(bytes, taken);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    this.#socket.destroySoon();
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#socket.destroy();
  }

  reset(): void {
    this.destroy();
  }
}
