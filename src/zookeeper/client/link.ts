import { Writer } from "../../codec/writer.ts";
import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import { beginsTlsRecord } from "../../host/tls/errors.ts";
import { FrameDecoder } from "../../lib/frames.ts";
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
  ended(reason: string): void;
}

interface LinkTimeouts {
  readonly sessionMs: () => number;
  /** The timeout for the connect response, short enough to try the other servers before the session expires. */
  readonly handshakeMs: number;
}

/**
 * One framed connection. It pings after sending nothing for a third of the session timeout, and closes after receiving
 * nothing for two thirds.
 */
export class Link {
  readonly #host: Host;
  readonly #connection: Connection;
  readonly #timeouts: LinkTimeouts;
  readonly #handlers: LinkHandlers;
  readonly #decoder = new FrameDecoder({ frameBytesMax: REPLY_BYTES_MAX });
  #timer: Timer | undefined;
  #receivedAt: number;
  #sentAt: number;
  #hasReceived = false;
  #pings = false;
  #ended = false;

  constructor(host: Host, connection: Connection, timeouts: LinkTimeouts, handlers: LinkHandlers) {
    this.#host = host;
    this.#connection = connection;
    this.#timeouts = timeouts;
    this.#handlers = handlers;
    this.#receivedAt = host.clock.monotonicMs();
    this.#sentAt = this.#receivedAt;
  }

  start(firstFrame: Buffer): void {
    this.#connection.start({
      data: (chunk) => this.#receive(chunk),
      close: (error) => this.end(error?.message ?? "closed by the server"),
    });
    this.send(firstFrame);
    this.#scheduleIdleCheck();
  }

  /** Starts pinging. Called once the session is established. */
  keepAlive(): void {
    this.#pings = true;
    this.#timer?.cancel();
    this.#scheduleIdleCheck();
  }

  send(frame: Buffer): void {
    const head = Buffer.allocUnsafe(4);
    head.writeInt32BE(frame.length);
    this.#connection.write(head);
    this.#connection.write(frame);
    this.#sentAt = this.#host.clock.monotonicMs();
  }

  end(reason: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#timer?.cancel();
    this.#connection.destroy();
    this.#handlers.ended(reason);
  }

  #receive(chunk: Buffer): void {
    this.#receivedAt = this.#host.clock.monotonicMs();
    if (!this.#hasReceived && beginsTlsRecord(chunk))
      return this.end("this port needs TLS: set zookeeper.ssl.client.enable=true");
    this.#hasReceived = true;
    const readable = this.#decoder.push(chunk, (frame) => {
      if (!this.#ended && !this.#handlers.frame(frame)) this.end("unexpected response, or the session was rejected");
    });
    if (!readable) this.end(`invalid frame length ${this.#decoder.refusedLength}`);
  }

  #scheduleIdleCheck(): void {
    const timeoutMs = this.#timeouts.sessionMs();
    const readTimeoutMs = this.#pings ? (timeoutMs * 2) / 3 : this.#timeouts.handshakeMs;
    this.#timer = this.#host.timers.after(Math.min(timeoutMs / 6, readTimeoutMs), () => {
      const now = this.#host.clock.monotonicMs();
      if (now - this.#receivedAt >= readTimeoutMs) {
        this.end(`no data from the server for ${Math.round(now - this.#receivedAt)} ms`);
        return;
      }
      if (this.#pings && now - this.#sentAt >= timeoutMs / 3) this.send(packet(Xid.ping, OpCode.ping, Buffer.alloc(0)));
      this.#scheduleIdleCheck();
    });
  }
}
