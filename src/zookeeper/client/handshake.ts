import { Reader } from "../../codec/reader.ts";
import { Writer } from "../../codec/writer.ts";
import type { Host } from "../../host/host.ts";
import { isKerberosUnavailable } from "../../host/kerberos/errors.ts";
import { must } from "../../lib/assert.ts";
import { PASSWORD_BYTES } from "../protocol/connect.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { NO_SESSION, type SessionId, type Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { connectRequest, connectResponse, replyHeader, saslToken } from "../protocol/records.ts";
import { authenticationError, CLIENT_SERVICE } from "../security/digest-md5.ts";
import {
  digestExchange,
  isLoginFailure,
  kerberosExchange,
  type ClientExchange,
  type SaslLogin,
} from "../security/sasl.ts";
import { packet } from "./link.ts";

const WRONG_PASSWORD = "wrong user name or password in the JAAS section Client";

export interface Session {
  readonly id: SessionId;
  readonly password: Buffer;
}

export interface Grant {
  readonly kind: "granted";
  readonly session: Session;
  readonly timeoutMs: number;
}

interface LoginFailure {
  readonly kind: "loginFailed";
  readonly reason: string;
  readonly isTemporary: boolean;
  /** Set if the client has no Kerberos ticket, so that the member was not asked. */
  readonly lacksTicket?: boolean;
}

export type HandshakeStep =
  | Grant
  | { readonly kind: "send"; readonly frame: Buffer }
  | { readonly kind: "wait"; readonly next: Promise<HandshakeStep> }
  | LoginFailure
  | { readonly kind: "expired" }
  | { readonly kind: "malformed" };

/** The first frame of a connection. It resumes `session`, or asks for a new one. */
export function connectFrame(session: Session | undefined, timeoutMs: number, lastZxidSeen: Zxid): Buffer {
  const writer = new Writer();
  connectRequest.write(writer, {
    protocolVersion: 0,
    lastZxidSeen,
    timeOut: timeoutMs,
    sessionId: session?.id ?? NO_SESSION,
    passwd: session?.password ?? Buffer.alloc(PASSWORD_BYTES),
  });
  writer.bool(false);
  return writer.finishBuffer();
}

/** Reads a connection's first responses: the connect response and, if there is a login, the SASL exchange. */
export class Handshake {
  readonly #host: Host;
  readonly #login: SaslLogin | undefined;
  readonly #memberHost: string;
  /** The grant is withheld until the login has succeeded. */
  #loggingIn: { readonly exchange: ClientExchange; readonly grant: Grant } | undefined;
  #kerberosExchange: ClientExchange | undefined;

  constructor(host: Host, login: SaslLogin | undefined, memberHost: string) {
    this.#host = host;
    this.#login = login;
    this.#memberHost = memberHost;
  }

  /** Whether the KDC, and not the member, has to respond next. */
  get awaitsTicket(): boolean {
    return this.#login !== undefined && "kerberos" in this.#login && this.#kerberosExchange === undefined;
  }

  /** The ticket comes first, because each connect request would prolong a session that the client can't use. */
  begin(frame: Buffer): HandshakeStep {
    const login = this.#login;
    if (login === undefined || !("kerberos" in login)) return { kind: "send", frame };
    const next = kerberosExchange(this.#host, login, this.#memberHost).then(
      (exchange): HandshakeStep => {
        this.#kerberosExchange = exchange;
        return { kind: "send", frame };
      },
      (error: unknown) => ({ ...loginFailed(error), lacksTicket: true }),
    );
    return { kind: "wait", next };
  }

  receive(frame: Buffer): HandshakeStep {
    if (this.awaitsTicket) return { kind: "malformed" };
    if (this.#loggingIn !== undefined) return continueLogin(frame, this.#loggingIn.exchange, this.#loggingIn.grant);
    const response = connectResponse.decode(frame);
    if (response === undefined) return { kind: "malformed" };
    if (response.timeOut <= 0) return { kind: "expired" };
    const session = { id: response.sessionId, password: Buffer.from(response.passwd) };
    const grant: Grant = { kind: "granted", session, timeoutMs: response.timeOut };
    return this.#login === undefined ? grant : this.#beginLogin(this.#login, grant);
  }

  #beginLogin(login: SaslLogin, grant: Grant): HandshakeStep {
    const exchange =
      "kerberos" in login
        ? must(this.#kerberosExchange, "a ticket")
        : digestExchange(this.#host, CLIENT_SERVICE, login, WRONG_PASSWORD);
    this.#loggingIn = { exchange, grant };
    return sendToken(exchange.firstToken);
  }
}

function continueLogin(frame: Buffer, exchange: ClientExchange, grant: Grant): HandshakeStep {
  const reader = new Reader(frame);
  const { err } = replyHeader.read(reader);
  try {
    if (err !== ErrorCode.ok) throw authenticationError(exchange.refused());
    const { token } = saslToken.read(reader);
    const next = exchange.evaluate(reader.bad ? null : token);
    if (next instanceof Promise) return { kind: "wait", next: next.then(sendToken, loginFailed) };
    return next === undefined ? grant : sendToken(next);
  } catch (error) {
    return loginFailed(error);
  }
}

function loginFailed(error: unknown): LoginFailure {
  if (!isLoginFailure(error)) throw error;
  const reason = `SASL authentication failed: ${error.message}`;
  return { kind: "loginFailed", reason, isTemporary: isKerberosUnavailable(error) };
}

function sendToken(token: Buffer): HandshakeStep {
  return { kind: "send", frame: packet(0, OpCode.sasl, saslToken.encode({ token })) };
}
