import { Condition } from "../../../host/condition.ts";
import { Sleeper, within } from "../../../host/wait.ts";
import { assert, assertNever } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { isBlank } from "../../log/files/condition.ts";
import type { LossCause } from "../../loss/loss.ts";
import { raisesAlarm } from "../../loss/recent-losses.ts";
import { formatRanges, type Damage, type OffsetRange } from "../../log/files/damage.ts";
import { hasRoom } from "../../log/files/disk-room.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { LogRepair } from "../../log/recovery/repair-log.ts";
import { SegmentGone } from "../../log/segments/segment.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import type { Leadership } from "../partition.ts";
import type { IsrProposal, IsrSubject } from "../ports.ts";
import type { RepairContext } from "./context.ts";
import { explanationOf } from "./explanations.ts";
import type { GivenUp } from "./fill.ts";
import { epochOf, localBatchAt, Peer, type PeerState } from "./peer.ts";
import { isLeading, type Wait, type Work } from "./plan.ts";
import {
  isChange,
  RepairCore,
  type HandOver,
  type ProbeResult,
  type RepairCause,
  type RepairEffect,
  type RepairInput,
  type RepairTask,
  type RequestedChange,
  type Situation,
  type WorkResult,
} from "./repair-core.ts";
import { RepairSteps } from "./steps.ts";
import { runInTurn } from "./turns.ts";

/** A repair that needs no operator ends sooner. */
const GRACE_MS = 2000;
const PROBE_MS_MAX = 3000;
const PROGRESS_MS = 10_000;

/** Runs the repair of one replica, performing the core's effects and tasks on the log, the network and timers. */
export class Repair {
  log: PartitionLog;
  readonly #context: RepairContext;
  readonly #core: RepairCore;
  readonly #steps: RepairSteps;
  readonly #sleeper: Sleeper;
  readonly #waiting: Condition;
  readonly #progress = { bytes: 0, loggedMs: 0 };
  readonly #earlierIsr: readonly number[];
  #hasConsent = false;

  constructor(context: RepairContext, log: PartitionLog, ledEpoch: number, earlierIsr: readonly number[]) {
    const { host, logger, brokerId } = context;
    this.log = log;
    this.#context = context;
    this.#earlierIsr = earlierIsr;
    this.#core = new RepairCore({ brokerId, ledEpoch, beganMs: this.#nowMs });
    this.#sleeper = new Sleeper(host.timers);
    this.#waiting = new Condition(host, logger, { graceMs: GRACE_MS });
    this.#progress.loggedMs = this.#nowMs;
    const pace = async (bytes: number): Promise<void> => {
      await this.#pace(bytes);
      if (this.#isClosed) throw new SegmentGone();
    };
    const peer = (broker: number): Peer => this.#peer(broker, pace);
    const onLoss = (ranges: readonly OffsetRange[]): void => this.#tell({ kind: "lost", ranges });
    const isCompacted = (current: PartitionLog): boolean => context.logs.isCompacted(current);
    const hasConsent = (): boolean => this.#hasConsent;
    const recordLoss = (givenUp: GivenUp): Promise<boolean> => this.#recordLoss(givenUp);
    const { cluster } = context;
    this.#steps = new RepairSteps(
      { disk: host.disk, logger, pace, peer, onLoss, isCompacted, hasConsent, recordLoss, cluster },
      log,
    );
  }

  get status(): Pick<RepairCore, "isWhole" | "awaitsConsent" | "awaitedBrokers" | "isMissing"> {
    return this.#core;
  }

  async run(): Promise<void> {
    while (!this.#isClosed) await this.#advance({ kind: "next" });
  }

  close(): void {
    this.#tell({ kind: "close" });
    this.#waiting.close();
    this.#sleeper.close();
  }

  /** The change is applied before the next plan. */
  request(change: RequestedChange): void {
    this.#tell({ kind: "requested", change });
  }

  /** Whether the repair covers the segment with this base offset without a further request. */
  willCheck(offset: number): boolean {
    const { damage } = this.log;
    const awaitsSurvey = damage?.isCorrupt === true && !damage.isSalvaged;
    const isKnown = awaitsSurvey && damage.from <= offset && this.#steps.covers(offset);
    return isKnown || this.#core.willCheck(offset);
  }

  /** The response to a LeaderAndIsr state that the replica must not act on. Undefined if it may. */
  refusal(leadership: Leadership): ErrorCode | undefined {
    const decision = this.#core.onLeaderAndIsr(leadership);
    if (decision === "takeNoRole") return ErrorCode.NONE;
    // A storage error makes any controller remove the replica from the ISR, and raise the leader epoch.
    if (decision !== "serve") return ErrorCode.KAFKA_STORAGE_ERROR;
    const { brokerId, logger } = this.#context;
    const partition = this.log.name;
    this.#waiting.end("Replica is back in service", { partition });
    if (leadership.leader < 0 && leadership.isr.includes(brokerId))
      logger.warn("Replica awaits its election; under Apache Kafka's controller, restart this broker", { partition });
    return undefined;
  }

  get #nowMs(): number {
    return this.#context.host.clock.monotonicMs();
  }

