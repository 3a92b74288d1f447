import type { Timer } from "../../host/clock.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { TaskGroup } from "../../lib/async/task-group.ts";
import { someOf } from "../../lib/text/wording.ts";
import { ACCEPT_LOSS_FILE, LOSS_FILE } from "../log/files/names.ts";
import type { Loss } from "../log/files/side-files.ts";
import type { PartitionLog } from "../log/log.ts";
import type { LogManager } from "../log/manager/log-manager.ts";
import { isInternalTopic } from "../protocol/internal-topics.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { Leadership } from "./partition.ts";
import type { RepairCluster } from "./repair/context.ts";

const CHECK_MS = 5000;

export interface LostLogsOptions {
  readonly host: Pick<Host, "clock" | "timers" | "disk">;
  readonly brokerId: number;
  readonly logger: Logger;
  readonly tasks: TaskGroup;
  readonly logs: Pick<LogManager, "get">;
  readonly cluster: Pick<RepairCluster, "notifyController">;
}

interface LostPartition extends TopicPartition {
  /** Whether the loss is reported. */
  isMarked: boolean;
  /** `awaitsRole`: the loss is accepted, and the controller has to send LeaderAndIsr again. */
  state: "offline" | "awaitsRole" | "served";
}

/**
 * Keeps the partitions whose only replica was missing offline until the loss is accepted, because they would hand out
 * their offsets again. The mark is a file in the new log, so it outlasts a restart, and is gone when the right disk is
 * mounted or the topic is deleted. The loss is reported for as long as the file exists.
 *
 * As under a repair, the replica takes no role but reports no error. After a storage error, the topic could not be
 * deleted, and Apache's controller would not elect the replica again.
 */
export class LostLogs {
  /** Since the broker started, including those that are no longer reported. */
  total = 0;
  readonly #options: LostLogsOptions;
  readonly #condition: Condition;
  /** By name. */
  readonly #partitions = new Map<string, LostPartition>();
  #timer: Timer | undefined;
  #acceptsAll = false;
  #isClosed = false;

  constructor(options: LostLogsOptions) {
    this.#options = options;
    this.#condition = new Condition(options.host, options.logger, { lasting: true, graceMs: CHECK_MS, level: "error" });
  }

  /** Some of their names, those of users' topics first. Undefined if there is none. */
  get text(): string | undefined {
    const marked = [...this.#partitions].filter(([, { isMarked }]) => isMarked);
    if (marked.length === 0) return undefined;
    const rank = ({ topic }: TopicPartition): number => Number(isInternalTopic(topic));
    return someOf(marked.toSorted(([, a], [, b]) => rank(a) - rank(b)).map(([name]) => name));
  }

  acceptAll(): void {
    this.#acceptsAll = true;
  }

  /** `log` is the empty one that takes the lost one's place. */
  async mark(log: PartitionLog): Promise<void> {
    this.#options.logger.error("Records are lost: the partition's only replica is missing", { partition: log.name });
    await this.#writeMark(log);
  }

  async #writeMark(log: PartitionLog): Promise<void> {
    await log.guarded(async () => {
      // The operator may remove the mark while the broker is down, so it cannot be the only sign of the loss.
      await log.sideFiles.update({ awaitsGap: true });
      await log.sideFiles.writeLossFile("notAccepted");
    });
  }

  /** Whether the log is empty only because this broker has lost it, or has never caught up. */
  isBlank({ sideFiles, endOffset }: PartitionLog): boolean {
    return endOffset === 0 && sideFiles.state.isBlank === true;
  }

  /** For the replica from which a partition goes on, if all others are blank. It is then like an only replica. */
  async markIfBlank(log: PartitionLog): Promise<void> {
    if (!this.isBlank(log) || this.#partitions.has(log.name)) return;
    this.#options.logger.error("Records are lost: all of the partition's replicas are missing", {
      partition: log.name,
    });
    await this.#writeMark(log);
    await this.opened(log);
  }

  /** Called for each log before it gets a role. */
  async opened(log: PartitionLog): Promise<void> {
    const { name, topic, partition, sideFiles } = log;
    this.#partitions.delete(name);
    if (!sideFiles.hasLossFile) return;
    const loss = await this.#settle(log, false);
    const state = loss === "notAccepted" ? "offline" : "served";
    this.#partitions.set(name, { topic, partition, isMarked: true, state });
    this.total++;
    this.#report();
  }

  /** Whether the replica must not act on this LeaderAndIsr state. It may always follow another leader. */
  withholdsRole(name: string, { leader }: Leadership): boolean {
    const lost = this.#partitions.get(name);
    if (lost === undefined) return false;
    const hasOtherLeader = leader >= 0 && leader !== this.#options.brokerId;
    if (lost.state === "offline" && !hasOtherLeader) return true;
    lost.state = "served";
    return false;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#condition.close();
  }

  /** Reads the mark, and records in it any consent to the loss. Undefined if it is gone. */
  async #settle(log: PartitionLog, isServed: boolean): Promise<Loss | undefined> {
    const { host, logger } = this.#options;
    const consentPath = `${log.directory}/${ACCEPT_LOSS_FILE}`;
    const settled = await log.guarded(async () => {
      const loss = await log.sideFiles.readLossFile();
      if (loss !== "notAccepted") return { loss };
      // A log with records has been served by another engine, or filled by an operator.
      const goesOn = isServed || log.endOffset > 0 || this.#acceptsAll || log.config.uncleanLeaderElectionEnable;
      if (!goesOn && (await host.disk.stat(consentPath)) === undefined) return { loss };
      await log.sideFiles.update({ awaitsGap: undefined });
      await log.sideFiles.writeLossFile("accepted");
      await host.disk.remove(consentPath);
      logger.warn("The loss of a partition's only replica is accepted; it goes on without those records", {
        partition: log.name,
      });
      return { loss: "accepted" as const };
    });
    return settled === undefined ? "notAccepted" : settled.loss;
  }

  async #check(): Promise<void> {
    const { logs, cluster } = this.#options;
    for (const [name, lost] of this.#partitions) {
      if (this.#isClosed) return;
      const log = logs.get(lost.topic, lost.partition);
      const loss = log && (await this.#settle(log, lost.state === "served"));
      lost.isMarked = loss !== undefined;
      if (loss !== "notAccepted" && lost.state === "offline") lost.state = "awaitsRole";
      const isOver = log === undefined || (!lost.isMarked && lost.state === "served");
      if (isOver && this.#partitions.get(name) === lost) this.#partitions.delete(name);
    }
    if (!this.#isClosed && this.#has("awaitsRole")) cluster.notifyController();
    this.#timer = undefined;
    this.#report();
  }

  #has(state: LostPartition["state"]): boolean {
    return [...this.#partitions.values()].some((lost) => lost.state === state);
  }

  #report(): void {
    const { host, tasks } = this.#options;
    if (this.#isClosed) return;
    if (this.#partitions.size === 0) return this.#condition.end("No partition is marked as lost any more");
    this.#timer ??= host.timers.after(CHECK_MS, () => tasks.run(() => this.#check()));
    this.#condition.holds(() => ({
      message: "Partitions have lost their only replica",
      reason:
        "their logs were missing from log.dirs when the broker started. " +
        (this.#has("offline") ? "They stay offline until that loss is accepted" : "They go on without those records"),
      action:
        "If a disk is not mounted, stop the broker, mount it and start again. Otherwise remove the file " +
        `${LOSS_FILE} from each partition's directory to accept the loss, and restore the topics from a backup`,
      fields: { partitions: this.text },
    }));
  }
}
