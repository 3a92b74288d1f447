import { Reader } from "../../codec/reader.ts";
import { Writer } from "../../codec/writer.ts";
import type { Host } from "../../host/host.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { PASSWORD_BYTES } from "../protocol/connect.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { NO_SESSION, type SessionId, type Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { connectRequest, connectResponse, replyHeader, saslToken } from "../protocol/records.ts";
import { authenticationError, CLIENT_SERVICE, DigestClient } from "../security/digest-md5.ts";
import { packet } from "./link.ts";
import type { ZooKeeperSecurity } from "./security.ts";

export interface Session {
  readonly id: SessionId;
  readonly password: Buffer;
}

export interface Grant {
  readonly kind: "granted";
  readonly session: Session;
  readonly timeoutMs: number;
}

export type HandshakeStep =
  | Grant
  | { readonly kind: "send"; readonly frame: Buffer }
  | { readonly kind: "loginFailed"; readonly reason: string }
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
  readonly #login: ZooKeeperSecurity["sasl"];
  readonly #random: Host["random"];
  /** The grant is withheld until the login has succeeded. */
  #loggingIn: { readonly exchange: DigestClient; readonly grant: Grant } | undefined;

  constructor(login: ZooKeeperSecurity["sasl"], random: Host["random"]) {
    this.#login = login;
    this.#random = random;
  }

  receive(frame: Buffer): HandshakeStep {
    if (this.#loggingIn !== undefined) return continueLogin(frame, this.#loggingIn.exchange, this.#loggingIn.grant);
    const response = connectResponse.decode(frame);
    if (response === undefined) return { kind: "malformed" };
    if (response.timeOut <= 0) return { kind: "expired" };
    const session = { id: response.sessionId, password: Buffer.from(response.passwd) };
    const grant: Grant = { kind: "granted", session, timeoutMs: response.timeOut };
    if (this.#login === undefined) return grant;
    this.#loggingIn = { exchange: new DigestClient(CLIENT_SERVICE, this.#login, this.#random), grant };
    return sendToken(Buffer.alloc(0));
  }
}

function continueLogin(frame: Buffer, exchange: DigestClient, grant: Grant): HandshakeStep {
  const reader = new Reader(frame);
  const { err } = replyHeader.read(reader);
  try {
    if (err !== ErrorCode.ok) throw authenticationError("wrong user name or password in the JAAS section Client");
    const { token } = saslToken.read(reader);
    if (token === null || reader.bad) throw authenticationError("the member refused the login, or has no SASL users");
    const next = exchange.evaluate(token);
    return next === undefined ? grant : sendToken(next);
  } catch (error) {
    if (errorCode(error) !== "ERR_AUTHENTICATION") throw error;
    return { kind: "loginFailed", reason: `SASL authentication failed: ${toError(error).message}` };
  }
}

function sendToken(token: Buffer): HandshakeStep {
  return { kind: "send", frame: packet(0, OpCode.sasl, saslToken.encode({ token })) };
}
