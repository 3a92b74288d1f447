import { Condition, type ConditionReport } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import { Backoff, Sleeper } from "../../host/wait.ts";
import type { TaskGroup } from "../../lib/task-group.ts";
import type { Link } from "../client/peer-link.ts";
import type { LogManager } from "../log/manager/log-manager.ts";
import type { PartitionLog } from "../log/log.ts";
import { ACCEPT_LOSS_FILE, formatRanges, type Damage, type OffsetRange } from "../log/recovery/damage-file.ts";
import type { LogRepair } from "../log/recovery/repair-log.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { Leadership } from "./partition.ts";
import type { IsrPort, IsrSubject } from "./ports.ts";
import { planRepair, type RepairPlan } from "./repair-plan.ts";

const RETRY_MS = 250;
/** If the leadership keeps coming back, the other replica is damaged too, and the records are copied instead. */
const HAND_OVERS_MAX = 2;
/** A repair that needs no operator ends sooner. */
const GRACE_MS = 2000;
/** The controller is notified again at doubling intervals between these two. */
const NOTIFY_MS_MIN = 1000;
const NOTIFY_MS_MAX = 60_000;

/** What repairs need from the rest of the cluster. */
export interface RepairCluster {
  /** From the controller's latest UpdateMetadata, which also covers replicas that it considers offline. */
  assignmentOf(topic: string, partition: number): Leadership | undefined;
  /** Undefined if the broker is not live. */
  linkTo(broker: number): Link | undefined;
  closeLinks(): void;
  /** Makes the controller send LeaderAndIsr for this broker's replicas again. */
  notifyController(): void;
}

export interface RepairsOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly tasks: TaskGroup;
  readonly brokerId: number;
  readonly logs: Pick<LogManager, "damageOf" | "repair">;
  readonly cluster: RepairCluster;
  readonly isr: IsrPort;
  /** Resolves when the partition's fetcher has finished its work in progress. */
  unfollow(name: string): Promise<void>;
  /** Called with the log that replaces a partition's log after each step. */
  onLog(log: PartitionLog): void;
}

interface Repair {
  log: PartitionLog;
  /** The base offset of a segment in which a read has found a corrupt batch, until it has been scanned. */
  suspect: number | undefined;
  /** The leader epoch in which this broker was leading when it found the damage; -1 if none. */
  readonly ledEpoch: number;
  /** The log end offset when the damage was found. */
  damagedEnd: number | undefined;
  /** The log is fit for use, and the replica waits for LeaderAndIsr. */
  whole: boolean;
  /** The state version at which it last proposed to hand over; -1 if it has not, or may try again. */
  proposedAt: number;
  handOvers: number;
  notifyAtMs: number;
  readonly notifyBackoff: Backoff;
  readonly waiting: Condition;
  readonly sleeper: Sleeper;
}

/**
 * Repairs replicas that have lost records (compare KIP-966). Such a replica neither leads nor follows, whatever the
 * controller says, so no other replica truncates to match it. If others are in sync, it reports a storage error, which
 * makes any controller remove it from the ISR and elect one of them. It then copies what it has lost: from the new
 * leader or, if it is the last in-sync replica, from any replica that has it.
 */
export class Repairs {
  readonly #options: RepairsOptions;
  /** By partition name. */
  readonly #repairs = new Map<string, Repair>();
  /** Repairs that ended with records lost for good. */
  losses = 0;

  constructor(options: RepairsOptions) {
    this.#options = options;
  }

  /** The number of replicas that are out of service for a repair. */
  get size(): number {
    return this.#repairs.size;
  }

  has(name: string): boolean {
    return this.#repairs.has(name);
  }

