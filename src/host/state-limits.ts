import { family, labels, type Family } from "../lib/metrics.ts";
import { Condition, type ConditionReport } from "./condition.ts";
import type { Host } from "./host.ts";
import type { Memory } from "./memory.ts";
import { StateHolders, type Holder, type StateClient, type StateEntry } from "./state-holders.ts";

/** What clients can make a server keep: the part of the heap that each kind has outside the pool, and the remedy. */
export const STATE_KINDS = {
  producers: { minimum: 0.01, action: "Make the client reuse its producer, lower producer.id.expiration.ms" },
  groups: { minimum: 0.01, action: "Make the client reuse its group.id, delete unused groups" },
  group_members: { minimum: 0.01, action: "Make the client close the consumers that it no longer uses" },
  transactional_ids: {
    minimum: 0.01,
    action: "Make the client reuse its transactional.id, lower transactional.id.expiration.ms",
  },
  open_transactions: {
    minimum: 0.01,
    action: "Make the client end its transactions, lower its transaction.timeout.ms",
  },
  partitions: { minimum: 0.01, action: "Delete unused topics, add brokers" },
  fetch_sessions: { minimum: 0.01, action: "Make the client close the consumers that it no longer uses" },
  share_sessions: { minimum: 0.01, action: "Make the client close the share consumers that it no longer uses" },
  // Most of their memory is outside the heap.
  connections: { minimum: 0.1, action: "Make the client close its connections, lower connections.max.idle.ms" },
  acls: { minimum: 0.01, action: "Delete unused ACLs, use prefixed ones" },
  watches: { minimum: 0.01, action: "Make the client watch fewer znodes, or use one recursive watch" },
  znodes: { minimum: 0.01, action: "Delete unused znodes" },
  identities: { minimum: 0.1, action: "Make the client add fewer or shorter digest credentials" },
} as const;

export type StateKind = keyof typeof STATE_KINDS;

/** The pool's part of the heap that an idle server leaves free. */
const POOL_PART = 0.7;
const IDLE_HEAP_BYTES = 24 * 2 ** 20;

/** Fractions of the pool. Between `full` and `reserve`, those who hold little are still served. */
export const Fill = { recovered: 0.7, near: 0.8, full: 1, reserve: 1.15 } as const;

/**
 * Below `fillMax`, everyone is served. Above it, large holders are refused. Each other holder may have `roomFactor` times
 * as much of the reserve as it leaves free, so that there is always some for the next one.
 */
const DEMANDS = {
  /** A new group, id, topic or the like. */
  new: { fillMax: Fill.full, roomFactor: 0.2 },
  /** More for one that exists. */
  more: { fillMax: 1.03, roomFactor: 0.4 },
  /** What a running application needs in order to go on as before. */
  ongoing: { fillMax: Fill.reserve, roomFactor: 0 },
} as const;

/**
 * Routine growth, such as that of a rebalance, must work however full the pool is. So each kind has a margin for it
 * beyond the reserve, or beyond its loaded state. It is a part of the pool.
 */
const MARGIN_PART = 0.05;
/**
 * The part of the pool that one holder may add to a full pool, which leaves the margin to the others. A rebalance may go
 * further, because a healthy application can have the same address as one that has used up the routine part.
 */
const ROUTINE_HOLDER_PART = { routine: 0.1, rebalance: 0.15 } as const;

/** Parts of the pool: what a large holder has of one kind, what is worth naming, and what one sampled entry stands for. */
const HOLDER_PART = { large: 0.25, named: 0.05, sample: 1 / 2000 } as const;

export type Demand = keyof typeof DEMANDS | RoutineDemand;
type RoutineDemand = keyof typeof ROUTINE_HOLDER_PART;

function isRoutine(demand: Demand): demand is RoutineDemand {
  return demand in ROUTINE_HOLDER_PART;
}

export interface StateUsage {
  /** An estimate. It is read for each new entry, so it must be cheap. */
  bytes(): number;
  /** The part of the state that this server has now, if it must keep room for the rest, which others may hand over. */
  part?(): number;
  /** Drops what it can, if the pool is beyond its reserve. */
  reclaim?(): void;
}

/** State that a server can work without. It uses only room that no other kind needs, so it never causes a refusal. */
export interface OptionalState {
  readonly kind: "histories" | "remembered_fetches";
  /** An estimate. It is read for each new entry, so it must be cheap. */
  bytes(): number;
  /** Drops all of it. */
  clear(): void;
}

type PoolHost = Pick<Host, "clock" | "timers" | "log" | "memory">;

const CLIENT_ID_CHARS_MAX = 200;

function freeHeapBytes({ heapBytes }: Memory): number {
  return heapBytes - Math.min(IDLE_HEAP_BYTES, heapBytes / 4);
}

/** The memory that all kinds of a server's client state share (docs/operate/sizing.md). */
export class StatePool {
  readonly bytes: number;
  readonly limits: StateLimit[] = [];
  readonly optional: OptionalState[] = [];
  readonly #host: PoolHost;

