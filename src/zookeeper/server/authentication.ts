import { createHash, timingSafeEqual } from "node:crypto";
import type { Host } from "../../host/host.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { ZXID_ZERO } from "../protocol/ids.ts";
import { AUTH_BYTES_MAX, IDS_MAX } from "../protocol/limits.ts";
import { authPacket, saslToken, type Id } from "../protocol/records.ts";
import { CLIENT_SERVICE, DigestServer } from "../security/digest-md5.ts";
import type { MemberSecurity } from "../security/member-security.ts";
import { BUILT_IN_PROVIDERS, digestOf, type AclPolicy, type AuthProvider } from "../tree/acl.ts";
import type { ClientConnection } from "./connection.ts";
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
  readonly #passwords: MemberSecurity["passwords"];
  readonly #exchanges = new WeakMap<ClientConnection, DigestServer>();
  readonly #failed = new WeakSet<ClientConnection>();

  constructor(host: Host, config: ServerConfig, { passwords, clientTls }: MemberSecurity, limit: IdentityLimit) {
    this.#host = host;
    this.#config = config;
    this.#limit = limit;
    this.#passwords = passwords;
    const providers = new Map(BUILT_IN_PROVIDERS);
    if (passwords !== undefined || config.authSchemes.has("sasl")) providers.set("sasl", saslProvider(config));
    if (clientTls !== undefined || config.authSchemes.has("x509")) providers.set("x509", x509Provider(config));
    this.policy = { skipAcl: config.skipACL, providers };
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
    if (body.length > AUTH_BYTES_MAX) return connection.refuse(`a SASL packet exceeds ${AUTH_BYTES_MAX} bytes`);
    const request = saslToken.decode(body);
    if (request === undefined) return connection.refuse("malformed SASL token");
    const respond = (token: Buffer | null, code: ErrorCode): void => {
      const writer = beginReply(xid, ZXID_ZERO);
      saslToken.write(writer, { token });
      connection.send(finishReply(writer, code));
    };
    if (this.#passwords === undefined) return respond(null, ErrorCode.ok);
    const exchange =
      this.#exchanges.get(connection) ?? new DigestServer(CLIENT_SERVICE, this.#passwords, this.#host.random);
    this.#exchanges.set(connection, exchange);
    const { superUser, allowSaslFailedClients, sessionRequireClientSASLAuth: isRequired } = this.#config;
    try {
      const token = exchange.evaluate(request.token ?? Buffer.alloc(0));
      if (exchange.user !== undefined) {
        connection.addId({ scheme: "sasl", id: exchange.user });
        if (exchange.user === superUser) connection.addId(SUPER);
        connection.loggedIn();
      }
      respond(token, ErrorCode.ok);
    } catch (error) {
      if (errorCode(error) !== "ERR_AUTHENTICATION") throw error;
      this.#logFailure(connection, toError(error).message);
      if (allowSaslFailedClients && !isRequired) return respond(null, ErrorCode.ok);
      respond(null, isRequired ? ErrorCode.sessionClosedRequireSaslAuth : ErrorCode.authFailed);
      connection.end();
    }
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
