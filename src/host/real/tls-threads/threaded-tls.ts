import { X509Certificate } from "node:crypto";
import type { Worker } from "node:worker_threads";
import { formatAddress } from "../../../lib/address.ts";
import { OperationalError, toError } from "../../../lib/error.ts";
import type { Logger } from "../../log.ts";
import type { Connection } from "../../net.ts";
import type { SecuredConnection, Tls, TlsCredentials } from "../../tls.ts";
import { handshakeClosed } from "../../tls/errors.ts";
import { peerCertificate } from "../../tls/peer-certificate.ts";
import { SocketConnection } from "../net.ts";
import { descriptorOf } from "../socket-writes.ts";
import { hasSystemCalls, loadSystemCalls, type SystemCalls } from "../system-calls.ts";
import { startWorker } from "../threads.ts";
import { realTls } from "../tls.ts";
import { Channel } from "./channel.ts";
import { errorOf, plainCredentials, type Command, type Handshake, type Report } from "./messages.ts";
import { ThreadConnection } from "./thread-connection.ts";

/** Like `realTls`, but honors the `threads` option. `enter` is called at the start of each callback. */
export function threadedTls(enter: () => void, log: Logger): Tls {
  const threads = new TlsThreads(enter, log);
  return {
    ...realTls,
    accept(connection, all) {
      const { credentials, ...options } = all;
      const here = (): Promise<SecuredConnection> => realTls.accept(connection, all);
      // A plaintext client's first bytes would be on the wrong thread.
      if (options.allowsPlaintext === true) return here();
      return threads.secure(connection, credentials, { side: "server", options }, here);
    },
    connect(connection, all) {
      const { credentials, ...options } = all;
      return threads.secure(connection, credentials, { side: "client", options }, () =>
        realTls.connect(connection, all),
      );
    },
  };
}

/** Starts threads as connections need them. Whatever cannot be moved to one stays on this thread. */
class TlsThreads {
  readonly #enter: () => void;
  readonly #log: Logger;
  readonly #threads: TlsThread[] = [];
  #calls: SystemCalls | undefined;
  #isUnavailable = false;

  constructor(enter: () => void, log: Logger) {
    this.#enter = enter;
    this.#log = log;
  }

  secure(
    connection: Connection,
    credentials: TlsCredentials,
    handshake: Handshake,
    here: () => Promise<SecuredConnection>,
  ): Promise<SecuredConnection> {
    const { threads = 0 } = handshake.options;
    if (threads === 0 || this.#isUnavailable || !(connection instanceof SocketConnection)) return here();
    return this.#choose(threads).then(
      (thread) => {
        const own = descriptorOf(connection.socket);
        const fd = own < 0 ? -1 : (this.#calls?.duplicate(own) ?? -1);
        return fd < 0
          ? here()
          : thread.open(connection, { kind: "open", fd, credentials: plainCredentials(credentials), handshake });
      },
      (error: unknown) => {
        if (!this.#isUnavailable)
          this.#log.warn("Failed to start a thread for TLS; the main thread does that work", {
            reason: toError(error).message,
          });
        this.#isUnavailable = true;
        return here();
      },
    );
  }

  /** Connections take turns, because a burst of them arrives before any has been counted. */
  async #choose(count: number): Promise<TlsThread> {
    if (!hasSystemCalls) throw new OperationalError("ERR_THREAD", "that needs Linux on x64 or arm64");
    this.#calls ??= loadSystemCalls(this.#enter);
    const known = this.#threads.length < count ? undefined : this.#threads.shift();
    const thread = known ?? new TlsThread(this.#enter);
    const started = this.#threads.push(thread);
    await thread.loaded;
    if (known === undefined) this.#log.info("Started a thread for TLS", { started, max: count });
    return thread;
  }
}

interface Moved {
  readonly connection: ThreadConnection;
  readonly side: Handshake["side"];
  readonly release: () => void;
  /** These do nothing once the handshake has ended. */
  readonly resolve: (secured: SecuredConnection) => void;
  readonly reject: (error: Error) => void;
}

/** Keeps the process alive only while it has connections. An error in it is a bug, and stops the process. */
class TlsThread {
  readonly loaded: Promise<void>;
  readonly #worker: Worker = startWorker(new URL("./tls-thread.js", import.meta.url));
  readonly #channel: Channel<Command, Report>;
  readonly #moved = new Map<number, Moved>();
  #lastId = 0;

  constructor(enter: () => void) {
    const worker = this.#worker;
    const channel = new Channel<Command, Report>(worker, {
      enter,
      bytes: (id, chunk) => this.#moved.get(id)?.connection.received(chunk),
      message: (id, report) => this.#onReport(id, report),
    });
    this.#channel = channel;
    this.loaded = new Promise((resolve, reject) => {
      worker.once("error", reject).once("message", () => {
        worker.off("error", reject);
        worker.on("message", (packet: Parameters<typeof channel.receive>[0]) => channel.receive(packet)).unref();
        resolve();
      });
    });
  }

  open(plain: SocketConnection, command: Command & { readonly kind: "open" }): Promise<SecuredConnection> {
    const id = ++this.#lastId;
    const connection = new ThreadConnection(id, this.#channel, plain);
    this.#channel.send(id, command);
    this.#worker.ref();
    return new Promise((resolve, reject) => {
      this.#moved.set(id, {
        connection,
        side: command.handshake.side,
        release: plain.handOver(connection),
        resolve,
        reject,
      });
    });
  }

  #onReport(id: number, report: Report): void {
    const moved = this.#moved.get(id);
    if (moved === undefined) return;
    const { connection } = moved;
    switch (report.kind) {
      case "secured": {
        const peer = report.certificate && peerCertificate(new X509Certificate(report.certificate));
        if (!connection.closed) moved.resolve({ connection, isEncrypted: true, peer });
        break;
      }
      case "written":
        connection.written(report.bytes);
        break;
      case "end":
        connection.received("end");
        break;
      case "closed": {
        const error = report.error && errorOf(report.error);
        this.#moved.delete(id);
        if (this.#moved.size === 0) this.#worker.unref();
        moved.release();
        const peer = formatAddress({ host: connection.remoteHost, port: connection.remotePort });
        moved.reject(error ?? handshakeClosed(peer, moved.side));
        connection.socketClosed(error);
        break;
      }
    }
  }
}
