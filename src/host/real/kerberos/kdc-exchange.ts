import type { Address } from "../../../lib/network/address.ts";
import { KdcSocket, type Protocol } from "./kdc-socket.ts";
import { SystemNames } from "./name-service.ts";

/** How long a KDC has before the next one is asked too. */
const HEAD_START_MS = 1000;
/** The time from one round of requests to the next doubles up to this. */
const ROUND_MS_MAX = 8000;
const ADDRESSES_MAX = 32;
const SERVICE_UNAVAILABLE = 29;
const RESPONSE_TOO_BIG = 52;

export interface KdcSettings {
  readonly kdcs: readonly Address[];
  /** For all rounds together. Each KDC is asked at least once. */
  readonly totalMs: number;
  /** A longer request goes over TCP first. */
  readonly udpBytesMax: number;
}

export interface KdcReply {
  readonly bytes: Buffer;
  /** A `struct sockaddr`. */
  readonly sender: Buffer;
}

/** Sends one request to a realm's KDCs, and takes the first reply. A slow KDC may still reply while later ones are asked. */
export class KdcExchange {
  readonly #request: Buffer;
  readonly #errorCodeOf: (reply: Buffer) => number | undefined;
  #sockets: KdcSocket[] = [];

  constructor(request: Buffer, errorCodeOf: (reply: Buffer) => number | undefined) {
    this.#request = request;
    this.#errorCodeOf = errorCodeOf;
  }

  /** Blocks. The result is "refused" if every KDC has failed before its time was up. */
  run(settings: KdcSettings): KdcReply | "refused" | "silent" {
    const endMs = performance.now() + settings.totalMs;
    try {
      for (let roundMs = HEAD_START_MS; performance.now() < endMs; roundMs = Math.min(2 * roundMs, ROUND_MS_MAX)) {
        const roundEndMs = Math.min(performance.now() + roundMs, endMs);
        const reply = this.#askAll(settings) ?? this.#wait(roundEndMs, () => this.#sockets.some(isOpen));
        if (reply !== undefined) return reply;
        if (!this.#sockets.some(isOpen)) return "refused";
      }
      return "silent";
    } finally {
      for (const socket of this.#sockets) socket.close();
    }
  }

  #askAll(settings: KdcSettings): KdcReply | undefined {
    for (const [address, protocol] of routes(settings, this.#request.length)) {
      this.#ask(address, protocol);
      // A reply that is too large for UDP moves to TCP, within the same head start.
      const isPending = (): boolean => [protocol, "tcp" as const].some((one) => this.#openSocket(address, one));
      const reply = this.#wait(performance.now() + HEAD_START_MS, isPending);
      if (reply !== undefined) return reply;
    }
    return undefined;
  }

  #ask(address: Buffer, protocol: Protocol): void {
    const earlier = this.#openSocket(address, protocol);
    if (earlier === undefined)
      this.#sockets = [...this.#sockets.filter(isOpen), new KdcSocket(address, protocol, this.#request)];
    else earlier.repeat(this.#request);
  }

  #openSocket(address: Buffer, protocol: Protocol): KdcSocket | undefined {
    return this.#sockets.find((one) => one.isOpen && one.protocol === protocol && one.address.equals(address));
  }

  #wait(endMs: number, isPending: () => boolean): KdcReply | undefined {
    while (isPending() && performance.now() < endMs) {
      for (const socket of KdcSocket.ready(this.#sockets.filter(isOpen), Math.max(0, endMs - performance.now()))) {
        const bytes = socket.advance();
        if (bytes === undefined) continue;
        const code = this.#errorCodeOf(bytes);
        if (code === RESPONSE_TOO_BIG && socket.protocol === "udp") this.#ask(socket.address, "tcp");
        else if (code !== SERVICE_UNAVAILABLE) return { bytes, sender: socket.address };
      }
    }
    return undefined;
  }
}

function isOpen(socket: KdcSocket): boolean {
  return socket.isOpen;
}

/** Each address by the preferred protocol, and then by the other. A name is looked up only when its turn comes. */
function* routes({ kdcs, udpBytesMax }: KdcSettings, requestBytes: number): Generator<readonly [Buffer, Protocol]> {
  const [preferred, other] = requestBytes <= udpBytesMax ? (["udp", "tcp"] as const) : (["tcp", "udp"] as const);
  const addresses: Buffer[] = [];
  for (const { host, port } of kdcs) {
    for (const address of new SystemNames().socketAddresses(host, port).slice(0, ADDRESSES_MAX - addresses.length)) {
      addresses.push(address);
      yield [address, preferred];
    }
  }
  for (const address of addresses) yield [address, other];
}
