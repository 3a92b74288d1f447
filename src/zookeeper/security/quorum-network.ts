import { HeldConnection } from "../../host/held-connection.ts";
import type { Host } from "../../host/host.ts";
import type { Connection, ConnectOptions, Listener, ListenOptions, Network } from "../../host/net.ts";
import type { ClientAuth } from "../../host/tls.ts";
import { tlsError } from "../../host/tls/errors.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { OperationalError } from "../../lib/error.ts";
import { authenticationError } from "./digest-md5.ts";
import { Handshakes } from "./handshakes.ts";
import { checkIdentity, offersSasl, proveIdentity } from "./quorum-sasl.ts";
import type { SaslLogin, SaslUsers } from "./sasl.ts";
import type { CredentialSource } from "./stores.ts";

export interface QuorumSecurity {
  readonly tls: QuorumTls | undefined;
  /** Whom this member accepts; undefined if SASL is disabled. */
  readonly users: ((memberHosts: readonly string[]) => SaslUsers) | undefined;
  /** The hosts in the server lines. */
  readonly memberHosts: readonly string[];
  /** False while SASL is being introduced: a peer that does not authenticate is accepted too. */
  readonly requiresSasl: boolean;
  /** Undefined if this member does not authenticate when it dials. */
  readonly login: SaslLogin | undefined;
  readonly timeoutMs: number;
}

export interface QuorumTls {
  readonly credentials: CredentialSource;
  /** False while TLS is being introduced: it is then only accepted. */
  readonly dials: boolean;
  readonly allowsPlaintext: boolean;
  readonly clientAuth: ClientAuth;
  readonly verifiesHostName: boolean;
}

/** On the election port, the side that dials introduces itself before SASL. */
export interface Greeting {
  readonly own: Buffer;
  /** Whether these first bytes are a whole greeting, or can't become one. */
  endsWithin(bytes: Buffer): boolean;
}

/** A network for the election or the quorum port. It delivers connections only after their handshakes. */
export class QuorumNetwork implements Network {
  readonly #host: Host;
  readonly #security: QuorumSecurity;
  readonly #greeting: Greeting | undefined;

  constructor(host: Host, security: QuorumSecurity, greeting?: Greeting) {
    this.#host = host;
    this.#security = security;
    this.#greeting = greeting;
  }

  /** Whether `connect` has already sent the greeting. */
  get sendsGreeting(): boolean {
    return this.#security.login !== undefined;
  }

  async listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    const handshakes = new Handshakes(this.#host);
    const listener = await this.#host.net.listen(options, (accepted) =>
      handshakes.run(
        accepted,
        async () => ({ connection: await this.#acceptSasl(await this.#acceptTls(accepted)) }),
        ({ connection }) => onConnection(connection),
      ),
    );
    const close = (): Promise<void> => {
      handshakes.close();
      return listener.close();
    };
    return { host: listener.host, port: listener.port, close };
  }

  async connect(options: ConnectOptions): Promise<Connection> {
    const { tls, login, timeoutMs } = this.#security;
    const credentials = tls?.dials === true ? tls.credentials.current : undefined;
    let connection = await this.#host.net.connect(options);
    if (tls !== undefined && credentials !== undefined) {
      const settings = { credentials, serverName: options.host, verifiesHostName: tls.verifiesHostName, timeoutMs };
      ({ connection } = await this.#host.tls.connect(connection, settings));
    }
    if (login === undefined) return connection;
    return this.#exchange(connection, async (held) => {
      if (this.#greeting !== undefined) held.write(this.#greeting.own);
      await proveIdentity(this.#host, held, login, options.host);
    });
  }

  async #acceptTls(accepted: Connection): Promise<Connection> {
    const { tls, timeoutMs } = this.#security;
    if (tls === undefined) return accepted;
    const { clientAuth, allowsPlaintext } = tls;
    const settings = { credentials: tls.credentials.current, clientAuth, allowsPlaintext, timeoutMs };
    const { connection, peer } = await this.#host.tls.accept(accepted, settings);
    // Apache looks the address up in the DNS. The server lines say more: who may be a member at all.
    const names = [connection.remoteHost, ...this.#security.memberHosts];
    if (!tls.verifiesHostName || peer === undefined || names.some((name) => peer.isFor(name))) return connection;
    connection.destroy();
    const problem = `its certificate (${peer.subject}) is neither for its address nor for a host in the server lines`;
    throw tlsError("ERR_TLS_HOST_NAME", connection.remoteHost, problem);
  }

  async #acceptSasl(connection: Connection): Promise<Connection> {
    const { users, requiresSasl } = this.#security;
    if (users === undefined) return connection;
    return this.#exchange(connection, async (held) => {
      let length = 0;
      while (this.#greeting?.endsWithin(await held.peek(length)) === false) length += 1;
      const greeting = await held.take(length);
      try {
        if (!(await offersSasl(held)))
          throw authenticationError("the peer does not use SASL: set quorum.auth.learnerRequireSasl=true on it");
        await checkIdentity(this.#host, held, users(this.#security.memberHosts));
      } catch (error) {
        if (requiresSasl) throw error;
      }
      held.putBack(greeting);
    });
  }

  async #exchange(connection: Connection, run: (held: HeldConnection) => Promise<void>): Promise<Connection> {
    const { timeoutMs } = this.#security;
    const peer = formatAddress({ host: connection.remoteHost, port: connection.remotePort });
    const advice = "check quorum.auth.enableSasl and sslQuorum on every member";
    const held = new HeldConnection(
      connection,
      () => new OperationalError("ECONNRESET", `${peer} closed the connection during SASL: ${advice}`),
    );
    const timer = this.#host.timers.after(timeoutMs, () =>
      held.fail(new OperationalError("ETIMEDOUT", `SASL with ${peer} timed out after ${timeoutMs} ms: ${advice}`)),
    );
    try {
      await run(held);
      return held;
    } catch (error) {
      // Ends gracefully, so that the peer receives the refusal.
      held.start({ data: () => held.destroy(), close: () => undefined });
      held.end();
      this.#host.timers.after(REFUSAL_MS, () => held.destroy());
      throw error;
    } finally {
      timer.cancel();
    }
  }
}

const REFUSAL_MS = 100;
