import { Reader } from "../../codec/reader.ts";
import type { Decoded, Input } from "../../codec/schema.ts";
import type { Timer } from "../../host/clock.ts";
import type { Chunk } from "../../host/file-range.ts";
import type { Host } from "../../host/host.ts";
import { INITIAL_TOKEN_TAG } from "../../host/kerberos/gssapi.ts";
import type { LogFields, Logger } from "../../host/log.ts";
import { toError } from "../../lib/error.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { requestHeader, requestHeaderVersion } from "../protocol/header.ts";
import { apiVersions } from "../protocol/messages/api-versions.ts";
import { saslAuthenticate } from "../protocol/messages/sasl-authenticate.ts";
import { saslHandshake } from "../protocol/messages/sasl-handshake.ts";
import { NO_TOKEN, type ServerExchange, type ServerStep } from "../security/sasl/mechanism.ts";
import type { Principal } from "./authorizer.ts";
import { encodeResponse } from "./encode-response.ts";
import { errorReply } from "./error-response.ts";
import { SMALL_LOGIN_BYTES, type LargeLogins } from "./large-logins.ts";
import { KEPT_ID_LENGTH_MAX, type Route } from "./request.ts";

/** How long a connection may take to authenticate. librdkafka allows itself the same. */
const AUTHENTICATION_MS_MAX = 30_000;
/** A century. Java's client converts a session's lifetime to nanoseconds, which must fit in 63 bits. */
const SESSION_MS_MAX = 100 * 365 * 86_400_000;
/** A client asks again after UNSUPPORTED_VERSION. */
const API_VERSIONS_REQUESTS_MAX = 4;
/**
 * A request that has no part in a login is refused by its API key. Up to this size it gets Kafka's ILLEGAL_SASL_STATE,
 * which repeats its items. A larger one is not read at all.
 */
const ANSWERED_BYTES_MAX = 512;
const ANSWERED_ITEMS_MAX = 32;
const LOGIN_KEYS: ReadonlySet<number> = new Set([apiVersions.key, saslHandshake.key, saslAuthenticate.key]);

/** A connection that has named a user whose credential it uses. */
export interface UserWatch {
  /** Undefined until it has logged in. */
  readonly client: () => { readonly clientHost: string; readonly clientId: string } | undefined;
  onDeleted(): void;
}

export interface ServedMechanism {
  start(): ServerExchange;
  /** Set if the mechanism's users can be deleted while the broker runs. Returns a function that ends the watch. */
  readonly watchUser?: ((user: string, watch: UserWatch) => () => void) | undefined;
  /** connections.max.reauth.ms; 0 or less if only the expiry of a token ends a session. */
  readonly sessionMsMax: number;
}

export interface ListenerSasl {
  readonly mechanisms: ReadonlyMap<string, ServedMechanism>;
  /** The largest frame of a connection that is authenticating. */
  readonly frameBytesMax: number;
  /** connection.failed.authentication.delay.ms */
  readonly failureDelayMs: number;
}

/** What a session needs from its connection. */
export interface SessionOwner {
  readonly host: Host;
  readonly log: Logger;
  /** Identify the connection in logs. */
  readonly fields: LogFields;
  readonly routes: ReadonlyMap<number, Route>;
  readonly largeLogins: LargeLogins;
  write(chunks: readonly Chunk[]): void;
  /** Discards what the client has sent and will send. */
  dropInput(): void;
  onAuthenticated(principal: Principal): void;
  onFailed(reason: string, user: string | undefined): void;
  readonly client: UserWatch["client"];
  /** The session is no longer busy. */
  onReady(): void;
  /** Closes the connection after the responses that it owes. */
  end(): void;
  /** Closes the connection without them. */
  abort(): void;
}

interface Exchanging {
  readonly kind: "exchanging";
  readonly mechanism: string;
  readonly served: ServedMechanism;
  readonly exchange: ServerExchange;
  /** After SaslHandshake version 0, each frame is a bare SASL message. */
  readonly isBare: boolean;
  /** Whether a failure has been logged. */
  isRefused: boolean;
}

type State = { readonly kind: "handshake" | "authenticated" | "failed" } | Exchanging;

interface Request {
  readonly api: Api;
  readonly version: number;
  readonly correlationId: number;
  readonly body: Decoded<Api["request"]>;
}

