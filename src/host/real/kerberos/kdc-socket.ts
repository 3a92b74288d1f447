import { libcFunction } from "../system-calls.ts";

const SocketType = { tcp: 1, udp: 2 };
const SOCK_NONBLOCK = 0x800;
const SOCK_CLOEXEC = 0x8_0000;
const MSG_NOSIGNAL = 0x4000;
const [POLLIN, POLLOUT] = [1, 4];
/** `struct pollfd` */
const Poll = { bytes: 8, events: 4, results: 6 };
const READ_BYTES = 65_536;
/** As in the library. */
const REPLY_BYTES_MAX = 1024 * 1024;
/** Over TCP, each message follows its length. */
const LENGTH_BYTES = 4;

export type Protocol = keyof typeof SocketType;

/** One request to one address of a KDC (RFC 4120, 7.2). It uses the system's calls, because its thread's event loop is held up. */
export class KdcSocket {
  readonly address: Buffer;
  readonly protocol: Protocol;
  #fd: number;
  #unsent: Buffer;
  #received = Buffer.alloc(0);

  /** `address` is a `struct sockaddr`. */
  constructor(address: Buffer, protocol: Protocol, request: Buffer) {
    this.address = address;
    this.protocol = protocol;
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(request.length);
    this.#unsent = protocol === "tcp" ? Buffer.concat([length, request]) : request;
    const type = SocketType[protocol] | SOCK_NONBLOCK | SOCK_CLOEXEC;
    this.#fd = Number(libcFunction("int socket(int, int, int)")(address.readUInt16LE(0), type, 0));
    // A failure shows when the request is sent.
    if (this.isOpen) libcFunction("int connect(int, void *, uint)")(this.#fd, address, address.length);
  }

  /** Waits until some of these open sockets can advance, and returns those. */
  static ready(sockets: readonly KdcSocket[], timeoutMs: number): KdcSocket[] {
    const polls = Buffer.alloc(sockets.length * Poll.bytes);
    for (const [index, socket] of sockets.entries()) {
      polls.writeInt32LE(socket.#fd, index * Poll.bytes);
      polls.writeInt16LE(socket.#unsent.length > 0 ? POLLOUT : POLLIN, index * Poll.bytes + Poll.events);
    }
    libcFunction("int poll(void *, ulong, int)")(polls, sockets.length, Math.ceil(timeoutMs));
    return sockets.filter((_, index) => polls.readInt16LE(index * Poll.bytes + Poll.results) !== 0);
  }

  get isOpen(): boolean {
    return this.#fd >= 0;
  }

  /** Returns the reply once it is complete. The socket closes then, and after a failure. */
  advance(): Buffer | undefined {
    if (this.#unsent.length === 0) return this.#receive();
    const send = libcFunction("long send(int, void *, size_t, int)");
    const sent = Number(send(this.#fd, this.#unsent, this.#unsent.length, MSG_NOSIGNAL));
    if (sent < 0) this.close();
    else this.#unsent = this.#unsent.subarray(sent);
    return undefined;
  }

  /** A datagram may have been lost. TCP repeats by itself. */
  repeat(request: Buffer): void {
    if (this.protocol === "udp") this.#unsent = request;
  }

  close(): void {
    if (this.isOpen) libcFunction("int close(int)")(this.#fd);
    this.#fd = -1;
  }

  #receive(): Buffer | undefined {
    const chunk = Buffer.alloc(READ_BYTES);
    const count = Number(libcFunction("long recv(int, void *, size_t, int)")(this.#fd, chunk, chunk.length, 0));
    if (count <= 0 || this.protocol === "udp") {
      this.close();
      return count > 0 ? chunk.subarray(0, count) : undefined;
    }
    this.#received = Buffer.concat([this.#received, chunk.subarray(0, count)]);
    if (this.#received.length < LENGTH_BYTES) return undefined;
    const length = this.#received.readUInt32BE(0);
    const isValid = length > 0 && length <= REPLY_BYTES_MAX;
    if (isValid && this.#received.length < LENGTH_BYTES + length) return undefined;
    this.close();
    return isValid ? this.#received.subarray(LENGTH_BYTES, LENGTH_BYTES + length) : undefined;
  }
}
