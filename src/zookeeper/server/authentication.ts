import { createHash, timingSafeEqual } from "node:crypto";
import type { Host } from "../../host/host.ts";
import { isKerberosUnavailable } from "../../host/kerberos/errors.ts";
import { toError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { ZXID_ZERO } from "../protocol/ids.ts";
import { AUTH_BYTES_MAX, BYTES_BEFORE_LOGIN_MAX, IDS_MAX } from "../protocol/limits.ts";
import { authPacket, saslToken, type Id } from "../protocol/records.ts";
import { CLIENT_SERVICE } from "../security/digest-md5.ts";
import type { MemberSecurity } from "../security/member-security.ts";
import {
  isLoginFailure,
  serverExchange,
  tokenBytesMax,
  type ServerExchange,
  type ServerReply,
} from "../security/sasl.ts";
import { BUILT_IN_PROVIDERS, digestOf, type AclPolicy, type AuthProvider } from "../tree/acl.ts";
import { Hold, type ClientConnection } from "./connection.ts";
import type { IdentityLimit } from "./identity-limit.ts";
import { beginReply, finishReply, plainReply } from "./replies.ts";
import type { ServerConfig } from "./server-config.ts";

const SUPER: Id = { scheme: "super", id: "" };

/** Gives connections their ids, by scheme. Sources: ZooKeeperServer, and the providers in server/auth. */
export class Authenticator {
  readonly policy: AclPolicy;
  readonly #host: Host;
  readonly #config: ServerConfig;
  readonly #limit: IdentityLimit;
  readonly #users: MemberSecurity["users"];
  readonly #exchanges = new WeakMap<ClientConnection, ServerExchange>();
  readonly #failed = new WeakSet<ClientConnection>();

  constructor(host: Host, config: ServerConfig, { users, clientTls }: MemberSecurity, limit: IdentityLimit) {
    this.#host = host;
    this.#config = config;
    this.#limit = limit;
    this.#users = users;
    const providers = new Map(BUILT_IN_PROVIDERS);
    if (users !== undefined || config.authSchemes.has("sasl")) providers.set("sasl", saslProvider(config));
    if (clientTls !== undefined || config.authSchemes.has("x509")) providers.set("x509", x509Provider(config));
    this.policy = { skipAcl: config.skipACL, providers };
  }

  /** What a client may send until it has logged in. */
  get loginBytesMax(): number {
    return this.#config.sessionRequireClientSASLAuth ? BYTES_BEFORE_LOGIN_MAX + this.#ticketBytesMax : Infinity;
  }

  get #ticketBytesMax(): number {
    return this.#users?.kind === "kerberos" ? tokenBytesMax(this.#users) : 0;
  }

  /** For the subject of a certificate that the TLS handshake has verified. */
  certified(connection: ClientConnection, subject: string): void {
    if (subject === this.#config.X509AuthenticationProviderSuperUser) connection.addId({ ...SUPER, id: subject });
    connection.addId({ scheme: "x509", id: subject });
  }

  /** Handles an auth packet. Digests are not verified: an unknown user's digest just matches no ACL. */
  auth(connection: ClientConnection, xid: number, body: Buffer): void {
    if (body.length > AUTH_BYTES_MAX) return connection.refuse(`an auth packet exceeds ${AUTH_BYTES_MAX} bytes`);
    const packet = authPacket.decode(body);
    if (packet === undefined) return connection.refuse("malformed auth packet");
    if (packet.scheme === "digest" && packet.auth !== null) {
      const credentials = packet.auth.toString("utf8");
      const id = digestOf(credentials);
      const isNew = !connection.ids.some((held) => held.id === id);
      if (isNew && !this.#limit.admits(connection, credentials)) {
        this.#logFailure(connection, this.#limit.refusal);
        return endWith(connection, xid, ErrorCode.authFailed);
      }
      const { DigestAuthenticationProviderSuperDigest: superDigest } = this.#config;
      if (superDigest !== undefined && timingSafeEqual(sha256(id), sha256(superDigest))) connection.addId(SUPER);
      connection.addId({ scheme: "digest", id });
    } else if (!["ip", "x509"].includes(packet.scheme) || !holds(connection, packet.scheme))
      return endWith(connection, xid, ErrorCode.authFailed);
    if (connection.ids.length > IDS_MAX) {
      this.#logFailure(connection, `a connection may have at most ${IDS_MAX} identities`);
      return endWith(connection, xid, ErrorCode.authFailed);
    }
    connection.send(plainReply(xid, ZXID_ZERO, ErrorCode.ok));
  }

  /** Handles a SASL token. The response has no token if SASL is not configured, which a client takes as a refusal. */
  sasl(connection: ClientConnection, xid: number, body: Buffer): void {
    const bytesMax = AUTH_BYTES_MAX + this.#ticketBytesMax;
    if (body.length > bytesMax) return connection.refuse(`a SASL packet exceeds ${bytesMax} bytes`);
    const request = saslToken.decode(body);
    if (request === undefined) return connection.refuse("malformed SASL token");
    if (this.#users === undefined) return sendToken(connection, xid, null, ErrorCode.ok);
    const exchange = this.#exchanges.get(connection) ?? serverExchange(this.#host, CLIENT_SERVICE, this.#users);
    this.#exchanges.set(connection, exchange);
    try {
      const reply = exchange(request.token ?? Buffer.alloc(0));
      if (reply instanceof Promise) this.#answerLater(connection, xid, reply);
      else this.#answer(connection, xid, reply);
    } catch (error) {
      this.#refuseLogin(connection, xid, error);
    }
  }

  /** Requests behind the token wait, because they must run as its user. */
  #answerLater(connection: ClientConnection, xid: number, pending: Promise<ServerReply>): void {
    connection.hold(Hold.login);
    pending
      .then(
        (reply) => connection.open && this.#answer(connection, xid, reply),
        (error: unknown) => this.#refuseLogin(connection, xid, error),
      )
      .then(() => connection.open && connection.release(Hold.login))
      .catch((error: unknown) => this.#host.fail(toError(error)));
  }

  #answer(connection: ClientConnection, xid: number, { token, user }: ServerReply): void {
    if (user !== undefined) {
      connection.addId({ scheme: "sasl", id: user });
      if (user === this.#config.superUser) connection.addId(SUPER);
      connection.loggedIn();
    }
    sendToken(connection, xid, token, ErrorCode.ok);
  }

  #refuseLogin(connection: ClientConnection, xid: number, error: unknown): void {
    if (!isLoginFailure(error)) throw error;
    this.#logFailure(connection, error.message);
    // A client reconnects after a lost connection, but not after a refusal.
    if (isKerberosUnavailable(error)) return connection.destroy();
    const { allowSaslFailedClients, sessionRequireClientSASLAuth: isRequired } = this.#config;
    if (allowSaslFailedClients && !isRequired) return sendToken(connection, xid, null, ErrorCode.ok);
    sendToken(connection, xid, null, isRequired ? ErrorCode.sessionClosedRequireSaslAuth : ErrorCode.authFailed);
    connection.end();
  }

  /** Whether the connection may make requests. If not, this has refused the request and closed it. */
  admits(connection: ClientConnection, xid: number): boolean {
    if (!this.#config.sessionRequireClientSASLAuth || holds(connection, "sasl")) return true;
    this.#logFailure(connection, "it made a request without SASL, and sessionRequireClientSASLAuth is true");
    endWith(connection, xid, ErrorCode.sessionClosedRequireSaslAuth);
    return false;
  }

  /** Once for each connection, which may go on after a failure if allowSaslFailedClients is set. */
  #logFailure(connection: ClientConnection, reason: string): void {
    if (this.#failed.has(connection)) return;
    this.#failed.add(connection);
    this.#host.log.warn("A client failed to authenticate", { from: connection.remoteHost, reason });
  }
}

function sendToken(connection: ClientConnection, xid: number, token: Buffer | null, code: ErrorCode): void {
  const writer = beginReply(xid, ZXID_ZERO);
  saslToken.write(writer, { token });
  connection.send(finishReply(writer, code));
}

function endWith(connection: ClientConnection, xid: number, code: ErrorCode): void {
  connection.send(plainReply(xid, ZXID_ZERO, code));
  connection.end();
}

function holds(connection: ClientConnection, scheme: string): boolean {
  return connection.ids.some((id) => id.scheme === scheme);
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}

function saslProvider({ letAnySaslUserDoX }: ServerConfig): AuthProvider {
  return {
    authenticated: true,
    // A name with a realm has at most one slash before it.
    accepts: (id) => !id.includes("@") || /^[^/@]*(?:\/[^/@]*)?@[^/@]*$/.test(id),
    matches: (held, wanted) => held === wanted || held === "super" || wanted === letAnySaslUserDoX,
    userName: (held) => held,
  };
}

function x509Provider({ X509AuthenticationProviderSuperUser: superUser }: ServerConfig): AuthProvider {
  return {
    authenticated: true,
    accepts: (id) => /^\s*[\w.]+\s*=/.test(id),
    matches: (held, wanted) => held === wanted || held === superUser,
    userName: (held) => held,
  };
}
