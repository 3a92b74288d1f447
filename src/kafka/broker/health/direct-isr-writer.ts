import type { Logger } from "../../../host/log.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { IsrUpdates, PendingIsr } from "../../replication/isr-updates.ts";
import type { IsrResult } from "../../replication/ports.ts";
import type { InSyncMin } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { ISR_CHANGES_MAX, isSameTerm, writeIsrChanges, type IsrChange } from "../../znodes/isr-changes.ts";
import type { LeaderAndIsr } from "../../znodes/topic.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

export interface DirectIsrWriterOptions {
  readonly brokerId: number;
  readonly log: Logger;
  readonly tasks: TaskGroup;
  readonly zookeeper: ZooKeeperSession;
  readonly updates: Pick<IsrUpdates, "pending" | "decide">;
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly inSyncMin: InSyncMin;
}

/**
 * Writes the ISR changes of a leader that cannot reach the controller to ZooKeeper. An AlterIsr request that arrives after
 * all does no harm, because both writes are conditional on the same version.
 */
export class DirectIsrWriter {
  readonly #options: DirectIsrWriterOptions;
  #isWriting = false;

  constructor(options: DirectIsrWriterOptions) {
    this.#options = options;
  }

  /** A change that fails stays pending, for the next call. */
  writePending(): void {
    const { log, tasks, updates } = this.#options;
    if (this.#isWriting) return;
    this.#isWriting = true;
    tasks.run(async () => {
      const pending = updates.pending.filter((item) => this.#keepsMinimum(item));
      try {
        for (let at = 0; at < pending.length; at += ISR_CHANGES_MAX)
          await this.#write(pending.slice(at, at + ISR_CHANGES_MAX));
      } catch (error) {
        if (!isOperational(error)) throw error;
        log.warn("Retrying ISR change", { partitions: pending.length, error: toError(error) });
      }
      this.#isWriting = false;
    });
  }

  /** A smaller ISR would take no acks=all writes either, and no follower could replace this broker if it stopped. */
  #keepsMinimum({ subject, proposal }: PendingIsr): boolean {
    const { replicas, inSyncMin } = this.#options;
    const partition = replicas.find(subject.topic, subject.partition);
    if (typeof partition === "number") return false;
    return proposal.isr.length >= Math.min(inSyncMin(partition), partition.inSyncCount);
  }

  async #write(items: readonly PendingIsr[]): Promise<void> {
    const { brokerId, zookeeper, updates } = this.#options;
    const states = await zookeeper.run(writeIsrChanges(items.map((item) => changeOf(item, brokerId))));
    for (const [index, item] of items.entries()) {
      const result = resultOf(changeOf(item, brokerId), states[index]);
      if (result !== undefined) updates.decide(item, result);
    }
  }
}

function changeOf({ subject: { topic, partition }, proposal }: PendingIsr, leader: number): IsrChange {
  return { topic, partition, leader, ...proposal };
}

/** What the controller would have responded, given the state after the write. Undefined if nothing was written. */
function resultOf(change: IsrChange, state: LeaderAndIsr | undefined): IsrResult | undefined {
  if (state === undefined) return { kind: "error", error: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION };
  if (!isSameTerm(change, state)) return { kind: "error", error: ErrorCode.FENCED_LEADER_EPOCH };
  if (state.zkVersion === change.zkVersion) return undefined;
  if (state.isr.join() !== change.isr.join()) return { kind: "error", error: ErrorCode.INVALID_UPDATE_VERSION };
  return { kind: "state", ...state };
}
