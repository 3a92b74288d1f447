import { Condition, type ConditionReport } from "../../../host/condition.ts";
import { Backoff, Sleeper, within } from "../../../host/wait.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { formatRanges, isOpenEnded, OPEN_END, type Damage, type OffsetRange } from "../../log/files/damage.ts";
import { hasRoom } from "../../log/files/disk-room.ts";
import { ACCEPT_LOSS_FILE } from "../../log/files/names.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { LogRepair } from "../../log/recovery/repair-log.ts";
import { SegmentGone } from "../../log/segments/segment.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { Leadership } from "../partition.ts";
import type { IsrSubject } from "../ports.ts";
import type { RepairContext } from "./context.ts";
import { epochOf, localBatchAt, Peer, type PeerState } from "./peer.ts";
import { hasQuorum, isLeading, planRepair, type RepairPlan, type Wait, type Work } from "./plan.ts";
import { RepairSteps } from "./steps.ts";

/** A repair that needs no operator ends sooner. */
const GRACE_MS = 2000;
const PROBE_MS_MAX = 3000;
const PROGRESS_MS = 10_000;
const BACKOFF_MS = [1000, 60_000] as const;
const FAILED_COPIES_MAX = 2;
/** How often files that were just repaired may turn out to be corrupt. */
const FAILED_ENDS_MAX = 3;

/** Drives the repair of one replica, which neither leads nor follows meanwhile, whatever the controller says. */
export class Repair {
  log: PartitionLog;
  /** What to do before the next plan. */
  readonly pending: LogRepair[] = [];
  readonly #context: RepairContext;
  /** The leader epoch in which this broker was leading when the repair began; -1 if none. */
  readonly #ledEpoch: number;
  readonly #steps: RepairSteps;
  readonly #sleeper: Sleeper;
  readonly #waiting: Condition;
  readonly #beganMs: number;
  /** `whole`: the log is fit for use, and the replica waits for LeaderAndIsr. */
  #state: "working" | "whole" | "closed" = "working";
  /** Undefined if it only applies a decision. */
  #isUnflushed: boolean | undefined;
  /** The in-sync replica for which this one leaves the ISR. */
  #successor = -1;
  /** The state version at which it last proposed to hand over. */
  #proposedAt = -1;
  /** From the last LeaderAndIsr, because the metadata does not show a reassignment. */
  #addingReplicas: readonly number[] = [];
  #quorumSinceMs = Infinity;
  #failedEnds = 0;
  #hasReportedLoss = false;
  #progress = { bytes: 0, loggedMs: 0, isThrottled: false };
  #notice = { subject: "", dueMs: 0, backoff: new Backoff(...BACKOFF_MS) };
  /** A step that could not be completed. It is repeated only when it may end differently. */
  #blocked: { readonly key: string; readonly wait: Wait; readonly untilMs: number } | undefined;
  readonly #retries = new Backoff(...BACKOFF_MS);