  /** Starts a repair if the log was loaded with damage. */
  opened(log: PartitionLog): void {
    if (this.#options.logs.damageOf(log) !== undefined) this.#start(log, -1);
  }

  /** Starts a repair after a read has found a corrupt batch. The caller must stop the replica. */
  corrupt(log: PartitionLog, baseOffset: number, ledEpoch: number): void {
    const repair = this.#repairs.get(log.name) ?? this.#start(log, ledEpoch);
    if (repair.suspect === undefined)
      this.#options.log.error("Read a corrupt batch; checking the log", { partition: log.name, segment: baseOffset });
    repair.suspect = Math.min(repair.suspect ?? baseOffset, baseOffset);
    repair.whole = false;
  }

  /** The response to a LeaderAndIsr state that the replica must not act on. Undefined if it may, which ends a repair. */
  refusal(name: string, { leader, leaderEpoch, isr, replicas }: Leadership): ErrorCode | undefined {
    const repair = this.#repairs.get(name);
    if (repair === undefined) return undefined;
    const { brokerId } = this.#options;
    // This broker has forgotten its pending ISR changes and perhaps the end of its log, so it needs a new epoch.
    if (leader === brokerId && leaderEpoch <= repair.ledEpoch && replicas.length > 1)
      return ErrorCode.KAFKA_STORAGE_ERROR;
    // The last in-sync replica reports no error: Apache's controller would not elect it again after the repair.
    if (!repair.whole) return isr.includes(brokerId) && isr.length > 1 ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE;
    repair.waiting.end("Repaired replica is back in service", { partition: name });
    this.cancel(name);
    if (leader < 0 && isr.includes(brokerId))
      this.#options.log.warn(
        "Repaired replica awaits its election; if the controller is Apache Kafka's, restart this broker to trigger it",
        { partition: name },
      );
    return undefined;
  }

  /** Called when the replica is deleted or its disk has failed. */
  cancel(name: string): void {
    const repair = this.#repairs.get(name);
    if (repair === undefined) return;
    this.#repairs.delete(name);
    repair.waiting.close();
    repair.sleeper.close();
    if (this.#repairs.size === 0) this.#options.cluster.closeLinks();
  }

  close(): void {
    for (const name of this.#repairs.keys()) this.cancel(name);
  }

  #start(log: PartitionLog, ledEpoch: number): Repair {
    const repair: Repair = {
      log,
      suspect: undefined,
      ledEpoch,
      damagedEnd: undefined,
      whole: false,
      proposedAt: -1,
      handOvers: 0,
      notifyAtMs: this.#nowMs + NOTIFY_MS_MIN,
      notifyBackoff: new Backoff(NOTIFY_MS_MIN, NOTIFY_MS_MAX),
      waiting: new Condition(this.#options.host, this.#options.log, { graceMs: GRACE_MS }),
      sleeper: new Sleeper(this.#options.host.timers),
    };
    this.#repairs.set(log.name, repair);
    this.#options.tasks.run(async () => {
      await this.#options.unfollow(log.name);
      while (this.#isCurrent(repair)) await this.#advance(repair);
    });
    return repair;
  }

  get #nowMs(): number {
    return this.#options.host.clock.monotonicMs();
  }

  #isCurrent(repair: Repair): boolean {
    return this.#repairs.get(repair.log.name) === repair;
  }

  async #advance(repair: Repair): Promise<void> {
    const { logs, cluster, log: logger } = this.#options;
    const { log, suspect } = repair;
    if (suspect !== undefined) {
      cluster.notifyController();
      repair.suspect = undefined;
      return this.#apply(repair, { kind: "check", from: suspect });
    }
    const damage = logs.damageOf(log);
    if (damage === undefined && !repair.whole) {
      logger.info("Repaired a damaged replica", { partition: log.name, endOffset: log.endOffset });
      Object.assign(repair, { whole: true, notifyAtMs: 0, notifyBackoff: new Backoff(NOTIFY_MS_MIN, NOTIFY_MS_MAX) });
    }
    const damagedEnd = (repair.damagedEnd ??= log.endOffset);
    const plan = await this.#plan(repair, damage);
    if (!this.#isCurrent(repair)) return;
    if (plan.kind === "wait") return this.#wait(repair, plan, damage);
    if (plan.kind === "handOver") {
      this.#handOver(repair, plan);
      return this.#wait(repair, { kind: "wait", for: "controller" }, damage);
    }
    // The log's former end is unknown. Once other replicas have extended it past what is known, it counts as restored.
    const lost = plan.lost.filter(
      ({ from }) => from < log.endOffset || from <= damagedEnd || from < (damage?.knownOffset ?? 0),
    );
    this.#reportLoss(log, lost);
    return this.#apply(repair, plan.step);
  }

