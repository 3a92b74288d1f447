import { OperationalError } from "../../lib/error.ts";
import type { Prng } from "../../lib/prng.ts";
import type { Connection } from "../net.ts";
import type { Life } from "./life.ts";
import type { NetworkOptions } from "./options.ts";
import { eventKinds, type Schedule } from "./schedule.ts";

/** A node as the network sees it. */
export interface Machine {
  readonly index: number;
  readonly name: string;
  /** IPv4 address in dotted form. Only `Fabric.move` changes it. */
  address: string;
  /** False after a power loss: the machine does not respond, not even with a reset. */
  on: boolean;
  /** Boot count. Unsent data from an earlier boot is discarded. */
  boots: number;
  readonly listeners: Map<number, ListeningSocket[]>;
  nextPort: number;
}

export interface ListeningSocket {
  /** Undefined: every address of the machine. */
  readonly address: string | undefined;
  readonly life: Life;
  accept(connection: Connection): void;
}

/** One end of a connection, as seen by fault injection. */
export interface Endpoint extends Connection {
  readonly machine: Machine;
  readonly peerMachine: Machine;
  readonly life: Life;
  /** Until `connect` resolves, the process has nothing that it could close. */
  readonly isConnecting: boolean;
  processDied(): void;
  powerLost(): void;
  breakBoth(): void;
  breakHere(): void;
}

/** A segment or handshake that is waiting for a blocked link. */
export interface Stalled {
  retry(): void;
}

/** A node or its name, as an argument to the fault methods below. */
type Named = string | { readonly name: string };

const loopbackUsMax = 30;
const retransmitUsMax = 200_000;

/** The links between machines: reachability, latency and faults. Tests call the fault methods. */
export class Fabric {
  readonly schedule: Schedule;
  readonly options: NetworkOptions;
  /** Decides where streams are split and how much data survives a reset. */
  readonly cuts: Prng;
  readonly faults: Prng;
  readonly machines: Machine[] = [];
  /** All open endpoints. */
  readonly ends = new Set<Endpoint>();
  readonly #latencies: Prng;
  readonly #byName = new Map<string, Machine>();
  readonly #byAddress = new Map<string, Machine>();
  /** The wrong addresses that names resolve to; undefined if a name does not resolve. */
  readonly #misnamed = new Map<Machine, string | undefined>();
  #moves = 0;
  readonly #blocked = new Set<number>();
  readonly #rejected = new Set<string>();
  readonly #dropped = new Set<string>();
  readonly #droppedNew = new Set<string>();
  readonly #cloggedUntilUs = new Map<number, number>();
  readonly #forwarded = new Map<string, Machine>();
  readonly #stalled = new Set<Stalled>();

  constructor(options: { schedule: Schedule; prng: Prng; network: NetworkOptions }) {
    this.schedule = options.schedule;
    this.options = options.network;
    this.#latencies = options.prng.fork("latency");
    this.cuts = options.prng.fork("cuts");
    this.faults = options.prng.fork("faults");
  }

  addMachine(name: string): Machine {
    const index = this.machines.length;
    const address = `10.0.${(index + 1) >> 8}.${(index + 1) & 0xff}`;
    const machine: Machine = { index, name, address, on: true, boots: 1, listeners: new Map(), nextPort: 32_768 };
    this.machines.push(machine);
    this.#byName.set(name, machine);
    this.#byAddress.set(address, machine);
    return machine;
  }