  constructor(context: RepairContext, log: PartitionLog, ledEpoch: number) {
    const { host, logger } = context;
    this.log = log;
    this.#context = context;
    this.#ledEpoch = ledEpoch;
    this.#sleeper = new Sleeper(host.timers);
    this.#waiting = new Condition(host, logger, { graceMs: GRACE_MS });
    this.#beganMs = this.#progress.loggedMs = this.#nowMs;
    const pace = async (bytes: number): Promise<void> => {
      await this.#pace(bytes);
      if (this.#isClosed) throw new SegmentGone();
    };
    const peer = (broker: number): Peer => this.#peer(broker, pace);
    this.#steps = new RepairSteps(
      { disk: host.disk, logger, pace, peer, onLoss: (lost) => this.#reportLoss(lost) },
      log,
    );
  }

  async run(): Promise<void> {
    while (!this.#isClosed) await this.#advance();
  }

  close(): void {
    this.#state = "closed";
    this.#waiting.close();
    this.#sleeper.close();
  }

  /** The response to a LeaderAndIsr state that the replica must not act on. Undefined if it may. */
  refusal({ leader, leaderEpoch, isr, replicas, addingReplicas = [] }: Leadership): ErrorCode | undefined {
    this.#addingReplicas = addingReplicas;
    const { brokerId, logger } = this.#context;
    const partition = this.log.name;
    // A storage error makes any controller remove the replica from the ISR.
    if (this.#state !== "whole" || this.pending.length > 0)
      return isr.includes(brokerId) && isr.includes(this.#successor) ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE;
    // This broker has forgotten its pending ISR changes and perhaps the end of its log, so it needs a new epoch.
    if (leader === brokerId && leaderEpoch <= this.#ledEpoch && replicas.length > 1)
      return ErrorCode.KAFKA_STORAGE_ERROR;
    this.#waiting.end("Replica is back in service", { partition });
    if (leader < 0 && isr.includes(brokerId))
      logger.warn("Replica awaits its election; under Apache Kafka's controller, restart this broker", { partition });
    return undefined;
  }

  get #nowMs(): number {
    return this.#context.host.clock.monotonicMs();
  }

  get #isClosed(): boolean {
    return this.#state === "closed";
  }

  get #acceptLossPath(): string {
    return `${this.log.directory}/${ACCEPT_LOSS_FILE}`;
  }

  #peer(broker: number, pace?: (bytes: number) => Promise<void>): Peer {
    return new Peer(broker, () => (this.#isClosed ? undefined : this.#context.cluster.linkTo(broker)), this.log, pace);
  }

  async #advance(): Promise<void> {
    const { cluster } = this.#context;
    const { log } = this;
    const { damage } = log;
    const next = this.pending.shift();
    if (next !== undefined) {
      this.#state = "working";
      this.#progress.isThrottled = false;
      return this.#apply(next);
    }
    if (damage === undefined && this.#state === "working") return this.#finish();
    const assignment = cluster.assignmentOf(log.topic, log.partition);
    if (damage === undefined || assignment === undefined) return this.#wait({ kind: "wait", for: "controller" });
    this.#isUnflushed = damage.isUnflushed;
    if (this.#failedEnds >= FAILED_ENDS_MAX) return this.#wait({ kind: "wait", for: "disk" });
    const plan = await this.#context.turns.probes.run(() => this.#plan(damage, assignment));
    const isStale = cluster.assignmentOf(log.topic, log.partition)?.zkVersion !== assignment.zkVersion;
    if (this.#isClosed || this.pending.length > 0 || isStale) return;
    this.#successor = "to" in plan ? plan.to.broker : -1;
    if (plan.kind === "wait") return this.#wait(plan);
    if (plan.kind === "handOver") this.#handOver(plan.to, assignment, damage);
    if ("to" in plan) return this.#wait({ kind: "wait", for: "controller" });
    const wait = await this.#attempt(plan, damage);
    if (wait !== undefined) await this.#wait(wait);
  }

  async #plan(damage: Damage, assignment: Leadership): Promise<RepairPlan> {
    const { host, brokerId, config } = this.#context;
    const { log } = this;
    const probe = async (isWanted: (broker: number) => boolean): Promise<PeerState[]> => {
      const brokers = assignment.replicas.filter((id) => id !== brokerId && isWanted(id));
      const states = await Promise.all(brokers.map((id) => within(host.timers, PROBE_MS_MAX, this.#peer(id).state())));
      return states.filter((state) => state !== undefined);
    };
    const mayCopy = this.#steps.failedCopies < FAILED_COPIES_MAX;
    const peers = await probe((id) => id === assignment.leader);
    if (!mayCopy || !peers.some((peer) => isLeading(peer, assignment)))
      pushAll(peers, await probe((id) => id !== assignment.leader));
    // A replica that is still being filled says nothing about what was committed.
    const voters = assignment.replicas.filter(
      (id) => !this.#addingReplicas.includes(id) || assignment.isr.includes(id),
    );
    const isQuorum =
      config.recoveryWaitMs >= 0 &&
      hasQuorum(damage, {
        present: voters.filter((id) => id === brokerId || peers.some(({ broker }) => broker === id)).length,
        replicas: voters.length,
        allowsUnclean: log.config.uncleanLeaderElectionEnable,
      });
    this.#quorumSinceMs = isQuorum ? Math.min(this.#quorumSinceMs, this.#nowMs) : Infinity;
    const epoch = epochOf(damage.isSalvaged ? await localBatchAt(log, log.endOffset - 1) : undefined);
    return planRepair({
      self: { broker: brokerId, epoch, offset: log.endOffset, highWatermark: log.highWatermark },
      assignment,
      damage,
      peers,
      mayCopy,
      isCompacted: this.#context.logs.isCompacted(log),
      elapsedMs: this.#nowMs - this.#beganMs,
      hasWaited: this.#nowMs - this.#quorumSinceMs >= config.recoveryWaitMs,
      acceptsLoss: (await log.guarded(() => host.disk.stat(this.#acceptLossPath))) !== undefined,
    });
  }

  async #attempt(plan: Work, damage: Damage): Promise<Wait | undefined> {
    const { host, turns } = this.#context;
    const [log, blocked] = [this.log, this.#blocked];
    const key = plan.kind === "fill" ? `${plan.silent.join()} ${plan.mayLose}` : plan.kind;
    if (blocked?.key === key) {
      const lacksRoom = blocked.wait.for === "room" && !(await hasRoom(host.disk, log.directory, blocked.wait.bytes));
      if (lacksRoom || this.#nowMs < blocked.untilMs) return blocked.wait;
    }
    this.#progress.isThrottled = plan.kind === "copy" || (plan.kind === "fill" && !plan.leads);
    this.#progress.loggedMs = this.#nowMs;
    const turn = damage.isCorrupt ? turns[this.#progress.isThrottled ? "background" : "urgent"] : turns.probes;
    this.#waiting.end("Replica is no longer waiting", { partition: log.name });
    const wait = await turn.run(async () => {
      const step = this.#isClosed ? undefined : await log.guarded(() => this.#steps.prepare(log, damage, plan));
      if (!log.isOpen) this.close();
      if (step !== undefined && step.kind !== "wait") await this.#apply(step);
      return step?.kind === "wait" ? step : undefined;
    });
    const isFutile = plan.kind === "fill" && wait?.for === "replicas" && wait.brokers.length === plan.silent.length;
    this.#blocked = wait && { key, wait, untilMs: isFutile ? Infinity : this.#nowMs + this.#retries.next() };
    return wait;
  }

  async #apply(step: LogRepair): Promise<void> {
    const loaded = await this.#context.logs.repair(this.log, step, (bytes) => this.#pace(bytes));
    if (loaded === undefined || this.#isClosed) return this.close();
    if (step.kind !== "delete") this.#steps.survey = undefined;
    if (step.kind === "end" ? loaded.damage : step.kind === "salvage" && !loaded.damage?.isSalvaged) this.#failedEnds++;
    this.#blocked = undefined;
    this.#context.install((this.log = loaded));
  }

  async #pace(bytes: number): Promise<void> {
    const progress = this.#progress;
    this.#context.counts.bytes += bytes;
    progress.bytes += bytes;
    if (this.#nowMs - progress.loggedMs >= PROGRESS_MS) {
      progress.loggedMs = this.#nowMs;
      const { name: partition, sizeBytes: logBytes } = this.log;
      this.#context.logger.info("Repair in progress", { partition, bytesRead: progress.bytes, logBytes });
    }
    if (progress.isThrottled) await this.#context.throttle(bytes, this.#sleeper);
  }

  async #finish(): Promise<void> {
    const { host, logger } = this.#context;
    const { name: partition, endOffset } = this.log;
    await this.log.guarded(() => host.disk.remove(this.#acceptLossPath));
    if (this.#isClosed) return;
    this.#state = "whole";
    if (this.#isUnflushed === true)
      logger.info("Compared a log with the other replicas after a crash", { partition, endOffset });
    else if (this.#isUnflushed === false)
      logger.info("Repaired a damaged replica", { partition, endOffset, bytesRead: this.#progress.bytes });
  }

  #reportLoss(lost: readonly OffsetRange[]): void {
    if (lost.length === 0 || this.#hasReportedLoss) return;
    const { logger, counts } = this.#context;
    const { name: partition, damage } = this.log;
    const fields = { partition, offsets: formatRanges(lost), knownEndOffset: damage?.knownOffset };
    this.#hasReportedLoss = true;
    if (this.#isUnflushed === true && lost.every(isOpenEnded))
      return logger.warn("Going on without records that were not flushed before a crash", fields);
    counts.losses++;
    logger.error("Records are lost: no replica has them. The partition goes on with the remaining records", fields);
  }

  #handOver(to: PeerState, { leader, leaderEpoch, zkVersion, isr }: Leadership, { knownOffset }: Damage): void {
    const { brokerId, logger } = this.#context;
    const { topic, partition, name } = this.log;
    if (leader !== brokerId || zkVersion === this.#proposedAt) return;
    this.#proposedAt = zkVersion;
    const isrDecided: IsrSubject["isrDecided"] = (_, result) => {
      if (result.kind === "error") this.#proposedAt = -1;
      else {
        logger.warn("The last in-sync replica lacks records; handing over to the most complete replica", {
          partition: name,
          broker: to.broker,
        });
        if (to.offset < knownOffset) this.#reportLoss([{ from: to.offset, to: OPEN_END }]);
      }
      return "done";
    };
    this.#context.isr.propose({ topic, partition, isrDecided }, { leaderEpoch, zkVersion, isr: [...isr, to.broker] });
  }

  /** The controller learns this replica's state only from a response to LeaderAndIsr, so it is asked for one. */
  #wait(wait: Wait): Promise<void> {
    const { cluster } = this.#context;
    const { topic, partition, name, damage } = this.log;
    const subject = `${this.#state} ${this.#successor} ${cluster.assignmentOf(topic, partition)?.zkVersion}`;
    if (subject !== this.#notice.subject) this.#notice = { subject, dueMs: 0, backoff: new Backoff(...BACKOFF_MS) };
    if (this.#nowMs >= this.#notice.dueMs && !this.#isClosed) {
      cluster.notifyController();
      this.#notice.dueMs = wait.for === "controller" ? this.#nowMs + this.#notice.backoff.next() : Infinity;
    }
    this.#waiting.holds(() => ({
      message: this.#isUnflushed === true ? "Replica is waiting after a crash" : "Damaged replica is waiting",
      ...explanationOf(wait, this.#acceptLossPath),
      fields: { partition: name, lostOffsets: formatRanges(damage?.holes ?? []) },
    }));
    return this.#sleeper.sleep(this.#context.retryMs());
  }
}

function explanationOf(wait: Wait, acceptLossPath: string): Pick<ConditionReport, "reason" | "action"> {
  if (wait.for === "replicas")
    return {
      reason: `brokers ${wait.brokers.join(", ")} may have the missing records and do not respond`,
      action: `Start them. To give up those records instead, run "odradek recover --lost ${wait.brokers.join()}", or create the file ${acceptLossPath}`,
    };
  if (wait.for === "room")
    return {
      reason: `the repair needs ${Math.max(0, wait.bytes)} bytes beyond the disk's reserve`,
      action: "Free space on this disk, or move the replica to another broker",
    };
  return EXPLANATIONS[wait.for];
}

const EXPLANATIONS = {
  leader: {
    reason: "the partition has no working leader",
    action:
      'Start the brokers in its ISR, and check their logs. If they are lost for good, run "odradek recover --lost ID"',
  },
  controller: { reason: "the controller has not acted", action: "Check that ZooKeeper is up and has a controller" },
  disk: { reason: "the log is corrupt again after each repair", action: "Replace the disk" },
} as const;
