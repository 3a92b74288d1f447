import { assert, assertNever, must } from "../../../lib/assert.ts";
import { formatEnsemble, isQuorum, type Ensemble } from "../../config/ensemble.ts";
import { COUNTER_MAX, counterOf, epochOf, makeZxid, toHex, type SessionId, type Zxid } from "../../protocol/ids.ts";
import { OpCode } from "../../protocol/op-codes.ts";
import type { Transaction } from "../../protocol/transactions.ts";
import { electorateOf, type Electorate } from "../election/electorate.ts";
import type { ForwardedRequest, LeaderPacket, LearnerPacket, Touch } from "./packets.ts";
import { ensembleIn, staysLeader, type ConfigEffect } from "./reconfig.ts";

/** Identifies one learner connection. Ids are never reused. */
export type LearnerId = number;

/** Learners report their active sessions only when pinged, so a session outlives its timeout by up to this. */
const PING_MS_MAX = 250;
/** A follower that has missed this many pings is not reporting its sessions. */
const MISSED_PINGS_MAX = 4;
/** How many times initLimit a new leader waits for a quorum while a follower keeps reading its history. */
const SYNC_INIT_LIMITS_MAX = 20;

export interface LeaderOptions {
  readonly id: number;
  readonly ensemble: Ensemble;
  readonly tickMs: number;
  /** In ticks. */
  readonly initLimit: number;
  readonly syncLimit: number;
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
  /** The last logged zxid. The whole log must be durable and applied to the tree. */
  readonly lastZxid: Zxid;
  /** The ensemble config as text, sent in NEWLEADER. */
  readonly config: string;
  /** Undefined unless reconfig is enabled. `next` is a config that an earlier leader proposed, and this one completes. */
  readonly reconfig?: { readonly next: Ensemble | undefined } | undefined;
}

export type LeaderInput =
  /** This member has won the election. */
  | { readonly kind: "start" }
  | { readonly kind: "connected"; readonly learner: LearnerId }
  | { readonly kind: "received"; readonly learner: LearnerId; readonly packet: LearnerPacket }
  | { readonly kind: "disconnected"; readonly learner: LearnerId }
  /** The learner has consumed more of its sync stream (snapshot or log). */
  | { readonly kind: "streamed"; readonly learner: LearnerId }
  | { readonly kind: "acceptedEpochPersisted" }
  | { readonly kind: "currentEpochPersisted" }
  /** The log is durable up to `zxid`. */
  | { readonly kind: "durable"; readonly zxid: Zxid }
  /** Only valid after "established". Zxids must be consecutive, starting at `established.zxid` + 1. */
  | { readonly kind: "propose"; readonly transaction: Transaction }
  /** A sync request from a learner or (if undefined) a local client. It completes after all earlier proposals. */
  | { readonly kind: "sync"; readonly learner: LearnerId | undefined }
  | {
      readonly kind: "revalidated";
      readonly learner: LearnerId;
      readonly sessionId: SessionId;
      readonly alive: boolean;
    }
  | { readonly kind: "timer" };

/** Effects must be performed in order. Their results are fed back as inputs afterwards. */
export type LeaderEffect =
  | ConfigEffect
  | { readonly kind: "persistAcceptedEpoch"; readonly epoch: number }
  | { readonly kind: "persistCurrentEpoch"; readonly epoch: number }
  | { readonly kind: "send"; readonly learner: LearnerId; readonly packet: LeaderPacket }
  /**
   * Run `planSync` now and queue its result for the learner. At this point all earlier commits are applied and no later
   * ones are. Later packets to this learner queue behind it.
   */
  | {
      readonly kind: "synchronize";
      readonly learner: LearnerId;
      readonly observer: boolean;
      readonly lastZxid: Zxid;
      readonly epoch: number;
    }
  | { readonly kind: "close"; readonly learner: LearnerId; readonly reason: string }
  /** A quorum has synced with this leader, which may now serve and propose from `zxid` + 1. */
  | { readonly kind: "established"; readonly epoch: number; readonly zxid: Zxid }
  | { readonly kind: "append"; readonly transaction: Transaction }
  | { readonly kind: "commit"; readonly transaction: Transaction }
  /** Complete the oldest pending sync of a local client. */
  | { readonly kind: "synced" }
  | { readonly kind: "touch"; readonly touched: readonly Touch[] }
  /** Check that the session is alive and, if so, make the learner its owner. Respond with "revalidated". */
  | {
      readonly kind: "revalidate";
      readonly learner: LearnerId;
      readonly sessionId: SessionId;
      readonly timeOut: number;
    }
  /** Propose a forwarded request, or feed it back as a "sync" input, in the order of these effects. */
  | { readonly kind: "request"; readonly learner: LearnerId; readonly request: ForwardedRequest }
  /**
   * Always the final effect. Once the epochs are written and the log is durable and applied, follow `successor` or, if
   * there is none, start an election.
   */
  | { readonly kind: "stepDown"; readonly reason: string; readonly successor?: number | undefined }
  /** Replaces the previous timer. */
  | { readonly kind: "setTimer"; readonly at: number };

