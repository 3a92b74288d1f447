import { Reader } from "../../../codec/reader.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import { NoResponse } from "../../../host/no-response.ts";
import type { Connection } from "../../../host/net.ts";
import { beginsTlsRecord, isTlsError } from "../../../host/tls/errors.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { OperationalError, toError } from "../../../lib/error.ts";
import { FrameDecoder } from "../../../lib/bytes/frames.ts";
import type { Api } from "../../protocol/api.ts";
import { encodeFrame } from "../../protocol/frame.ts";
import { requestHeader, requestHeaderVersion, responseHeader, responseHeaderVersion } from "../../protocol/header.ts";
import { metadata } from "../../protocol/messages/metadata.ts";
import { RequestWriter } from "./request-writer.ts";
import type { ClientSecurity } from "./security.ts";

/** No broker sends a larger response, so a larger length means that the stream is out of sync. */
const RESPONSE_BYTES_MAX = 0x7fff_ffff;
/** The longest delay of a timer. */
const TIMEOUT_MS_MAX = 0x7fff_ffff;
/** While its bytes keep moving, a request may take this many times its timeout. */
export const TRANSFER_TIMEOUTS_MAX = 20;
/** The rest of a SASL session's lifetime is left for requests on their way. Source: SaslClientAuthenticator.java. */
const SESSION_SHARE_USED = 0.85;

export interface BrokerConnectionOptions {
  readonly host: string;
  readonly port: number;
  readonly clientId: string;
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** Plaintext without authentication if undefined. */
  readonly security?: ClientSecurity | undefined;
  /** Read large responses into the host's pooled buffers. The caller may release a buffer through any view of it. */
  readonly poolResponses?: boolean;
  /** Receives a function that ends the attempt to connect, at each step that waits for the broker. */
  readonly onHandshake?: (abort: () => void) => void;
  /** Told the size of each chunk that arrives. */
  readonly onReceived?: (bytes: number) => void;
}

interface InFlightRequest {
  readonly api: Api;
  readonly version: number;
  readonly correlationId: number;
  readonly timeoutMs: number;
  readonly startedMs: number;
  timer: Timer;
  resolve(response: unknown): void;
  reject(error: Error): void;
}

interface HeldRequest {
  readonly chunks: readonly Buffer[];
  /** Undefined if the request has no response. */
  readonly waiting: InFlightRequest | undefined;
}

/**
 * One connection to one broker. Requests are pipelined, and responses arrive in request order. A timeout or an
 * out-of-order response closes the connection and fails all requests in flight. After a response with a throttle time,
 * nothing is sent for that long (KIP-219), and timeouts count from its end. They also start again whenever bytes arrive,
 * or the broker reads more of the oldest request, up to TRANSFER_TIMEOUTS_MAX.
 */
export class BrokerConnection {
  readonly #host: Host;
  readonly #options: BrokerConnectionOptions;
  readonly #connection: Connection;
  readonly #writer: RequestWriter<InFlightRequest>;
  readonly #decoder: FrameDecoder;
  readonly #inFlight: InFlightRequest[] = [];
  /** Set during a re-authentication. */
  #held: HeldRequest[] | undefined;
  #renewMs = Infinity;
  /** Set during a throttle time, with the requests to send after it. */
  #throttle: { readonly timer: Timer; readonly unsent: HeldRequest[] } | undefined;
  #throttledUntilMs = -Infinity;
  #progressMs = -Infinity;
  #correlationId = 0;
  #failure: Error | undefined;
  #hasReceived = false;
  readonly #onClosed: (() => void)[] = [];

