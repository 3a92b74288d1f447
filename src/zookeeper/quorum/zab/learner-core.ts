import { assert, assertNever, must } from "../../../lib/assert.ts";
import { parseEnsemble, type Ensemble } from "../../config/ensemble.ts";
import { epochOf, makeZxid, toHex, ZXID_ZERO, type SessionId, type Zxid } from "../../protocol/ids.ts";
import { OpCode } from "../../protocol/op-codes.ts";
import type { Transaction } from "../../protocol/transactions.ts";
import type { ForwardedRequest, LeaderPacket, LearnerPacket } from "./packets.ts";
import { ensembleIn, staysLeader, type ConfigEffect } from "./reconfig.ts";
import { follows } from "./sync-plan.ts";

export interface LearnerOptions {
  readonly id: number;
  readonly observer: boolean;
  readonly tickMs: number;
  /** In ticks. */
  readonly initLimit: number;
  readonly syncLimit: number;
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
  /** The last logged zxid. The whole log must be durable and applied to the tree. */
  readonly lastZxid: Zxid;
  /** The version of this member's ensemble config. */
  readonly configVersion: number;
  /** Whether to force a SNAP sync, regardless of the local history. */
  readonly wantsSnapshot: boolean;
  /** The peer epoch in the vote that elected the leader. */
  readonly leaderEpoch: number;
  /** Undefined unless reconfig is enabled: the committed config, and the leader's id. */
  readonly reconfig?: { readonly ensemble: Ensemble; readonly leader: number } | undefined;
}

export type LearnerInput =
  /** Connected to the leader. */
  | { readonly kind: "connected" }
  /** Not allowed while `busy`. */
  | { readonly kind: "received"; readonly packet: LeaderPacket }
  | { readonly kind: "disconnected" }
  | { readonly kind: "acceptedEpochPersisted" }
  | { readonly kind: "currentEpochPersisted" }
  | { readonly kind: "truncated" }
  | { readonly kind: "snapshotInstalled" }
  /** The log is durable up to `zxid`. */
  | { readonly kind: "durable"; readonly zxid: Zxid }
  /** A request from a local client. Only valid while serving. */
  | { readonly kind: "request"; readonly request: ForwardedRequest }
  | { readonly kind: "revalidate"; readonly sessionId: SessionId; readonly timeOut: number }
  /** The session was active. This is reported to the leader in the next ping response. */
  | { readonly kind: "touch"; readonly sessionId: SessionId; readonly timeOut: number }
  | { readonly kind: "timer" };

export type LearnerFailure =
  /** The connection broke or the leader timed out. Start a new election. */
  | "lost"
  /** The leader's quorum port accepted no connection. Start a new election. */
  | "unreachable"
  /** The leader's epoch is stale, or it violated the protocol. Start a new election. */
  | "refused"
  /** This member's history does not match the leader's. Start a new election; the next sync repairs it. */
  | "diverged"
  /** A new config has changed this member's role or its leader. Join `successor` or, if there is none, elect one. */
  | "superseded"
  /** The ensemble was reconfigured, but reconfig is disabled on this member. */
  | "reconfigured";

/** Effects must be performed in order. Their results are fed back as inputs afterwards. */
export type LearnerEffect =
  | ConfigEffect
  | { readonly kind: "send"; readonly packet: LearnerPacket }
  | { readonly kind: "persistAcceptedEpoch"; readonly epoch: number }
  | { readonly kind: "persistCurrentEpoch"; readonly epoch: number }
  /** Discard everything after `zxid` from the log and the tree. Respond with "truncated". */
  | { readonly kind: "truncate"; readonly zxid: Zxid }
  /** Replace the tree with the snapshot next in the stream, persisted as `zxid`. Respond with "snapshotInstalled". */
  | { readonly kind: "installSnapshot"; readonly zxid: Zxid }
  | { readonly kind: "append"; readonly transaction: Transaction }
  /** Apply to the tree. Before "upToDate" no client may see it, and a later leader may roll it back. */
  | { readonly kind: "commit"; readonly transaction: Transaction }
  /** The tree matches the leader's: start serving. */
  | { readonly kind: "upToDate"; readonly epoch: number }
  /** Complete the oldest pending sync of a local client. */
  | { readonly kind: "synced" }
  | { readonly kind: "revalidated"; readonly sessionId: SessionId; readonly alive: boolean }
  /**
   * Always the final effect: close the connection. The next election must wait for work in progress: epochs written,
   * truncation or snapshot finished, the log durable and applied, and currentEpoch at least the log's last epoch.
   */
  | {
      readonly kind: "fail";
      readonly failure: LearnerFailure;
      readonly reason: string;
      readonly successor?: number | undefined;
    }
  /** Replaces the previous timer. */
  | { readonly kind: "setTimer"; readonly at: number };

