import { Writer } from "../../codec/writer.ts";
import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import { PeerTimeout } from "../../host/peer-timeout.ts";
import { beginsTlsRecord, failedInTls } from "../../host/tls/errors.ts";
import { FrameDecoder } from "../../lib/bytes/frames.ts";
import { OpCode, Xid } from "../protocol/op-codes.ts";
import { requestHeader } from "../protocol/records.ts";

/** A larger reply length means that the stream is corrupt. */
const REPLY_BYTES_MAX = 0x3fff_ffff;

export function packet(xid: number, type: number, body: Buffer): Buffer {
  const writer = new Writer(body.length + 8);
  requestHeader.write(writer, { xid, type });
  writer.bytes(body);
  return writer.finishBuffer();
}

interface LinkHandlers {
  /** Returns false to close the connection. */
  frame(frame: Buffer): boolean;
  /** `isTls`: TLS has failed, or the port needs it. */
  ended(reason: string, isTls: boolean): void;
}

/**
 * One framed connection. By default it closes after receiving nothing for two thirds of the session timeout.
 * It pings after sending nothing for a sixth, twice as often as Apache's client, whose pings have their own thread:
 * the session then survives an event loop that is late by the other five sixths.
 */
export class Link {
  readonly #host: Host;
  readonly #connection: Connection;
  readonly #handlers: LinkHandlers;
  readonly #decoder = new FrameDecoder({ frameBytesMax: REPLY_BYTES_MAX });
  readonly #silence: PeerTimeout;
  #silenceMsMax: number;
  #pingTimer: Timer | undefined;
  #sentAt: number;
  #hasReceived = false;
  #ended = false;

  /** `handshakeMs` is short enough to try the other servers before the session expires. */
  constructor(host: Host, connection: Connection, handshakeMs: number, handlers: LinkHandlers) {
    this.#host = host;
    this.#connection = connection;
    this.#handlers = handlers;
    this.#silenceMsMax = handshakeMs;
    this.#silence = new PeerTimeout(host, () =>
      this.end(`no data from the server for ${Math.round(this.#silenceMsMax)} ms`),
    );
    this.#sentAt = host.clock.monotonicMs();
  }

  start(): void {
    this.#connection.start({
      data: (chunk) => this.#receive(chunk),
      close: (error) => this.end(error?.message ?? "closed by the server", failedInTls(error)),
    });
    this.#silence.start(this.#silenceMsMax);
  }

  /** Starts pinging. Called once the session is established. */
  keepAlive(sessionMs: number, silenceShare = 2 / 3): void {
    this.#silenceMsMax = sessionMs * silenceShare;
    this.#silence.start(this.#silenceMsMax);
    this.#schedulePing(sessionMs / 6);
  }

  send(frame: Buffer): void {
    const head = Buffer.allocUnsafe(4);
    head.writeInt32BE(frame.length);
    this.#connection.write(head);
    this.#connection.write(frame);
    this.#sentAt = this.#host.clock.monotonicMs();
  }

  end(reason: string, isTls = false): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#pingTimer?.cancel();
    this.#silence.close();
    this.#connection.destroy();
    this.#handlers.ended(reason, isTls);
  }

  #receive(chunk: Buffer): void {
    if (this.#ended) return;
    this.#silence.start(this.#silenceMsMax);
    if (!this.#hasReceived && beginsTlsRecord(chunk))
      return this.end("this port needs TLS: set zookeeper.ssl.client.enable=true", true);
    this.#hasReceived = true;
    const readable = this.#decoder.push(chunk, (frame) => {
      if (!this.#ended && !this.#handlers.frame(frame)) this.end("unexpected response, or the session was rejected");
    });
    if (!readable) this.end(`invalid frame length ${this.#decoder.refusedLength}`);
  }

  #schedulePing(intervalMs: number): void {
    const sentAt = this.#sentAt;
    const { clock, timers } = this.#host;
    this.#pingTimer = timers.after(Math.max(0, sentAt + intervalMs - clock.monotonicMs()), () => {
      if (this.#sentAt === sentAt) this.send(packet(Xid.ping, OpCode.ping, Buffer.alloc(0)));
      this.#schedulePing(intervalMs);
    });
  }
}