/**
 * epoch: collecting FOLLOWERINFO to choose the new epoch. ackEpoch: collecting ACKEPOCH to check that no follower is
 * ahead. sync: waiting for a quorum to acknowledge NEWLEADER. handOver: a new config has ended this term, and the
 * learners get time to receive it.
 */
type Phase = "epoch" | "ackEpoch" | "sync" | "serving" | "handOver" | "stopped";

interface Learner {
  readonly id: LearnerId;
  /** Undefined until the learner has sent its id, or if it has none. */
  serverId: number | undefined;
  observer: boolean;
  stage: "connected" | "introduced" | "leaderInfo" | "ackedEpoch" | "synchronizing" | "following";
  /** The learner's last logged zxid, from ACKEPOCH. */
  lastZxid: Zxid | undefined;
  /** The highest zxid acknowledged on this connection. */
  acked: Zxid;
  /** The learner is disconnected if no packet arrives by this time. */
  deadline: number;
  heardAt: number;
  /** A proposal sent to the learner and not yet acknowledged, tracked to enforce syncLimit. */
  awaited: Zxid | undefined;
  awaitedSince: number;
}

interface Proposal {
  readonly transaction: Transaction;
  readonly packet: LeaderPacket;
  /** As of the time of the proposal. */
  readonly electorate: Electorate;
}

interface WaitingSync {
  readonly zxid: Zxid;
  readonly learner: LearnerId | undefined;
}

/**
 * The leader's half of Zab. A quorum accepts a new epoch and syncs with the leader's history; then transactions are
 * proposed in order, and each commits once it is durable on a quorum. Times are monotonic clock times in ms.
 * Sources: Leader, LearnerHandler.
 *
 * committed ≤ what a quorum has acknowledged ≤ lastProposed. Acknowledgements count by connection, and only after
 * the learner has acknowledged NEWLEADER there: one that comes back may be told to forget what it once acknowledged,
 * and until its current epoch is this one, what it has would not win an election.
 *
 * A reconfig, and whatever is proposed before it commits, needs a quorum of both the old and the new config. So does a
 * new leader that finds one pending.
 */
export class LeaderCore {
  readonly #options: LeaderOptions;
  readonly #learners = new Map<LearnerId, Learner>();
  #effects: LeaderEffect[] = [];
  #phase: Phase = "epoch";
  #phaseDeadline = 0;
  #syncDeadlineMax = 0;
  #epoch = 0;
  #epochIsFixed = false;
  #epochIsAccepted = false;
  #epochIsCurrent = false;
  /** The voters that count towards a quorum in each phase. */
  readonly #connectingFollowers = new Set<number>();
  readonly #electingFollowers = new Set<number>();
  readonly #counted = new Set<number>();
  #lastProposed: Zxid;
  #committed: Zxid;
  #durable: Zxid;
  #outstanding: Proposal[] = [];
  #syncs: WaitingSync[] = [];
  /** A committed zxid, and since when this member's own disk has been awaited for it. */
  #ownWrite: { readonly zxid: Zxid; readonly since: number } | undefined;
  #hasResigned = false;
  #ensemble: Ensemble;
  #next: Ensemble | undefined;
  #electorate: Electorate;
  /** Sent in NEWLEADER. Never a config that is an outstanding proposal: Apache learners would activate it at once. */
  #config: string;
  #successor: number | undefined;

