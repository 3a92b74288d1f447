import { partitionName } from "../../admin/partitions.ts";
import { OPEN_STATES, type AbortPlan, type OpenTransaction, type StableOffset } from "../../admin/transactions.ts";
import type { UndecidedDescription } from "../../admin/undecided.ts";
import type { DescribedTransaction, ListedTransaction } from "../../kafka/client/admin/transaction-admin.ts";
import { fittedTable, type Cell } from "./table.ts";

/** The output of `odradek transactions`, as lines. */

export function listedLines(listed: readonly ListedTransaction[]): string[] {
  return fittedTable(
    ["TRANSACTIONAL-ID", "COORDINATOR", "PRODUCER-ID", "STATE"],
    listed.map(({ transactionalId, coordinator, producerId, state }) => [
      transactionalId,
      coordinator,
      producerId,
      state,
    ]),
  );
}

export function describedLines(described: readonly DescribedTransaction[], nowMs: number): string[] {
  return fittedTable(
    ["TRANSACTIONAL-ID", "COORDINATOR", "PRODUCER-ID", "EPOCH", "STATE", "OPEN-MS", "TIMEOUT-MS", "PARTITIONS"],
    described.map((one) => [
      one.transactionalId,
      one.coordinator,
      one.producerId,
      one.producerEpoch,
      one.state,
      OPEN_STATES.includes(one.state) ? Math.max(0, Math.floor(nowMs - one.startTimeMs)) : null,
      one.timeoutMs,
      one.partitions.length === 0 ? null : one.partitions.map(partitionName).join(","),
    ]),
  );
}

const OPEN_TITLES = ["START-OFFSET", "PRODUCER-ID", "EPOCH", "TRANSACTIONAL-ID", "STATE"];

function openCells({ startOffset, producerId, producerEpoch, transactionalId, state }: OpenTransaction): Cell[] {
  return [startOffset, producerId, producerEpoch, transactionalId, state];
}

export function hangingLines(hanging: readonly OpenTransaction[]): string[] {
  return fittedTable(
    ["TOPIC", "PARTITION", ...OPEN_TITLES],
    hanging.map((one) => [one.topic, one.partition, ...openCells(one)]),
  );
}

/** One row for each open transaction, and one for each partition that has none. */
export function stableOffsetLines(partitions: readonly StableOffset[]): string[] {
  return fittedTable(
    ["TOPIC", "PARTITION", "LAST-STABLE-OFFSET", "HIGH-WATERMARK", ...OPEN_TITLES],
    partitions.flatMap(({ topic, partition, lastStableOffset, highWatermark, transactions }) =>
      (transactions.length === 0 ? [OPEN_TITLES.map(() => null)] : transactions.map(openCells)).map((cells) => [
        topic,
        partition,
        lastStableOffset,
        highWatermark,
        ...cells,
      ]),
    ),
  );
}

export function undecidedLines(undecided: readonly UndecidedDescription[]): string[] {
  return undecided.flatMap(
    ({ producerId, startOffset, gapOffset, wasIndexedAsAborted, nextMarker, recordCount, records }) => [
      `start offset ${startOffset}: the transaction of producer ${producerId} has ${recordCount} ` +
        `${recordCount === 1 ? "record" : "records"} before the damage at offset ${gapOffset}`,
      nextMarker === null ? "the producer has no later marker" : `the producer's next marker says ${nextMarker}`,
      ...(wasIndexedAsAborted ? ["the transaction index says that it was aborted there"] : []),
      ...fittedTable(
        ["OFFSET", "KEY", "VALUE"],
        records.map(({ offset, key, value }) => [offset, key, value]),
      ),
      ...(recordCount > records.length ? [`and ${recordCount - records.length} more`] : []),
    ],
  );
}

export function abortPlanLines({ fence, marker }: AbortPlan): string[] {
  const lines: string[] = [];
  if (fence !== null) {
    const { transactionalId, producerId, producerEpoch, state, partitions } = fence;
    lines.push(
      `fence producer ${producerId} (epoch ${producerEpoch}) of ${transactionalId}: if it is running, it fails and ` +
        "must be restarted",
    );
    if (state === "Ongoing")
      lines.push(`have its coordinator abort its transaction in ${partitions.map(partitionName).join(", ")}`);
  }
  if (marker !== null)
    lines.push(
      `write an abort marker to ${partitionName(marker)} for the hanging transaction of producer ` +
        `${marker.producerId} (epoch ${marker.producerEpoch}) that starts at offset ${marker.startOffset}`,
    );
  return lines;
}
