import { setBatchOffsetAndEpoch } from "../../kafka/records/batch.ts";
import { buildEndTxnMarker } from "../../kafka/records/control.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { CLOSING_PRODUCER_ID } from "../../kafka/records/gap-marker.ts";

export { CLOSING_PRODUCER_ID };

/**
 * Stands in for the markers and aborted records at a partition's end, so that consumers and followers reach that end. An
 * empty batch would crash kafka-python 2.0.2.
 */
export function closingMarker(offset: number, timestamp: Long): Buffer {
  const marker = buildEndTxnMarker(CLOSING_PRODUCER_ID, 0, {
    committed: true,
    coordinatorEpoch: 0,
    timestamp: Number(timestamp),
  });
  setBatchOffsetAndEpoch(marker, 0, offset, 0);
  return marker;
}