  /** Resolves `host` on `from` to an address and its machine, if any. Returns undefined for an unknown name. */
  resolve(from: Machine, host: string): { address: string; machine: Machine | undefined } | undefined {
    if (host === "localhost" || host === "0.0.0.0" || host === "::1" || host === "::" || host.startsWith("127."))
      return { address: "127.0.0.1", machine: from };
    const named = this.#byName.get(host);
    // A machine finds its own name in /etc/hosts.
    if (named !== undefined && named !== from && this.#misnamed.has(named)) {
      const address = this.#misnamed.get(named);
      return address === undefined ? undefined : { address, machine: this.#byAddress.get(address) };
    }
    if (named !== undefined) return { address: named.address, machine: named };
    if (/^\d+\.\d+\.\d+\.\d+$/.test(host)) return { address: host, machine: this.#byAddress.get(host) };
    return undefined;
  }

  reachable(from: Machine, to: Machine): boolean {
    return to.on && (from === to || !this.#blocked.has(linkKey(from, to)));
  }

  /** World time until which the link delivers nothing; 0 if it is not clogged. */
  cloggedUntil(from: Machine, to: Machine): number {
    return this.#cloggedUntilUs.get(linkKey(from, to)) ?? 0;
  }

  /** Draws the latency of the next delivery. */
  delayUs(from: Machine, to: Machine): number {
    if (from === to) return 1 + this.#latencies.below(loopbackUsMax);
    return drawDelayUs(this.#latencies, this.options.latencyMs, this.options);
  }

  stall(stalled: Stalled): void {
    this.#stalled.add(stalled);
  }

  unstall(stalled: Stalled): void {
    this.#stalled.delete(stalled);
  }

  /** Call when a link or machine comes back. Each stalled sender retries after a random retransmission delay. */
  retryStalled(): void {
    for (const stalled of this.#stalled) {
      const delayUs = 1 + this.#latencies.below(retransmitUsMax);
      this.schedule.at(this.schedule.nowUs + delayUs, eventKinds.world, 0, undefined, () => {
        if (this.#stalled.delete(stalled)) stalled.retry();
      });
    }
  }

  /** Blocks every link from a node in `from` to a node in `to`, and the reverse links unless `oneWay` is set. */
  partition(from: readonly Named[], to: readonly Named[], options: { oneWay?: boolean } = {}): void {
    for (const a of from) {
      for (const b of to) {
        const [source, target] = [this.#machine(a), this.#machine(b)];
        if (source === target) continue;
        this.#blocked.add(linkKey(source, target));
        if (options.oneWay !== true) this.#blocked.add(linkKey(target, source));
      }
    }
  }

  /** Partitions one node from all others. */
  isolate(node: Named): void {
    this.partition([node], this.machines);
  }

  /** As a firewall that rejects: resets the connections from `from` to a port of `to`, and refuses new ones. */
  reject(from: readonly Named[], to: Named, port: number): void {
    const target = this.#machine(to);
    for (const source of from) this.#rejected.add(portKey(this.#machine(source), target, port));
    const doomed = [...this.ends].filter((end) => this.rejects(end.machine, end.peerMachine, end.remotePort));
    for (const end of doomed) end.breakBoth();
  }

  /** As a firewall that drops: connections from `from` to a port of `to` fall silent, and new ones time out. */
  drop(from: readonly Named[], to: Named, port: number): void {
    for (const source of from) this.#dropped.add(portKey(this.#machine(source), this.#machine(to), port));
  }

  /** As a full connection table: new connections from `from` to a port of `to` time out, and open ones keep working. */
  dropNew(from: readonly Named[], to: Named, port: number): void {
    for (const source of from) this.#droppedNew.add(portKey(this.#machine(source), this.#machine(to), port));
  }

  dropsNew(from: Machine, to: Machine, port: number): boolean {
    return this.drops(from, to, port) || this.#droppedNew.has(portKey(from, to, port));
  }

  drops(from: Machine, to: Machine, port: number): boolean {
    return this.#dropped.size > 0 && this.#dropped.has(portKey(from, to, port));
  }

  rejects(from: Machine, to: Machine, port: number): boolean {
    return this.#rejected.has(portKey(from, to, port));
  }

  /** Gives a node that is down another address, by default an unused one. Its old connections fall silent for good. */
  move(node: Named, address?: string): void {
    const machine = this.#machine(node);
    this.#moves++;
    this.#byAddress.delete(machine.address);
    machine.address = address ?? `10.1.${this.#moves >> 8}.${this.#moves & 0xff}`;
    this.#byAddress.set(machine.address, machine);
    machine.boots++;
  }

  /** As DNAT: connections to `address` reach the node, which can't bind that address. */
  forward(address: string, node: Named): void {
    this.#forwarded.set(address, this.#machine(node));
  }

  /** Where a connection to `host` ends. */
  destinationOf(host: string): string {
    return this.#forwarded.get(host)?.address ?? host;
  }

  /** As a DNS cache that lags: until `heal`, other nodes get this address for the node's name, or none. */
  misname(node: Named, address: string | undefined): void {
    this.#misnamed.set(this.#machine(node), address);
  }

  /** Restores every link and name. Stalled data is retransmitted. */
  heal(): void {
    this.#misnamed.clear();
    this.#blocked.clear();
    this.#rejected.clear();
    this.#dropped.clear();
    this.#droppedNew.clear();
    this.#cloggedUntilUs.clear();
    this.retryStalled();
  }

  /** Holds back all traffic from one node to the other for `ms`, then delivers it. */
  clog(from: Named, to: Named, ms: number): void {
    this.#cloggedUntilUs.set(
      linkKey(this.#machine(from), this.#machine(to)),
      this.schedule.nowUs + Math.round(ms * 1000),
    );
  }

  /** Resets every connection between two nodes: both ends see ECONNRESET. Returns the number of connections. */
  resetConnections(a: Named, b: Named): number {
    const [one, other] = [this.#machine(a), this.#machine(b)];
    const doomed = [...this.ends].filter((end) => end.machine === one && end.peerMachine === other);
    for (const end of doomed) end.breakBoth();
    return doomed.length;
  }

  /** Breaks every connection between two nodes on `a`'s side only; `b` notices when it writes. Returns their number. */
  halfOpen(a: Named, b: Named): number {
    const [one, other] = [this.#machine(a), this.#machine(b)];
    const doomed = [...this.ends].filter((end) => end.machine === one && end.peerMachine === other);
    for (const end of doomed) end.breakHere();
    return doomed.length;
  }

  #machine(named: Named): Machine {
    const name = typeof named === "string" ? named : named.name;
    const machine = this.#byName.get(name);
    if (machine === undefined) throw new OperationalError("ENOTFOUND", `unknown node ${name}`);
    return machine;
  }
}

/** A random delay within `range`, occasionally plus up to `spikeMs`. In whole microseconds, at least 1. */
export function drawDelayUs(
  prng: Prng,
  range: readonly [number, number],
  spikes: { spikeMs: number; spikesPerMille: number },
): number {
  const [least, most] = [Math.round(range[0] * 1000), Math.round(range[1] * 1000)];
  const spike = prng.chance(spikes.spikesPerMille, 1000) ? prng.below(Math.round(spikes.spikeMs * 1000) + 1) : 0;
  return Math.max(1, prng.between(least, most) + spike);
}

function portKey(from: Machine, to: Machine, port: number): string {
  return `${linkKey(from, to)}:${port}`;
}

function linkKey(from: Machine, to: Machine): number {
  return from.index * 0x1_0000 + to.index;
}
