import { must } from "../../../lib/assert.ts";
import { counterOf, epochOf, makeZxid, type Zxid } from "../../protocol/ids.ts";
import type { CommittedTransaction, CommittedWindow } from "../../store/committed-window.ts";

/**
 * Chooses how to sync a learner with the leader: DIFF, TRUNC or SNAP. Sources: LearnerHandler.syncFollower and
 * queueCommittedProposals, ZKDatabase.calculateTxnLogSizeLimit.
 */

/** The leader's state at one moment. No transaction may be applied until the plan is queued for the learner. */
export interface LeaderHistory {
  /** The last zxid applied to the tree. */
  readonly lastZxid: Zxid;
  readonly window: Pick<CommittedWindow, "min" | "max" | "from">;
  /**
   * The log is complete from this zxid onwards. A member that installed a leader's snapshot has a gap before it, which
   * the log itself does not reveal. Undefined if the log must not be used (`zookeeper.snapshotSizeFactor` below 0).
   */
  readonly logStart: Zxid | undefined;
  /** `zookeeper.forceSnapshotSync`. */
  readonly forceSnapshot: boolean;
}

/** The packet that begins the synchronization. */
export interface SyncHead {
  readonly kind: "diff" | "trunc";
  readonly zxid: Zxid;
}

export type SyncPlan =
  | { readonly kind: "snap" }
  /** The head, then each transaction as a proposal and its commit. */
  | { readonly kind: "history"; readonly head: SyncHead; readonly transactions: readonly CommittedTransaction[] }
  /** Send the log from the learner's zxid up to `until`, then `rest`. `walk` decides which transactions to send. */
  | {
      readonly kind: "log";
      readonly walk: HistoryWalk;
      readonly until: Zxid;
      readonly rest: readonly CommittedTransaction[];
    };

const SNAP: SyncPlan = { kind: "snap" };

/** For a learner whose last logged transaction is `learnerZxid`. */
export function planSync(learnerZxid: Zxid, history: LeaderHistory): SyncPlan {
  const { lastZxid, window } = history;
  const min = window.min ?? lastZxid;
  const max = window.max ?? lastZxid;
  if (history.forceSnapshot) return SNAP;
  if (learnerZxid === lastZxid) return { kind: "history", head: { kind: "diff", zxid: learnerZxid }, transactions: [] };
  // No transaction has such a zxid. It may denote a snapshot that lacks earlier transactions of this history.
  if (beginsEpoch(learnerZxid)) return SNAP;
  // A learner with more of an epoch than later leaders have also has all they have of it, so truncating is enough.
  // But if `max` is in no log, Apache learners would truncate after the next transaction instead.
  if (learnerZxid > max && !beginsEpoch(max))
    return { kind: "history", head: { kind: "trunc", zxid: max }, transactions: [] };
  if (learnerZxid > max) return SNAP;
  const walk = new HistoryWalk(learnerZxid, max);
  if (learnerZxid >= min) return fromWindow(walk, window.from(min));
  if (history.logStart === undefined || learnerZxid < history.logStart) return SNAP;
  return { kind: "log", walk, until: min, rest: window.from(min) };
}

/**
 * The zxid to announce in SNAP for a tree at `treeZxid`. Apache learners keep their log, so it must exceed every
 * transaction they have to discard. That is safe for a finished epoch, of which this leader has and will send no more.
 * Transactions of `leaderEpoch` must not be discarded: they are outstanding proposals and will be sent again.
 */
export function snapshotZxid(learnerZxid: Zxid, treeZxid: Zxid, leaderEpoch: number): Zxid {
  const mustDiscard = learnerZxid > treeZxid && !beginsEpoch(learnerZxid) && epochOf(learnerZxid) !== leaderEpoch;
  return mustDiscard ? makeZxid(epochOf(learnerZxid) + 1, 0) : treeZxid;
}

function fromWindow(walk: HistoryWalk, entries: readonly CommittedTransaction[]): SyncPlan {
  const transactions = entries.filter((entry) => walk.next(entry.zxid) === "send");
  return walk.end() ? { kind: "history", head: must(walk.head, "DIFF or TRUNC packet"), transactions } : SNAP;
}

/**
 * Walks the leader's transactions in order, starting at one that the learner should have. Once `head` is set it can be
 * sent, followed by each transaction marked "send". "broken" means that the learner needs a snapshot.
 */
export class HistoryWalk {
  readonly #learnerZxid: Zxid;
  readonly #max: Zxid;
  #last: Zxid | undefined;
  #broken = false;
  #head: SyncHead | undefined;

  constructor(learnerZxid: Zxid, max: Zxid) {
    this.#learnerZxid = learnerZxid;
    this.#max = max;
  }

  get head(): SyncHead | undefined {
    return this.#head;
  }

  next(zxid: Zxid): "skip" | "send" | "broken" {
    const last = this.#last;
    if (this.#broken) return "broken";
    if (last !== undefined && zxid <= last) return "skip";
    if (last === undefined ? zxid > this.#learnerZxid : !follows(last, zxid)) return this.#break();
    this.#last = zxid;
    if (zxid < this.#learnerZxid) return "skip";
    if (this.#head !== undefined) return "send";
    // The learner's last zxid is not in this history, so it has diverged and needs a snapshot.
    if (zxid > this.#learnerZxid) return this.#break();
    this.#head = { kind: "diff", zxid: this.#max };
    return "skip";
  }

  /** Call after the last transaction. Returns whether the transactions sent bring the learner fully up to date. */
  end(): boolean {
    return !this.#broken && this.#last === this.#max && this.#head !== undefined;
  }

  #break(): "broken" {
    this.#broken = true;
    return "broken";
  }
}

/** Transactions of an epoch are numbered without gaps, from 1. */
export function follows(last: Zxid, next: Zxid): boolean {
  return next === last + 1 || (epochOf(next) > epochOf(last) && counterOf(next) === 1);
}

/** No transaction has counter 0, but a snapshot taken before the leader's first transaction may. */
function beginsEpoch(zxid: Zxid): boolean {
  return counterOf(zxid) === 0;
}

const SNAPSHOT_SIZE_FACTOR = 0.33;

/**
 * How many bytes of log may be sent instead of a snapshot, per `zookeeper.snapshotSizeFactor`; undefined means none.
 * A factor of 0 means no limit, and a factor above 1 falls back to the default.
 */
export function logBytesMax(factor: number, snapshotBytes: number): number | undefined {
  if (factor < 0) return undefined;
  if (factor === 0) return Number.POSITIVE_INFINITY;
  return snapshotBytes * (factor > 1 ? SNAPSHOT_SIZE_FACTOR : factor);
}
