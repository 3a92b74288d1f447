import { effectiveMinIsr } from "../../config/replication-defaults.ts";
import { Backoff } from "../../../host/wait.ts";
import { assert, assertNever } from "../../../lib/assert.ts";
import { isOpenEnded, OPEN_END, type Damage, type OffsetRange } from "../../log/files/damage.ts";
import type { LogRepair } from "../../log/recovery/repair-log.ts";
import type { Leadership } from "../partition.ts";
import type { IsrProposal } from "../ports.ts";
import type { PeerState } from "./peer.ts";
import { lacksEnd } from "./fill.ts";
import {
  awaitsConsent,
  hasQuorum,
  needsQuorum,
  planRepair,
  speaksForPartition,
  type OwnEnd,
  type Wait,
  type Work,
} from "./plan.ts";

const BACKOFF_MS = [1000, 60_000] as const;
const FAILED_COPIES_MAX = 2;
/** How often files that were just repaired may turn out to be corrupt. */
const FAILED_CHANGES_MAX = 3;
/** A topic that allows unclean elections prefers a loss to an outage. */
const UNCLEAN_WAIT_MS_MAX = 5000;
const FOR_CONTROLLER: Wait = { kind: "wait", for: "controller" };

export interface RepairOptions {
  readonly brokerId: number;
  /** The leader epoch in which this broker was leading when the repair began; -1 if none. */
  readonly ledEpoch: number;
  readonly beganMs: number;
}

export type RepairState =
  /** Between two rounds. */
  | { readonly kind: "idle" }
  /** Asks the other replicas where their logs end. The plan will rest on this damage and assignment. */
  | { readonly kind: "probing"; readonly damage: Damage; readonly assignment: Leadership }
  /** Waits for the controller to remove this replica from the ISR, in which a better one stays. */
  | { readonly kind: "leaving" }
  | { readonly kind: "waiting"; readonly wait: Wait }
  /** The same work lacked disk space last time. */
  | { readonly kind: "checkingRoom"; readonly work: Work; readonly damage: Damage; readonly setback: Setback }
  /** Reads the log and the other replicas, stages what it copies, and may truncate the log at a hole (steps.ts). */
  | { readonly kind: "working"; readonly work: Work }
  /** Closes the log, changes its files, and loads it again (log/recovery/repair-log.ts). */
  | { readonly kind: "applying"; readonly change: LogRepair; readonly work?: Work }
  /** The log is fit for use, and the replica waits for LeaderAndIsr. */
  | { readonly kind: "whole" }
  | { readonly kind: "closed" };

/** What the driver sees at the time of an input. Times are monotonic clock times in ms. */
export interface Situation {
  readonly nowMs: number;
  readonly damage: Damage | undefined;
  /** Undefined until the controller has sent the partition's metadata. */
  readonly assignment: Leadership | undefined;
  /** min.insync.replicas, if it is configured. */
  readonly inSyncMin: number | undefined;
}

export interface ProbeResult {
  /** The other replicas that responded, and when the last one did so or timed out. */
  readonly peers: readonly PeerState[];
  readonly atMs: number;
  readonly self: OwnEnd;
  /** See `PlanInputs`. */
  readonly earlierIsr: readonly number[];
  readonly isCompacted: boolean;
  /** unclean.leader.election.enable */
  readonly allowsUnclean: boolean;
  /** odradek.recovery.wait.ms. If it is negative, only an operator can give up records. */
  readonly recoveryWaitMs: number;
  readonly hasConsent: boolean;
  readonly acceptsBlank: boolean;
}

export type WorkResult =
  /** The change to apply to the log's files. */
  | LogRepair
  /** The files were sound, and the damage is cleared. The log may have been truncated at a hole. */
  | { readonly kind: "repaired" }
  /** The leader has changed, or the log was closed. */
  | { readonly kind: "abandoned" }
  | Wait;

