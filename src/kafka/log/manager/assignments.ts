import { Slots } from "../../../lib/async/slots.ts";
import { directoryConflict } from "../files/directory-conflict.ts";
import { partitionName } from "../files/names.ts";
import { SideFiles } from "../files/side-files.ts";
import { isOtherTopic, isSameTopic, type TopicIdentity } from "../files/topic-identity.ts";
import type { PartitionLog } from "../log.ts";
import type { SetAsideReason } from "../set-aside/entry.ts";
import type { LogStore } from "./log-store.ts";

/** Matches the logs on the disks with the partitions that the controller assigns, and sets aside those that do not fit. */
export class Assignments {
  readonly #store: LogStore;
  readonly #recoveries = new Slots(1);

  constructor(store: LogStore) {
    this.#store = store;
  }

  /** Whether the log is known to belong to an earlier topic of the same name. */
  isOtherTopic(log: PartitionLog, identity: TopicIdentity | undefined): boolean {
    return isOtherTopic(log.sideFiles.state.identity, identity);
  }

  /** Records that the log belongs to this topic. Retention and compaction may then change it. */
  async confirm(log: PartitionLog, identity: TopicIdentity | undefined, topicId?: string): Promise<void> {
    this.#store.unconfirmed.delete(log.name);
    if (topicId !== undefined && log.sideFiles.hasOtherTopicId(topicId))
      await log.guarded(() => log.sideFiles.removeTopicId());
    if (identity === undefined || isSameTopic(log.sideFiles.state.identity, identity)) return;
    await log.guarded(() => log.sideFiles.setIdentity(identity));
  }

  /** Takes the partition's logs out of service, and keeps the records. False if the disk failed or they are closing. */
  async setAside(name: string, reason: SetAsideReason): Promise<boolean> {
    while (this.#store.busy.has(name)) await this.#store.busy.get(name);
    if (this.#store.state === "closed") return false;
    const { current, future } = this.#store.take(name);
    if (future !== undefined)
      await (current === undefined ? this.setAsideLog(future, reason) : this.#store.discard(future));
    return current === undefined || this.setAsideLog(current, reason);
  }

  /** For a log that is no longer registered. */
  async setAsideLog(log: PartitionLog, reason: SetAsideReason): Promise<boolean> {
    const store = this.#store;
    const directory = store.directoryOf(log);
    if (directory === undefined || log.sizeBytes === 0) return store.discard(log);
    const { topic, partition, startOffset, endOffset, highWatermark } = log;
    const { disk } = store.context;
    await store.onDisk(directory.path, async () => {
      await store.closeLog(directory, log);
      if (directory.failure !== undefined) return;
      const note = { topic, partition, reason, startOffset, endOffset, highWatermark };
      await store.setAside.add(directory.path, note, async (target) => {
        await disk.rename(log.directory, target);
        await disk.syncDirectory(target.slice(0, target.lastIndexOf("/")));
      });
    });
    await log.abandon();
    return (await store.forget([log])).length === 0;
  }

  /** Brings back the log of a partition that is assigned to this broker again, if it is the same topic's. */
  async restore(topic: string, partition: number, identity: TopicIdentity | undefined): Promise<void> {
    const store = this.#store;
    const { disk, log: logger } = store.context;
    const name = partitionName(topic, partition);
    for (const entry of store.setAside.logsOf(name)) {
      const directory = store.live().find(({ path }) => entry.path.startsWith(`${path}/`));
      if (directory === undefined || store.current.has(name)) continue;
      await store.onDisk(directory.path, async () => {
        if ((await disk.stat(entry.directory)) === undefined) return;
        const stored = (await SideFiles.load(disk, { path: entry.directory })).state.identity;
        // Without proof either way, a log that was merely unassigned comes back, as it would under Apache Kafka.
        if (!isSameTopic(stored, identity) && (entry.reason !== "unassigned" || isOtherTopic(stored, identity))) return;
        directory.arriving.add(entry);
        await directory.saveCheckpoints();
        if (directory.failure !== undefined) return;
        const error = directoryConflict(disk, directory.path, name);
        if (error !== undefined) {
          logger.error("Failed to bring back a log that was set aside", { partition: name, error });
          directory.arriving.delete(entry);
          return directory.saveCheckpoints();
        }
        disk.renameSync(entry.directory, `${directory.path}/${name}`);
        await directory.syncEntries();
        const { startOffset, endOffset, highWatermark } = entry;
        const offsets = { startOffset, recoveryPoint: endOffset, highWatermark };
        const place = { topic, partition, logDirectory: directory.path, name };
        const log = await store.open({ ...place, ...offsets, clean: false, recoveries: this.#recoveries });
        if (store.state === "closed" || directory.failure !== undefined) return log.abandon();
        store.current.set(name, store.watchTruncation(log));
        directory.arriving.delete(entry);
        logger.info("Brought back a log that was set aside", { partition: name, path: entry.path });
        await directory.saveCheckpoints();
        await store.setAside.remove(entry);
      });
    }
  }
}
