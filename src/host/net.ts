import type { FileSender } from "./file-range.ts";

/** Whether `host` is a wildcard address. As in the JVM, either form covers both IPv4 and IPv6. */
export function isWildcardAddress(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

/**
 * TCP sockets. Errors are operational: an `Error` with a Node-style `code` (ECONNREFUSED, ECONNRESET, EADDRINUSE,
 * ETIMEDOUT, …).
 */
export interface Network {
  /**
   * Rejects with EADDRINUSE, EACCES, EADDRNOTAVAIL or ENOTFOUND. If `host` is undefined, 0.0.0.0 or ::, binds every
   * IPv4 and IPv6 address. A host name binds all the addresses it resolves to, and the listener reports the first. Port
   * 0 picks a port that is free on all of them.
   */
  listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener>;
  /** Rejects with ECONNREFUSED, ETIMEDOUT, ENOTFOUND, … The connection delivers nothing until `start`. */
  connect(options: ConnectOptions): Promise<Connection>;
}

export interface ListenOptions {
  /** Called at the open-file limit. Returns whether it has closed a connection, whose place the new one then takes. */
  readonly makeRoom?: (remoteHost: string) => boolean;
  readonly host?: string | undefined;
  readonly port: number;
  /** Binds the addresses of localhost too. They do not make up for a `host` that this machine lacks. */
  readonly alsoOnLoopback?: boolean | undefined;
}

export interface ConnectOptions {
  readonly host: string;
  readonly port: number;
  readonly timeoutMs: number;
}

export interface Listener {
  readonly host: string;
  readonly port: number;
  /** Stops accepting connections. Established ones stay open. */
  close(): Promise<void>;
}

export interface ConnectionHandlers {
  /** Receives bytes in order, split at arbitrary points. The receiver owns the chunk unless `chunksAreBorrowed` is set. */
  data(chunk: Buffer): void;
  /** If true, a chunk is valid only during the `data` call: its memory is reused for the next read. */
  readonly chunksAreBorrowed?: boolean;
  /**
   * The memory to which the receiver would copy the next bytes, such as the rest of a frame. The host may read into it,
   * and the next chunk is then a view of its start. That can happen at any time, so the receiver must not reuse memory
   * that it has offered and that is still unfilled.
   */
  space?(): Buffer | undefined;
  /** The write buffer has emptied after a `write` that returned false. */
  drain?(): void;
  /** The peer has finished writing (half-close). Without this handler, the connection ends its own side too. */
  end?(): void;
  /** Called exactly once, after all other handlers. `error` is undefined for a clean close. */
  close(error: Error | undefined): void;
}

export interface Connection {
  /** Textual addresses without an IPv4-mapped prefix: `127.0.0.1`, never `::ffff:127.0.0.1`. */
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost: string;
  readonly localPort: number;
  /** Bytes accepted by `write` but not yet handed to the kernel. */
  readonly bufferedBytes: number;
  readonly closed: boolean;
  /** Only a plaintext connection can have one. */
  readonly fileSender?: FileSender | undefined;
  /** Starts delivering data. Call once. Until then nothing is read, so the peer's close goes unnoticed. */
  start(handlers: ConnectionHandlers): void;
  /**
   * Queues bytes in order; the caller must not modify them afterwards. All writes of one event-loop turn go out in one
   * system call. Returns false above the high-water mark: the bytes are still queued, but wait for `drain`. A write to
   * a closed connection is ignored and returns false. `taken` is called once the kernel has the bytes, and may never be
   * called if the connection closes first.
   */
  write(bytes: Buffer, taken?: () => void): boolean;
  /** Holds back `data` and `end`. */
  pause(): void;
  resume(): void;
  /** Closes gracefully, after sending the queued bytes. */
  end(): void;
  /** Closes now; queued bytes may be lost. */
  destroy(): void;
  /** Closes now with a reset, so that the peer sees ECONNRESET. */
  reset(): void;
}