  constructor(host: PoolHost) {
    this.#host = host;
    this.bytes = POOL_PART * freeHeapBytes(host.memory);
  }

  add(kind: StateKind, usage: StateUsage): StateLimit {
    const limit = new StateLimit(this.#host, this, kind, usage);
    this.limits.push(limit);
    return limit;
  }

  addOptional(state: OptionalState): void {
    this.optional.push(state);
  }

  /** Whether optional state may grow by this much. If the other kinds need its room, this clears all of it. */
  admitsOptional(addedBytes: number): boolean {
    this.makeRoom(0);
    return this.usedBytes + this.#optionalBytes + addedBytes <= Fill.recovered * this.bytes;
  }

  /** Clears the optional state before it could bring the pool near its limit. */
  makeRoom(addedBytes: number): void {
    const optionalBytes = this.#optionalBytes;
    if (optionalBytes === 0 || this.usedBytes + optionalBytes + addedBytes < Fill.near * this.bytes) return;
    for (const state of this.optional) state.clear();
  }

  /** Without the optional state. */
  get usedBytes(): number {
    return this.limits.reduce((sum, limit) => sum + limit.pooledBytes, 0);
  }

  get fill(): number {
    return this.usedBytes / this.bytes;
  }

  /** Call after loading state, which is never refused. */
  reclaim(): void {
    this.makeRoom(0);
    for (const limit of this.limits) limit.reclaim();
  }

  close(): void {
    for (const limit of this.limits) limit.close();
  }

  get #optionalBytes(): number {
    return this.optional.reduce((sum, state) => sum + state.bytes(), 0);
  }
}

/** One kind's use of the pool. Only requests that add to it ask: what is stored or replicated is always loaded. */
export class StateLimit {
  readonly kind: StateKind;
  readonly usage: StateUsage;
  refusals = 0;
  readonly #host: PoolHost;
  readonly #pool: StatePool;
  readonly #minimumBytes: number;
  readonly #holders: StateHolders;
  readonly #near: Condition;
  readonly #full: Condition;
  /** The kind's smallest size since it has had room for routine growth only. */
  #marginStartBytes = Infinity;

  constructor(host: PoolHost, pool: StatePool, kind: StateKind, usage: StateUsage) {
    this.kind = kind;
    this.usage = usage;
    this.#host = host;
    this.#pool = pool;
    this.#holders = new StateHolders(HOLDER_PART.sample * pool.bytes);
    this.#minimumBytes = STATE_KINDS[kind].minimum * freeHeapBytes(host.memory);
    const log = host.log.child("memory");
    this.#near = new Condition(host, log, { lasting: true, recurring: true });
    this.#full = new Condition(host, log, { recurring: true });
  }

  get bytes(): number {
    return this.usage.bytes();
  }