  get #isClosed(): boolean {
    return this.#core.state.kind === "closed";
  }

  #recordLoss({ isEndLost, holes }: GivenUp): Promise<boolean> {
    const { log } = this;
    const { damage, assignment } = this.#situation;
    const cause = causeOfLoss(log);
    const hasSyncedTransactions =
      cause === "power-cut" && damage?.mayLackEnd === true && assignment?.replicas.length === 1;
    // Any hole in that topic may have had an id's last record.
    const mayLackDecision = isEndLost || log.topic === TRANSACTION_STATE_TOPIC;
    return this.#context.cluster.recordLoss(log, {
      cause,
      timeMs: this.#context.host.clock.wallMs(),
      afterEpoch: Math.max(assignment?.leaderEpoch ?? 0, log.latestEpoch ?? 0),
      knownEnd: isEndLost ? (damage?.knownOffset ?? 0) : 0,
      margin: isEndLost ? undefined : 0,
      abortsTransactions: mayLackDecision && !hasSyncedTransactions,
      holes,
    });
  }

  async #handOver(handOver: HandOver, proposal: IsrProposal): Promise<void> {
    const isRecorded = !handOver.isEndLost || (await this.#recordLoss({ isEndLost: true, holes: [] }));
    if (!isRecorded || this.#isClosed) return this.#tell({ kind: "handOverRefused" });
    const isrDecided: IsrSubject["isrDecided"] = (_, result) => {
      this.#tell(result.kind === "error" ? { kind: "handOverRefused" } : { kind: "handOverAccepted", handOver });
      return "done";
    };
    this.#context.isr.propose({ topic: this.log.topic, partition: this.log.partition, isrDecided }, proposal);
  }

  #peer(broker: number, pace?: (bytes: number) => Promise<void>): Peer {
    return new Peer(broker, () => (this.#isClosed ? undefined : this.#context.cluster.linkTo(broker)), this.log, pace);
  }

  get #situation(): Situation {
    const { topic, partition, damage, config } = this.log;
    const assignment = this.#context.cluster.assignmentOf(topic, partition);
    return { nowMs: this.#nowMs, damage, assignment, inSyncMin: config.minInsyncReplicas };
  }

  get #isThrottled(): boolean {
    return this.#core.isThrottled(this.#situation);
  }

  #step(input: RepairInput): RepairTask | undefined {
    const { effects, task } = this.#core.step(input, this.#situation);
    for (const effect of effects) this.#perform(effect);
    return task;
  }

  /** For an input that starts no task. */
  #tell(input: RepairInput): void {
    const task = this.#step(input);
    assert(task === undefined, "a repair runs one task at a time");
  }

  /** Resolves at the end of the round. */
  async #advance(input: RepairInput): Promise<void> {
    const { host, turns } = this.#context;
    const task = this.#step(input);
    if (task === undefined) return;
    switch (task.kind) {
      case "probe": {
        const result = await turns.probes.run(() => this.#probe(task.assignment, task.leaderSuffices));
        return this.#advance({ kind: "probed", result });
      }
      case "checkRoom":
        return this.#advance({
          kind: "roomChecked",
          hasRoom: await hasRoom(host.disk, this.log.directory, task.bytes),
        });
      case "work":
        return this.#work(task.work, task.damage);
      case "apply":
        return this.#apply(task.change);
      case "sleep":
        return this.#sleep(task.wait, task.cause);
      default:
        return assertNever(task);
    }
  }

  #perform(effect: RepairEffect): void {
    const { cluster, tasks, logger, counts } = this.#context;
    const { name: partition, damage, endOffset } = this.log;
    switch (effect.kind) {
      case "notifyController":
        return cluster.notifyController();
      case "proposeIsr":
        return tasks.run(() => this.#handOver(effect.handOver, effect.proposal));
      case "reportMissing":
        counts.losses++;
        return logger.error("Records are lost: no in-sync replica of the partition has its log any more", {
          partition,
        });
      case "reportHandOver":
        return logger.warn("The last in-sync replica lacks records; handing over to the most complete replica", {
          partition,
          broker: effect.broker,
        });
      case "reportLoss": {
        const fields = { partition, offsets: formatRanges(effect.ranges), knownEndOffset: damage?.knownOffset };
        if (raisesAlarm(this.log.topic, causeOfLoss(this.log))) counts.losses++;
        if (effect.isUnflushedEnd)
          return logger.warn("Going on without any records that were not synced before a power cut", fields);
        return logger.error(
          "Records are lost: no replica has them. The partition goes on with the remaining records",
          fields,
        );
      }
      case "reportRepaired":
        if (effect.cause === "crash")
          return logger.info("Compared a log with the other replicas after a crash", { partition, endOffset });
        return logger.info("Repaired a damaged replica", { partition, endOffset, bytesRead: this.#progress.bytes });
      default:
        return assertNever(effect);
    }
  }

  async #probe(assignment: Leadership, leaderSuffices: boolean): Promise<ProbeResult> {
    const { brokerId, config, logs, cluster } = this.#context;
    const { log } = this;
    if (this.#core.awaitsConsent) this.#hasConsent ||= await cluster.hasConsent(log);
    const others = assignment.replicas.filter((id) => id !== brokerId);
    const peers = await this.#statesOf(others.filter((id) => id === assignment.leader));
    const knowsEnough = leaderSuffices && peers.some((peer) => isLeading(peer, assignment));
    if (!knowsEnough) pushAll(peers, await this.#statesOf(others.filter((id) => id !== assignment.leader)));
    const atMs = this.#nowMs;
    // Before salvage, the last batch may be corrupt.
    const lastBatch = log.damage?.isSalvaged === true ? await localBatchAt(log, log.endOffset - 1) : undefined;
    return {
      peers,
      atMs,
      self: {
        broker: brokerId,
        epoch: epochOf(lastBatch),
        offset: log.endOffset,
        highWatermark: log.highWatermark,
        isBlank: isBlank(log),
      },
      earlierIsr: this.#earlierIsr,
      isCompacted: logs.isCompacted(log),
      allowsUnclean: log.config.uncleanLeaderElectionEnable,
      recoveryWaitMs: config.recoveryWaitMs,
      hasConsent: this.#hasConsent,
      acceptsBlank: log.config.uncleanLeaderElectionEnable || config.hasTemporaryLogs === true,
    };
  }

  /** Leaves out the brokers that do not respond in time. */
  async #statesOf(brokers: readonly number[]): Promise<PeerState[]> {
    const { timers } = this.#context.host;
    const states = await Promise.all(brokers.map((id) => within(timers, PROBE_MS_MAX, this.#peer(id).state())));
    return states.filter((state) => state !== undefined);
  }

  async #work(work: Work, damage: Damage): Promise<void> {
    const { log } = this;
    this.#progress.loggedMs = this.#nowMs;
    this.#waiting.end("Replica is no longer waiting", { partition: log.name });
    const outcome = await this.#inTurn(damage, async () => {
      const done = this.#isClosed ? undefined : await log.guarded(() => this.#steps.run(log, damage, work));
      const result = done ?? ({ kind: "abandoned" } as const);
      if (!log.isOpen) this.close();
      // Applying a change reads the log again, so it keeps the turn. A wait does not.
      if (isChange(result)) await this.#advance({ kind: "worked", result });
      return result;
    });
    if (!isChange(outcome)) await this.#advance({ kind: "worked", result: outcome });
  }

  #inTurn(damage: Damage, task: () => Promise<WorkResult>): Promise<WorkResult> {
    // Sound files need little reading, so they do not queue behind long repairs.
    if (!damage.isCorrupt) return this.#context.turns.probes.run(task);
    return runInTurn(this.#context, () => this.#isThrottled, task);
  }

  async #apply(change: LogRepair): Promise<void> {
    this.#steps.applying(change, this.log, { isCompacted: this.#context.logs.isCompacted(this.log) });
    const endsStaleness = change.kind === "end" && this.log.damage?.isStale === true;
    const loaded = await this.#context.logs.repair(this.log, change, (bytes) => this.#pace(bytes));
    if (loaded === undefined || this.#isClosed) return this.close();
    if (endsStaleness)
      this.#context.fillings.set(loaded, { endOffset: loaded.endOffset, wallMs: this.#context.host.clock.wallMs() });
    this.log = loaded;
    this.#steps.applied(change);
    this.#tell({ kind: "applied" });
    this.#context.install(loaded);
  }

  #sleep(wait: Wait, cause: RepairCause | undefined): Promise<void> {
    const { name, topic, damage } = this.log;
    this.#waiting.holds(() => ({
      message: cause === "crash" ? "Replica is waiting after a crash" : "Damaged replica is waiting",
      ...explanationOf(wait, topic),
      fields: { partition: name, lostOffsets: formatRanges(damage?.holes ?? []) },
    }));
    return this.#sleeper.sleep(this.#context.retryMs());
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
    if (this.#isThrottled) await this.#context.limiter.take(bytes, this.#sleeper);
  }
}

function causeOfLoss(log: PartitionLog): LossCause {
  if (isBlank(log)) return "missing-log";
  return log.damage?.isUnflushed === true ? "power-cut" : "repair";
}