export type RepairInput =
  /** Begins a round. Only valid while no task is running. */
  | { readonly kind: "next" }
  // The results of tasks.
  | { readonly kind: "probed"; readonly result: ProbeResult }
  | { readonly kind: "roomChecked"; readonly hasRoom: boolean }
  | { readonly kind: "worked"; readonly result: WorkResult }
  | { readonly kind: "applied" }
  // These may come at any time, and start no task.
  | { readonly kind: "requested"; readonly change: RequestedChange }
  | { readonly kind: "handOverAccepted"; readonly handOver: HandOver }
  | { readonly kind: "handOverRefused" }
  | { readonly kind: "lost"; readonly ranges: readonly OffsetRange[] }
  | { readonly kind: "close" };

/** New damage to record, or an operator's decision. */
export type RequestedChange = Extract<LogRepair, { kind: "check" | "decide" }>;

export interface HandOver {
  readonly to: PeerState;
  /** The successor may lack records that consumers have read, so a loss must be recorded first. */
  readonly isEndLost: boolean;
}

/** Effects are performed at once, in order, and before the task. */
export type RepairEffect =
  /** Make the controller send LeaderAndIsr again. It learns this replica's state only from the response. */
  | { readonly kind: "notifyController" }
  /** Respond with "handOverAccepted" or "handOverRefused". */
  | { readonly kind: "proposeIsr"; readonly proposal: IsrProposal; readonly handOver: HandOver }
  | { readonly kind: "reportHandOver"; readonly broker: number }
  | { readonly kind: "reportMissing" }
  /** `isUnflushedEnd`: they are the last ones before a power cut, and there may have been none. */
  | { readonly kind: "reportLoss"; readonly ranges: readonly OffsetRange[]; readonly isUnflushedEnd: boolean }
  | { readonly kind: "reportRepaired"; readonly cause: RepairCause };

/** I/O whose result is fed back as an input. A round ends after a `sleep`, or with a step that has no task. */
export type RepairTask =
  /** With `leaderSuffices`, the other replicas are asked only if the leader does not work. */
  | { readonly kind: "probe"; readonly assignment: Leadership; readonly leaderSuffices: boolean }
  | { readonly kind: "checkRoom"; readonly bytes: number }
  | { readonly kind: "work"; readonly work: Work; readonly damage: Damage }
  | { readonly kind: "apply"; readonly change: LogRepair }
  | { readonly kind: "sleep"; readonly wait: Wait; readonly cause: RepairCause | undefined };

export type RepairCause = "crash" | "damage";

/** What the replica does with a LeaderAndIsr request. Only `serve` gives it a role. */
export type RoleDecision = "serve" | "takeNoRole" | "leaveIsr" | "needNewEpoch";

/** Work that could not be completed. It is repeated only when it may end differently. */
interface Setback {
  readonly work: Work;
  readonly wait: Wait;
  readonly untilMs: number;
}

/**
 * Decides how one replica is repaired. Each round probes the other replicas, plans one step (plan.ts), and carries it
 * out. testdata/ has the scenarios, and log/truncation-rules.ts lists every way in which a replica loses records.
 *
 * Invariants:
 * 1. The replica neither leads nor follows until it is `whole`, whatever the controller says.
 * 2. It leaves the ISR only while a replica that responded stays in it.
 * 3. It defers to another leader's log only from outside the ISR, where nobody counts on its records.
 * 4. The partition goes on from this log only if the replica is the leader or the last one in sync.
 * 5. Only a copy from a working leader replaces segments. A fill adds batches, and at most cuts the log at a hole.
 * 6. One task runs at a time. No plan is made from a probe that a change of the ISR or new damage has overtaken.
 */
