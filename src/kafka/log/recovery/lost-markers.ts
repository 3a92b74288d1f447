import {
  BATCH_HEADER_BYTES,
  NO_PRODUCER_ID,
  batchBaseOffset,
  batchIsControl,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  batchProducerId,
  isBatchChecksumValid,
  setBatchOffsetAndEpoch,
} from "../../records/batch.ts";
import { buildEndTxnMarker, readEndTxnMarker } from "../../records/control.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import type { LogContext } from "../log-context.ts";
import { ProducerState } from "../producers/producer-state.ts";
import { SnapshotFiles } from "../producers/snapshot-files.ts";
import { scanBatches } from "../segments/scan.ts";
import { OPEN_END, type Damage, type IdentifiedHole, type LostMarker, type OffsetRange } from "./damage-file.ts";
import { segmentFilesIn } from "./interrupted.ts";
import type { SegmentFiles } from "./segment-files.ts";

/**
 * A transaction marker that is cut out of a log must be replaced. Otherwise the producer's next marker would decide the
 * outcome of the earlier transaction too.
 */

const WINDOW_BYTES = 256 * 1024;
const TEMPLATE = buildEndTxnMarker(0, 0, { committed: false, coordinatorEpoch: 0, timestamp: 0 });
/** Every marker has this size. */
export const MARKER_BYTES = TEMPLATE.length;
/** The record's length, attributes, deltas, key length and key version, which are the same in all markers. */
const RECORD_START = TEMPLATE.subarray(BATCH_HEADER_BYTES, BATCH_HEADER_BYTES + 7);

/** What a corrupt batch of MARKER_BYTES was. Undefined if that cannot be told. */
export function identifyBatch(corrupt: Buffer): LostMarker | "data" | undefined {
  const restored = withoutFlippedBit(corrupt);
  const bytes = restored ?? corrupt;
  const isControl = batchMagic(bytes, 0) >= 2 && batchIsControl(bytes, 0);
  const hasMarkerRecord = bytes.subarray(BATCH_HEADER_BYTES).indexOf(RECORD_START) === 0;
  if (!isControl) return restored !== undefined || !hasMarkerRecord ? "data" : undefined;
  const marker = hasMarkerRecord ? readEndTxnMarker(bytes, 0, bytes.length) : undefined;
  const producerId = batchProducerId(bytes, 0);
  const isProducer = Number.isSafeInteger(producerId) && producerId > NO_PRODUCER_ID;
  return marker && isProducer ? { producerId, committed: marker.committed } : undefined;
}

/** The batch with a valid checksum that is at most one bit away, if there is one. */
function withoutFlippedBit(corrupt: Buffer): Buffer | undefined {
  const bytes = Buffer.from(corrupt);
  if (isBatchChecksumValid(bytes, 0, bytes.length)) return bytes;
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    const original = bytes.readUInt8(bit >> 3);
    bytes.writeUInt8(original ^ (1 << (bit & 7)), bit >> 3);
    if (isBatchChecksumValid(bytes, 0, bytes.length)) return bytes;
    bytes.writeUInt8(original, bit >> 3);
  }
  return undefined;
}

export interface MarkerOptions {
  readonly damage: Damage;
  /** The holes that no replica can fill, ascending. */
  readonly holes: readonly OffsetRange[];
  /** For markers at the end of the log. */
  readonly leaderEpoch: number;
}

/**
 * For each hole that needs any, the markers to put into it. A marker whose bytes could be read keeps its outcome.
 */
export async function replacementMarkers(
  context: LogContext,
  files: SegmentFiles,
  options: MarkerOptions,
): Promise<Buffer[][]> {
  const holes = options.holes.filter((hole) => {
    const lost = markersIn(options.damage, hole);
    return lost !== undefined && lost.markers.length > 0;
  });
  if (holes[0] === undefined) return [];
  const { disk, directory } = files;
  const offsets = segmentFilesIn(await disk.readDirectory(directory))
    .filter(({ kind, stage }) => kind === "snapshot" && stage === "live")
    .map(({ offset }) => offset);
  const state = new ProducerState();
  await new SnapshotFiles(disk, { path: directory }, offsets).load(state, 0, holes[0].from, 0, Infinity);
  const history = LeaderEpochs.of(options.damage.epochs);
  const replacements: Buffer[][] = [];
  let lastEpoch = 0;
  const closeHoles = (below: number): void => {
    for (let hole = holes[0]; hole !== undefined && hole.to <= below; hole = holes[0]) {
      holes.shift();
      const epoch = hole.to === OPEN_END ? options.leaderEpoch : (history.epochAt(hole.from) ?? 0);
      const lost = markersIn(options.damage, hole);
      replacements.push(markersFor(context, { directory, hole, lost, state, epoch: Math.max(epoch, lastEpoch) }));
    }
  };
  for (const segment of await files.from(state.endOffset)) {
    if (holes.length === 0) break;
    const file = await disk.open(segment.path, "read");
    try {
      const scan = { bodies: "control", windowBytes: WINDOW_BYTES } as const;
      await scanBatches(file, 0, segment.sizeBytes, scan, (buffer, at, size) => {
        closeHoles(batchBaseOffset(buffer, at));
        lastEpoch = Math.max(lastEpoch, batchLeaderEpoch(buffer, at));
        if (batchLastOffset(buffer, at) >= state.endOffset && batchProducerId(buffer, at) > NO_PRODUCER_ID)
          state.apply(buffer, at, size);
        return holes.length === 0;
      });
    } finally {
      await file.close();
    }
  }
  closeHoles(OPEN_END);
  return replacements.filter((markers) => markers.length > 0);
}

/** Once part of the hole has been filled, its markers may be among the copied batches. */
export function markersIn({ identified = [] }: Damage, { from, to }: OffsetRange): IdentifiedHole | undefined {
  return identified.find(
    (known) => (known.markers.length > 0 ? known.from === from : known.from <= from) && to <= known.to,
  );
}

interface Hole {
  readonly directory: string;
  readonly hole: OffsetRange;
  readonly lost: IdentifiedHole | undefined;
  /** At the start of the hole. The markers are applied to it. */
  readonly state: ProducerState;
  readonly epoch: number;
}

function markersFor({ clock, log }: LogContext, { directory, hole, lost, state, epoch }: Hole): Buffer[] {
  const outcomeOf = (id: number): LostMarker | undefined => lost?.markers.find(({ producerId }) => producerId === id);
  const open = [...state.producers.values()].filter((entry) => entry.currentTxnFirstOffset >= 0);
  const ended = open.filter(({ producerId }) => outcomeOf(producerId) !== undefined);
  const markers: Buffer[] = [];
  for (const { producerId, epoch: producerEpoch, coordinatorEpoch, currentTxnFirstOffset } of ended) {
    const outcome = outcomeOf(producerId);
    const offset = hole.from + markers.length;
    const fields = { log: directory, producerId, firstOffset: currentTxnFirstOffset };
    if (offset >= hole.to) {
      log.error("A transaction may have lost its marker, and the gap has no offset left for a new one", fields);
      continue;
    }
    const committed = outcome?.committed === true;
    const marker = {
      committed,
      coordinatorEpoch: Math.max(0, coordinatorEpoch),
      timestamp: Math.floor(clock.wallMs()),
    };
    const batch = buildEndTxnMarker(producerId, producerEpoch, marker);
    setBatchOffsetAndEpoch(batch, 0, offset, epoch);
    state.apply(batch, 0, batch.length);
    markers.push(batch);
    log.warn("Replaced a damaged transaction marker", { ...fields, offset, committed });
  }
  return markers;
}
