import type { X509Certificate } from "node:crypto";
import { formatAddress } from "../../lib/network/address.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Clock, Timers } from "../clock.ts";
import type { Connection } from "../net.ts";
import {
  beginsHandshake,
  type ClientAuth,
  type SecuredConnection,
  type Tls,
  type TlsAcceptOptions,
  type TlsConnectOptions,
  type TlsCredentials,
} from "../tls.ts";
import { chainProblem, refusalOf, type ChainProblem, type Role } from "../tls/chain-problems.ts";
import { handshakeClosed, handshakeTimeout, PLAINTEXT_ALERT, tlsError, type TlsErrorCode } from "../tls/errors.ts";
import { hostNameError, peerCertificate } from "../tls/peer-certificate.ts";
import { parseCertificates } from "../tls/trust.ts";
import { HeldConnection } from "../held-connection.ts";

/** Begins like a real record, so that a plaintext peer reacts as it would to one. */
const RECORD_START = Buffer.of(0x16, 0x03, 0x03, 0x00);
/** Every message has this size, so that a run does not depend on the lengths of its certificates. */
const MESSAGE_BYTES = 16 * 1024;

interface Message {
  readonly versions?: readonly string[];
  readonly chain?: readonly string[] | undefined;
  readonly clientAuth?: ClientAuth;
  readonly refusal?: { readonly code: TlsErrorCode; readonly what: string };
}

/**
 * A model of TLS: two round trips exchange real certificates, and each side checks versions, trust, validity dates and
 * the host name. Nothing is encrypted, cipher suites are ignored, and no public authority is trusted.
 */
export class SimTls implements Tls {
  readonly #clock: Clock;
  readonly #timers: Timers;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  check({ versions }: TlsCredentials): void {
    if (versions.length === 0) throw new OperationalError("ERR_TLS_SETTINGS", "no TLS version is enabled");
  }

  selfTest(...[server, client]: Parameters<Tls["selfTest"]>): Promise<void> {
    const { credentials, clientAuth } = server;
    const problem =
      this.#verify(parseCertificates(credentials.identity?.chain), "server", client) ??
      (clientAuth === "none"
        ? undefined
        : this.#verify(parseCertificates(client.identity?.chain), "client", credentials));
    return problem === undefined ? Promise.resolve() : Promise.reject(refusalOf(problem, "localhost"));
  }

  accept(connection: Connection, options: TlsAcceptOptions): Promise<SecuredConnection> {
    const { credentials, clientAuth } = options;
    const peer = formatAddress({ host: connection.remoteHost, port: connection.remotePort });
    const held = new HeldConnection(connection, () => handshakeClosed(peer, "server"));
    const refuse = (code: TlsErrorCode, what: string, told: string): Error => {
      send(held, { refusal: { code, what: told } });
      return tlsError(code, peer, what);
    };
    return this.#limit(held, peer, options.timeoutMs, async () => {
      if (!beginsHandshake(await held.peek(1))) {
        if (options.allowsPlaintext === true) return { connection: held, isEncrypted: false, peer: undefined };
        held.write(PLAINTEXT_ALERT);
        throw tlsError("ERR_TLS_PLAINTEXT", peer, "it sent plaintext to a TLS port");
      }
      const hello = await receive(held, peer);
      if (!credentials.versions.some((version) => hello.versions?.includes(version) === true))
        throw refuse("ERR_TLS_HANDSHAKE", "no common TLS version", "no common TLS version");
      send(held, { chain: credentials.identity?.chain, clientAuth });
      const chain = parseCertificates((await receive(held, peer)).chain);
      const [leaf] = chain;
      if (leaf === undefined && clientAuth === "required")
        throw refuse("ERR_TLS_CERTIFICATE_REQUIRED", "it sent no certificate", "it requires a client certificate");
      const problem = leaf === undefined ? undefined : this.#verify(chain, "client", credentials);
      if (problem !== undefined) {
        send(held, { refusal: { code: problem.code, what: "it rejected this side's certificate" } });
        throw refusalOf(problem, peer);
      }
      send(held, {});
      return { connection: held, isEncrypted: true, peer: leaf === undefined ? undefined : peerCertificate(leaf) };
    });
  }

  connect(connection: Connection, options: TlsConnectOptions): Promise<SecuredConnection> {
    const { credentials, serverName } = options;
    const peer = formatAddress({ host: serverName, port: connection.remotePort });
    const held = new HeldConnection(connection, () => handshakeClosed(peer, "client"));
    return this.#limit(held, peer, options.timeoutMs, async () => {
      send(held, { versions: credentials.versions });
      const hello = await receive(held, peer);
      const chain = parseCertificates(hello.chain);
      const [leaf] = chain;
      if (leaf === undefined) throw tlsError("ERR_TLS_HANDSHAKE", peer, "it sent no certificate");
      options.onChain?.(chain);
      const problem = this.#verify(chain, "server", credentials);
      if (problem !== undefined) throw refusalOf(problem, peer);
      const wrongName = options.verifiesHostName ? hostNameError(leaf, serverName, peer) : undefined;
      if (wrongName !== undefined) throw wrongName;
      send(held, { chain: hello.clientAuth === "none" ? undefined : credentials.identity?.chain });
      await receive(held, peer);
      return { connection: held, isEncrypted: true, peer: peerCertificate(leaf) };
    });
  }

  async #limit(
    held: HeldConnection,
    peer: string,
    timeoutMs: number,
    handshake: () => Promise<SecuredConnection>,
  ): Promise<SecuredConnection> {
    const timer = this.#timers.after(timeoutMs, () => held.fail(handshakeTimeout(peer, timeoutMs)));
    try {
      return await handshake();
    } catch (error) {
      held.end();
      throw error;
    } finally {
      timer.cancel();
    }
  }

  #verify(chain: readonly X509Certificate[], role: Role, credentials: TlsCredentials): ChainProblem | undefined {
    return chainProblem(chain, role, credentials, this.#clock.wallMs());
  }
}

function send(held: HeldConnection, message: Message): void {
  const bytes = Buffer.alloc(MESSAGE_BYTES, " ");
  bytes.write(JSON.stringify(message), RECORD_START.copy(bytes));
  held.write(bytes);
}

async function receive(held: HeldConnection, peer: string): Promise<Message> {
  if (!(await held.peek(RECORD_START.length)).equals(RECORD_START))
    throw tlsError("ERR_TLS_PLAINTEXT", peer, "it answered in plaintext");
  const message = JSON.parse((await held.take(MESSAGE_BYTES)).toString("utf8", RECORD_START.length)) as Message;
  if (message.refusal !== undefined) throw tlsError(message.refusal.code, peer, message.refusal.what);
  return message;
}
