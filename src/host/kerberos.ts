/** Whom a process logs in as. */
export interface KerberosClient {
  /** Undefined for the principal of the ticket cache. */
  readonly principal: string | undefined;
  /** Without a path, it is the system's default. */
  readonly source: { readonly kind: "keytab" | "cache"; readonly path: string | undefined };
  /** The ticket cache to use while the keytab gives no login. */
  readonly fallbackCache?: { readonly path: string | undefined };
  readonly renewal: TicketRenewal;
  /** Where the login is configured. For messages. */
  readonly origin?: string | undefined;
}

export interface TicketRenewal {
  /** The share of a ticket's remaining lifetime after which it is renewed, and the most that chance adds to it. */
  readonly windowFactor: number;
  readonly jitter: number;
  /** The pause after a failed renewal, and between those that a server's refusals cause. */
  readonly retryMs: number;
}

/** Whose tickets a server accepts. */
export interface KerberosService {
  readonly principal: string;
  readonly keytab: string | undefined;
  /** With `isInitiator=false`, the principal need not be able to log in itself. */
  readonly onlyAccepts?: boolean;
  /** Where the service is configured. For messages. */
  readonly origin?: string | undefined;
}

/** The principal `service/host` of a server. krb5.conf gives the host's realm. */
export interface KerberosTarget {
  readonly service: string;
  readonly host: string;
  /** The address that the client is connected to. A name may have those of several servers. */
  readonly address?: string | undefined;
  /**
   * When the host's canonical name takes its place. Java's library completes a short name. Kafka's client also replaces an
   * address, and ZooKeeper's any name.
   */
  readonly canonicalizes: "short name" | "address" | "any";
}

/** An established security context. It is plain data, so an abandoned login leaves nothing to release. */
export interface KerberosContext {
  /** Contains the session key. */
  readonly state: Buffer;
  /** For the peer. It is empty if the peer expects none. */
  readonly token: Buffer;
  /** The client's, with its realm. */
  readonly principal: string;
}

/**
 * The system's GSS-API library, which is loaded at the first call. Calls reject with ERR_KERBEROS, or with
 * ERR_KERBEROS_UNAVAILABLE if another attempt may succeed. Only `initiate` contacts the KDC.
 */
export interface Kerberos {
  /** Checks that the keytab has the service's key. The realm is empty if krb5.conf names none. */
  checkService(service: KerberosService): Promise<{ readonly defaultRealm: string }>;
  /** Reads the keytab anew each time, and refuses a token that it has seen before. */
  accept(service: KerberosService, token: Buffer): Promise<KerberosContext>;
  /** From the first call on, the client's tickets are renewed in the background. */
  initiate(client: KerberosClient, target: KerberosTarget): Promise<KerberosContext>;
  /** Renews the client's tickets early, because a server that refuses one may have a new key. */
  reportRefusal(client: KerberosClient): void;
  /** Signs a message. A context signs one message, and verifies one. */
  wrap(context: KerberosContext, message: Buffer): Promise<Buffer>;
  unwrap(context: KerberosContext, token: Buffer): Promise<Buffer>;
  /** The canonical name of each of a host's addresses, as Java finds them. This needs no library, and never rejects. */
  canonicalNames(host: string): Promise<readonly string[]>;
  /** Returns a path for a keytab that must not reach this machine's disks. It lasts as long as the process. */
  holdKeytab(content: Buffer): string;
}
