import { family, labels, type Family } from "../lib/metrics.ts";
import { Condition, type ConditionReport } from "./condition.ts";
import type { Host } from "./host.ts";

/** What clients can make a server keep: each kind's share of the heap, and what to do when it runs out. */
export const STATE_KINDS = {
  producers: { share: 0.15, action: "Make the client reuse its producer" },
  groups: { share: 0.2, action: "Make the client reuse its group.id, delete unused groups" },
  group_members: { share: 0.05, action: "Make the client close the consumers that it no longer uses" },
  transactional_ids: {
    share: 0.05,
    action: "Make the client reuse its transactional.id, lower transactional.id.expiration.ms",
  },
  open_transactions: { share: 0.02, action: "Make the client end its transactions, lower its transaction.timeout.ms" },
  partitions: { share: 0.2, action: "Delete unused topics, add brokers" },
  fetch_sessions: { share: 0.05, action: "Make the client close the consumers that it no longer uses" },
  // Most of their memory is outside the heap.
  connections: { share: 0.2, action: "Make the client close its connections, lower connections.max.idle.ms" },
  acls: { share: 0.03, action: "Delete unused ACLs, use prefixed ones" },
  watches: { share: 0.25, action: "Make the client watch fewer znodes, or use one recursive watch" },
  znodes: { share: 0.4, action: "Delete unused znodes" },
} as const;

export type StateKind = keyof typeof STATE_KINDS;

/** Fractions of a limit. New clients are refused at `full`, and those that have state may add to it up to `reserve`. */
export const Fill = { recovered: 0.7, near: 0.8, full: 1, reserve: 1.25 } as const;

/** Who asks for a new entry. */
export interface StateClient {
  readonly clientId: string | null;
  readonly clientHost: string;
  readonly principal?: { readonly name: string };
}

export interface StateUsage {
  /** An estimate. It is read for each new entry, so it must be cheap. */
  bytes(): number;
  /** The part of the share that may be used, if the rest is kept for state that other servers may hand over. */
  part?(): number;
}

type LimitHost = Pick<Host, "clock" | "timers" | "log" | "memory">;

const CLIENTS_MAX = 16;
const CLIENT_ID_CHARS_MAX = 200;
/** The clients' counts are halved after this many entries, so that they show the recent ones. */
const HALF_LIFE_ENTRIES = 10_000;

/** The limit of one kind. Only requests for new entries ask it: what is stored or replicated is always loaded. */
export class StateLimit {
  readonly kind: StateKind;
  refusals = 0;
  readonly #usage: StateUsage;
  readonly #shareBytes: number;
  readonly #near: Condition;
  readonly #full: Condition;
  /** By user and address, because a careless client often has a new client id each time. */
  readonly #clients = new Map<string, { count: number; clientId: string | null }>();
  #entries = 0;

  constructor(host: LimitHost, kind: StateKind, usage: StateUsage) {
    this.kind = kind;
    this.#usage = usage;
    this.#shareBytes = host.memory.heapBytes * STATE_KINDS[kind].share;
    const log = host.log.child("memory");
    this.#near = new Condition(host, log, { lasting: true, recurring: true });
    this.#full = new Condition(host, log, { recurring: true });
  }

  get bytes(): number {
    return this.#usage.bytes();
  }

  get limitBytes(): number {
    return Math.floor(this.#shareBytes * (this.#usage.part?.() ?? 1));
  }

  get fill(): number {
    return this.bytes / this.limitBytes;
  }

  /** The error message for a client that was not admitted. */
  get refusal(): string {
    return `The server's memory for ${this.kind.replace("_", " ")} is full. ${stateAction(this.kind)}.`;
  }

  /** Whether the client may add an entry. `addedBytes` matters only for one that may be large. */
  admits(client: StateClient | undefined, upTo: number = Fill.full, addedBytes = 0): boolean {
    if (client !== undefined) this.#count(client);
    const fill = (this.bytes + addedBytes) / this.limitBytes;
    if (fill >= upTo) {
      this.refusals++;
      this.#full.holds(() => this.report("Refusing new client state at its memory limit"));
      return false;
    }
    if (fill >= Fill.near) this.#near.holds(() => this.report("Client state is near its memory limit"));
    else if (fill < Fill.recovered) {
      this.#full.end("Accepting new client state again", { kind: this.kind });
      this.#near.end("Client state is no longer near its memory limit", { kind: this.kind });
    }
    return true;
  }

  /** Names the client that has lately asked for the most entries. */
  report(message: string): ConditionReport {
    const { kind, bytes, limitBytes, refusals } = this;
    const [client, top] = [...this.#clients].toSorted(([, a], [, b]) => b.count - a.count)[0] ?? [];
    return {
      message,
      reason: `${Math.round(100 * this.fill)} % of the memory for ${kind.replace("_", " ")} is in use`,
      action: stateAction(kind),
      fields: { kind, bytes, limitBytes, refusals, client, clientId: top?.clientId?.slice(0, CLIENT_ID_CHARS_MAX) },
    };
  }

  close(): void {
    this.#near.close();
    this.#full.close();
  }

  /** Misra and Gries' count of frequent items. */
  #count({ principal, clientHost, clientId }: StateClient): void {
    const key = principal === undefined ? clientHost : `${principal.name} at ${clientHost}`;
    const clients = this.#clients;
    clients.set(key, { count: (clients.get(key)?.count ?? 0) + 1, clientId });
    if (++this.#entries % HALF_LIFE_ENTRIES === 0) for (const one of clients.values()) one.count /= 2;
    if (clients.size > CLIENTS_MAX) for (const [name, one] of clients) if (--one.count <= 0) clients.delete(name);
  }
}

export function stateAction(kind: StateKind): string {
  return `${STATE_KINDS[kind].action}, or raise ODRADEK_MEMORY (docs/operate/sizing.md)`;
}

export function stateFamilies(limits: () => readonly StateLimit[]): Family[] {
  const of = (type: "gauge" | "counter", name: string, help: string, field: "bytes" | "limitBytes" | "refusals") =>
    family(type, `odradek_state_${name}`, help, () =>
      limits().map((limit) => [labels({ kind: limit.kind }), limit[field]]),
    );
  return [
    of("gauge", "bytes", "Estimated memory of a kind of state that clients accumulate", "bytes"),
    of("gauge", "limit_bytes", "The size at which new entries of the kind are refused", "limitBytes"),
    of("counter", "refusals_total", "New entries of the kind that were refused", "refusals"),
  ];
}
