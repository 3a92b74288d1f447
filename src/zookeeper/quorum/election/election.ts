import { assert, assertNever, must } from "../../../lib/assert.ts";
import { Abstention } from "./abstention.ts";
import type { Electorate } from "./electorate.ts";
import { beats, NO_VOTE, type Notification, type PeerState, type Vote } from "./notification.ts";

/**
 * Fast leader election, following FastLeaderElection.lookForLeader in 3.5.9. A member votes for itself, adopts any vote
 * that beats its own, and notifies every voter of each change. It decides when a quorum shares its vote and no better
 * vote arrives for 200 ms, when all voters share its vote, or when a quorum that has already decided names one leader
 * and that leader confirms it is leading.
 *
 * The result is not a guarantee: two members may decide on different leaders. Zab ensures that a leader has a quorum of
 * followers, and that any two quorums share a member that knows the newest epoch.
 *
 * There are two deviations from 3.5.9. First, a non-voter gets a response only if it is LOOKING. 3.5.9 always responds,
 * so an observer that is not looking and a voter that is can exchange notifications forever. Second, a unanimous vote
 * is decided at once, since nobody is left to send a better one. 3.5.9 still waits.
 *
 * Two more apply while a reconfiguration is pending. A member that is not a voter of the current configuration adopts
 * any vote, even if its own history is longer: until the next one is activated, every commit is on a current quorum.
 * And a current quorum suffices to join an elected leader, which may have discarded the next configuration.
 *
 * Three concern a leader that fails while its process runs. It stops confirming that it leads when its term ends. It
 * abstains in the next election. And its followers leave it when they hear that it is looking.
 */

/** How long to wait for a better vote once a quorum agrees. */
export const FINALIZE_MS = 200;
/**
 * The timeout for resending notifications doubles from FINALIZE_MS up to this. With 3.5.9's 60 s, members whose names
 * begin to resolve would stay without a quorum for up to a minute.
 */
export const NOTIFICATION_TIMEOUT_MAX_MS = 3200;

export type DecidedState = Exclude<PeerState, "looking">;

export type ElectionEffect =
  | { readonly kind: "send"; readonly to: number; readonly state: PeerState; readonly vote: Vote }
  | { readonly kind: "decided"; readonly state: DecidedState; readonly vote: Vote }
  /** No notification was delivered: reconnect to the peers that have queued messages. */
  | { readonly kind: "reconnect" }
  /** The elected leader has begun a later election, so its term is over. */
  | { readonly kind: "leaderLeft" }
  /** Replaces the timer; undefined cancels it. */
  | { readonly kind: "timer"; readonly atMs: number | undefined };

/** A member's state when it starts an election: its last logged zxid and the content of its currentEpoch file. */
export interface Candidacy {
  readonly lastZxid: number;
  readonly currentEpoch: number;
  /** Set if this member has just failed as leader: the last zxid that it committed. See `Abstention`. */
  readonly resignedAt?: number | undefined;
}

/** The vote of a member that is already FOLLOWING or LEADING. */
interface OutOfElectionVote {
  readonly vote: Vote;
  readonly version: number;
  readonly leading: boolean;
}

/** Times are monotonic clock times in ms. Each input clears and refills `effects`. */
export class Election {
  readonly effects: ElectionEffect[] = [];
  readonly #id: number;
  #role: "participant" | "observer";
  #electorate: Electorate;
  #state: PeerState = "looking";
  #round = 0;
  /** The result of the last election, or a vote for itself before the first result. Undefined before `start`. */
  #current: Vote | undefined;
  #initial: Vote = { leader: NO_VOTE, zxid: NO_VOTE, round: 0, peerEpoch: NO_VOTE };
  #proposal: Vote = this.#initial;
  /** The votes of this round. */
  readonly #received = new Map<number, Vote>();
  /** Votes of any round received from FOLLOWING or LEADING members since this election started. */
  readonly #outOfElection = new Map<number, OutOfElectionVote>();
  readonly #agreeing = new Set<number>();
  #timeoutMs = FINALIZE_MS;
  #finalizing = false;
  #deadlineMs: number | undefined;
  #timerMs: number | undefined;
  #selfVotePending = false;
  /** Meanwhile this member only joins an elected leader. `candidacy` is for the round that follows. */
  #abstaining: { readonly abstention: Abstention; readonly candidacy: Candidacy } | undefined;
  #termEnded = false;

  constructor(options: {
    readonly id: number;
    readonly role: "participant" | "observer";
    readonly electorate: Electorate;
  }) {
    this.#id = options.id;
    this.#role = options.role;
    this.#electorate = options.electorate;
  }

  get state(): PeerState {
    return this.#state;
  }

  get round(): number {
    return this.#round;
  }

  /** The outcome of the last election. */
  get vote(): Vote | undefined {
    return this.#current;
  }

