import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";

const PENDING_MAX = 1024;

/** The accepted connections of one port that have not authenticated yet. */
export class Handshakes {
  readonly #host: Pick<Host, "log" | "fail">;
  readonly #pending = new Set<Connection>();

  constructor(host: Pick<Host, "log" | "fail">) {
    this.#host = host;
  }

  /** Calls `accept` unless the handshake fails, which must close the connection and be bounded in time. */
  run<Result extends { readonly connection: Connection }>(
    connection: Connection,
    handshake: () => Promise<Result>,
    accept: (result: Result) => void,
  ): void {
    // The oldest makes room, so that silent connections can't lock out everyone else.
    const [oldest] = this.#pending;
    if (oldest !== undefined && this.#pending.size >= PENDING_MAX) this.#abort(oldest);
    this.#pending.add(connection);
    handshake()
      .then(
        (result) => (this.#pending.delete(connection) ? accept(result) : result.connection.destroy()),
        (error: unknown) => {
          if (!isOperational(error)) throw error;
          // Port checks connect and leave.
          if (!this.#pending.delete(connection) || errorCode(error) === "ECONNRESET") return;
          const fields = { from: connection.remoteHost, port: connection.localPort, reason: toError(error).message };
          this.#host.log.warn("Refused a connection that failed to authenticate", fields);
        },
      )
      .catch((error: unknown) => this.#host.fail(toError(error)));
  }

  close(): void {
    for (const connection of this.#pending) this.#abort(connection);
  }

  #abort(connection: Connection): void {
    this.#pending.delete(connection);
    connection.destroy();
  }
}
