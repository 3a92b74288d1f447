import type { X509Certificate } from "node:crypto";
import { isIP, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { formatAddress } from "../../../lib/network/address.ts";
import { assert } from "../../../lib/assert.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import type { Connection } from "../../net.ts";
import { beginsHandshake, type HandshakeQueue, type SecuredConnection, type Tls } from "../../tls.ts";
import { handshakeClosed, handshakeTimeout, PLAINTEXT_ALERT, tlsError } from "../../tls/errors.ts";
import { hostNameError, peerCertificate } from "../../tls/peer-certificate.ts";
import type { SocketConnection } from "../net.ts";
import { nodeTls, secureContext } from "./tls-context.ts";
import { explainTlsError } from "./tls-errors.ts";
import { linkedIssuers, presentedCertificate } from "./tls-peer.ts";
import { readAfterFirstWrite } from "./tls-read.ts";
import { selfTest } from "./tls-self-test.ts";
import { trustError } from "./tls-verify.ts";

/** How much is read of a client whose handshake waits: the largest TLS record. */
const WAITING_BYTES_MAX = 16 * 1024;

/** What TLS needs of a connection. The deployer's tunnels have it too. */
type Upgradable = Connection & Pick<SocketConnection, "socket" | "continueOn">;

function isUpgradable(connection: Connection): connection is Upgradable {
  return "continueOn" in connection;
}

export const realTls: Tls = {
  check: (credentials) => void secureContext(credentials),

  selfTest: (server, client) => selfTest(realTls, server, client),

  accept(connection, { credentials, clientAuth, timeoutMs, allowsPlaintext, queue }) {
    const peer = formatAddress({ host: connection.remoteHost, port: connection.remotePort });
    return handshake(connection, { peer, side: "server", timeoutMs }, (steps) => {
      const { tcp, secure, fail, finish, guarded } = steps;
      const begin = (): void => {
        const socket = new (nodeTls().TLSSocket)(tcp, {
          isServer: true,
          secureContext: secureContext(credentials),
          requestCert: clientAuth !== "none",
          // Makes OpenSSL refuse a client without a certificate. It leaves the verdict on a certificate to us.
          rejectUnauthorized: clientAuth === "required",
        });
        secure(socket);
        if (queue !== undefined) readAfterFirstWrite(socket);
        socket.once(
          "secure",
          guarded(() => {
            const certificate = presentedCertificate(socket);
            if (certificate === undefined && clientAuth === "required")
              fail(tlsError("ERR_TLS_CERTIFICATE_REQUIRED", peer, "it sent no certificate"));
            else
              finish(
                certificate,
                certificate && trustError(socket, certificate, { credentials, peer, role: "client" }),
              );
          }),
        );
      };
      tcp.once("data", (first: Buffer) => {
        if (queue !== undefined && beginsHandshake(first)) return waitWithHello(queue, first, steps, guarded(begin));
        tcp.pause();
        tcp.unshift(first);
        if (beginsHandshake(first)) guarded(begin)();
        else if (allowsPlaintext === true) finish(undefined, undefined);
        else {
          tcp.write(PLAINTEXT_ALERT);
          fail(tlsError("ERR_TLS_PLAINTEXT", peer, "it sent plaintext to a TLS port"));
        }
      });
      tcp.resume();
    });
  },

  connect(connection, { credentials, serverName, verifiesHostName, timeoutMs, onChain }) {
    const peer = formatAddress({ host: serverName, port: connection.remotePort });
    return handshake(connection, { peer, side: "client", timeoutMs }, ({ tcp, secure, fail, finish, guarded }) => {
      const socket = nodeTls().connect({
        socket: tcp,
        secureContext: secureContext(credentials),
        ...(isIP(serverName) === 0 && { servername: serverName }),
        // Trust and the host name are checked below, where the certificate is at hand for the message.
        rejectUnauthorized: false,
        checkServerIdentity: () => undefined,
      });
      secure(socket);
      socket.once(
        "secureConnect",
        guarded(() => {
          const certificate = presentedCertificate(socket);
          if (certificate === undefined) return fail(tlsError("ERR_TLS_HANDSHAKE", peer, "it sent no certificate"));
          const error =
            trustError(socket, certificate, { credentials, peer, role: "server" }) ??
            (verifiesHostName ? hostNameError(certificate, serverName, peer) : undefined);
          onChain?.([certificate, ...linkedIssuers(socket, credentials)]);
          finish(certificate, error);
        }),
      );
    });
  },
};

interface Steps {
  readonly tcp: Socket;
  /** Continues the handshake on a TLS socket over `tcp`. */
  readonly secure: (socket: TLSSocket) => void;
  readonly fail: (error: Error) => void;
  readonly timeout: { start(): void; stop(): void };
  /** Wraps a step so that an exception, such as one from a malformed certificate, only fails this handshake. */
  readonly guarded: (step: () => void) => () => void;
  /** Succeeds unless there is an error. */
  readonly finish: (certificate: X509Certificate | undefined, error: Error | undefined) => void;
}

/** The socket is still read meanwhile, so that no signature is made for a client that has given up. */
function waitWithHello(queue: HandshakeQueue, first: Buffer, { tcp, timeout }: Steps, begin: () => void): void {
  let hello = first;
  const collect = (chunk: Buffer): void => {
    hello = Buffer.concat([hello, chunk]);
    if (hello.length >= WAITING_BYTES_MAX) tcp.pause();
  };
  tcp.on("data", collect);
  timeout.stop();
  queue.wait(() => {
    if (tcp.destroyed) return;
    tcp.pause().off("data", collect).unshift(hello);
    timeout.start();
    begin();
  });
}

function handshake(
  connection: Connection,
  { peer, side, timeoutMs }: { readonly peer: string; readonly side: "client" | "server"; readonly timeoutMs: number },
  run: (steps: Steps) => void,
): Promise<SecuredConnection> {
  assert(isUpgradable(connection), "TLS needs a connection of the real host");
  const tcp = connection.socket;
  return new Promise((resolve, reject) => {
    let tls: TLSSocket | undefined;
    let isSettled = false;
    let timer: NodeJS.Timeout | undefined;
    let leftMs = timeoutMs;
    let startedMs = 0;
    const timeout: Steps["timeout"] = {
      start: () => {
        startedMs = performance.now();
        timer = setTimeout(() => fail(handshakeTimeout(peer, timeoutMs)), Math.max(0, Math.ceil(leftMs)));
      },
      stop: () => {
        clearTimeout(timer);
        leftMs -= performance.now() - startedMs;
      },
    };
    timeout.start();
    const settle = (): boolean => {
      timeout.stop();
      const isFirst = !isSettled;
      isSettled = true;
      return isFirst;
    };
    const fail = (error: Error): void => {
      if (!settle()) return;
      tls?.destroy();
      tcp.destroy();
      reject(error);
    };
    const closed = (): void => {
      if (!isSettled) fail(handshakeClosed(peer, side));
    };
    const secure = (socket: TLSSocket): void => {
      tls = socket;
      // Outside its own servers, Node reports OpenSSL's errors only under this name, and leaves the socket open.
      socket.on("_tlsError", (error: Error) => socket.destroy(error));
      socket.on("error", (error: Error) =>
        errorCode(error)?.startsWith("ERR_") === true ? fail(explainTlsError(error, peer, side)) : closed(),
      );
      socket.on("end", closed).on("close", closed);
    };
    const finish: Steps["finish"] = (certificate, error) => {
      if (error !== undefined) return fail(error);
      const verified = certificate && peerCertificate(certificate);
      if (!settle()) return;
      connection.continueOn(tls, (failure) => explainTlsError(failure, peer, side));
      resolve({ connection, isEncrypted: tls !== undefined, peer: verified });
    };
    tcp.on("end", closed).on("close", closed);
    const guarded: Steps["guarded"] = (step) => () => {
      try {
        step();
      } catch (error) {
        fail(tlsError("ERR_TLS_HANDSHAKE", peer, toError(error).message));
      }
    };
    if (tcp.destroyed) closed();
    else guarded(() => run({ tcp, secure, fail, finish, guarded, timeout }))();
  });
}
