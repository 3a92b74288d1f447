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
export type WorkKind = keyof typeof WORK_KINDS;

/** All work of the kind shares a slice of elapsed time, which includes promise jobs and socket writes. */
export interface SlicedPolicy {
  readonly discipline: "sliced";
  /** When the slice lasts SLICE_MS.long instead of SLICE_MS.short. */
  readonly isLong?: "always" | "ifAllowed";
  /** It pauses while this server accepts connections. */
  readonly givesWayTo?: ServerKind;
  /** A slice ends when work of this kind waits. Further requests would seem to cost nothing, and pile up behind that. */
  readonly feeds?: "records";
}

/** How the work of one kind shares a turn. Each discipline but the last has a queue in this folder. */
type Discipline =
  | SlicedPolicy
  /** Only the time that the work reports counts, because it runs in the middle of other work. */
  | { readonly discipline: "charged"; readonly msPerTurn: number }
  /** Clients take turns. */
  | { readonly discipline: "roundRobin"; readonly clientsPerTurn: number }
  /** Everything that has paused goes on in the next turn. */
  | { readonly discipline: "nextTurn" }
  /** The work reads its budget here, and pauses by itself. */
  | { readonly discipline: "selfPaced" };

export type Policy = Discipline & {
  /** Each listener has its own queue, so that a flood of clients does not delay the brokers on theirs. */
  readonly isPerListener?: true;
  /** One request or job pauses after this many items. */
  readonly itemsEach?: number;
  /** One job pauses after this many bytes. */
  readonly bytesEach?: number;
  /** One connection or job pauses after this long. */
  readonly msEach?: number;
  /** One connection pauses at this estimate of its work, in units of copying one byte. */
  readonly costEach?: number;
};

/** Every budget for a turn of the event loop. No two kinds share a queue, so none stands in front of another. */
export const WORK_KINDS = {
  produce: { discipline: "sliced", isLong: "ifAllowed", givesWayTo: "broker", feeds: "records" },
  /** The fetches of consumers and share groups, but not those of followers. */
  fetch: { discipline: "sliced", isLong: "ifAllowed", givesWayTo: "broker" },
  zookeeper: { discipline: "sliced", isLong: "always", givesWayTo: "member" },
  /** The response to a TLS client's hello. */
  handshake: { discipline: "sliced", isPerListener: true },
  /** Any request before a SASL login has succeeded. */
  login: { discipline: "sliced", isPerListener: true },
  /** Validating, decompressing and converting batches. */
  records: { discipline: "charged", msPerTurn: 10 },
  longRequest: { discipline: "roundRobin", clientsPerTurn: 4, itemsEach: 2000, isPerListener: true },
  /** The requests of any API that one connection sends to a broker without a gap. */
  burst: { discipline: "nextTurn", msEach: 10 },
  /** Passes over logs, groups or producers. */
  background: { discipline: "nextTurn", itemsEach: 500 },

  /** It reads the clock after `itemsEach` partitions or replicas. Less time would slow a busy broker's failover. */
  controller: { discipline: "selfPaced", msEach: 30, itemsEach: 250 },
  /** Partitions that become leaders or followers, or stop. */
  roleChanges: { discipline: "selfPaced", itemsEach: 1000 },
  /** The partitions of an AlterIsr response. */
  isrResults: { discipline: "selfPaced", itemsEach: 1000 },
  /** The partitions of a Fetch response that a follower appends. */
  followerAppends: { discipline: "selfPaced", itemsEach: 2000 },
  /** Each segment takes three renames, during which the broker does nothing else. */
  segmentDeletions: { discipline: "selfPaced", itemsEach: 100 },
  /** One more step, such as a job of `records`, may come on top. */
  compaction: { discipline: "selfPaced", msEach: 3 },
  /** The decompressed batches from which a coordinator rebuilds its state. */
  coordinatorLoad: { discipline: "selfPaced", bytesEach: 256 * 1024 },
  /** Serializing a member's tree. */
  snapshot: { discipline: "selfPaced", msEach: 4 },
  /** What one connection to a member may have waiting for a commit, all of which is then served in one turn. */
  awaitingCommit: { discipline: "selfPaced", costEach: 4 * 1024 * 1024 },
} as const satisfies Record<string, Policy>;
