import type { X509Certificate } from "node:crypto";
import type { Secret } from "../lib/config/key.ts";
import type { Connection } from "./net.ts";

/**
 * TLS as an upgrade of a TCP connection. Pass a connection that has not been started, and use only the returned one
 * afterwards. A failed handshake closes the connection and rejects with a code from tls/errors.ts, or with ETIMEDOUT or
 * ECONNRESET.
 */
export interface Tls {
  /** Throws ERR_TLS_SETTINGS if no handshake could succeed with these credentials. */
  check(credentials: TlsCredentials): void;
  /** Runs both sides of a handshake in memory, without checking a host name. Rejects like `accept` and `connect`. */
  selfTest(server: Pick<TlsAcceptOptions, "credentials" | "clientAuth">, client: TlsCredentials): Promise<void>;
  accept(connection: Connection, options: TlsAcceptOptions): Promise<SecuredConnection>;
  connect(connection: Connection, options: TlsConnectOptions): Promise<SecuredConnection>;
}

export const tlsVersions = ["TLSv1.2", "TLSv1.3"] as const;
export type TlsVersion = (typeof tlsVersions)[number];

/** One side's keys and preferences. Immutable: the host caches what it derives from each object. */
export interface TlsCredentials {
  /** A server needs one; a client presents it if asked. */
  readonly identity: TlsIdentity | undefined;
  /** Certificates in PEM format. Undefined for the public authorities that Node.js trusts. */
  readonly trusted: readonly string[] | undefined;
  readonly trustStore?: StoreOrigin | undefined;
  /** Accepts SHA-1 signatures and an expired authority in the trust store, as Java does. */
  readonly allowsWeak?: boolean | undefined;
  readonly versions: readonly TlsVersion[];
  /** Standard names, as Java uses them. Empty for the defaults. */
  readonly cipherSuites: readonly string[];
}

export interface TlsIdentity {
  /** Unencrypted, in PEM format. */
  readonly key: Secret;
  /** Certificates in PEM format, the key's own first. */
  readonly chain: readonly string[];
  readonly keyStore?: StoreOrigin | undefined;
}

/** Where keys or certificates were read from, for messages. */
export interface StoreOrigin {
  /** The config and its file, such as `ssl.keystore.location (/etc/kafka.jks)`. */
  readonly name: string;
  /** Undefined for PEM text in a config. */
  readonly path: string | undefined;
  readonly format: "PEM" | "PKCS12" | "JKS" | "JCEKS";
  /** The name of the key's entry. */
  readonly alias?: string | undefined;
}

export type ClientAuth = "required" | "requested" | "none";

/** The scheduler's queue of handshakes. */
export interface HandshakeQueue {
  wait(resume: () => void): void;
}

export interface TlsAcceptOptions {
  readonly credentials: TlsCredentials;
  /** With "requested", a client may present no certificate, but one that it presents must be trusted. */
  readonly clientAuth: ClientAuth;
  /** The time limit of the handshake. */
  readonly timeoutMs: number;
  /** A client whose first bytes are not TLS is served in plaintext instead of being refused. */
  readonly allowsPlaintext?: boolean;
  /** The response to the client's hello is expensive, and waits here. That wait does not count towards the time limit. */
  readonly queue?: HandshakeQueue;
}

export interface TlsConnectOptions {
  readonly credentials: TlsCredentials;
  /** The host name or address that was connected to. */
  readonly serverName: string;
  /** Whether the server's certificate must be for `serverName`. */
  readonly verifiesHostName: boolean;
  /** The time limit of the handshake. */
  readonly timeoutMs: number;
  /** Is given the server's certificate and its issuers, even if they are refused. */
  readonly onChain?: (chain: readonly X509Certificate[]) => void;
}

/** How a client secures its connections. */
export interface ClientTls {
  /** Read for each new connection, so that a getter can supply reloaded certificates. */
  readonly credentials: TlsCredentials;
  readonly verifiesHostName: boolean;
  /** Looks for renewed stores. Await it before a new connection. */
  readonly refresh?: () => Promise<void>;
}

export interface SecuredConnection {
  /** Not started yet. */
  readonly connection: Connection;
  /** False only with `allowsPlaintext`. */
  readonly isEncrypted: boolean;
  /** The peer's verified certificate, if it presented one. */
  readonly peer: PeerCertificate | undefined;
}

export interface PeerCertificate {
  /** As Java's X500Principal.getName prints it (RFC 2253), such as `CN=alice,O=Example`. */
  readonly subject: string;
  /** The end of its validity, in ms since the epoch. */
  readonly expiresMs: number;
  /** Whether the certificate is for this host name or address. */
  isFor(host: string): boolean;
}

/** Whether a connection's first byte begins a TLS handshake record. No Kafka or ZooKeeper frame is that large. */
export function beginsHandshake(firstBytes: Buffer): boolean {
  return firstBytes[0] === 0x16;
}
