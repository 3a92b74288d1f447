import type { Timer, Timers } from "../../../host/clock.ts";
import { isOperational } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { withoutState } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache, PartitionMetadata } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";

/** By then the controller has resent most partitions, and those need no lookup in ZooKeeper. */
const DELAY_MS = 2000;

export interface MissedTopicDeletionsOptions {
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly zookeeper: ZooKeeperSession;
  readonly timers: Timers;
  readonly tasks: TaskGroup;
  /** Called after the partitions were removed from the metadata. */
  onDeleted(partitions: readonly PartitionMetadata[]): void;
}

/**
 * Finds topic deletions that this broker missed. A deletion waits only for live brokers with a replica. Updates queued for
 * the other brokers are lost when the controller or their registration changes, and are never resent, so this checks
 * ZooKeeper. Apache Kafka keeps such a topic until the broker restarts (MetadataCache.scala); see docs/reference/differences.md.
 */
export class MissedTopicDeletions {
  readonly #options: MissedTopicDeletionsOptions;
  #timer: Timer | undefined;

  constructor(options: MissedTopicDeletionsOptions) {
    this.#options = options;
  }

  /** Schedules a check of every partition that is in the metadata now. */
  suspect(): void {
    const { metadata, timers, tasks } = this.#options;
    const known = metadata.topics.flatMap((topic) => metadata.partitions(topic));
    this.#timer?.cancel();
    if (known.length > 0) this.#timer = timers.after(DELAY_MS, () => tasks.run(() => this.#check(known)));
  }

  close(): void {
    this.#timer?.cancel();
  }

  async #check(known: readonly PartitionMetadata[]): Promise<void> {
    const { metadata, topicIds, zookeeper } = this.#options;
    const isUnchanged = (one: PartitionMetadata): boolean => metadata.partition(one.topic, one.partition) === one;
    try {
      const missing = await zookeeper.run(withoutState(known.filter(isUnchanged)));
      // A partition that was updated in the meantime has been recreated.
      const deleted = missing.filter(isUnchanged);
      for (const { topic, partition } of deleted) metadata.remove(topic, partition);
      if (deleted.length > 0) this.#options.onDeleted(deleted);
      await topicIds.verify();
    } catch (error) {
      // If the session was lost, the next registration triggers another check.
      if (!isOperational(error)) throw error;
    }
  }
}