  constructor(options: LeaderOptions) {
    this.#options = options;
    this.#ensemble = options.ensemble;
    this.#electorate = electorateOf(options.ensemble);
    this.#config = options.config;
    if (options.reconfig?.next !== undefined) this.#inherit(options.reconfig.next);
    this.#lastProposed = options.lastZxid;
    this.#committed = options.lastZxid;
    this.#durable = options.lastZxid;
  }

  /** Only valid once the new epoch is chosen, from "persistAcceptedEpoch" onwards. */
  get epoch(): number {
    return this.#epoch;
  }

  /** The number of synced followers. */
  get following(): number {
    return [...this.#learners.values()].filter(({ stage, observer }) => stage === "following" && !observer).length;
  }

  get waitingSyncs(): number {
    return this.#syncs.length;
  }

  get lastProposed(): Zxid {
    return this.#lastProposed;
  }

  /** If the term ended because this member could not do its work: the last zxid that it takes as committed. */
  get resignedAt(): Zxid | undefined {
    return this.#hasResigned ? this.#committed : undefined;
  }

  /** Uncommitted proposals, oldest first. After "stepDown" they remain part of this member's history. */
  get uncommitted(): readonly Transaction[] {
    return this.#outstanding.map((proposal) => proposal.transaction);
  }

  /** Whether this leader and its synced followers are a quorum of `ensemble`. Source: Leader.isQuorumSynced. */
  hasQuorumOf(ensemble: Ensemble): boolean {
    const followers = [...this.#learners.values()].filter(({ stage, observer }) => stage === "following" && !observer);
    return isQuorum(ensemble, new Set([this.#options.id, ...followers.flatMap(({ serverId }) => serverId ?? [])]));
  }

  /** Whether a quorum is responding to pings. This turns false long before syncLimit ends the term. */
  hearsQuorum(now: number): boolean {
    this.#count((learner) => this.#hears(learner, now));
    return this.#isQuorum(this.#counted);
  }

  /** The caller owns the returned array. */
  step(input: LeaderInput, now: number): readonly LeaderEffect[] {
    if (this.#phase === "handOver") this.#awaitLearners(input, now);
    else if (this.#phase !== "stopped") this.#handle(input, now);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #handle(input: LeaderInput, now: number): void {
    switch (input.kind) {
      case "start":
        return this.#start(now);
      case "connected":
        this.#learners.set(input.learner, {
          id: input.learner,
          serverId: undefined,
          observer: false,
          stage: "connected",
          lastZxid: undefined,
          acked: makeZxid(0, 0),
          deadline: now + this.#initMs,
          heardAt: now,
          awaited: undefined,
          awaitedSince: 0,
        });
        return;
      case "received": {
        const learner = this.#learners.get(input.learner);
        // Packets can still arrive from a learner that has been disconnected.
        if (learner !== undefined) this.#received(learner, input.packet, now);
        return;
      }
      case "disconnected":
        this.#learners.delete(input.learner);
        return;
      case "streamed": {
        const learner = this.#learners.get(input.learner);
        if (learner !== undefined) this.#streamed(learner, now);
        return;
      }
      case "acceptedEpochPersisted":
        return this.#epochAccepted(now);
      case "currentEpochPersisted":
        this.#epochIsCurrent = true;
        return this.#establish(now);
      case "durable":
        if (input.zxid <= this.#durable) return;
        this.#durable = input.zxid;
        return this.#tryToCommit(now);
      case "propose":
        return this.#propose(input.transaction, now);
      case "sync":
        if (this.#outstanding.length === 0) this.#synced(input.learner);
        else this.#syncs.push({ zxid: this.#lastProposed, learner: input.learner });
        return;
      case "revalidated":
        if (this.#learners.has(input.learner))
          this.#send(input.learner, {
            kind: "revalidated",
            zxid: this.#lastProposed,
            sessionId: input.sessionId,
            alive: input.alive,
          });
        return;
      case "timer":
        return this.#timer(now);
      default:
        assertNever(input);
    }
  }

  get #initMs(): number {
    return this.#options.initLimit * this.#options.tickMs;
  }

  get #syncMs(): number {
    return this.#options.syncLimit * this.#options.tickMs;
  }

  get #pingMs(): number {
    return Math.min(this.#options.tickMs / 2, PING_MS_MAX);
  }

  #start(now: number): void {
    this.#epoch = this.#options.acceptedEpoch + 1;
    this.#connectingFollowers.add(this.#options.id);
    this.#enter("epoch", now);
    this.#setTimer(now);
    this.#fixEpoch(now);
  }

  #enter(phase: Phase, now: number): void {
    this.#phase = phase;
    this.#phaseDeadline = now + this.#initMs;
  }

  #setTimer(now: number): void {
    this.#effects.push({ kind: "setTimer", at: now + this.#pingMs });
  }

  #send(learner: LearnerId, packet: LeaderPacket): void {
    this.#effects.push({ kind: "send", learner, packet });
  }

