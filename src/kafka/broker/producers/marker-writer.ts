import type { Host } from "../../../host/host.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { Marker } from "../../coordinators/transaction/types.ts";
import type { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { produceTo, type InSyncMin } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";

export interface MarkerWriterOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly inSyncMin: InSyncMin;
  readonly groups: Pick<GroupCoordinator, "endTransaction">;
  /** request.timeout.ms */
  readonly timeoutMs: number;
}

/** Appends markers to the partitions that this broker leads. Source: KafkaApis.handleWriteTxnMarkersRequest. */
export class MarkerWriter {
  readonly #options: MarkerWriterOptions;

  constructor(options: MarkerWriterOptions) {
    this.#options = options;
  }

  /** Appends before it returns, and resolves once all in-sync replicas have the marker. */
  async write(marker: Marker, topic: string, index: number): Promise<ErrorCode> {
    const { host, replicas, inSyncMin, groups, timeoutMs } = this.#options;
    const { producerId, producerEpoch, committed, coordinatorEpoch } = marker;
    const partition = replicas.find(topic, index);
    if (typeof partition === "number") return partition;
    const batch = buildEndTxnMarker(producerId, producerEpoch, {
      committed,
      coordinatorEpoch,
      timestamp: host.clock.wallMs(),
    });
    const { endOffset } = partition.log;
    const outcome = produceTo(partition, batch, { acks: -1, timeoutMs, origin: "coordinator" }, inSyncMin, host.timers);
    // The offsets need not wait for replication: the outcome is final, and a lost marker is written again.
    if (topic === GROUP_METADATA_TOPIC && partition.log.endOffset > endOffset)
      groups.endTransaction(index, producerId, committed);
    return (await outcome).error;
  }
}
