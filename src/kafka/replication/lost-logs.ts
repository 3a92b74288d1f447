import type { Timer } from "../../host/clock.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { TaskGroup } from "../../lib/async/task-group.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { LOSS_FILE } from "../log/files/names.ts";
import type { PartitionLog } from "../log/log.ts";
import type { LogManager } from "../log/manager/log-manager.ts";
import { isInternalTopic } from "../protocol/internal-topics.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";

const CHECK_MS = 5000;

export interface LostLogsOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly logger: Logger;
  readonly tasks: TaskGroup;
  readonly logs: Pick<LogManager, "get">;
}

/**
 * Reports the partitions that started again empty because their only replica was missing. The mark is a file in the new
 * log, so it outlasts a restart, and is gone when the right disk is mounted or the topic is deleted.
 */
export class LostLogs {
  /** Since the broker started, including those that are no longer reported. */
  total = 0;
  readonly #options: LostLogsOptions;
  readonly #condition: Condition;
  /** By name. */
  readonly #partitions = new Map<string, TopicPartition>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: LostLogsOptions) {
    this.#options = options;
    this.#condition = new Condition(options.host, options.logger, { lasting: true, graceMs: CHECK_MS, level: "error" });
  }

  /** Some of their names, those of users' topics first. Undefined if there is none. */
  get text(): string | undefined {
    if (this.#partitions.size === 0) return undefined;
    const rank = ({ topic }: TopicPartition): number => Number(isInternalTopic(topic));
    return someOf([...this.#partitions].toSorted(([, a], [, b]) => rank(a) - rank(b)).map(([name]) => name));
  }

  /** `log` is the empty one that takes the lost one's place. */
  async mark(log: PartitionLog): Promise<void> {
    this.#options.logger.error("Records are lost: the partition's only replica is missing. It starts again empty", {
      partition: log.name,
    });
    await log.guarded(() => Promise.resolve(log.sideFiles.createLossFile()));
  }

  /** Called for each log before it gets a role. */
  opened({ name, topic, partition, sideFiles }: PartitionLog): void {
    if (!sideFiles.hasLossFile) return;
    this.#partitions.set(name, { topic, partition });
    this.total++;
    this.#report();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#condition.close();
  }

  async #check(): Promise<void> {
    for (const [name, { topic, partition }] of this.#partitions) {
      const files = this.#options.logs.get(topic, partition)?.sideFiles;
      await files?.checkLossFile().catch(ignoreOperational);
      if (files?.hasLossFile !== true) this.#partitions.delete(name);
    }
    this.#timer = undefined;
    this.#report();
  }

  #report(): void {
    const { host, tasks } = this.#options;
    if (this.#isClosed) return;
    if (this.#partitions.size === 0) return this.#condition.end("No partition is marked as lost any more");
    this.#timer ??= host.timers.after(CHECK_MS, () => tasks.run(() => this.#check()));
    this.#condition.holds(() => ({
      message: "Partitions have lost their only replica",
      reason: "their logs were missing from log.dirs when the broker started",
      action:
        "If a disk is not mounted, stop the broker, mount it and start again. Otherwise restore the topics from a backup, " +
        `and remove the file ${LOSS_FILE} from each partition's directory`,
      fields: { partitions: this.text },
    }));
  }
}
