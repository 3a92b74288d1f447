/**
 * How long bulk work may go on starting in one turn of the event loop. A long slice is more efficient, because its
 * requests share writes and followers' fetches. A short one speeds up work that takes one step in each turn.
 */
export const SLICE_MS = { long: 20, short: 3 } as const;

export type ServerKind = "broker" | "member";

/** Work that a connection may begin only within a slice. */
export type SlicedKind = "produce" | "fetch" | "zookeeper" | "login";
/** Work that pauses after a number of items. */
export type PacedKind = "longRequest" | "background";
export type WorkKind = SlicedKind | PacedKind | "handshake" | "records" | "burst";

export interface Policy {
  /**
   * What limits the slice that all work of the kind shares in a turn:
   * `elapsedMs`: the time since it began, which includes promise jobs and socket writes, plus what is charged.
   * `chargedMs`: only what is charged, for work that runs in the middle of other work.
   * `clients`: the number of clients that are resumed.
   * `nothing`: everything that has paused is resumed.
   */
  readonly limitedBy: "elapsedMs" | "chargedMs" | "clients" | "nothing";
  readonly limit: number;
  /** When the limit is SLICE_MS.long instead. */
  readonly isLong?: "always" | "ifAllowed";
  /** It pauses while this server accepts connections. */
  readonly givesWayTo?: ServerKind;
  /** A slice ends when work of this kind waits. Further requests would seem to cost nothing, and pile up behind that. */
  readonly feeds?: WorkKind;
  /** Each listener has its own slice, so that a flood of clients does not delay the brokers on theirs. */
  readonly isPerListener?: true;
  /** One request or job pauses after this many items. */
  readonly itemsEach?: number;
  /** One connection pauses after this long. */
  readonly msEach?: number;
}

const SHORT_SLICE = { limitedBy: "elapsedMs", limit: SLICE_MS.short } as const;
const UNLIMITED = { limitedBy: "nothing", limit: Infinity } as const;

/** Everything that waits for the event loop's time. Each kind has its own queue, so none stands in front of another. */
export const WORK_KINDS = {
  produce: { ...SHORT_SLICE, isLong: "ifAllowed", givesWayTo: "broker", feeds: "records" },
  /** The fetches of consumers and share groups, but not those of followers. */
  fetch: { ...SHORT_SLICE, isLong: "ifAllowed", givesWayTo: "broker" },
  zookeeper: { ...SHORT_SLICE, isLong: "always", givesWayTo: "member" },
  /** The response to a TLS client's hello. */
  handshake: { ...SHORT_SLICE, isPerListener: true },
  /** Any request before a SASL login has succeeded. */
  login: { ...SHORT_SLICE, isPerListener: true },
  /** Validating, decompressing and converting batches. */
  records: { limitedBy: "chargedMs", limit: 10 },
  longRequest: { limitedBy: "clients", limit: 4, itemsEach: 2000, isPerListener: true },
  /** The requests of any API that one connection sends to a broker without a gap. */
  burst: { ...UNLIMITED, msEach: 10 },
  /** Passes over logs, groups or producers. */
  background: { ...UNLIMITED, itemsEach: 500 },
} as const satisfies Record<WorkKind, Policy>;