  #close(learner: Learner, reason: string): void {
    this.#learners.delete(learner.id);
    this.#effects.push({ kind: "close", learner: learner.id, reason });
  }

  #resign(reason: string): void {
    this.#hasResigned = true;
    this.#stepDown(reason);
  }

  #stepDown(reason: string): void {
    for (const learner of this.#learners.values()) this.#effects.push({ kind: "close", learner: learner.id, reason });
    this.#learners.clear();
    this.#phase = "stopped";
    this.#effects.push({ kind: "stepDown", reason, successor: this.#successor });
  }

  /** The learner's server id if it is a voter, otherwise undefined. */
  #voterOf({ serverId, observer }: Learner, { voters, currentVoters } = this.#electorate): number | undefined {
    if (serverId === undefined || !voters.has(serverId)) return undefined;
    // An observer that the pending config promotes has the history too, though it receives no proposals.
    return !observer || (this.#phase === "sync" && !currentVoters.has(serverId)) ? serverId : undefined;
  }

  #isQuorum(ids: ReadonlySet<number>): boolean {
    return this.#electorate.isQuorum(ids);
  }

  /** Until the leader is established a synced learner has nothing to send, so initLimit still applies to it. */
  #resetDeadline(learner: Learner, now: number): void {
    learner.deadline = now + (learner.stage === "following" && this.#phase === "serving" ? this.#syncMs : this.#initMs);
  }

  /** The quorum may need this follower, so its transfer also keeps a leader that is not established from resigning. */
  #streamed(learner: Learner, now: number): void {
    this.#resetDeadline(learner, now);
    if (this.#phase === "sync" && this.#voterOf(learner) !== undefined)
      this.#phaseDeadline = Math.min(now + this.#initMs, this.#syncDeadlineMax);
  }

  #received(learner: Learner, packet: LearnerPacket, now: number): void {
    learner.heardAt = now;
    this.#resetDeadline(learner, now);
    switch (packet.kind) {
      case "info":
        if (learner.stage !== "connected")
          return this.#close(learner, "the learner sent FOLLOWERINFO or OBSERVERINFO twice");
        return this.#learnerInfo(learner, packet, now);
      case "ackEpoch":
        if (learner.stage !== "leaderInfo") return this.#close(learner, "the learner sent an unexpected ACKEPOCH");
        return this.#ackEpoch(learner, packet.lastZxid, packet.currentEpoch, now);
      case "ack":
        return this.#ack(learner, packet.zxid, now);
      case "ping":
        this.#effects.push({ kind: "touch", touched: packet.touched });
        return;
      case "revalidate":
        if (learner.stage !== "following" || this.#phase !== "serving")
          return this.#close(learner, "the learner sent REVALIDATE before UPTODATE");
        this.#effects.push({
          kind: "revalidate",
          learner: learner.id,
          sessionId: packet.sessionId,
          timeOut: packet.timeOut,
        });
        return;
      case "request":
        if (learner.stage !== "following" || this.#phase !== "serving")
          return this.#close(learner, "the learner sent REQUEST before UPTODATE");
        this.#effects.push({ kind: "request", learner: learner.id, request: packet.request });
        return;
      default:
        assertNever(packet);
    }
  }

  #learnerInfo(learner: Learner, info: LearnerPacket & { readonly kind: "info" }, now: number): void {
    if (info.configVersion > this.#ensemble.version)
      return this.#close(learner, "the learner has a newer ensemble config than this leader");
    const { serverId } = info;
    for (const other of this.#learners.values()) {
      // The member has abandoned that connection, and its acknowledgements there may no longer hold.
      if (serverId !== undefined && serverId >= 0 && other.serverId === serverId)
        this.#close(other, "the same member opened a new connection");
    }
    learner.serverId = serverId;
    learner.observer = info.observer;
    learner.stage = "introduced";
    if (this.#epochIsAccepted && info.acceptedEpoch > this.#epoch) {
      // Otherwise the learner could not join for the rest of this epoch, which is what happens with an Apache leader.
      this.#effects.push({ kind: "persistAcceptedEpoch", epoch: info.acceptedEpoch });
      return this.#stepDown(
        `member ${serverId ?? "?"} has accepted epoch ${info.acceptedEpoch} and cannot follow in epoch ${this.#epoch}: ` +
          "the next leader will start a higher epoch",
      );
    }
    if (this.#epochIsAccepted) return this.#sendLeaderInfo(learner);
    if (this.#epochIsFixed) return;
    this.#epoch = Math.max(this.#epoch, info.acceptedEpoch + 1);
    const voter = this.#voterOf(learner);
    if (voter !== undefined) this.#connectingFollowers.add(voter);
    this.#fixEpoch(now);
  }

  #fixEpoch(now: number): void {
    if (this.#epochIsFixed || !this.#electorate.isCurrentQuorum(this.#connectingFollowers)) return;
    this.#epochIsFixed = true;
    this.#phaseDeadline = now + this.#initMs;
    this.#syncDeadlineMax = now + SYNC_INIT_LIMITS_MAX * this.#initMs;
    this.#effects.push({ kind: "persistAcceptedEpoch", epoch: this.#epoch });
  }

  #epochAccepted(now: number): void {
    assert(this.#epochIsFixed && !this.#epochIsAccepted, "acceptedEpochPersisted must follow persistAcceptedEpoch");
    this.#epochIsAccepted = true;
    // The first config gets a version, so that it takes precedence over the initial config of a member that joins.
    if (this.#options.reconfig !== undefined && this.#ensemble.version === 0 && this.#next === undefined)
      this.#inherit({ ...this.#ensemble, version: makeZxid(this.#epoch, 0) });
    this.#enter("ackEpoch", now);
    for (const learner of this.#learners.values()) {
      if (learner.stage === "introduced") this.#sendLeaderInfo(learner);
    }
    this.#electingFollowers.add(this.#options.id);
    this.#endAckEpoch(now);
  }

  #sendLeaderInfo(learner: Learner): void {
    learner.stage = "leaderInfo";
    this.#send(learner.id, { kind: "leaderInfo", epoch: this.#epoch });
  }

  #ackEpoch(learner: Learner, lastZxid: Zxid, currentEpoch: number | undefined, now: number): void {
    learner.stage = "ackedEpoch";
    learner.lastZxid = lastZxid;
    if (this.#phase !== "ackEpoch") return this.#synchronize(learner, now);
    if (currentEpoch === undefined) return;
    // A member that is only joining may be ahead, with uncommitted proposals. It is needed for the new quorum.
    if (this.#next !== undefined && !this.#electorate.currentVoters.has(learner.serverId ?? -1)) return;
    const own = this.#options;
    if (currentEpoch > own.currentEpoch || (currentEpoch === own.currentEpoch && lastZxid > own.lastZxid)) {
      return this.#close(
        learner,
        `the learner (epoch ${currentEpoch}, zxid 0x${toHex(lastZxid)}) is ahead of this leader`,
      );
    }
    const voter = this.#voterOf(learner);
    if (voter !== undefined) this.#electingFollowers.add(voter);
    this.#endAckEpoch(now);
  }

  #endAckEpoch(now: number): void {
    if (!this.#electorate.isCurrentQuorum(this.#electingFollowers)) return;
    this.#enter("sync", now);
    this.#effects.push({ kind: "persistCurrentEpoch", epoch: this.#epoch });
    for (const learner of this.#learners.values()) {
      if (learner.stage === "ackedEpoch") this.#synchronize(learner, now);
    }
  }

  /** From now on the learner is sent every proposal and commit, in order. */
  #synchronize(learner: Learner, now: number): void {
    learner.stage = "synchronizing";
    this.#effects.push({
      kind: "synchronize",
      learner: learner.id,
      observer: learner.observer,
      lastZxid: must(learner.lastZxid, "last zxid of the learner"),
      epoch: this.#epoch,
    });
    this.#send(learner.id, { kind: "newLeader", epoch: this.#epoch, config: this.#config });
    if (learner.observer) return;
    for (const { packet, transaction } of this.#outstanding)
      this.#sendProposal(learner, packet, transaction.header.zxid, now);
  }

  #sendProposal(learner: Learner, packet: LeaderPacket, zxid: Zxid, now: number): void {
    this.#send(learner.id, packet);
    if (learner.awaited !== undefined) return;
    learner.awaited = zxid;
    learner.awaitedSince = now;
  }

  #ack(learner: Learner, zxid: Zxid, now: number): void {
    if (counterOf(zxid) === 0) {
      // Sent for NEWLEADER, and once more for UPTODATE.
      if (learner.stage !== "synchronizing" || epochOf(zxid) !== this.#epoch) return;
      learner.stage = "following";
      this.#resetDeadline(learner, now);
      // Outstanding proposals were waiting for the sync, not for the learner's disk, so restart their timeout.
      learner.awaitedSince = now;
      if (this.#phase === "serving") {
        this.#send(learner.id, { kind: "upToDate" });
        return this.#tryToCommit(now);
      }
      return this.#establish(now);
    }
    if (learner.stage !== "synchronizing" && learner.stage !== "following")
      return this.#close(learner, "the learner acknowledged a proposal before its sync began");
    if (zxid > this.#lastProposed)
      return this.#close(learner, `the learner acknowledged zxid 0x${toHex(zxid)}, which was never proposed`);
    if (zxid <= learner.acked) return;
    learner.acked = zxid;
    if (learner.awaited !== undefined && zxid >= learner.awaited) {
      learner.awaited = zxid < this.#lastProposed ? this.#lastProposed : undefined;
      learner.awaitedSince = now;
    }
    this.#tryToCommit(now);
  }

  #establish(now: number): void {
    if (this.#phase !== "sync" || !this.#epochIsCurrent) return;
    this.#count(() => true);
    if (!this.#isQuorum(this.#counted)) return;
    const stays = this.#next === undefined || this.#activate(this.#next);
    this.#enter("serving", now);
    this.#lastProposed = makeZxid(this.#epoch, 0);
    if (stays) this.#effects.push({ kind: "established", epoch: this.#epoch, zxid: this.#lastProposed });
    for (const learner of this.#learners.values()) {
      if (learner.stage !== "following") continue;
      this.#resetDeadline(learner, now);
      this.#send(learner.id, { kind: "upToDate" });
    }
    if (!stays) this.#handOver(undefined, now);
  }

  #setNext(next: Ensemble): void {
    this.#next = next;
    this.#electorate = electorateOf(this.#ensemble, next);
  }

  /** Makes `next` part of this leader's history: it commits together with NEWLEADER. */
  #inherit(next: Ensemble): void {
    this.#setNext(next);
    this.#config = formatEnsemble(next);
  }

  /** Returns whether this member can go on leading. */
  #activate(ensemble: Ensemble): boolean {
    const stays = staysLeader(this.#options.id, this.#ensemble, ensemble);
    this.#ensemble = ensemble;
    this.#next = undefined;
    this.#electorate = electorateOf(ensemble);
    this.#config = formatEnsemble(ensemble);
    this.#effects.push({ kind: "activateConfig", ensemble });
    return stays;
  }

  /** The follower that has acknowledged the most, of those that may lead. Source: Leader.getDesignatedLeader. */
  #designate(zxid: Zxid): number | undefined {
    return [...this.#learners.values()]
      .filter(({ stage, acked }) => stage === "following" && acked >= zxid)
      .toSorted((a, b) => b.acked - a.acked)
      .map((learner) => this.#voterOf(learner))
      .find((id) => id !== undefined && this.#electorate.mayLead(id));
  }

  /** Closing a connection could discard the new config, so each learner closes its own once it has read it. */
  #handOver(successor: number | undefined, now: number): void {
    this.#phase = "handOver";
    this.#phaseDeadline = now + this.#options.tickMs;
    this.#successor = successor;
    this.#endHandOver(now);
  }

  #awaitLearners(input: LeaderInput, now: number): void {
    if (input.kind === "disconnected") this.#learners.delete(input.learner);
    else if (input.kind === "timer") this.#setTimer(now);
    this.#endHandOver(now);
  }

  #endHandOver(now: number): void {
    if (this.#learners.size === 0 || this.#phaseDeadline <= now)
      this.#stepDown("a reconfig removed this leader, made it an observer or changed its quorum address");
  }

  /** Fills #counted with this member and the synced followers that satisfy `holds`. */
  #count(holds: (learner: Learner) => boolean, electorate = this.#electorate): void {
    this.#counted.clear();
    this.#counted.add(this.#options.id);
    for (const learner of this.#learners.values()) {
      const voter = this.#voterOf(learner, electorate);
      if (voter !== undefined && learner.stage === "following" && holds(learner)) this.#counted.add(voter);
    }
  }

  #propose(transaction: Transaction, now: number): void {
    const { zxid } = transaction.header;
    assert(this.#phase === "serving", "only an established leader proposes");
    assert(zxid === this.#lastProposed + 1, "transactions are proposed in order, without a gap");
    if (counterOf(zxid) === COUNTER_MAX) return this.#stepDown("the zxid counter of this epoch is exhausted");
    const packet: LeaderPacket = { kind: "proposal", transaction };
    this.#lastProposed = zxid;
    if (transaction.header.type === OpCode.reconfig) {
      assert(this.#next === undefined, "one reconfig at a time");
      const ensemble = must(ensembleIn(transaction), "config of a reconfig");
      this.#setNext(ensemble);
      this.#effects.push({ kind: "proposeConfig", ensemble });
    }
    this.#outstanding.push({ transaction, packet, electorate: this.#electorate });
    this.#effects.push({ kind: "append", transaction });
    for (const learner of this.#learners.values()) {
      if (!learner.observer && (learner.stage === "synchronizing" || learner.stage === "following"))
        this.#sendProposal(learner, packet, zxid, now);
    }
  }

  #tryToCommit(now: number): void {
    if (this.#phase !== "serving") return;
    let done = 0;
    for (const { transaction, electorate } of this.#outstanding) {
      const { zxid } = transaction.header;
      if (!this.#quorumHas(zxid, electorate)) break;
      done += 1;
      if (transaction.header.type !== OpCode.reconfig)
        this.#commit(transaction, { kind: "commit", zxid }, { kind: "inform", transaction });
      else if (!this.#commitReconfig(transaction, now)) break;
      // Complete syncs before the next commit, which may belong to a later request and must be responded to later.
      while (this.#syncs[0] !== undefined && this.#syncs[0].zxid <= zxid) this.#synced(this.#syncs.shift()?.learner);
    }
    if (done > 0) this.#outstanding.splice(0, done);
  }

  #quorumHas(zxid: Zxid, electorate: Electorate): boolean {
    this.#count((learner) => learner.acked >= zxid, electorate);
    if (this.#durable < zxid) this.#counted.delete(this.#options.id);
    return electorate.isQuorum(this.#counted);
  }

  /** Returns whether this member goes on leading. If not, it commits nothing more, so its successor lacks nothing. */
  #commitReconfig(transaction: Transaction, now: number): boolean {
    const { zxid } = transaction.header;
    const stays = this.#activate(must(this.#next, "pending config"));
    const successor = stays ? undefined : this.#designate(zxid);
    const leader = BigInt(successor ?? this.#options.id);
    this.#commit(
      transaction,
      { kind: "commitAndActivate", zxid, leader },
      { kind: "informAndActivate", transaction, leader },
    );
    if (!stays) this.#handOver(successor, now);
    return stays;
  }

  #commit(transaction: Transaction, commit: LeaderPacket, inform: LeaderPacket): void {
    const { zxid } = transaction.header;
    assert(zxid > this.#committed, "transactions are committed in order");
    this.#committed = zxid;
    // Commit locally first, so a local client gets its response before we spend a system call on each learner.
    this.#effects.push({ kind: "commit", transaction });
    for (const learner of this.#learners.values()) {
      if (learner.stage === "synchronizing" || learner.stage === "following")
        this.#send(learner.id, learner.observer ? inform : commit);
    }
  }

  #synced(learner: LearnerId | undefined): void {
    if (learner === undefined) this.#effects.push({ kind: "synced" });
    else if (this.#learners.has(learner)) this.#send(learner, { kind: "sync" });
  }

  #timer(now: number): void {
    for (const learner of this.#learners.values()) {
      // A follower is slow only if a quorum is faster. When all disks are slow, an election would make things worse.
      if (learner.awaited !== undefined && learner.awaited > this.#committed) learner.awaitedSince = now;
      if (learner.deadline <= now) this.#close(learner, "timed out waiting for a packet from the learner");
      else if (
        learner.stage === "following" &&
        learner.awaited !== undefined &&
        learner.awaitedSince + this.#syncMs <= now
      )
        this.#close(learner, "the learner has not acknowledged a proposal within syncLimit");
    }
    if (this.#phase === "serving") this.#pingAndCheck(now);
    else if (this.#phaseDeadline <= now) this.#resign(this.#timeoutReason());
    if (this.#phase !== "stopped") this.#setTimer(now);
  }

  #pingAndCheck(now: number): void {
    if (!this.#isQuorum(this.#present())) return this.#resign("too few followers are connected for a quorum");
    if (this.#ownDiskLagMs(now) >= this.#initMs && this.#followersAreQuorum(now))
      return this.#resign("this member's disk has not stored a committed transaction within initLimit");
    for (const learner of this.#learners.values()) {
      if (learner.stage === "following") this.#send(learner.id, { kind: "ping", zxid: this.#lastProposed });
    }
  }

  /**
   * The followers' acknowledgements commit without this member's, so its disk delays nobody. But what it has not written
   * piles up in memory. Resigning sooner would restart the session timeout of the broker that shares the disk.
   */
  #ownDiskLagMs(now: number): number {
    if (this.#ownWrite === undefined || this.#ownWrite.zxid <= this.#durable)
      this.#ownWrite = { zxid: this.#committed, since: now };
    return now - this.#ownWrite.since;
  }

  #followersAreQuorum(now: number): boolean {
    this.#count((learner) => this.#hears(learner, now));
    this.#counted.delete(this.#options.id);
    return this.#isQuorum(this.#counted);
  }

  #hears({ heardAt }: Learner, now: number): boolean {
    return now - heardAt <= MISSED_PINGS_MAX * this.#pingMs;
  }

  /** The connected voters. Followers that are still syncing count, so that a slow sync does not end the term. */
  #present(): ReadonlySet<number> {
    this.#counted.clear();
    this.#counted.add(this.#options.id);
    for (const learner of this.#learners.values()) {
      const voter = this.#voterOf(learner);
      if (voter !== undefined) this.#counted.add(voter);
    }
    return this.#counted;
  }

  #timeoutReason(): string {
    const { initLimit } = this.#options;
    if (this.#phase === "sync")
      return `no quorum synced with this leader within initLimit (${initLimit} ticks): raise initLimit if there is a lot of data`;
    return `no quorum of followers joined within initLimit (${initLimit} ticks)`;
  }
}