  #reportLoss(log: PartitionLog, lost: readonly OffsetRange[]): void {
    if (lost.length === 0) return;
    this.losses++;
    this.#options.log.error("Records are lost: no replica has them. The partition goes on with the remaining records", {
      partition: log.name,
      offsets: formatRanges(lost),
      knownEndOffset: this.#options.logs.damageOf(log)?.knownOffset,
      damagedBytesIn: `${log.directory}/*.damaged`,
    });
  }

  #handOver(repair: Repair, { to, lost }: RepairPlan & { kind: "handOver" }): void {
    const { brokerId, cluster, isr, log: logger } = this.#options;
    const { topic, partition, name } = repair.log;
    const state = cluster.assignmentOf(topic, partition);
    if (state?.leader !== brokerId || state.isr.length > 1 || state.zkVersion === repair.proposedAt) return;
    repair.proposedAt = state.zkVersion;
    const isrDecided: IsrSubject["isrDecided"] = (_, result) => {
      if (result.kind === "error") repair.proposedAt = -1;
      else {
        Object.assign(repair, { notifyAtMs: 0, notifyBackoff: new Backoff(NOTIFY_MS_MIN, NOTIFY_MS_MAX) });
        logger.warn("The last in-sync replica has lost its log; handing over to the most complete replica", {
          partition: name,
          broker: to,
        });
        if (repair.handOvers++ === 0) this.#reportLoss(repair.log, lost);
      }
      return "done";
    };
    const { leaderEpoch, zkVersion } = state;
    isr.propose({ topic, partition, isrDecided }, { leaderEpoch, zkVersion, isr: [brokerId, to] });
  }

  async #plan({ log, handOvers }: Repair, damage: Damage | undefined): Promise<RepairPlan> {
    const { host, brokerId, cluster } = this.#options;
    const { topic, partition, startOffset } = log;
    const assignment = cluster.assignmentOf(topic, partition);
    if (damage === undefined || assignment === undefined) return { kind: "wait", for: "controller" };
    return planRepair({
      localId: brokerId,
      replica: { topic, partition, startOffset, epochs: damage.epochs },
      damage,
      isEmpty: log.sizeBytes === 0,
      mayHandOver: handOvers < HAND_OVERS_MAX,
      assignment,
      linkTo: (broker) => (this.#repairs.has(log.name) ? cluster.linkTo(broker) : undefined),
      acceptsLoss: async () => (await log.guarded(() => host.disk.stat(acceptLossPath(log)))) !== undefined,
    });
  }

  async #apply(repair: Repair, step: LogRepair): Promise<void> {
    const log = await this.#options.logs.repair(repair.log, step);
    if (!this.#isCurrent(repair)) return;
    if (log === undefined) return this.cancel(repair.log.name);
    repair.log = log;
    this.#options.onLog(log);
  }

  #wait(repair: Repair, plan: RepairPlan & { kind: "wait" }, damage: Damage | undefined): Promise<void> {
    const { cluster } = this.#options;
    if (plan.for === "controller" && this.#nowMs >= repair.notifyAtMs) {
      cluster.notifyController();
      repair.notifyAtMs = this.#nowMs + repair.notifyBackoff.next();
    }
    repair.waiting.holds(() => ({
      message: "Damaged replica is waiting",
      ...explanationOf(plan, repair.log),
      fields: { partition: repair.log.name, lostOffsets: formatRanges(damage?.holes ?? []) },
    }));
    return repair.sleeper.sleep(RETRY_MS);
  }
}

function acceptLossPath(log: PartitionLog): string {
  return `${log.directory}/${ACCEPT_LOSS_FILE}`;
}

function explanationOf(
  plan: RepairPlan & { kind: "wait" },
  log: PartitionLog,
): Pick<ConditionReport, "reason" | "action"> {
  if (plan.for === "replicas")
    return {
      reason: `brokers ${plan.brokers.join(", ")} may have the lost records and do not respond; the partition is unavailable`,
      action: `Start them. To give up those records instead, create the file ${acceptLossPath(log)}`,
    };
  return plan.for === "leader"
    ? {
        reason: "the partition has no working leader",
        action: "Start the brokers in the partition's ISR, and check their logs",
      }
    : {
        reason: "the controller has not acted",
        action: "Check that ZooKeeper is available and that a controller is elected",
      };
}
