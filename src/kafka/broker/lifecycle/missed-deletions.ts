import type { Timer, Timers } from "../../../host/clock.ts";
import { errorCode } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/task-group.ts";
import { withoutState } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache, PartitionMetadata } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";

/** By then a controller has told of most partitions anew, and ZooKeeper need not be asked about those. */
const DELAY_MS = 2000;

export interface MissedDeletionsOptions {
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly zookeeper: ZooKeeperSession;
  readonly timers: Timers;
  readonly tasks: TaskGroup;
  /** They have left the metadata. */
  onDeleted(partitions: readonly PartitionMetadata[]): void;
}

/**
 * A deletion waits only for brokers that have a replica. What a controller had yet to tell the others ends with it, or
 * with their registration, and nobody speaks of that topic again: so ZooKeeper is asked. Apache's broker keeps such a
 * topic until it starts again (MetadataCache.scala); docs/compat.md.
 */
export class MissedDeletions {
  readonly #options: MissedDeletionsOptions;
  #timer: Timer | undefined;

  constructor(options: MissedDeletionsOptions) {
    this.#options = options;
  }

  /** Anything that is in the metadata now may have been deleted. */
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
    const isUntold = (one: PartitionMetadata): boolean => metadata.partition(one.topic, one.partition) === one;
    try {
      const missing = await zookeeper.run(withoutState(known.filter(isUntold)));
      // What was told of meanwhile has been made anew.
      const deleted = missing.filter(isUntold);
      for (const { topic, partition } of deleted) metadata.remove(topic, partition);
      if (deleted.length > 0) this.#options.onDeleted(deleted);
      await topicIds.verify();
    } catch (error) {
      // After a lost session the next registration brings another check.
      if (errorCode(error) === undefined) throw error;
    }
  }
}