export class RepairCore {
  readonly #options: RepairOptions;
  #state: RepairState = { kind: "idle" };
  #effects: RepairEffect[] = [];
  /** To apply before the next plan. */
  readonly #requested: RequestedChange[] = [];
  /** Undefined if the repair only applies an operator's decision. */
  #cause: RepairCause | undefined;
  /** The replica for which the latest plan leaves the ISR. It stands during the next probe. */
  #successor: number | undefined;
  /** The version of the partition's state at which a hand-over was last proposed. */
  #proposedAt: number | undefined;
  /** From the last LeaderAndIsr, because the metadata does not show a reassignment. */
  #addingReplicas: readonly number[] = [];
  /** When enough replicas first responded. */
  #waitingSinceMs: number | undefined;
  /** Copies that failed although the leader was working. */
  #failedCopies = 0;
  #failedChanges = 0;
  #reportedLosses: readonly OffsetRange[] = [];
  /** The last wait, until the repair has made progress. */
  #lastWait: Wait | undefined;
  #setback: Setback | undefined;
  readonly #retries = new Backoff(...BACKOFF_MS);
  /** What the controller was last notified of, and when to repeat that. */
  #notice = { subject: "", dueMs: 0, backoff: new Backoff(...BACKOFF_MS) };

  constructor(options: RepairOptions) {
    this.#options = options;
  }

  get state(): RepairState {
    return this.#state;
  }

  get awaitsConsent(): boolean {
    return this.#lastWait !== undefined && awaitsConsent(this.#lastWait);
  }

  /** The replicas that it waits for, because they may have records that it lacks. */
  get awaitedBrokers(): readonly number[] {
    return this.#lastWait?.for === "replicas" ? this.#lastWait.brokers : [];
  }

  /** Whether it waits because the last in-sync replica has lost its log. */
  get isMissing(): boolean {
    return this.#lastWait?.for === "consent";
  }

  /** Whether the replica may take a role. */
  get isWhole(): boolean {
    return this.#state.kind === "whole" && this.#requested.length === 0;
  }

  /** Whether a requested check will cover the segment at this offset. */
  willCheck(offset: number): boolean {
    return this.#requested.some((change) => change.kind === "check" && change.from === offset);
  }

  /** A task is throttled only while its partition takes all writes without this replica, which can change at any time. */
  isThrottled({ assignment, inSyncMin }: Situation): boolean {
    const work = "work" in this.#state ? this.#state.work : undefined;
    if (work === undefined || !hasOtherLeader(work) || assignment === undefined) return false;
    return assignment.isr.length >= effectiveMinIsr(inSyncMin, assignment.replicas.length);
  }

  step(input: RepairInput, now: Situation): { effects: RepairEffect[]; task: RepairTask | undefined } {
    this.#effects = [];
    const task = this.#handle(input, now);
    return { effects: this.#effects, task };
  }

  onLeaderAndIsr({ leader, leaderEpoch, isr, replicas, addingReplicas = [] }: Leadership): RoleDecision {
    const { brokerId, ledEpoch } = this.#options;
    this.#addingReplicas = addingReplicas;
    if (!this.isWhole) {
      const isSuccessorInSync = this.#successor !== undefined && isr.includes(this.#successor);
      return isSuccessorInSync && isr.includes(brokerId) ? "leaveIsr" : "takeNoRole";
    }
    // This broker has forgotten its pending ISR changes and perhaps the end of its log, which followers may still have.
    const leadsInOldEpoch = leader === brokerId && leaderEpoch <= ledEpoch;
    return leadsInOldEpoch && replicas.length > 1 ? "needNewEpoch" : "serve";
  }

  #handle(input: RepairInput, now: Situation): RepairTask | undefined {
    switch (input.kind) {
      case "next":
        return this.#beginRound(now);
      case "probed":
        return this.#onProbed(input.result, now);
      case "roomChecked":
        return this.#onRoomChecked(input.hasRoom, now);
      case "worked":
        return this.#onWorked(input.result, now);
      case "applied":
        this.#onApplied(now);
        break;
      case "requested":
        this.#requested.push(input.change);
        break;
      case "handOverAccepted":
        this.#onHandedOver(input.handOver);
        break;
      case "handOverRefused":
        this.#proposedAt = undefined;
        break;
      case "lost":
        this.#reportLoss(input.ranges);
        break;
      case "close":
        this.#state = { kind: "closed" };
        break;
      default:
        assertNever(input);
    }
    return undefined;
  }