  /** What the kind takes from the pool. */
  get pooledBytes(): number {
    const { bytes } = this;
    return bytes === 0 ? 0 : Math.max(0, bytes / this.#part - this.#minimumBytes);
  }

  /** The size at which the pool is full, if the other kinds stay as they are. */
  get limitBytes(): number {
    return this.bytesAt(Fill.full);
  }

  get fill(): number {
    return this.bytes / this.limitBytes;
  }

  /** The size at which the pool has this fill, or the kind's minimum if the other kinds exceed that by themselves. */
  bytesAt(poolFill: number): number {
    const othersBytes = this.#pool.usedBytes - this.pooledBytes;
    const leftBytes = Math.max(0, poolFill * this.#pool.bytes - othersBytes);
    return Math.round((this.#minimumBytes + leftBytes) * this.#part);
  }

  /** The error message for a client that was not admitted. */
  get refusal(): string {
    const largest = this.#largest().kind;
    const cause = largest === this.kind ? "" : `, mostly with ${stateName(largest)}`;
    return `The server's memory for ${stateName(this.kind)} is full${cause}. ${stateAction(largest)}.`;
  }

  /**
   * Whether the client may add the entry. If so, the client is recorded as its holder.
   * Without an entry, this only checks that the client has not reached its limit.
   */
  admits(client: StateClient | undefined, demand: Demand, entry?: StateEntry): boolean {
    this.#checkHolders();
    const addedBytes = entry?.bytes ?? 0;
    const wantedBytes = this.bytes + addedBytes;
    const needsPool = wantedBytes > this.#minimumBytes * this.#part;
    if (needsPool) this.#pool.makeRoom(addedBytes);
    const isNear = needsPool && wantedBytes >= this.bytesAt(Fill.near);
    if (isNear && !this.#hasRoom(client, demand, addedBytes)) {
      this.refusals++;
      this.#full.holds(() => this.report("Refusing new client state at its memory limit"));
      return false;
    }
    if (!isNear || !isRoutine(demand)) this.#marginStartBytes = Infinity;
    if (needsPool && client !== undefined && entry !== undefined) {
      const isInReserve = isNear && wantedBytes >= this.limitBytes;
      this.#holders.add(client, entry, isInReserve, this.#host.clock.monotonicMs());
    }
    if (isNear) this.#warnOfLargestKind();
    else if (!needsPool || wantedBytes < this.bytesAt(Fill.recovered)) {
      this.#full.end("Accepting new client state again", { kind: this.kind });
      this.#near.end("Client state is no longer near its memory limit", { kind: this.kind });
    }
    return true;
  }

  /** Largest first, without those who hold too little to be the cause of a shortage. */
  holders(): readonly Holder[] {
    this.#checkHolders();
    const bytesMin = HOLDER_PART.named * this.#pool.bytes * this.#part;
    return this.#holders.largestFirst().filter(({ bytes }) => bytes >= bytesMin);
  }

  /** Names the kind's largest holder. */
  report(message: string): ConditionReport {
    const { kind, bytes, limitBytes, refusals } = this;
    const largest = this.#largest().kind;
    const [top] = this.holders();
    const client = top && (top.name === top.lastHost ? top.name : `${top.name} at ${top.lastHost}`);
    const percent = Math.round(100 * this.#pool.fill);
    return {
      message,
      reason: `${percent} % of the memory for client state is in use, mostly for ${stateName(largest)}`,
      action: stateAction(largest),
      fields: { kind, bytes, limitBytes, refusals, client, clientId: top?.lastClientId?.slice(0, CLIENT_ID_CHARS_MAX) },
    };
  }

  reclaim(): void {
    this.usage.reclaim?.();
    this.#marginStartBytes = Infinity;
  }

  close(): void {
    this.#near.close();
    this.#full.close();
  }

  get #part(): number {
    return this.usage.part?.() ?? 1;
  }

  #checkHolders(): void {
    this.#holders.check(this.#host.clock.monotonicMs(), () => this.#pool.fill < Fill.full);
  }

  #hasRoom(client: StateClient | undefined, demand: Demand, addedBytes: number): boolean {
    if (isRoutine(demand)) return this.#hasRoutineRoom(client, demand, addedBytes);
    const { fillMax, roomFactor } = DEMANDS[demand];
    const wantedBytes = this.bytes + addedBytes;
    if (wantedBytes < this.bytesAt(fillMax)) return true;
    if (client === undefined) return false;
    const { bytes = 0, reserveBytes = 0 } = this.#holders.find(client) ?? {};
    if (bytes >= HOLDER_PART.large * this.#pool.bytes * this.#part) return false;
    const roomBytes = this.bytesAt(Fill.reserve) - wantedBytes;
    return reserveBytes + addedBytes < roomFactor * roomBytes;
  }

  #hasRoutineRoom(client: StateClient | undefined, demand: RoutineDemand, addedBytes: number): boolean {
    if (this.#hasRoom(client, "more", addedBytes)) return true;
    const poolBytes = this.#pool.bytes * this.#part;
    const holder = client && this.#holders.find(client);
    if ((holder?.reserveBytes ?? 0) + addedBytes > ROUTINE_HOLDER_PART[demand] * poolBytes) return false;
    this.#marginStartBytes = Math.min(this.#marginStartBytes, this.bytes);
    const startBytes = Math.max(this.#marginStartBytes, this.bytesAt(Fill.reserve));
    return this.bytes + addedBytes < startBytes + MARGIN_PART * poolBytes;
  }

  /** A warning about a smaller kind would name a client that is not the cause. */
  #warnOfLargestKind(): void {
    const largest = this.#largest();
    largest.#near.holds(() => largest.report("Client state is near its memory limit"));
  }

  #largest(): StateLimit {
    return this.#pool.limits.reduce((top, limit) => (limit.pooledBytes > top.pooledBytes ? limit : top), this);
  }
}

export function stateName(kind: StateKind): string {
  return kind.replace("_", " ");
}

export function stateAction(kind: StateKind): string {
  return `${STATE_KINDS[kind].action}, or raise ODRADEK_MEMORY (docs/operate/sizing.md)`;
}

export function stateFamilies({ limits, optional }: StatePool): Family[] {
  const of = (type: "gauge" | "counter", name: string, help: string, field: "limitBytes" | "refusals") =>
    family(type, `odradek_state_${name}`, help, () =>
      limits.map((limit) => [labels({ kind: limit.kind }), limit[field]]),
    );
  return [
    family("gauge", "odradek_state_bytes", "Estimated memory of a kind of state that clients accumulate", function* () {
      for (const { kind, bytes } of limits) yield [labels({ kind }), bytes];
      const sums = new Map<string, number>();
      for (const state of optional) sums.set(state.kind, (sums.get(state.kind) ?? 0) + state.bytes());
      for (const [kind, bytes] of sums) yield [labels({ kind }), bytes];
    }),
    of("gauge", "limit_bytes", "The size at which the kind would fill the pool of client state", "limitBytes"),
    of("counter", "refusals_total", "New entries of the kind that were refused", "refusals"),
  ];
}
