// The program of a thread that owns TLS sockets, and relays their plaintext.
import type { MessagePort } from "node:worker_threads";
import { BufferPool } from "../../../lib/buffer-pool.ts";
import { toError } from "../../../lib/error.ts";
import type { Connection } from "../../net.ts";
import type { SecuredConnection, TlsCredentials } from "../../tls.ts";
import { socketAdopter } from "../net.ts";
import { realTls } from "../tls.ts";
import { Channel } from "./channel.ts";
import {
  credentialsOf,
  plainError,
  WRITTEN_STEP_BYTES,
  type Command,
  type Handshake,
  type PlainCredentials,
  type Report,
} from "./messages.ts";

/** A broker has one set for each listener, until it reloads its stores. */
const CREDENTIALS_MAX = 32;

export function serve(port: MessagePort): void {
  const relays = new Map<number, Relay>();
  const known = new Map<number, TlsCredentials>();
  const adopt = socketAdopter();
  const buffers = new BufferPool({ later: (callback, ms) => setTimeout(callback, ms).unref() });
  const recall = (plain: PlainCredentials): TlsCredentials => {
    if (!known.has(plain.id) && known.size === CREDENTIALS_MAX) known.clear();
    const credentials = known.get(plain.id) ?? credentialsOf(plain);
    known.set(plain.id, credentials);
    return credentials;
  };
  const channel: Channel<Report, Command> = new Channel(port, {
    enter: () => undefined,
    bytes: (id, chunk) => relays.get(id)?.write(chunk),
    message(id, command) {
      if (command.kind === "allow") relays.get(id)?.allow(command.bytes);
      else if (command.kind !== "open") relays.get(id)?.connection[command.kind]();
      else {
        const relay = new Relay(id, adopt(command.fd), channel, buffers, () => relays.delete(id));
        relays.set(id, relay);
        relay.secure(command.handshake, recall(command.credentials));
      }
    },
  });
  port.on("message", (packet: Parameters<typeof channel.receive>[0]) => channel.receive(packet));
}

class Relay {
  readonly connection: Connection;
  readonly #id: number;
  readonly #channel: Channel<Report, Command>;
  readonly #buffers: BufferPool;
  readonly #onClosed: () => void;
  #readBytes = 0;
  #allowedBytes = 0;
  #isPaused = true;
  #writtenBytes = 0;
  #reportedBytes = 0;

  constructor(
    id: number,
    connection: Connection,
    channel: Channel<Report, Command>,
    buffers: BufferPool,
    onClosed: () => void,
  ) {
    this.#id = id;
    this.connection = connection;
    this.#channel = channel;
    this.#buffers = buffers;
    this.#onClosed = onClosed;
  }

  secure({ side, options }: Handshake, credentials: TlsCredentials): void {
    const handshake =
      side === "server"
        ? realTls.accept(this.connection, { ...options, credentials })
        : realTls.connect(this.connection, { ...options, credentials });
    handshake.then(
      (secured) => this.#start(secured),
      (error: unknown) => this.#closed(toError(error)),
    );
  }

  allow(bytes: number): void {
    this.#allowedBytes = bytes;
    if (!this.#isPaused || this.#readBytes >= bytes) return;
    this.#isPaused = false;
    this.connection.resume();
  }

  write(chunk: Buffer): void {
    const copy = this.#buffers.copyOf(chunk);
    this.connection.write(copy, () => {
      // After a close, the operating system may still be reading the buffer.
      if (this.connection.closed) return;
      this.#buffers.release(copy);
      this.#writtenBytes += copy.length;
      if (this.#writtenBytes - this.#reportedBytes < WRITTEN_STEP_BYTES) return;
      this.#reportedBytes = this.#writtenBytes;
      this.#channel.send(this.#id, { kind: "written", bytes: this.#writtenBytes });
    });
  }

  #start({ peer }: SecuredConnection): void {
    this.#channel.send(this.#id, { kind: "secured", certificate: peer?.der });
    this.connection.start({
      chunksAreBorrowed: true,
      data: (chunk) => this.#relay(chunk),
      end: () => this.#channel.send(this.#id, { kind: "end" }),
      close: (error) => this.#closed(error),
    });
    this.connection.pause();
  }

  #relay(chunk: Buffer): void {
    this.#channel.sendBytes(this.#id, chunk);
    this.#readBytes += chunk.length;
    if (this.#readBytes < this.#allowedBytes) return;
    this.#isPaused = true;
    this.connection.pause();
  }

  #closed(error: Error | undefined): void {
    this.#onClosed();
    this.#channel.send(this.#id, { kind: "closed", error: error && plainError(error) });
  }
}