  private constructor(host: Host, options: BrokerConnectionOptions, connection: Connection) {
    this.#host = host;
    this.#options = options;
    this.#connection = connection;
    this.#writer = new RequestWriter(connection, (request) => this.#onSliceSent(request));
    this.#decoder = new FrameDecoder({
      frameBytesMax: RESPONSE_BYTES_MAX,
      ...(options.poolResponses === true && { buffers: host.buffers }),
    });
    connection.start({
      data: (chunk) => this.#receive(chunk),
      chunksAreBorrowed: options.poolResponses === true,
      ...(options.poolResponses === true && { space: () => this.#decoder.space }),
      close: (error) => this.#end(this.#closeError(error)),
    });
  }

  /** Rejects with ECONNREFUSED, ETIMEDOUT, ENOTFOUND, …, or because TLS or authentication failed. */
  static async connect(host: Host, options: BrokerConnectionOptions): Promise<BrokerConnection> {
    const { tls, sasl } = options.security ?? {};
    const timeoutMs = options.connectTimeoutMs;
    if (tls?.refresh !== undefined) await tls.refresh();
    let connection = await host.net.connect({ host: options.host, port: options.port, timeoutMs });
    if (tls !== undefined) {
      const { credentials, verifiesHostName } = tls;
      const [serverName, plain] = [options.host, connection];
      options.onHandshake?.(() => plain.destroy());
      ({ connection } = await host.tls.connect(connection, { credentials, serverName, verifiesHostName, timeoutMs }));
    }
    const opened = new BrokerConnection(host, options, connection);
    options.onHandshake?.(() => opened.close());
    try {
      if (sasl !== undefined) await opened.#authenticate(options.requestTimeoutMs);
      return opened;
    } catch (error) {
      opened.close();
      throw error;
    }
  }

  get closed(): boolean {
    return this.#failure !== undefined;
  }

  whenClosed(): Promise<void> {
    return new Promise((resolve) => (this.closed ? resolve() : this.#onClosed.push(resolve)));
  }

  /**
   * Rejects if the connection closes or the broker is silent for `timeoutMs` (REQUEST_TIMED_OUT). An error code in
   * the response does not cause a rejection.
   */
  send<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
    timeoutMs = this.#options.requestTimeoutMs,
  ): Promise<Decoded<A["response"]>> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    this.#renewSession(timeoutMs);
    return this.#request(api, version, request, timeoutMs, this.#held);
  }

  /** Sends a request that has no response (Produce with acks=0). Throws if the connection is closed. */
  post<A extends Api>(api: A, version: number, request: Input<A["request"]>): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#renewSession(this.#options.requestTimeoutMs);
    const { chunks } = this.#encode(api, version, request);
    if (this.#held === undefined) this.#write(chunks, undefined);
    else this.#held.push({ chunks, waiting: undefined });
  }

  close(): void {
    this.#end(new OperationalError("ECONNABORTED", "the connection was closed locally"));
  }

  /** Re-authenticates if the SASL session is near its end (KIP-368). Requests are held back meanwhile. */
  #renewSession(timeoutMs: number): void {
    if (this.#renewMs === Infinity || this.#held !== undefined || this.#host.clock.monotonicMs() < this.#renewMs)
      return;
    this.#held = [];
    // The handshake is answered only after the requests in flight, whose own timeouts cover that wait.
    const queuedMs = this.#inFlight.reduce((sum, waiting) => sum + waiting.timeoutMs, 0);
    this.#authenticate(Math.min(queuedMs + timeoutMs, TIMEOUT_MS_MAX)).then(
      () => this.#releaseHeld(),
      (error: unknown) => this.#end(toError(error)),
    );
  }

  #releaseHeld(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const { chunks, waiting } of held) this.#write(chunks, waiting);
  }

  async #authenticate(timeoutMs: number): Promise<void> {
    const lifetimeMs = await this.#options.security?.sasl?.authenticate(
      (api, version, request) => this.#request(api, version, request, timeoutMs, undefined),
      this.#options,
    );
    this.#renewMs = this.#host.clock.monotonicMs() + (lifetimeMs ?? Infinity) * SESSION_SHARE_USED;
  }

  #request<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
    timeoutMs: number,
    held: HeldRequest[] | undefined,
  ): Promise<Decoded<A["response"]>> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const { correlationId, chunks } = this.#encode(api, version, request);
    return new Promise((resolve, reject) => {
      const timer = this.#host.timers.after(timeoutMs, () => this.#checkTimeoutSoon(waiting));
      const startedMs = this.#host.clock.monotonicMs();
      const waiting = { api, version, correlationId, timeoutMs, startedMs, timer, resolve, reject };
      if (held === undefined) this.#write(chunks, waiting);
      else held.push({ chunks, waiting });
    });
  }

  /** After a stall of this process, the response may be waiting in the socket. */
  #checkTimeoutSoon(request: InFlightRequest): void {
    this.#host.timers.soon(() => {
      const isHeld = this.#held?.some(({ waiting }) => waiting === request) === true;
      if (isHeld || this.#inFlight.includes(request)) this.#checkTimeout(request);
    });
  }

  #checkTimeout(request: InFlightRequest): void {
    const { api, timeoutMs, startedMs } = request;
    const fromMs = Math.max(startedMs, this.#throttledUntilMs);
    const silentAtMs = Math.max(fromMs, this.#progressMs) + timeoutMs;
    const totalMsMax = TRANSFER_TIMEOUTS_MAX * timeoutMs;
    const leftMs = Math.floor(Math.min(silentAtMs, fromMs + totalMsMax) - this.#host.clock.monotonicMs());
    if (leftMs > 0) {
      request.timer = this.#host.timers.after(Math.min(leftMs, TIMEOUT_MS_MAX), () => this.#checkTimeoutSoon(request));
      return;
    }
    // Reset the connection so that a timed-out request, which may be retried, is not delivered late.
    this.#connection.reset();
    const address = formatAddress(this.#options);
    const message =
      silentAtMs > fromMs + totalMsMax
        ? `${api.name} to ${address} was still being transferred after ${totalMsMax} ms; use a faster link or a longer timeout`
        : `${address} did not respond to ${api.name} within ${timeoutMs} ms`;
    const Timeout = this.#hasReceived ? OperationalError : NoResponse;
    this.#end(new Timeout("REQUEST_TIMED_OUT", message));
  }

  #write(chunks: readonly Buffer[], waiting: InFlightRequest | undefined): void {
    if (waiting !== undefined) this.#inFlight.push(waiting);
    if (this.#throttle === undefined) this.#writer.write(chunks, waiting);
    else this.#throttle.unsent.push({ chunks, waiting });
  }

  /** The kernel takes the first slices even from a silent broker, which must not prolong an earlier request. */
  #onSliceSent(request: InFlightRequest): void {
    if (request === this.#inFlight[0]) this.#progressMs = this.#host.clock.monotonicMs();
  }

  #beginThrottle(ms: number): void {
    const untilMs = this.#host.clock.monotonicMs() + ms;
    if (untilMs <= this.#throttledUntilMs) return;
    this.#throttledUntilMs = untilMs;
    this.#throttle?.timer.cancel();
    const unsent = this.#throttle?.unsent ?? [];
    const timer = this.#host.timers.after(ms, () => {
      this.#throttle = undefined;
      for (const { chunks, waiting } of unsent) this.#writer.write(chunks, waiting);
    });
    this.#throttle = { timer, unsent };
  }

  #encode<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
  ): { readonly correlationId: number; readonly chunks: readonly Buffer[] } {
    const correlationId = this.#correlationId;
    this.#correlationId = (correlationId + 1) & 0x7fff_ffff;
    const chunks = encodeFrame(
      {
        schema: requestHeader,
        version: requestHeaderVersion(api, version),
        value: { requestApiKey: api.key, requestApiVersion: version, correlationId, clientId: this.#options.clientId },
      },
      { schema: api.request, version, value: request },
    );
    return { correlationId, chunks };
  }

  /** A broker that does not accept a client's certificate may close the connection without saying why. */
  #closeError(error: Error | undefined): Error {
    const { host, port, security } = this.#options;
    const closed = `${formatAddress({ host, port })} closed the connection`;
    // A SASL listener answers ApiVersions, and then hangs up on a client that does not log in.
    const [first] = this.#inFlight;
    if (error === undefined && security?.sasl === undefined && first?.api === metadata && first.correlationId === 1)
      return new OperationalError("ECONNRESET", `${closed}; if it requires SASL, set security.protocol and a login`);
    if (this.#hasReceived || security?.tls?.credentials.identity === undefined || isTlsError(error))
      return error ?? new OperationalError("ECONNRESET", closed);
    return new OperationalError(
      "ECONNRESET",
      `${closed} after the TLS handshake; if this goes on, it does not accept this client's certificate, and its log says why`,
    );
  }

  #receive(chunk: Buffer): void {
    if (!this.#hasReceived && beginsTlsRecord(chunk)) {
      const { host, port } = this.#options;
      const advice = "set security.protocol to SSL or SASL_SSL in the client's properties";
      this.#end(
        new OperationalError(
          "ERR_TLS_PLAINTEXT",
          `${formatAddress({ host, port })} expects TLS, not plaintext: ${advice}`,
        ),
      );
      return;
    }
    this.#hasReceived = true;
    this.#progressMs = this.#host.clock.monotonicMs();
    this.#options.onReceived?.(chunk.length);
    const readable = this.#decoder.push(chunk, (frame) => this.#onFrame(frame));
    if (!readable)
      this.#end(
        new OperationalError(
          "EPROTO",
          `${formatAddress(this.#options)} sent an invalid frame length of ${this.#decoder.refusedLength} bytes`,
        ),
      );
  }

  #onFrame(frame: Buffer): void {
    const waiting = this.#inFlight.shift();
    if (waiting === undefined) {
      this.#protocolError("a response with no request in flight");
      return;
    }
    waiting.timer.cancel();
    const reader = new Reader(frame);
    const header = responseHeader.read(reader, responseHeaderVersion(waiting.api, waiting.version));
    if (header.correlationId === waiting.correlationId) {
      const response = waiting.api.response.read(reader, waiting.version);
      if (!reader.bad) {
        const { throttleTimeMs } = response;
        if (typeof throttleTimeMs === "number" && throttleTimeMs > 0) this.#beginThrottle(throttleTimeMs);
        waiting.resolve(response);
        return;
      }
    }
    const what = reader.bad
      ? `a malformed ${waiting.api.name} response`
      : `a response with correlation ID ${header.correlationId} instead of ${waiting.correlationId}`;
    waiting.reject(this.#protocolError(what));
  }

  #protocolError(what: string): Error {
    const error = new OperationalError("EPROTO", `${formatAddress(this.#options)} sent ${what}`);
    this.#end(error);
    return error;
  }

  #end(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#throttle?.timer.cancel();
    this.#connection.destroy();
    const held = this.#held?.splice(0).flatMap(({ waiting }) => waiting ?? []) ?? [];
    for (const waiting of [...this.#inFlight.splice(0), ...held]) {
      waiting.timer.cancel();
      waiting.reject(error);
    }
    for (const resolve of this.#onClosed) resolve();
  }
}
