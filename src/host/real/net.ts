import { lookup } from "node:dns/promises";
import { createServer, isIP, Socket, type Server } from "node:net";
import { formatAddress, isConnectable } from "../../lib/network/address.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import type { FileSender } from "../file-range.ts";
import {
  isWildcardAddress,
  type ConnectOptions,
  type Connection,
  type ConnectionHandlers,
  type ListenOptions,
  type Listener,
  type Network,
} from "../net.ts";
import { connectToAny } from "./sockets/connect.ts";
import { ConnectionLimit } from "./files/descriptors.ts";
import type { SendFile } from "./sockets/send-file.ts";
import { coalesce, descriptorOf, writeDirectly, type PendingWrite } from "./sockets/socket-writes.ts";
import { decryptInto } from "./tls/tls-read.ts";
import { writeLargeBuffersAlone } from "./tls/tls-write.ts";

/** Linux's default limit. A client that finds the backlog full tries again only after a second. */
const LISTEN_BACKLOG = 4096;

/** Probe after one idle minute so that firewalls keep the connection. Linux defaults to two hours. */
const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 60_000 };

/** How long `end` waits for the peer's FIN once everything is sent. */
const END_LINGER_MS = 2000;

/** Upper bound on `end`, however slowly the peer reads. */
const END_MS_MAX = 30_000;

/** For port 0: how many ephemeral ports to try until one is free on all of a host name's addresses. */
const FREE_PORT_TRIES = 20;

export const realNetwork: Network = createNetwork(() => undefined);

/** `enter` is called at the start of each data and drain callback. */
export function createNetwork(enter: () => void, limit = new ConnectionLimit(), sendFile?: SendFile): Network {
  const shared: Shared = { enter, limit, sendFile, readBuffer: undefined };
  return {
    /** Binds a host name on each of its addresses that this machine has. */
    async listen(options: ListenOptions, onConnection) {
      let open = 0;
      const accept = (socket: Socket): void => {
        const makeRoom = (): boolean => options.makeRoom?.(plainAddress(socket.remoteAddress ?? "")) ?? false;
        if (!limit.admits(open, socket.localPort, makeRoom)) {
          socket.destroy();
          return;
        }
        open++;
        onConnection(new SocketConnection(socket, shared, () => open--));
      };
      return new ServerListener(await bindAll(options, (host, port) => listenAt(host, port, accept)));
    },

    async connect(options: ConnectOptions) {
      // A peer can advertise anything, and Node would report it as a mistake of the caller.
      if (!isConnectable(options))
        throw new OperationalError("EINVAL", `cannot connect to ${formatAddress(options)}: it is not a valid address`);
      const socket = await connectToAny(options, { noDelay: true, ...KEEP_ALIVE, allowHalfOpen: true });
      return new SocketConnection(socket, shared);
    },
  };
}

/**
 * The `host` part of Node's listen options. Node binds both IPv4 and (if available) IPv6 only when `host` is omitted.
 */
export function hostOption(host: string | undefined): { readonly host?: string } {
  return host === undefined || isWildcardAddress(host) ? {} : { host };
}

async function listenAt(host: string | undefined, port: number, accept: (socket: Socket) => void): Promise<Server> {
  const server = createServer({ noDelay: true, ...KEEP_ALIVE, pauseOnConnect: true, allowHalfOpen: true }, (socket) => {
    // A connection that was reset before it was accepted has no address left.
    if (socket.remoteAddress === undefined) socket.destroy();
    else accept(socket);
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ ...hostOption(host), port, backlog: LISTEN_BACKLOG }, () => {
      server.off("error", reject);
      resolve();
    });
  });
  // accept() can fail when file descriptors run out. The server recovers once some are free.
  server.on("error", () => undefined);
  return server;
}

type Bind<Bound> = (host: string | undefined, port: number) => Promise<Bound>;

/** Binds one port on each address that the options stand for, or on none. Those of `host` come first. */
export async function bindAll<Bound extends Server>(options: ListenOptions, bind: Bind<Bound>): Promise<Bound[]> {
  const { host, port, alsoOnLoopback } = options;
  if (host === undefined || isWildcardAddress(host)) return [await bind(host, port)];
  const addresses = isIP(host) === 0 ? await addressesOf(host) : [host];
  for (let tries = 1; ; tries++) {
    const servers: Bound[] = [];
    try {
      const missing = await bindAvailable(servers, addresses, port, bind);
      if (servers.length === 0) throw missing;
      const isUnbound = (address: string): boolean => servers.every((one) => addressOf(one).address !== address);
      if (alsoOnLoopback === true) await bindAvailable(servers, LOOPBACK_ADDRESSES.filter(isUnbound), port, bind);
      return servers;
    } catch (error) {
      for (const server of servers) server.close();
      // Retry if the ephemeral port chosen for the first address is in use on another.
      if (port !== 0 || errorCode(error) !== "EADDRINUSE" || tries === FREE_PORT_TRIES) throw error;
    }
  }
}