/**
 * One connection's SASL authentication, and its re-authentications (KIP-368). The connection passes it every frame that
 * it does not admit, one at a time. Source: SaslServerAuthenticator.java, KafkaChannel.java.
 */
export class SaslSession {
  /** Set by the first authentication, and never changed. */
  principal: Principal | undefined;
  /** While true, the connection must hold back its frames. */
  isBusy = false;
  /** Of the login's requests. Empty if it is too long to keep. */
  clientId = "";
  readonly #sasl: ListenerSasl;
  readonly #owner: SessionOwner;
  #state: State = { kind: "handshake" };
  #mechanism: string | undefined;
  #expiresMs = Infinity;
  #apiVersionsRequests = 0;
  #timer: Timer | undefined;
  #unwatchUser: (() => void) | undefined;
  readonly #evict = (): void => this.#fail("too many connections are sending large requests before authentication");

  constructor(sasl: ListenerSasl, owner: SessionOwner) {
    this.#sasl = sasl;
    this.#owner = owner;
  }

  /** Starts the time limit of an authentication. */
  begin(): void {
    if (this.#state.kind === "failed") return;
    this.#after(AUTHENTICATION_MS_MAX, () => this.#fail(`not authenticated within ${AUTHENTICATION_MS_MAX} ms`));
  }

  /** For a closed connection. Requests of a valid session that it has already received are still admitted. */
  close(): void {
    this.#owner.largeLogins.delete(this.#evict);
    this.#timer?.cancel();
    if (this.#state.kind === "authenticated") return;
    this.#state = { kind: "failed" };
    this.isBusy = false;
  }

  /** For a closed connection that has no request left. */
  release(): void {
    this.#unwatchUser?.();
  }

  /** Whether the frame that begins with `prefix` may be read. If not, the authentication has failed. */
  expects(prefix: Buffer, length: number): boolean {
    if (this.principal !== undefined || length <= ANSWERED_BYTES_MAX) return true;
    this.#detectKerberosToken(prefix);
    const state = this.#state;
    const apiKey = prefix.readInt16BE(0);
    if (LOGIN_KEYS.has(apiKey) || (state.kind === "exchanging" && state.isBare)) {
      if (length > SMALL_LOGIN_BYTES) this.#owner.largeLogins.add(this.#evict);
      return true;
    }
    const name = this.#owner.routes.get(apiKey)?.api.name;
    const request = name === undefined ? "an unknown request" : `a ${name} request`;
    this.#fail(state.kind === "exchanging" ? `${request} instead of SaslAuthenticate` : insteadOfHandshake(request));
    return false;
  }

  /** Whether the frame is a request for the routes. If not, it goes to `receive`. */
  admits(frame: Buffer, receivedMs: number): boolean {
    const { kind } = this.#state;
    const apiKey = frame.length < 2 ? -1 : frame.readInt16BE(0);
    if (kind === "authenticated")
      return this.#expiresMs === Infinity || (apiKey !== saslHandshake.key && receivedMs <= this.#expiresMs);
    this.#owner.largeLogins.delete(this.#evict);
    return (
      kind === "handshake" && apiKey === apiVersions.key && this.#apiVersionsRequests++ < API_VERSIONS_REQUESTS_MAX
    );
  }

  receive(frame: Buffer): void {
    this.#detectKerberosToken(frame);
    const state = this.#state;
    if (state.kind === "failed") this.#owner.end();
    else if (state.kind === "authenticated" && (frame.length < 2 || frame.readInt16BE(0) !== saslHandshake.key))
      this.#expire();
    else if (frame.length > this.#sasl.frameBytesMax) this.#fail("the request exceeds sasl.server.max.receive.size");
    else if (state.kind !== "exchanging") this.#handshake(this.#decode(frame, saslHandshake.key));
    else if (state.isBare) this.#evaluate(state, frame, undefined);
    else this.#authenticate(state, this.#decode(frame));
  }

  /** Kafka 0.9 had only Kerberos and no SaslHandshake, and some clients still begin with their token. */
  #detectKerberosToken(bytes: Buffer): void {
    const mechanism = "GSSAPI";
    const served = this.#sasl.mechanisms.get(mechanism);
    if (served === undefined || this.#state.kind !== "handshake" || bytes[0] !== INITIAL_TOKEN_TAG) return;
    this.#state = { kind: "exchanging", mechanism, served, exchange: served.start(), isBare: true, isRefused: false };
  }

  /** Returns a description instead if the frame is malformed, or not of the API that `only` names. */
  #decode(frame: Buffer, only?: number): Request | string {
    const reader = new Reader(frame);
    const route = this.#owner.routes.get(reader.int16());
    const version = reader.int16();
    if (route === undefined || version < route.versions.first || version > route.versions.last)
      return "an unknown request";
    const { api } = route;
    const isLogin = LOGIN_KEYS.has(api.key);
    if ((only !== undefined && api.key !== only) || (!isLogin && frame.length > ANSWERED_BYTES_MAX))
      return `a ${api.name} request`;
    reader.restartLimited(0, isLogin ? route.limits.itemsMax : ANSWERED_ITEMS_MAX);
    const { correlationId, clientId } = requestHeader.read(reader, requestHeaderVersion(api, version));
    if (clientId !== null && clientId.length <= KEPT_ID_LENGTH_MAX) this.clientId = clientId;
    const body = api.request.read(reader, version);
    return reader.bad ? `a malformed ${api.name} request` : { api, version, correlationId, body };
  }

  #handshake(request: Request | string): void {
    if (typeof request === "string") {
      this.#fail(insteadOfHandshake(request));
      return;
    }
    const { mechanism } = request.body as Decoded<typeof saslHandshake.request>;
    const served = this.#sasl.mechanisms.get(mechanism);
    const mechanisms = [...this.#sasl.mechanisms.keys()];
    if (served === undefined) {
      const name = /^[A-Z\d_-]{1,20}$/.test(mechanism) ? mechanism : "that the client chose";
      const errorCode = ErrorCode.UNSUPPORTED_SASL_MECHANISM;
      this.#fail(`the mechanism ${name} is not enabled`, encode(request, { errorCode, mechanisms }));
      return;
    }
    this.#owner.write(encode(request, { errorCode: ErrorCode.NONE, mechanisms }));
    if (this.principal !== undefined) this.begin();
    const isBare = request.version === 0;
    this.#state = { kind: "exchanging", mechanism, served, exchange: served.start(), isBare, isRefused: false };
  }

  #authenticate(state: Exchanging, request: Request | string): void {
    if (typeof request === "string") this.#fail(`${request} instead of SaslAuthenticate`);
    else if (request.api.key === saslAuthenticate.key)
      this.#evaluate(state, (request.body as Decoded<typeof saslAuthenticate.request>).authBytes, request);
    else this.#fail(`a ${request.api.name} request instead of SaslAuthenticate`, illegalStateResponse(request));
  }

  #evaluate(state: Exchanging, token: Buffer, request: Request | undefined): void {
    const step = state.exchange(token);
    if (!(step instanceof Promise)) {
      this.#answer(state, step, request);
      return;
    }
    this.isBusy = true;
    const resume = (settled: ServerStep): void => {
      if (this.#state !== state) return;
      this.isBusy = false;
      this.#answer(state, settled, request);
      this.#owner.onReady();
    };
    step.then(resume).catch((error: unknown) => this.#owner.host.fail(toError(error)));
  }

  #answer(state: Exchanging, given: ServerStep, request: Request | undefined): void {
    const step = this.#unlessChanged(state, given);
    if (step.kind === "failed") {
      const during = this.principal === undefined ? "authentication" : "re-authentication";
      const errorMessage =
        step.message ??
        `Authentication failed during ${during} due to invalid credentials with SASL mechanism ${state.mechanism}`;
      const body = { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED, errorMessage, authBytes: NO_TOKEN };
      const isAnswered = request !== undefined && step.isTemporary !== true;
      this.#fail(step.reason, isAnswered ? encode(request, body) : [], step.user);
      return;
    }
    if (step.user !== undefined) this.#watchUser(state, step.user);
    // Some clients hang up on a refusal instead of acknowledging it.
    if (step.kind === "challenge" && step.refusal !== undefined) this.#logFailure(step.refusal, undefined);
    const sessionLifetimeMs = step.kind === "authenticated" ? this.#succeed(state, step) : 0;
    const body = { errorCode: ErrorCode.NONE, errorMessage: "", authBytes: step.token, sessionLifetimeMs };
    // GSSAPI ends with the client's message, whereas PLAIN ends with an empty one from the server.
    const hasMessage = step.kind === "challenge" || state.mechanism !== "GSSAPI";
    if (request !== undefined) this.#owner.write(encode(request, body));
    else if (hasMessage) this.#owner.write([bareFrame(step.token)]);
  }

  /** One watch covers the login and the whole session, whose mechanism and user never change. */
  #watchUser({ mechanism, served }: Exchanging, user: string): void {
    this.#unwatchUser ??= served.watchUser?.(user, {
      client: this.#owner.client,
      onDeleted: () => {
        const { log, fields } = this.#owner;
        log.info("Closing connection of a deleted user", { ...fields, mechanism, user });
        this.release();
        this.#timer?.cancel();
        this.#state = { kind: "failed" };
        // A fetch that waits would otherwise return records that were written after the deletion.
        this.#owner.abort();
      },
    });
  }

  /** A re-authentication must keep the mechanism and the user. */
  #unlessChanged({ mechanism }: Exchanging, step: ServerStep): ServerStep {
    if (this.principal === undefined) return step;
    const message =
      mechanism !== this.#mechanism
        ? `Cannot change the SASL mechanism during re-authentication from ${this.#mechanism} to ${mechanism}`
        : step.kind === "authenticated" && step.user !== this.principal.name
          ? "Cannot change principals during re-authentication"
          : undefined;
    return message === undefined ? step : { kind: "failed", reason: message, message, user: this.principal.name };
  }

  /** Returns the session's lifetime, or 0 if it has no end. */
  #succeed({ mechanism, served }: Exchanging, step: Extract<ServerStep, { kind: "authenticated" }>): number {
    const { clock } = this.#owner.host;
    this.#timer?.cancel();
    this.#state = { kind: "authenticated" };
    this.#mechanism = mechanism;
    this.principal ??= { type: "User", name: step.user };
    this.#owner.onAuthenticated(this.principal);
    const credentialMs = (step.expiresWallMs ?? Infinity) - clock.wallMs();
    const limitMs = Math.min(served.sessionMsMax > 0 ? served.sessionMsMax : Infinity, credentialMs);
    if (limitMs === Infinity) return 0;
    const lifetimeMs = Math.max(1, Math.min(Math.floor(limitMs), SESSION_MS_MAX));
    this.#expiresMs = clock.monotonicMs() + lifetimeMs;
    return lifetimeMs;
  }

  #expire(): void {
    const { log, fields } = this.#owner;
    log.info("Closing connection whose SASL session has expired", { ...fields, user: this.principal?.name });
    this.#state = { kind: "failed" };
    this.#owner.end();
  }

  /** The delay slows down a client that guesses passwords. */
  #fail(reason: string, response: readonly Chunk[] = [], user?: string): void {
    this.#logFailure(reason, user);
    this.#state = { kind: "failed" };
    this.isBusy = true;
    this.#owner.largeLogins.delete(this.#evict);
    this.#owner.dropInput();
    this.#after(this.#sasl.failureDelayMs, () => {
      this.#owner.write(response);
      this.#owner.end();
    });
  }

  #logFailure(reason: string, user: string | undefined): void {
    const exchanging = this.#state.kind === "exchanging" ? this.#state : undefined;
    if (exchanging?.isRefused === true) return;
    if (exchanging !== undefined) exchanging.isRefused = true;
    const { log, fields } = this.#owner;
    this.#owner.onFailed(reason, user);
    log.info("Failed authentication", { ...fields, mechanism: exchanging?.mechanism, user, reason });
  }

  #after(delayMs: number, callback: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#owner.host.timers.after(delayMs, callback);
  }
}

function insteadOfHandshake(request: string): string {
  return `${request} instead of SaslHandshake; check the client's security.protocol`;
}

function encode({ api, version, correlationId }: Request, body: Input<Api["response"]>): readonly Chunk[] {
  return encodeResponse(api, version, correlationId, body);
}

function illegalStateResponse(request: Request): readonly Chunk[] {
  const reply = errorReply(request.api, request.body, request.version, ErrorCode.ILLEGAL_SASL_STATE);
  return typeof reply === "symbol" ? [] : encode(request, reply);
}

function bareFrame(token: Buffer): Buffer {
  const frame = Buffer.alloc(4 + token.length);
  frame.writeInt32BE(token.length);
  token.copy(frame, 4);
  return frame;
}
