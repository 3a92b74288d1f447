import type { Host } from "../../../host/host.ts";
import type { Eventually } from "../../../lib/async/eventually.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { Marker } from "../../coordinators/transaction/types.ts";
import type { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { openTransactionOf } from "../../replication/open-transactions.ts";
import type { Partition } from "../../replication/partition.ts";
import { produceTo, type InSyncMin, type Produced } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";

export interface MarkerWriterOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly inSyncMin: InSyncMin;
  readonly groups: Pick<GroupCoordinator, "endTransaction">;
  /** request.timeout.ms */
  readonly timeoutMs: number;
  onHeld(partition: Partition): void;
}

/** Appends markers to the partitions that this broker leads. Source: KafkaApis.handleWriteTxnMarkersRequest. */
export class MarkerWriter {
  readonly #options: MarkerWriterOptions;

  constructor(options: MarkerWriterOptions) {
    this.#options = options;
  }

  /** Appends before it returns, and resolves once all in-sync replicas have the marker. */
  async write(marker: Marker, topic: string, index: number): Promise<ErrorCode> {
    const { replicas, inSyncMin } = this.#options;
    const partition = replicas.find(topic, index);
    if (typeof partition === "number") return partition;
    const { isDoubted = false, producerId } = marker;
    // The marker is then refused until the leader has ended that transaction, and its retry ends nothing.
    if (isDoubted && partition.isLeader && openTransactionOf(partition.log, producerId) !== undefined) {
      partition.hold(producerId);
      this.#options.onHeld(partition);
    }
    return (await this.#append(marker, partition, inSyncMin)).error;
  }

  /**
   * Ends a transaction in doubt, and releases its producer. Returns false if the log has refused the marker. If the marker is
   * not replicated, the next leader asks again.
   */
  writeOwn(marker: Marker, partition: Partition): boolean {
    const { endOffset } = partition.log;
    const wasHeld = partition.heldProducers?.has(marker.producerId) === true;
    partition.release(marker.producerId);
    void this.#append(marker, partition, () => 0);
    const isAppended = partition.log.endOffset > endOffset;
    if (wasHeld && !isAppended) partition.hold(marker.producerId);
    return isAppended;
  }

  #append(marker: Marker, partition: Partition, inSyncMin: InSyncMin): Eventually<Produced> {
    const { host, groups, timeoutMs } = this.#options;
    const { producerId, producerEpoch, committed, coordinatorEpoch } = marker;
    const batch = buildEndTxnMarker(producerId, producerEpoch, {
      committed,
      coordinatorEpoch,
      timestamp: host.clock.wallMs(),
    });
    const { endOffset } = partition.log;
    const outcome = produceTo(partition, batch, { acks: -1, timeoutMs, origin: "coordinator" }, inSyncMin, host.timers);
    // The offsets need not wait for replication: the outcome is final, and a lost marker is written again.
    if (partition.topic === GROUP_METADATA_TOPIC && partition.log.endOffset > endOffset)
      groups.endTransaction(partition.partition, producerId, committed);
    return outcome;
  }
}