  /** Begins a new round. */
  start(now: number, { lastZxid, currentEpoch, resignedAt }: Candidacy): void {
    this.effects.length = 0;
    this.#current ??= { leader: this.#id, zxid: lastZxid, round: -1, peerEpoch: currentEpoch };
    this.#state = "looking";
    this.#round++;
    this.#termEnded = false;
    const others = new Set([...this.#electorate.voters].filter((id) => id !== this.#id));
    this.#abstaining =
      resignedAt !== undefined && this.#electorate.isQuorum(others)
        ? { abstention: new Abstention(resignedAt), candidacy: { lastZxid, currentEpoch } }
        : undefined;
    const votes = this.#electorate.currentVoters.has(this.#id) && this.#abstaining === undefined;
    this.#initial = {
      leader: votes ? this.#id : NO_VOTE,
      zxid: votes ? lastZxid : NO_VOTE,
      round: this.#round,
      peerEpoch: votes ? currentEpoch : NO_VOTE,
    };
    this.#received.clear();
    this.#outOfElection.clear();
    this.#timeoutMs = FINALIZE_MS;
    this.#finalizing = false;
    this.#deadlineMs = now + this.#timeoutMs;
    this.#propose(this.#initial);
    this.#finish(now);
  }

  /** Handles a notification from another member. Notifications before the first `start` are ignored. */
  receive(now: number, from: number, notification: Notification): void {
    this.effects.length = 0;
    if (this.#current === undefined || this.#termEnded) return;
    const senderLooking = notification.state === "looking";
    if (!this.#electorate.voters.has(from)) {
      if (senderLooking) this.#send(from, { ...this.#current, round: this.#round });
    } else if (this.#state !== "looking") {
      if (!senderLooking) return;
      this.#send(from, this.#current);
      const { leader, round } = this.#current;
      // A designated leader has no round to compare with.
      if (from === leader && round >= 0 && notification.vote.round > round) this.effects.push({ kind: "leaderLeft" });
    } else {
      if (senderLooking && notification.vote.round < this.#round) this.#send(from, this.#proposal);
      this.#handle(now, from, notification);
      this.#finish(now);
    }
  }

  /** Handles the timer, which may fire early. `delivered` is true if at least one peer's queue has been fully sent. */
  timer(now: number, delivered: boolean): void {
    this.effects.length = 0;
    if (this.#deadlineMs === undefined) return;
    if (this.#abstaining !== undefined && this.#abstaining.abstention.endsAtMs <= now)
      return this.start(now, this.#abstaining.candidacy);
    if (now < this.#deadlineMs) {
      this.#timerMs = undefined;
    } else if (this.#finalizing) {
      this.#decide(this.#proposal);
    } else {
      this.#timeoutMs = Math.min(2 * this.#timeoutMs, NOTIFICATION_TIMEOUT_MAX_MS);
      this.#deadlineMs = now + this.#timeoutMs;
      if (delivered) this.#propose(this.#proposal);
      else this.effects.push({ kind: "reconnect" });
    }
    this.#finish(now);
  }

  /**
   * Records the new `epoch` that leader and follower have agreed on in the stored vote, so that members that join later
   * find a quorum of equal votes. Source: QuorumPeer.updateElectionVote.
   */
  synced(epoch: number): void {
    assert(this.#state !== "looking", "a member cannot be synced while it is looking for a leader");
    this.#current = { ...must(this.#current, "vote"), peerEpoch: epoch };
  }

  /** Stops responding with the last result. With a hung disk, the next election may be a long way off. */
  endTerm(): void {
    this.#termEnded = true;
  }

  /** Switches to a new configuration. If a round is in progress, the caller must call `start` again. */
  reconfigure(electorate: Electorate, role = this.#role): void {
    this.#electorate = electorate;
    this.#role = role;
  }

  /** Takes the leader that a reconfiguration has designated as elected. Source: QuorumPeer.updateVote. */
  designate(leader: number, { lastZxid, currentEpoch }: Candidacy): void {
    this.effects.length = 0;
    this.#decide({ leader, zxid: lastZxid, round: -1, peerEpoch: currentEpoch });
  }

  #handle(now: number, from: number, notification: Notification): void {
    const { vote, state } = notification;
    if (this.#abstaining !== undefined && state === "looking") {
      if (from !== this.#id) this.#abstaining.abstention.heardLooking(now, from, vote, this.#electorate);
      return;
    }
    if (this.#finalizing) {
      if (!this.#beats(vote, this.#proposal)) {
        this.#deadlineMs = now + FINALIZE_MS;
        if (state === "looking" && sameVote(vote, this.#proposal)) this.#received.set(from, vote);
        this.#decideIfUnanimous();
        return;
      }
      this.#finalizing = false;
    }
    this.#deadlineMs = now + this.#timeoutMs;
    // A joining member has no candidate, and adopts none of an earlier round, so its round must be taken up.
    const raisesRound = state === "looking" && vote.leader === NO_VOTE && vote.round > this.#round;
    if (!this.#electorate.voters.has(vote.leader) && !raisesRound) return;
    switch (state) {
      case "looking":
        this.#handleVote(now, from, vote);
        return;
      case "following":
      case "leading":
        this.#handleOutOfElection(from, { vote, version: notification.version, leading: state === "leading" });
        return;
      case "observing":
        return;
      default:
        assertNever(state);
    }
  }

  #handleVote(now: number, from: number, vote: Vote): void {
    if (vote.round < this.#round) return;
    if (vote.round > this.#round) {
      this.#round = vote.round;
      this.#received.clear();
      this.#propose(this.#beats(vote, this.#initial) ? vote : { ...this.#initial, round: this.#round });
    } else if (this.#beats(vote, this.#proposal)) {
      this.#propose(vote);
    }
    this.#received.set(from, vote);
    if (!this.#isQuorumFor(this.#proposal)) return;
    this.#finalizing = true;
    this.#deadlineMs = now + FINALIZE_MS;
    this.#decideIfUnanimous();
  }

  #decideIfUnanimous(): void {
    if (this.#isQuorumFor(this.#proposal) && this.#agreeing.size === this.#electorate.voters.size)
      this.#decide(this.#proposal);
  }

  #handleOutOfElection(from: number, reported: OutOfElectionVote): void {
    const { vote } = reported;
    if (vote.round === this.#round) {
      this.#received.set(from, vote);
      if (this.#isQuorumFor(vote) && this.#checkLeader(vote)) {
        this.#decide(vote);
        return;
      }
    }
    this.#outOfElection.set(from, reported);
    if (!this.#isOutOfElectionQuorumFor(reported) || !this.#checkLeader(vote)) return;
    this.#round = vote.round;
    this.#decide(vote);
  }

  /** A leader that everyone votes for may have died, so it must have reported LEADING itself. Source: checkLeader. */
  #checkLeader({ leader, round }: Vote): boolean {
    return leader === this.#id ? round === this.#round : this.#outOfElection.get(leader)?.leading === true;
  }

  #isQuorumFor(vote: Vote): boolean {
    this.#agreeing.clear();
    for (const [id, other] of this.#received) {
      if (sameVote(other, vote)) this.#agreeing.add(id);
    }
    return this.#electorate.isQuorum(this.#agreeing);
  }

  /** Out-of-election votes can legitimately differ in zxid and round, and version 0 notifications in the epoch too. */
  #isOutOfElectionQuorumFor({ vote, version }: OutOfElectionVote): boolean {
    this.#agreeing.clear();
    for (const [id, other] of this.#outOfElection) {
      if (
        other.vote.leader === vote.leader &&
        (other.version > 0 !== version > 0 || other.vote.peerEpoch === vote.peerEpoch)
      )
        this.#agreeing.add(id);
    }
    return this.#electorate.isCurrentQuorum(this.#agreeing);
  }

  #beats(vote: Vote, other: Vote): boolean {
    return this.#electorate.mayLead(vote.leader) && beats(vote, other);
  }

  /** Adopts the vote and notifies all other voters. This member's own vote is counted after the current input. */
  #propose(vote: Vote): void {
    this.#proposal = vote;
    for (const id of this.#electorate.voters) if (id !== this.#id) this.#send(id, vote);
    this.#selfVotePending = this.#electorate.voters.has(this.#id);
  }

  #send(to: number, vote: Vote): void {
    this.effects.push({ kind: "send", to, state: this.#state, vote });
  }

  #decide(vote: Vote): void {
    this.#state = vote.leader === this.#id ? "leading" : this.#role === "participant" ? "following" : "observing";
    this.#current = vote;
    this.#abstaining = undefined;
    this.#termEnded = false;
    this.#finalizing = false;
    this.#deadlineMs = undefined;
    this.effects.push({ kind: "decided", state: this.#state, vote });
  }

  #finish(now: number): void {
    if (this.#selfVotePending) {
      this.#selfVotePending = false;
      if (this.#state === "looking")
        this.#handle(now, this.#id, { state: "looking", vote: this.#proposal, version: 2, config: undefined });
    }
    const atMs = this.#deadlineMs && Math.min(this.#deadlineMs, this.#abstaining?.abstention.endsAtMs ?? Infinity);
    if (atMs === this.#timerMs) return;
    this.#timerMs = atMs;
    this.effects.push({ kind: "timer", atMs: this.#timerMs });
  }
}

function sameVote(one: Vote, other: Vote): boolean {
  return (
    one.leader === other.leader &&
    one.zxid === other.zxid &&
    one.round === other.round &&
    one.peerEpoch === other.peerEpoch
  );
}
