import { formatAddress } from "../../lib/network/address.ts";
import type { OperationalCode } from "../../lib/error-codes.ts";
import { OperationalError } from "../../lib/error.ts";
import {
  isWildcardAddress,
  type ConnectOptions,
  type Connection,
  type ListenOptions,
  type Listener,
  type Network,
} from "../net.ts";
import { SimConnection } from "./connection.ts";
import type { Fabric, ListeningSocket, Machine, Stalled } from "./fabric.ts";
import { never, type Life } from "./life.ts";
import { eventKinds, type ScheduledEvent } from "./schedule.ts";

/** Latency of a local call: a name lookup or a bind. */
const localCallUs = 20;

/** The network as seen by one process. */
export class SimNetwork implements Network {
  readonly #fabric: Fabric;
  readonly #machine: Machine;
  readonly #life: Life;

  constructor(options: { fabric: Fabric; machine: Machine; life: Life }) {
    this.#fabric = options.fabric;
    this.#machine = options.machine;
    this.#life = options.life;
  }

  listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    return this.#life.later(localCallUs, eventKinds.lookup, () => this.#bind(options, onConnection));
  }

  connect(options: ConnectOptions): Promise<Connection> {
    if (!this.#life.alive) return never();
    return new Promise<Connection>((resolve, reject) => {
      const attempt = new Attempt({
        fabric: this.#fabric,
        machine: this.#machine,
        life: this.#life,
        target: { ...options, host: this.#fabric.destinationOf(options.host) },
        resolve,
        reject,
      });
      attempt.begin();
    });
  }

  #bind(options: ListenOptions, onConnection: (connection: Connection) => void): Listener {
    const machine = this.#machine;
    const anywhere = options.host === undefined || isWildcardAddress(options.host);
    const resolved = anywhere ? undefined : this.#fabric.resolve(machine, options.host);
    if (!anywhere && resolved === undefined)
      throw new OperationalError("ENOTFOUND", `listen on ${options.host}:${options.port}: unknown name`);
    if (!anywhere && resolved?.machine !== machine)
      throw new OperationalError(
        "EADDRNOTAVAIL",
        `listen on ${options.host}:${options.port}: not an address of ${machine.name}`,
      );
    const address = resolved?.address;
    const port = options.port === 0 ? freePort(machine) : options.port;
    const addresses = new Set([address]);
    if (options.alsoOnLoopback === true && address !== undefined) addresses.add("127.0.0.1");
    const others = machine.listeners.get(port) ?? [];
    if (others.some((other) => other.address === undefined || address === undefined || addresses.has(other.address))) {
      throw new OperationalError(
        "EADDRINUSE",
        `listen on ${options.host ?? "0.0.0.0"}:${port}: address already in use on ${machine.name}`,
      );
    }
    const sockets = [...addresses].map((one): ListeningSocket => ({
      address: one,
      life: this.#life,
      accept: onConnection,
    }));
    machine.listeners.set(port, [...others, ...sockets]);
    return {
      host: address ?? "0.0.0.0",
      port,
      close: () => {
        for (const socket of sockets) unbind(machine, port, socket);
        return Promise.resolve();
      },
    };
  }
}

/** Closes all listeners and connections of a process. */
export function endNetwork(fabric: Fabric, machine: Machine, life: Life, how: "process" | "power"): void {
  machine.listeners.clear();
  for (const end of fabric.ends) {
    if (end.life !== life) continue;
    if (how === "process") end.processDied();
    else end.powerLost();
  }
}

function unbind(machine: Machine, port: number, socket: ListeningSocket): void {
  const left = (machine.listeners.get(port) ?? []).filter((other) => other !== socket);
  if (left.length > 0) machine.listeners.set(port, left);
  else machine.listeners.delete(port);
}

function freePort(machine: Machine): number {
  do {
    machine.nextPort = machine.nextPort >= 60_999 ? 32_768 : machine.nextPort + 1;
  } while (machine.listeners.has(machine.nextPort));
  return machine.nextPort;
}