  #beginRound(now: Situation): RepairTask {
    const { kind } = this.#state;
    assert(["idle", "leaving", "waiting", "whole"].includes(kind), `a repair began a round while ${kind}`);
    const change = this.#requested.shift();
    if (change !== undefined) {
      this.#state = { kind: "applying", change };
      return { kind: "apply", change };
    }
    const { damage, assignment } = now;
    if (damage === undefined) {
      if (kind !== "whole") this.#finish();
      return this.#sleep(FOR_CONTROLLER, now);
    }
    this.#cause = damage.isUnflushed ? "crash" : "damage";
    if (assignment === undefined) return this.#wait(FOR_CONTROLLER, now);
    if (this.#failedChanges >= FAILED_CHANGES_MAX) return this.#wait({ kind: "wait", for: "disk" }, now);
    this.#state = { kind: "probing", damage, assignment };
    return { kind: "probe", assignment, leaderSuffices: this.#mayCopy };
  }

  // ---- planning

  get #mayCopy(): boolean {
    return this.#failedCopies < FAILED_COPIES_MAX;
  }

  #onProbed(probe: ProbeResult, now: Situation): RepairTask | undefined {
    if (this.#state.kind === "closed") return undefined;
    assert(this.#state.kind === "probing", "a repair got the result of a probe that it did not start");
    const { damage, assignment } = this.#state;
    const countsAsWaiting = this.#countsAsWaiting(probe, damage, assignment);
    if (countsAsWaiting) this.#waitingSinceMs ??= probe.atMs;
    const waitMs = probe.allowsUnclean ? Math.min(probe.recoveryWaitMs, UNCLEAN_WAIT_MS_MAX) : probe.recoveryWaitMs;

    const isOvertaken = now.assignment?.zkVersion !== assignment.zkVersion || this.#requested.length > 0;
    if (isOvertaken) {
      this.#state = { kind: "idle" };
      return undefined;
    }
    const plan = planRepair({
      ...probe,
      assignment,
      damage,
      mayCopy: this.#mayCopy || mustCopy(damage),
      elapsedMs: probe.atMs - this.#options.beganMs,
      hasWaited: countsAsWaiting && probe.atMs - (this.#waitingSinceMs ?? Infinity) >= waitMs,
    });
    this.#successor = undefined;
    switch (plan.kind) {
      case "wait":
        return this.#wait(plan, now);
      case "leave":
        return this.#leaveFor(plan.to, now);
      case "handOver": {
        const isEndLost = !plan.isEndSound && lacksEnd(plan.to.offset, damage, probe.self.isBlank);
        this.#proposeHandOver({ to: plan.to, isEndLost }, assignment);
        return this.#leaveFor(plan.to, now);
      }
      default:
        this.#assertMayDo(plan, damage, assignment);
        return this.#attempt(plan, damage, now);
    }
  }

  #countsAsWaiting(
    { peers, recoveryWaitMs, allowsUnclean }: ProbeResult,
    damage: Damage,
    assignment: Leadership,
  ): boolean {
    if (recoveryWaitMs < 0) return false;
    if (!needsQuorum(damage)) return true;
    // A replica that is still being filled, or has lost its log, says nothing about what was committed.
    const isVoter = (id: number): boolean => !this.#addingReplicas.includes(id) || assignment.isr.includes(id);
    const voters = assignment.replicas.filter(isVoter);
    const withLogs = peers.filter(({ isBlank }) => isBlank !== true).map(({ broker }) => broker);
    const present = voters.filter((id) => id === this.#options.brokerId || withLogs.includes(id));
    return hasQuorum({ present: present.length, replicas: voters.length, allowsUnclean });
  }

  /** Invariants 3 and 4. Salvage keeps every valid batch, so any replica may do it. */
  #assertMayDo(work: Work, damage: Damage, assignment: Leadership): void {
    const { brokerId } = this.#options;
    if (work.kind === "salvage") return;
    if (work.kind === "fill") assert(damage.isSalvaged, "a log must be salvaged before its holes are filled");
    if (hasOtherLeader(work))
      assert(!assignment.isr.includes(brokerId), "a replica must leave the ISR before it copies");
    else assert(speaksForPartition(brokerId, assignment), "a follower may not decide what a partition has lost");
  }

  // ---- leaving the ISR

  #leaveFor({ broker }: PeerState, now: Situation): RepairTask {
    assert(broker !== this.#options.brokerId, "a replica cannot succeed itself");
    this.#successor = broker;
    this.#lastWait = undefined;
    this.#state = { kind: "leaving" };
    return this.#sleep(FOR_CONTROLLER, now);
  }

  #proposeHandOver(handOver: HandOver, { leader, leaderEpoch, zkVersion, isr }: Leadership): void {
    // Only the leader may change the ISR.
    if (leader !== this.#options.brokerId) return;
    if (zkVersion === this.#proposedAt) return;
    this.#proposedAt = zkVersion;
    const proposal = { leaderEpoch, zkVersion, isr: [...isr, handOver.to.broker] };
    this.#effects.push({ kind: "proposeIsr", proposal, handOver });
  }

  #onHandedOver({ to, isEndLost }: HandOver): void {
    this.#effects.push({ kind: "reportHandOver", broker: to.broker });
    if (isEndLost) this.#reportLoss([{ from: to.offset, to: OPEN_END }]);
  }

  // ---- work on the log

  #attempt(work: Work, damage: Damage, now: Situation): RepairTask {
    const setback = this.#setback;
    if (setback === undefined || !isSameAttempt(setback.work, work)) return this.#work(work, damage);
    if (setback.wait.for === "room") {
      this.#state = { kind: "checkingRoom", work, damage, setback };
      return { kind: "checkRoom", bytes: setback.wait.bytes };
    }
    return now.nowMs >= setback.untilMs ? this.#work(work, damage) : this.#wait(setback.wait, now);
  }