/** Adds to `servers`. Skips the addresses that this machine lacks, and returns the error of the last of those. */
async function bindAvailable<Bound extends Server>(
  servers: Bound[],
  addresses: readonly string[],
  port: number,
  bind: Bind<Bound>,
): Promise<unknown> {
  let missing: unknown;
  for (const address of addresses) {
    try {
      servers.push(await bind(address, portOf(servers) ?? port));
    } catch (error) {
      const code = errorCode(error);
      if (code !== "EADDRNOTAVAIL" && code !== "EAFNOSUPPORT") throw error;
      missing = error;
    }
  }
  return missing;
}

const LOOPBACK_ADDRESSES = ["127.0.0.1", "::1"];

/**
 * Resolves a name, IPv4 first: the listener reports the first address. localhost always means both loopback addresses,
 * regardless of /etc/hosts (RFC 6761).
 */
async function addressesOf(name: string): Promise<string[]> {
  if (name.toLowerCase() === "localhost") return LOOPBACK_ADDRESSES;
  const found = await lookup(name, { all: true });
  return [...new Set(found.toSorted((a, b) => a.family - b.family).map(({ address }) => address))];
}

function portOf(servers: readonly Server[]): number | undefined {
  const [first] = servers;
  return first === undefined ? undefined : addressOf(first).port;
}

function addressOf(server: Server): { readonly address: string; readonly port: number } {
  const address = server.address();
  if (address === null || typeof address === "string") throw new TypeError("not a TCP server");
  return address;
}

class ServerListener implements Listener {
  readonly host: string;
  readonly port: number;
  readonly #servers: readonly Server[];

  constructor(servers: readonly Server[]) {
    const { address, port } = addressOf(must(servers[0], "listening server"));
    this.host = plainAddress(address);
    this.port = port;
    this.#servers = servers;
  }

  close(): Promise<void> {
    // Do not wait for close()'s callback, which runs only after the last connection ends. The listening sockets close
    // immediately.
    for (const server of this.#servers) server.close();
    return Promise.resolve();
  }
}

/** Size of the shared read buffer. */
const READ_BUFFER_BYTES = 256 * 1024;

/** Less than this is cheaper to copy than to read with a system call of its own. */
const DIRECT_READ_BYTES_MIN = 32 * 1024;
/** After a large read the next frame is probably large too, so only its start is read into the shared buffer. */
const LARGE_READ_BYTES = 64 * 1024;
const FRAME_START_BYTES = 4096;

/** State shared by all connections of one host. */
interface Shared {
  readonly enter: () => void;
  readonly limit: ConnectionLimit;
  readonly sendFile: SendFile | undefined;
  /** One read buffer suffices, because each chunk is consumed within its callback. */
  readBuffer: Buffer | undefined;
}

export class SocketConnection implements Connection {
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost: string;
  readonly localPort: number;
  readonly #shared: Shared;
  readonly #onClosed: (() => void) | undefined;
  #socket: Socket;
  readonly #fd: number;
  /** Set after a TLS handshake, or the wait for one: the TCP socket, which `#socket` may be layered on. */
  #transport: Socket | undefined;
  /** Writes queued in the current event-loop turn. */
  #writes: PendingWrite[] = [];
  #writeBytes = 0;
  /** `write` has returned false and `drain` has not been called yet. */
  #full = false;
  #drain: (() => void) | undefined;
  #ending = false;
  #error: Error | undefined;
  #fileSender: FileSender | undefined;

  constructor(socket: Socket, shared: Shared, onClosed?: () => void) {
    this.remoteHost = plainAddress(socket.remoteAddress ?? "");
    this.remotePort = socket.remotePort ?? 0;
    this.localHost = plainAddress(socket.localAddress ?? "");
    this.localPort = socket.localPort ?? 0;
    this.#socket = socket;
    this.#fd = descriptorOf(socket);
    this.#shared = shared;
    this.#onClosed = onClosed;
    shared.limit.opened();
    this.#observeSocket();
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength + this.#writeBytes;
  }

  get closed(): boolean {
    return this.#socket.destroyed;
  }

  get fileSender(): FileSender | undefined {
    if (this.#transport !== undefined) return undefined;
    return (this.#fileSender ??= this.#shared.sendFile?.senderFor(() => (this.#ending || this.closed ? -1 : this.#fd)));
  }

  /** For the TLS handshake, before `start`. */
  get socket(): Socket {
    return this.#socket;
  }

  /** Ends a handshake. Without `secure`, the connection stays in plaintext, with its first bytes already read. */
  continueOn(secure: Socket | undefined, explain: (error: Error) => Error): void {
    this.#transport = this.#socket;
    if (secure === undefined) return;
    writeLargeBuffersAlone(secure);
    this.#socket = secure.pause().on("error", (error) => {
      this.#error ??= explain(error);
      secure.destroy();
    });
  }

