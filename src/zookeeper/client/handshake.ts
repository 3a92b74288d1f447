import { Reader } from "../../codec/reader.ts";
import { Writer } from "../../codec/writer.ts";
import type { Host } from "../../host/host.ts";
import { isKerberosUnavailable, KdcUnreachable } from "../../host/kerberos/errors.ts";
import { must } from "../../lib/assert.ts";
import type { OperationalError } from "../../lib/error.ts";
import type { Address } from "../../lib/network/address.ts";
import { PASSWORD_BYTES } from "../protocol/connect.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { NO_SESSION, type SessionId, type Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import {
  connectRequest,
  connectResponse,
  getDataResponse,
  readRequest,
  replyHeader,
  saslToken,
} from "../protocol/records.ts";
import { authenticationError, CLIENT_SERVICE } from "../security/digest-md5.ts";
import {
  digestExchange,
  isLoginFailure,
  kerberosExchange,
  type ClientExchange,
  type SaslLogin,
} from "../security/sasl.ts";
import { packet } from "./link.ts";
import type { EnsembleCheck } from "./security.ts";

export const NEEDS_SASL = "requires SASL: name a JAAS file with a Client section in KAFKA_OPTS";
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
  readonly lacksKdc?: boolean;
}

export type HandshakeStep =
  | Grant
  | { readonly kind: "send"; readonly frame: Buffer }
  | { readonly kind: "wait"; readonly next: Promise<HandshakeStep> }
  | LoginFailure
  | { readonly kind: "stranger"; readonly refusal: OperationalError; readonly grant: Grant }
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

/** Reads a connection's first responses: the connect response, any SASL exchange, and the znode of any check. */
export class Handshake {
  readonly #host: Host;
  readonly #login: SaslLogin | undefined;
  readonly #member: Address;
  readonly #check: EnsembleCheck | undefined;
  /** The grant is withheld until the login has succeeded. */
  #loggingIn: { readonly exchange: ClientExchange; readonly grant: Grant } | undefined;
  #kerberosExchange: ClientExchange | undefined;
  /** It is also withheld until the check has passed. */
  #checking: { readonly check: EnsembleCheck; readonly grant: Grant; hasResponse: boolean } | undefined;

  constructor(host: Host, login: SaslLogin | undefined, member: Address, check?: EnsembleCheck) {
    this.#host = host;
    this.#login = login;
    this.#member = member;
    this.#check = check;
  }

  /** Whether the KDC, and not the member, has to respond next. */
  get awaitsTicket(): boolean {
    return this.#login !== undefined && "kerberos" in this.#login && this.#kerberosExchange === undefined;
  }

  /** The ticket comes first, because each connect request would prolong a session that the client can't use. */
  begin(frame: Buffer, address: string): HandshakeStep {
    const login = this.#login;
    if (login === undefined || !("kerberos" in login)) return { kind: "send", frame };
    const next = kerberosExchange(this.#host, login, { host: this.#member.host, address }).then(
      (exchange): HandshakeStep => {
        this.#kerberosExchange = exchange;
        return { kind: "send", frame };
      },
      (error: unknown) => ({ ...loginFailed(error), lacksTicket: true, lacksKdc: error instanceof KdcUnreachable }),
    );
    return { kind: "wait", next };
  }

  receive(frame: Buffer): HandshakeStep {
    const checking = this.#checking;
    if (checking !== undefined) {
      if (checking.hasResponse) return { kind: "malformed" };
      checking.hasResponse = true;
      return finishCheck(frame, checking.check, this.#member, checking.grant);
    }
    const step = this.#openSession(frame);
    const check = this.#check;
    if (step.kind !== "granted" || check === undefined) return step;
    this.#checking = { check, grant: step, hasResponse: false };
    return { kind: "send", frame: packet(0, OpCode.getData, readRequest.encode({ path: check.path, watch: false })) };
  }

  #openSession(frame: Buffer): HandshakeStep {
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

function finishCheck(frame: Buffer, check: EnsembleCheck, member: Address, grant: Grant): HandshakeStep {
  const reader = new Reader(frame);
  const { err } = replyHeader.read(reader);
  if (err === ErrorCode.sessionClosedRequireSaslAuth)
    return { kind: "loginFailed", reason: NEEDS_SASL, isTemporary: false };
  const znode = err === ErrorCode.ok ? getDataResponse.read(reader) : undefined;
  if (reader.bad) return { kind: "malformed" };
  const next = check
    .refusal(member, znode?.data ?? null)
    .then((refusal): HandshakeStep => (refusal === undefined ? grant : { kind: "stranger", refusal, grant }));
  return { kind: "wait", next };
}

function loginFailed(error: unknown): LoginFailure {
  if (!isLoginFailure(error)) throw error;
  const reason = `SASL authentication failed: ${error.message}`;
  return { kind: "loginFailed", reason, isTemporary: isKerberosUnavailable(error) };
}

function sendToken(token: Buffer): HandshakeStep {
  return { kind: "send", frame: packet(0, OpCode.sasl, saslToken.encode({ token })) };
}
