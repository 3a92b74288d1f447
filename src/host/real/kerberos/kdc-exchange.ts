import type { Address } from "../../../lib/network/address.ts";
import { KdcSocket, type Protocol } from "./kdc-socket.ts";
import { SystemNames } from "./name-service.ts";

/** How long a KDC has before the next one is asked too. */
const HEAD_START_MS = 1000;
const ADDRESSES_MAX = 32;
const SERVICE_UNAVAILABLE = 29;
const RESPONSE_TOO_BIG = 52;

export interface KdcSettings {
  readonly kdcs: readonly Address[];
  readonly timeoutMs: number;
  readonly tries: number;
  /** A longer request goes over TCP first. */
  readonly udpBytesMax: number;
}

/** Sends one request to a realm's KDCs, and takes the first reply. A slow KDC may still reply while later ones are asked. */
export class KdcExchange {
  readonly #request: Buffer;
  readonly #errorCodeOf: (reply: Buffer) => number | undefined;
  readonly #sockets: KdcSocket[] = [];

  constructor(request: Buffer, errorCodeOf: (reply: Buffer) => number | undefined) {
    this.#request = request;
    this.#errorCodeOf = errorCodeOf;
  }

  /** Blocks. The result is "refused" if every KDC has failed before its time was up. */
  run(settings: KdcSettings): Buffer | "refused" | "silent" {
    const headStartMs = Math.min(HEAD_START_MS, settings.timeoutMs);
    try {
      for (let round = 0; round < settings.tries; round++) {
        for (const [address, protocol] of routes(settings, this.#request.length)) {
          const earlier = this.#sockets.length;
          this.#sockets.push(new KdcSocket(address, protocol, this.#request));
          const reply = this.#wait(headStartMs, earlier);
          if (reply !== undefined) return reply;
        }
        const reply = this.#wait(settings.timeoutMs - headStartMs, 0);
        if (reply !== undefined) return reply;
        if (!this.#sockets.some(isOpen)) return "refused";
      }
      return "silent";
    } finally {
      for (const socket of this.#sockets) socket.close();
    }
  }

  /** Ends early if all sockets from the index `first` on have failed. */
  #wait(timeoutMs: number, first: number): Buffer | undefined {
    const endMs = performance.now() + timeoutMs;
    while (this.#sockets.slice(first).some(isOpen) && performance.now() < endMs) {
      for (const socket of KdcSocket.ready(this.#sockets.filter(isOpen), Math.max(0, endMs - performance.now()))) {
        const reply = socket.advance();
        if (reply === undefined) continue;
        const code = this.#errorCodeOf(reply);
        if (code === RESPONSE_TOO_BIG && socket.protocol === "udp")
          this.#sockets.push(new KdcSocket(socket.address, "tcp", this.#request));
        else if (code !== SERVICE_UNAVAILABLE) return reply;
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
