import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Address } from "../../../lib/network/address.ts";
import { isOperational, OperationalError, toError } from "../../../lib/error.ts";
import type { Api } from "../../protocol/api.ts";
import type { BrokerConnection } from "./broker-connection.ts";

/** The part of a PeerLink that a sender of requests needs. */
export interface Link {
  /** Rejects with an operational error if the broker is unknown, unreachable or does not respond in time. */
  send<A extends Api>(api: A, version: number, request: Input<A["request"]>): Promise<Decoded<A["response"]>>;
  close(): void;
}

/** Undefined if the broker is unknown, unreachable or does not respond in time. */
export async function responseOf<T>(sent: Promise<T> | undefined): Promise<T | undefined> {
  try {
    return await sent;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return undefined;
  }
}

/** A connection closes itself when it fails. */
type Closable = Pick<BrokerConnection, "closed" | "close">;

export interface PeerLinkOptions<Connection> {
  /** The broker's current address; undefined if it is unknown. Called for every request. */
  address(): Address | undefined;
  /** `onHandshake` is for the option of that name, so that a disconnect also ends a handshake in progress. */
  connect(address: Address, onHandshake: (abort: () => void) => void): Promise<Connection>;
  /** What it means that the address is unknown. */
  readonly whyUnknown?: string | undefined;
}

interface Attempt<Connection> {
  readonly connected: Promise<Connection>;
  abandon(error: Error): void;
}

/**
 * A broker's link to another broker. It connects on first use, and again after a failure or a change of the address.
 * While the address is unknown, an open connection stays in use. Whether and when to retry is up to the caller.
 */
export class PeerLink<Connection extends Closable = BrokerConnection> {
  readonly #options: PeerLinkOptions<Connection>;
  /** Of the latest attempt. */
  #address: Address | undefined;
  #attempt: Attempt<Connection> | undefined;
  #connection: Connection | undefined;
  #closed = false;

  constructor(options: PeerLinkOptions<Connection>) {
    this.#options = options;
  }

  send<A extends Api>(
    this: PeerLink<Closable & Link>,
    api: A,
    version: number,
    request: Input<A["request"]>,
  ): Promise<Decoded<A["response"]>> {
    this.follow();
    return this.#connection?.closed === false
      ? this.#connection.send(api, version, request)
      : this.#connectAndSend(api, version, request);
  }

  /** The open connection, or else a new one. Rejects like `connect`, or if the address is unknown. */
  connection(): Promise<Connection> {
    if (this.#closed) return Promise.reject(closedError());
    const address = this.follow();
    if (this.#connection?.closed === false) return Promise.resolve(this.#connection);
    if (address !== undefined) this.#attempt ??= this.#connect(address);
    const { whyUnknown = "the controller does not list it as a live broker" } = this.#options;
    return this.#attempt?.connected ?? Promise.reject(new OperationalError("BROKER_NOT_AVAILABLE", whyUnknown));
  }

  /** Rejects the requests in flight, and those that wait for a connection, at once (ECONNABORTED). */
  disconnect(): void {
    this.#connection?.close();
    this.#attempt?.abandon(closedError());
    this.#address = this.#attempt = this.#connection = undefined;
  }

  /** Disconnects, and rejects all later requests too. */
  close(): void {
    this.#closed = true;
    this.disconnect();
  }

  /** Apart from `send`, where a closure would cost every fetch an allocation. */
  async #connectAndSend<A extends Api>(
    this: PeerLink<Closable & Link>,
    api: A,
    version: number,
    request: Input<A["request"]>,
  ): Promise<Decoded<A["response"]>> {
    return (await this.connection()).send(api, version, request);
  }

  /** Returns the current address, and disconnects from any other. */
  follow(): Address | undefined {
    const address = this.#options.address();
    if (address !== undefined && (address.host !== this.#address?.host || address.port !== this.#address.port))
      this.disconnect();
    return address;
  }

  #connect(address: Address): Attempt<Connection> {
    this.#address = address;
    let abandon: (error: Error) => void = () => undefined;
    let abortHandshake: (() => void) | undefined;
    let isAbandoned = false;
    const onHandshake = (abort: () => void): void => {
      if (isAbandoned) abort();
      else abortHandshake = abort;
    };
    const connected = new Promise<Connection>((resolve, reject) => {
      abandon = (error) => {
        isAbandoned = true;
        reject(error);
        abortHandshake?.();
      };
      this.#options.connect(address, onHandshake).then(
        (connection) => {
          if (this.#attempt !== attempt) return connection.close();
          this.#attempt = undefined;
          this.#connection = connection;
          return resolve(connection);
        },
        (error: unknown) => {
          if (this.#attempt === attempt) this.#attempt = undefined;
          reject(toError(error));
        },
      );
    });
    const attempt = { connected, abandon };
    return attempt;
  }
}

function closedError(): OperationalError {
  return new OperationalError("ECONNABORTED", "the broker link was closed locally");
}