  #onRoomChecked(hasRoom: boolean, now: Situation): RepairTask | undefined {
    if (this.#state.kind === "closed") return undefined;
    assert(this.#state.kind === "checkingRoom", "a repair got the result of a check that it did not start");
    const { work, damage, setback } = this.#state;
    const mayRetry = hasRoom && now.nowMs >= setback.untilMs;
    return mayRetry ? this.#work(work, damage) : this.#wait(setback.wait, now);
  }

  #work(work: Work, damage: Damage): RepairTask {
    this.#state = { kind: "working", work };
    return { kind: "work", work, damage };
  }

  #onWorked(result: WorkResult, now: Situation): RepairTask | undefined {
    if (this.#state.kind === "closed") {
      // A change that is fully staged is still applied, unless the log manager has let go of the log.
      return isChange(result) ? { kind: "apply", change: result } : undefined;
    }
    assert(this.#state.kind === "working", "a repair got the result of work that it did not start");
    const { work } = this.#state;
    this.#setback = undefined;
    if (result.kind === "repaired" || result.kind === "abandoned") {
      this.#state = { kind: "idle" };
      return undefined;
    }
    if (result.kind === "wait") return this.#onSetback(work, result, now);
    if (removesSegments(result)) assert(work.kind === "copy", "only a copy from the leader may replace segments");
    this.#state = { kind: "applying", change: result, work };
    return { kind: "apply", change: result };
  }