/** A connection attempt: lookup, SYN, SYN-ACK, accept. */
class Attempt implements Stalled {
  readonly #fabric: Fabric;
  readonly #machine: Machine;
  readonly #life: Life;
  readonly #target: ConnectOptions;
  readonly #resolve: (connection: Connection) => void;
  readonly #reject: (error: Error) => void;
  #settled = false;
  #timeout: ScheduledEvent | undefined;
  #connection: SimConnection | undefined;

  constructor(options: {
    fabric: Fabric;
    machine: Machine;
    life: Life;
    target: ConnectOptions;
    resolve: (connection: Connection) => void;
    reject: (error: Error) => void;
  }) {
    this.#fabric = options.fabric;
    this.#machine = options.machine;
    this.#life = options.life;
    this.#target = options.target;
    this.#resolve = options.resolve;
    this.#reject = options.reject;
  }

  begin(): void {
    const { host, timeoutMs } = this.#target;
    this.#timeout = this.#life.after(Math.ceil(timeoutMs * 1000), eventKinds.netTimeout, () =>
      this.#fail("ETIMEDOUT", `timed out after ${timeoutMs} ms`),
    );
    this.#life.after(localCallUs, eventKinds.lookup, () => {
      const resolved = this.#fabric.resolve(this.#machine, host);
      if (resolved === undefined) this.#fail("ENOTFOUND", "unknown host");
      // An address without a machine never responds, so the attempt times out.
      else if (resolved.machine !== undefined) this.#sendSyn(resolved.machine, resolved.address);
    });
  }

  /** Restarts the handshake once the link is up again. */
  retry(): void {
    const resolved = this.#fabric.resolve(this.#machine, this.#target.host);
    if (!this.#settled && this.#life.alive && resolved?.machine !== undefined)
      this.#sendSyn(resolved.machine, resolved.address);
  }

  #sendSyn(to: Machine, address: string): void {
    const fabric = this.#fabric;
    const clearUs = Math.max(fabric.schedule.nowUs, fabric.cloggedUntil(this.#machine, to));
    fabric.schedule.at(clearUs + fabric.delayUs(this.#machine, to), eventKinds.syn, to.index, undefined, () => {
      if (this.#settled || !this.#life.alive) return;
      const isLinked = fabric.reachable(this.#machine, to) && fabric.reachable(to, this.#machine);
      if (isLinked && !fabric.dropsNew(this.#machine, to, this.#target.port)) this.#onSyn(to, address);
      else fabric.stall(this);
    });
  }

  #onSyn(to: Machine, address: string): void {
    const fabric = this.#fabric;
    const { port } = this.#target;
    const backUs = fabric.delayUs(to, this.#machine);
    const listener = to.listeners
      .get(port)
      ?.find((socket) => socket.address === undefined || socket.address === address);
    if (listener === undefined || fabric.rejects(this.#machine, to, port)) {
      this.#life.after(backUs, eventKinds.refuse, () => this.#fail("ECONNREFUSED", `connection refused by ${to.name}`));
      return;
    }
    const from = { host: to === this.#machine ? address : this.#machine.address, port: freePort(this.#machine) };
    const client = new SimConnection({
      fabric,
      machine: this.#machine,
      life: this.#life,
      localHost: from.host,
      localPort: from.port,
      remoteHost: address,
      remotePort: port,
    });
    const server = new SimConnection({
      fabric,
      machine: to,
      life: listener.life,
      localHost: address,
      localPort: port,
      remoteHost: from.host,
      remotePort: from.port,
    });
    SimConnection.join(client, server);
    client.isConnecting = true;
    this.#connection = client;
    this.#life.after(backUs, eventKinds.connected, () => this.#succeed());
    listener.life.after(backUs + fabric.delayUs(this.#machine, to), eventKinds.accept, () => {
      if (to.listeners.get(port)?.includes(listener) === true) listener.accept(server);
      else server.reset();
    });
  }

  #succeed(): void {
    const connection = this.#connection;
    if (this.#settled || connection === undefined) return;
    this.#settled = true;
    this.#timeout?.cancel();
    connection.isConnecting = false;
    this.#resolve(connection);
  }

  #fail(code: OperationalCode, what: string): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#timeout?.cancel();
    this.#fabric.unstall(this);
    this.#connection?.reset();
    this.#reject(
      new OperationalError(code, `connect ${formatAddress(this.#target)} from ${this.#machine.name}: ${what}`),
    );
  }
}
