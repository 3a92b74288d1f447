import type { Socket } from "node:net";
import type { Connection, ConnectionHandlers } from "../../../host/net.ts";
import type { Tls } from "../../../host/tls.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { errorCode, OperationalError } from "../../../lib/error.ts";

function refusal({ remoteHost, remotePort }: Connection): OperationalError {
  return new OperationalError(
    "ECONNREFUSED",
    `nothing responds at ${formatAddress({ host: remoteHost, port: remotePort })}`,
  );
}

/** TLS over tunnels, where a closed port shows only during the handshake. */
export function tunnelledTls(tls: Tls): Tls {
  return {
    ...tls,
    connect: (connection, options) =>
      tls.connect(connection, options).catch((error: unknown) => {
        throw errorCode(error) === "ECONNRESET" ? refusal(connection) : error;
      }),
  };
}

/** A connection through ssh. It opens before ssh has reached the far end, so a refusal shows as an early close. */
export class TunnelConnection implements Connection {
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost = "localhost";
  readonly localPort = 0;
  #socket: Socket;
  #error: Error | undefined;
  #isDestroyed = false;
  #hasResponded = false;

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

  /** With `continueOn`, what the real host's TLS needs of a connection. */
  get socket(): Socket {
    return this.#socket;
  }

  continueOn(secure: Socket | undefined, explain: (error: Error) => Error): void {
    this.#hasResponded = true;
    this.#socket = secure?.on("error", (error) => (this.#error ??= explain(error))) ?? this.#socket;
  }

  start(handlers: ConnectionHandlers): void {
    const socket = this.#socket;
    const close = (): void => handlers.close(this.#hasResponded || this.#isDestroyed ? this.#error : refusal(this));
    if (socket.closed) queueMicrotask(close);
    else socket.on("close", close);
    socket.on("drain", () => handlers.drain?.());
    socket.on("data", (chunk: Buffer) => {
      this.#hasResponded = true;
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