  #onSetback(work: Work, wait: Wait, now: Situation): RepairTask {
    const hasCopyFailed = work.kind === "copy" && wait.for === "leader";
    if (hasCopyFailed) this.#failedCopies++;
    const untilMs = isRetryFutile(work, wait) ? Infinity : now.nowMs + this.#retries.next();
    this.#setback = { work, wait, untilMs };
    return this.#wait(wait, now);
  }

  #onApplied({ damage }: Situation): void {
    assert(this.#state.kind === "applying", "a repair got the result of a change that it did not start");
    if (leftDamage(this.#state.change, damage)) this.#failedChanges++;
    this.#setback = undefined;
    this.#lastWait = undefined;
    this.#state = { kind: "idle" };
  }

  #finish(): void {
    this.#lastWait = undefined;
    this.#state = { kind: "whole" };
    if (this.#cause !== undefined) this.#effects.push({ kind: "reportRepaired", cause: this.#cause });
  }

  /** A step that is repeated finds the same losses again, but a later step may find more. */
  #reportLoss(lost: readonly OffsetRange[]): void {
    const isReported = ({ from, to }: OffsetRange): boolean =>
      this.#reportedLosses.some((reported) => reported.from <= from && to <= reported.to);
    const ranges = lost.filter((range) => !isReported(range));
    if (ranges.length === 0) return;
    this.#reportedLosses = [...this.#reportedLosses, ...ranges];
    const isUnflushedEnd = this.#cause === "crash" && ranges.every(isOpenEnded);
    this.#effects.push({ kind: "reportLoss", ranges, isUnflushedEnd });
  }

  /** An operator must hear of it before any consent, and the later report of the loss would repeat it. */
  #reportMissing(): void {
    if (this.#reportedLosses.length === 0) this.#effects.push({ kind: "reportMissing" });
    this.#reportedLosses = [{ from: 0, to: OPEN_END }];
  }

  // ---- waiting

  #wait(wait: Wait, now: Situation): RepairTask {
    if (wait.for === "consent" && !this.isMissing) this.#reportMissing();
    this.#state = { kind: "waiting", wait };
    this.#lastWait = wait;
    return this.#sleep(wait, now);
  }

  /** Notifies the controller whenever the response to LeaderAndIsr may have changed, and again while it has to act. */
  #sleep(wait: Wait, { nowMs, assignment }: Situation): RepairTask {
    const subject = `${this.#state.kind === "whole"} ${this.#successor} ${assignment?.zkVersion}`;
    if (subject !== this.#notice.subject) this.#notice = { subject, dueMs: 0, backoff: new Backoff(...BACKOFF_MS) };
    if (nowMs >= this.#notice.dueMs) {
      this.#effects.push({ kind: "notifyController" });
      this.#notice.dueMs = wait.for === "controller" ? nowMs + this.#notice.backoff.next() : Infinity;
    }
    return { kind: "sleep", wait, cause: this.#cause };
  }
}

export function isChange(result: WorkResult): result is LogRepair {
  return !["repaired", "abandoned", "wait"].includes(result.kind);
}

/** Salvage finds nothing wrong with a stale log. */
function mustCopy({ isStale }: Damage): boolean {
  return isStale === true;
}

/** Whether the work relies on another replica that leads. */
function hasOtherLeader(work: Work): boolean {
  if (work.kind === "fill") return !work.leads;
  return work.kind === "copy";
}

function isSameAttempt(a: Work, b: Work): boolean {
  if (a.kind !== "fill" || b.kind !== "fill") return a.kind === b.kind;
  return a.silent.join() === b.silent.join() && a.mayLose === b.mayLose;
}

/** Whether the same work would find the same again. */
function isRetryFutile(work: Work, wait: Wait): boolean {
  // An operator changes the files only while the broker is stopped, but may consent to a loss at any time.
  if (wait.for === "operator") return !wait.conflict.mayBeMisplaced;
  // A fill has read all the replicas that respond.
  if (work.kind !== "fill" || wait.for !== "replicas") return false;
  return wait.brokers.length === work.silent.length;
}

function removesSegments(change: LogRepair): boolean {
  if (change.kind === "end") return change.ranges !== undefined;
  return change.kind === "delete";
}

/** Whether a change that should have settled the damage has left it in place. */
function leftDamage(change: LogRepair, damage: Damage | undefined): boolean {
  if (change.kind === "end") return damage !== undefined;
  if (change.kind === "salvage") return damage?.isSalvaged !== true;
  return false;
}