  start(handlers: ConnectionHandlers): void {
    const keeps = handlers.chunksAreBorrowed !== true;
    const memory = (this.#shared.readBuffer ??= Buffer.allocUnsafeSlow(READ_BUFFER_BYTES));
    let wasLarge = false;
    const nextMemory = (): Buffer => {
      if (this.#ending || handlers.space === undefined) return memory;
      const space = handlers.space();
      if (space !== undefined && space.length >= DIRECT_READ_BYTES_MIN) return space;
      return wasLarge ? memory.subarray(0, (space?.length ?? 0) + FRAME_START_BYTES) : memory;
    };
    if (this.#transport === undefined) {
      // Handlers that keep chunks get a copy. That is cheaper than the 64 KB that Node would allocate for each read.
      this.#readInto(nextMemory, (chunk) => {
        wasLarge = chunk.length >= LARGE_READ_BYTES || chunk.buffer !== memory.buffer;
        this.#shared.enter();
        if (!this.#ending) handlers.data(keeps ? Buffer.from(chunk) : chunk);
      });
    } else {
      const received = (chunk: Buffer): void => {
        this.#shared.enter();
        if (!this.#ending) handlers.data(chunk);
      };
      this.#socket.on("data", received);
      if (!keeps && this.#socket !== this.#transport) decryptInto(this.#socket, memory, nextMemory, received);
    }
    const socket = this.#socket;
    this.#drain = handlers.drain?.bind(handlers);
    socket.on("drain", () => {
      // Writes queued since then are flushed at the end of this turn and may fill the buffer again.
      if (this.#writes.length === 0) this.#drained();
    });
    const ended = (): void => {
      // TLS may decrypt the peer's close together with its last bytes, which a paused receiver has yet to handle.
      if (socket.isPaused()) socket.once("resume", ended);
      else if (handlers.end === undefined) this.end();
      else if (!socket.destroyed) handlers.end();
    };
    socket.on("end", ended);
    socket.on("close", () => handlers.close(this.#error));
    if (socket.destroyed) process.nextTick(() => handlers.close(this.#error));
    socket.resume();
  }

  #observeSocket(): void {
    this.#socket.on("error", (error) => {
      this.#error = error;
    });
    this.#socket.on("close", () => {
      this.#shared.limit.closed();
      this.#onClosed?.();
    });
  }

  /**
   * Makes each read go into `nextMemory()`. Node accepts `onread` only at construction, so a new Socket takes over the
   * handle. Must be called before anything has been read.
   */
  #readInto(nextMemory: () => Buffer, received: (chunk: Buffer) => void): void {
    const old = this.#socket as unknown as { _handle: unknown };
    const handle = old._handle;
    if (this.#socket.destroyed || handle === null || handle === undefined) return;
    old._handle = null;
    const onread = {
      buffer: nextMemory,
      callback: (bytes: number, memory: Buffer) => {
        received(memory.subarray(0, bytes));
        return true;
      },
    };
    const options: object = { handle, allowHalfOpen: true, pauseOnCreate: true, onread };
    this.#socket = new Socket(options);
    this.#observeSocket();
  }

  write(bytes: Buffer, taken?: () => void): boolean {
    const socket = this.#socket;
    if (socket.destroyed || this.#ending) return false;
    if (this.#writes.length === 0) process.nextTick(this.#flush);
    this.#writes.push({ bytes, taken });
    this.#writeBytes += bytes.length;
    if (this.bufferedBytes >= socket.writableHighWaterMark) this.#full = true;
    return !this.#full;
  }

  readonly #flush = (): void => {
    const writes = this.#writes;
    if (writes.length === 0) return;
    this.#writes = [];
    this.#writeBytes = 0;
    const socket = this.#socket;
    if (socket.destroyed) return;
    const rest = this.#transport === undefined ? writeDirectly(socket, this.#fd, writes) : writes;
    if (rest.length === 0) return this.#drained();
    // Send all writes of this turn in one writev.
    socket.cork();
    let room = true;
    for (const { bytes, taken } of coalesce(rest)) room = socket.write(bytes, taken);
    socket.uncork();
    // `write` may have returned false for bytes that the socket has now accepted. Node emits no drain then.
    if (room && this.#full) this.#drained();
  };

  #drained(): void {
    if (!this.#full || this.#ending) return;
    this.#full = false;
    this.#shared.enter();
    this.#drain?.();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    if (this.#ending) return;
    this.#ending = true;
    this.#flush();
    const socket = this.#socket;
    // A peer that does not read must not hold the socket and its queued bytes forever.
    let timer = setTimeout(() => socket.destroy(), END_MS_MAX).unref();
    // Linger: closing with unread input would send a reset, and the peer could lose the last response.
    socket.end(() => {
      clearTimeout(timer);
      if (!socket.destroyed) timer = setTimeout(() => socket.destroy(), END_LINGER_MS).unref();
    });
    // A pending timer would keep the closed socket in memory.
    socket.on("close", () => clearTimeout(timer));
    socket.resume();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  reset(): void {
    (this.#transport ?? this.#socket).resetAndDestroy();
    if (this.#transport !== undefined) this.#socket.destroy();
  }
}

/** Converts an IPv4-mapped IPv6 address to its IPv4 form. */
function plainAddress(address: string): string {
  return address.startsWith("::ffff:") && address.includes(".") ? address.slice("::ffff:".length) : address;
}