/**
 * discovery: learning the new epoch. sync: receiving DIFF, TRUNC or SNAP. persisting: after NEWLEADER, making the log
 * and then currentEpoch durable. ready: waiting for UPTODATE. following: serving.
 */
type Phase = "connecting" | "discovery" | "sync" | "persisting" | "ready" | "following" | "stopped";

/**
 * The learner's half of Zab, for followers and observers. Times are monotonic clock times in ms.
 * Sources: Learner, Follower, Observer, FollowerZooKeeperServer.
 *
 * acceptedEpoch is durable before ACKEPOCH is sent. The synced history, and then currentEpoch, are durable before
 * NEWLEADER is acknowledged. Each proposal is durable before it is acknowledged. (Apache's 3.5.9 persists currentEpoch
 * before the transactions, so after a crash it may win an election without them.)
 *
 * A proposed config is durable before its transaction is logged. A committed one is durable before anything is
 * acknowledged that only its own quorum has to commit.
 */
export class LearnerCore {
  readonly #options: LearnerOptions;
  #effects: LearnerEffect[] = [];
  #phase: Phase = "connecting";
  #busy = false;
  #epoch = 0;
  #accepted: number;
  #deadline = 0;
  /** The zxid of the last appended transaction. */
  #last: Zxid;
  /** The last proposed zxid that the leader has reported. Observers need it because they only receive commits. */
  #proposed: Zxid = ZXID_ZERO;
  #durable: Zxid;
  /** From DIFF, TRUNC or SNAP: the end of the leader's history when the sync began. */
  #syncZxid: Zxid | undefined;
  /** The snapshot contains all transactions up to this zxid, but the leader may send them again. */
  #snapshotZxid: Zxid | undefined;
  /** The last zxid received before NEWLEADER. */
  #newLeaderZxid: Zxid | undefined;
  /** Transactions appended but not applied. The leader has committed the first `#committed` of them. */
  #pending: Transaction[] = [];
  #committed = 0;
  /** Proposals appended after the sync, to be acknowledged once they are durable. */
  #unacknowledged: Zxid[] = [];
  #touched = new Map<SessionId, number>();
  /** The committed config; undefined unless reconfig is enabled. */
  #ensemble: Ensemble | undefined;
  /** A newer config that this leader has sent. */
  #next: Ensemble | undefined;
  /** The zxid of the leader's last COMMIT. */
  #lastCommit: Zxid = ZXID_ZERO;

  constructor(options: LearnerOptions) {
    this.#options = options;
    this.#accepted = options.acceptedEpoch;
    this.#last = options.lastZxid;
    this.#durable = options.lastZxid;
    this.#ensemble = options.reconfig?.ensemble;
  }

  /**
   * True while truncating or installing a snapshot, when no packet may be passed in. After "installSnapshot", the
   * incoming bytes are the snapshot.
   */
  get busy(): boolean {
    return this.#busy;
  }

  get serving(): boolean {
    return this.#phase === "following";
  }

  get lastProposed(): Zxid {
    return this.#last > this.#proposed ? this.#last : this.#proposed;
  }

  /** Logged but unapplied transactions, oldest first. After "fail" they remain part of this member's history. */
  get uncommitted(): readonly Transaction[] {
    return this.#pending;
  }

  /** The caller owns the returned array. */
  step(input: LearnerInput, now: number): readonly LearnerEffect[] {
    if (this.#phase !== "stopped") this.#handle(input, now);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #handle(input: LearnerInput, now: number): void {
    switch (input.kind) {
      case "connected":
        return this.#connected(now);
      case "received":
        assert(!this.#busy, "packets must wait during a truncation or snapshot install");
        this.#resetDeadline(now);
        return this.#received(input.packet, now);
      case "disconnected":
        return this.#fail("lost", "lost the connection to the leader");
      case "acceptedEpochPersisted":
        this.#accepted = this.#epoch;
        return this.#ackEpoch(this.#options.currentEpoch);
      case "currentEpochPersisted":
        return this.#ackNewLeader();
      case "truncated":
      case "snapshotInstalled":
        assert(this.#busy, "a truncation or snapshot install must be in progress");
        this.#busy = false;
        return this.#resetDeadline(now);
      case "durable":
        return this.#logged(input.zxid);
      case "request":
        assert(this.serving, "only a serving learner forwards requests");
        return this.#send({ kind: "request", request: input.request });
      case "revalidate":
        assert(this.serving, "only a serving learner revalidates sessions");
        return this.#send({ kind: "revalidate", sessionId: input.sessionId, timeOut: input.timeOut });
      case "touch":
        this.#touched.set(input.sessionId, input.timeOut);
        return;
      case "timer":
        return this.#timer(now);
      default:
        assertNever(input);
    }
  }

  #send(packet: LearnerPacket): void {
    this.#effects.push({ kind: "send", packet });
  }

  #fail(failure: LearnerFailure, reason: string, successor?: number): void {
    if (this.#phase === "stopped") return;
    this.#phase = "stopped";
    this.#effects.push({ kind: "fail", failure, reason, successor });
  }

  #connected(now: number): void {
    const { id, observer, configVersion } = this.#options;
    this.#phase = "discovery";
    this.#resetDeadline(now);
    this.#effects.push({ kind: "setTimer", at: this.#deadline });
    this.#send({ kind: "info", observer, acceptedEpoch: this.#accepted, serverId: id, configVersion });
  }

  #resetDeadline(now: number): void {
    const { tickMs, initLimit, syncLimit } = this.#options;
    this.#deadline = now + tickMs * (this.#phase === "following" ? syncLimit : initLimit);
  }

  /** Every packet extends the deadline, but the timer is only rescheduled when it fires. */
  #timer(now: number): void {
    // While busy, the leader is waiting for us, so it cannot time out.
    if (this.#busy) this.#resetDeadline(now);
    if (this.#deadline <= now) return this.#fail("lost", "timed out waiting for a packet from the leader");
    this.#effects.push({ kind: "setTimer", at: this.#deadline });
  }

  #received(packet: LeaderPacket, now: number): void {
    switch (packet.kind) {
      case "leaderInfo":
        return this.#leaderInfo(packet.epoch);
      case "diff":
      case "trunc":
      case "snap":
        return this.#beginSync(packet.kind, packet.zxid);
      case "newLeader":
        return this.#newLeader(packet.epoch, packet.config);
      case "upToDate":
        return this.#upToDate(now);
      case "proposal":
        return this.#append(packet.transaction);
      case "commit":
        return this.#commit(packet.zxid);
      case "inform":
        return this.#inform(packet.transaction);
      case "commitAndActivate":
        return this.#commitReconfig(packet.zxid, Number(packet.leader));
      case "informAndActivate":
        this.#append(packet.transaction);
        if (this.#phase !== "stopped") this.#commitReconfig(packet.transaction.header.zxid, Number(packet.leader));
        return;
      case "ping":
        return this.#ping(packet.zxid);
      case "revalidated":
        if (packet.zxid > this.#proposed) this.#proposed = packet.zxid;
        this.#effects.push({ kind: "revalidated", sessionId: packet.sessionId, alive: packet.alive });
        return;
      case "sync":
        if (!this.serving) return this.#unexpected(packet.kind);
        this.#effects.push({ kind: "synced" });
        return;
      default:
        assertNever(packet);
    }
  }

  #unexpected(what: string): void {
    this.#fail("refused", `unexpected packet from the leader in phase ${this.#phase}: ${what}`);
  }

  #leaderInfo(epoch: number): void {
    if (this.#phase !== "discovery" || this.#epoch !== 0) return this.#unexpected("LEADERINFO");
    if (epoch < this.#accepted)
      return this.#fail(
        "refused",
        `the leader's epoch ${epoch} is older than this member's accepted epoch ${this.#accepted}`,
      );
    this.#epoch = epoch;
    if (epoch === this.#accepted) this.#ackEpoch(undefined);
    else this.#effects.push({ kind: "persistAcceptedEpoch", epoch });
  }

  #ackEpoch(currentEpoch: number | undefined): void {
    assert(
      this.#phase === "discovery" && this.#accepted === this.#epoch,
      "an epoch must be accepted before it is acknowledged",
    );
    this.#phase = "sync";
    if (!this.#options.wantsSnapshot) return this.#send({ kind: "ackEpoch", lastZxid: this.#last, currentEpoch });
    // The first zxid of a future epoch is in no history, so the leader responds with SNAP. That zxid also makes us look
    // ahead of the leader, unless its epoch is higher than ours. Only then do we let it count us, as it may need to.
    const counts = currentEpoch !== undefined && currentEpoch < this.#options.leaderEpoch;
    this.#send({
      kind: "ackEpoch",
      lastZxid: makeZxid(this.#epoch + 1, 0),
      currentEpoch: counts ? currentEpoch : undefined,
    });
  }

  /** Handles DIFF, TRUNC or SNAP, which must be the first packet of the sync. */
  #beginSync(kind: "diff" | "trunc" | "snap", zxid: Zxid): void {
    if (this.#phase !== "sync" || this.#syncZxid !== undefined) return this.#unexpected(kind.toUpperCase());
    if (this.#options.wantsSnapshot && kind !== "snap")
      return this.#fail("diverged", "this member needs a snapshot, but the leader did not send one");
    this.#syncZxid = zxid;
    if (kind === "diff") return;
    this.#busy = true;
    this.#last = zxid;
    this.#durable = zxid;
    if (kind === "trunc") {
      this.#effects.push({ kind: "truncate", zxid });
    } else {
      this.#snapshotZxid = zxid;
      this.#effects.push({ kind: "installSnapshot", zxid });
    }
  }

  #append(transaction: Transaction): void {
    const { zxid } = transaction.header;
    if (this.#syncZxid === undefined) return this.#unexpected("PROPOSAL");
    if (transaction.header.type === OpCode.reconfig && !this.#proposeConfig(ensembleIn(transaction))) return;
    if (this.#snapshotZxid !== undefined && zxid <= this.#snapshotZxid) {
      // It was committed while the snapshot was pending, but the leader still expects an ACK from this member.
      if (!this.#options.observer && epochOf(zxid) === this.#epoch) this.#unacknowledged.push(zxid);
      return;
    }
    if (!follows(this.#last, zxid))
      return this.#fail(
        "diverged",
        `the leader proposed 0x${toHex(zxid)} after 0x${toHex(this.#last)}: the transactions in between are missing`,
      );
    this.#last = zxid;
    this.#pending.push(transaction);
    if (!this.#options.observer && zxid > this.#syncZxid) this.#unacknowledged.push(zxid);
    this.#effects.push({ kind: "append", transaction });
  }

  /** The commit must be for the next pending proposal; otherwise this history has diverged from the leader's. */
  #commit(zxid: Zxid): void {
    if (this.#syncZxid === undefined) return this.#unexpected("COMMIT");
    this.#lastCommit = zxid;
    if (this.#snapshotZxid !== undefined && zxid <= this.#snapshotZxid) return;
    const next = this.#pending[this.#committed]?.header.zxid;
    if (next !== zxid) {
      const pending = next === undefined ? "no proposal is pending" : `the next pending proposal is 0x${toHex(next)}`;
      return this.#fail("diverged", `the leader committed 0x${toHex(zxid)}, but ${pending}`);
    }
    this.#committed += 1;
    this.#releaseCommitted();
  }

  #inform(transaction: Transaction): void {
    this.#append(transaction);
    if (this.#phase !== "stopped") this.#commit(transaction.header.zxid);
  }

  /** While serving, a commit means it is durable on a quorum. Before that, it must be durable locally to be applied. */
  #releaseCommitted(): void {
    let released = 0;
    for (const transaction of this.#pending) {
      if (released === this.#committed || (!this.serving && transaction.header.zxid > this.#durable)) break;
      released += 1;
      this.#effects.push({ kind: "commit", transaction });
    }
    if (released === 0) return;
    this.#pending.splice(0, released);
    this.#committed -= released;
  }

  /** Handles a config from a proposal or NEWLEADER, which is undefined if malformed. Returns whether the term goes on. */
  #proposeConfig(ensemble: Ensemble | undefined): boolean {
    if (this.#ensemble === undefined) return true;
    if (ensemble === undefined) {
      this.#fail("refused", "the leader sent an ensemble config that this member cannot read");
      return false;
    }
    if (ensemble.version <= this.#ensemble.version) return true;
    // A leader has one reconfig pending at most, so an earlier one is committed.
    if (this.#next !== undefined && this.#next.version < ensemble.version && this.#activate(this.#next)) {
      this.#fail("superseded", SUPERSEDED);
      return false;
    }
    this.#next = ensemble;
    this.#effects.push({ kind: "proposeConfig", ensemble });
    return true;
  }

  /** Returns whether the config changes this member's role, or ends its leader's term. */
  #activate(ensemble: Ensemble): boolean {
    const { id, observer, reconfig } = this.#options;
    const before = must(this.#ensemble, "committed config");
    this.#ensemble = ensemble;
    this.#next = undefined;
    this.#effects.push({ kind: "activateConfig", ensemble });
    const observes = ensemble.members.some((member) => member.id === id && member.role === "observer");
    return observes !== observer || !staysLeader(must(reconfig, "leader").leader, before, ensemble);
  }

  #commitReconfig(zxid: Zxid, designated: number): void {
    const { reconfig } = this.#options;
    const ends = this.#next?.version === zxid && this.#activate(this.#next);
    this.#commit(zxid);
    if (reconfig === undefined) return this.#fail("reconfigured", RECONFIGURED);
    if (!ends && designated === reconfig.leader) return;
    // A leader that must go but has found no successor names itself.
    const isValid =
      designated !== reconfig.leader || staysLeader(designated, reconfig.ensemble, must(this.#ensemble, "config"));
    this.#fail("superseded", SUPERSEDED, isValid ? designated : undefined);
  }

  /** The config that UPTODATE will activate. Apache leaders also send one in NEWLEADER that is only proposed. */
  get #awaitingUpToDate(): Ensemble | undefined {
    if (this.#next === undefined || this.serving) return undefined;
    const committed = Math.max(makeZxid(this.#epoch, 0), this.#syncZxid ?? 0, this.#lastCommit);
    return this.#next.version <= committed ? this.#next : undefined;
  }

  #newLeader(epoch: number, config: string | undefined): void {
    if (this.#phase !== "sync" || this.#syncZxid === undefined) return this.#unexpected("NEWLEADER");
    if (epoch !== this.#epoch)
      return this.#fail("refused", `the leader sent epoch ${this.#epoch} in LEADERINFO but ${epoch} in NEWLEADER`);
    if (this.#last < this.#syncZxid)
      return this.#fail(
        "diverged",
        `the leader's history ends at 0x${toHex(this.#syncZxid)}, but its sync ended at 0x${toHex(this.#last)}`,
      );
    if (this.#ensemble !== undefined && config !== undefined) {
      const ensemble = parseEnsemble(config);
      if (ensemble !== undefined && ensemble.version <= this.#ensemble.version) {
        // What an earlier leader proposed is not in this history.
        this.#next = undefined;
        this.#effects.push({ kind: "proposeConfig", ensemble: undefined });
      } else if (!this.#proposeConfig(ensemble)) return;
    }
    this.#phase = "persisting";
    this.#newLeaderZxid = this.#last;
    this.#persistEpochOnceDurable();
  }

  #persistEpochOnceDurable(): void {
    if (this.#phase !== "persisting" || this.#newLeaderZxid === undefined || this.#durable < this.#newLeaderZxid)
      return;
    this.#newLeaderZxid = undefined;
    this.#effects.push({ kind: "persistCurrentEpoch", epoch: this.#epoch });
  }

  #ackNewLeader(): void {
    assert(this.#phase === "persisting", "currentEpochPersisted must follow persistCurrentEpoch");
    this.#phase = "ready";
    this.#send({ kind: "ack", zxid: makeZxid(this.#epoch, 0) });
    this.#acknowledge();
  }

  #logged(zxid: Zxid): void {
    if (zxid <= this.#durable) return;
    assert(zxid <= this.#last, "the durable zxid must not exceed the last appended zxid");
    this.#durable = zxid;
    this.#releaseCommitted();
    this.#persistEpochOnceDurable();
    if (this.#phase === "ready" || this.#phase === "following") this.#acknowledge();
  }

  /** Sends one ACK per proposal, because Apache leaders do not treat ACKs as cumulative. */
  #acknowledge(): void {
    if (this.#awaitingUpToDate !== undefined) return;
    let done = 0;
    for (const zxid of this.#unacknowledged) {
      if (zxid > this.#durable) break;
      done += 1;
      this.#send({ kind: "ack", zxid });
    }
    if (done > 0) this.#unacknowledged.splice(0, done);
  }

  #upToDate(now: number): void {
    if (this.#phase !== "ready") return this.#unexpected("UPTODATE");
    const committed = this.#awaitingUpToDate;
    if (committed !== undefined && this.#activate(committed)) return this.#fail("superseded", SUPERSEDED);
    this.#phase = "following";
    this.#resetDeadline(now);
    this.#effects.push({ kind: "setTimer", at: this.#deadline });
    this.#send({ kind: "ack", zxid: makeZxid(this.#epoch, 0) });
    this.#acknowledge();
    this.#releaseCommitted();
    this.#effects.push({ kind: "upToDate", epoch: this.#epoch });
  }

  /** Apache learners do not respond to pings before UPTODATE, and Apache leaders rely on that. */
  #ping(zxid: Zxid): void {
    if (!this.serving) return;
    const touched = Array.from(this.#touched, ([sessionId, timeOut]) => ({ sessionId, timeOut }));
    this.#touched = new Map();
    this.#send({ kind: "ping", zxid, touched });
  }
}

const SUPERSEDED = "a reconfig changed the leader or this member's role";
const RECONFIGURED =
  "the ensemble was reconfigured, but reconfig is disabled on this member: set reconfigEnabled=true, " +
  "make the directory of its config file writable, and restart it";
