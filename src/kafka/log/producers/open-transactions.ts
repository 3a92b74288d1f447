import type { AbortedTxn } from "../indexes/txn-index.ts";
import { batchIsControl, isBatchChecksumValid } from "../../records/batch.ts";
import { readEndTxnMarker } from "../../records/control.ts";
import { scanBatches, type ScanOptions } from "../segments/scan.ts";
import type { SegmentList } from "../segments/segment-list.ts";
import type { Segment } from "../segments/segment.ts";
import { replayProducers, type Replay } from "./producer-replay.ts";

const WINDOW_BYTES = 256 * 1024;

/**
 * Replays just enough into `state` to rebuild the transaction indexes of `run`, which are adjacent segments from `upTo`
 * on. Old segments have no snapshots, so the whole state would need the whole log. `state` is fit for nothing else.
 * `firstAbort` is the run's, if that is known.
 */
export async function replayOpenTransactions(
  replay: Replay,
  run: readonly Segment[],
  firstAbort?: AbortedTxn,
): Promise<void> {
  const { state, snapshots, segments, upTo, pace } = replay;
  const startOffset = Math.min(
    upTo,
    Math.max(replay.startOffset, stableBaseAt(segments, firstAbort ?? lastAbortBefore(segments, upTo))),
  );
  const readsNothing = startOffset === upTo || snapshots.offsets.includes(upTo);
  if (readsNothing || (await hasAbortMarker(run, pace)))
    await replayProducers({ ...replay, startOffset, isPartial: true });
  else state.reset(upTo);
}

/**
 * A base offset before every transaction that is open at the abort or later. Each abort is indexed with the last stable
 * offset of its moment, and no transaction that began below that was still open.
 */
function stableBaseAt(segments: SegmentList, abort: AbortedTxn | undefined): number {
  const stable = abort && segments.floor(Math.min(abort.firstOffset, abort.lastStableOffset));
  return (stable ?? segments.first).baseOffset;
}

function lastAbortBefore(segments: SegmentList, baseOffset: number): AbortedTxn | undefined {
  const table = segments.all.findLast((one) => one.baseOffset < baseOffset && one.txns.table.count > 0)?.txns.table;
  return table?.entry(table.count - 1);
}

async function hasAbortMarker(run: readonly Segment[], pace: ScanOptions["pace"]): Promise<boolean> {
  const options = { bodies: "control", windowBytes: WINDOW_BYTES, pace } as const;
  for (const segment of run) {
    const scan = await segment.useFile((file) => scanBatches(file, 0, segment.writtenBytes, options, isAbortMarker));
    if (scan.reason === "stopped") return true;
  }
  return false;
}

function isAbortMarker(buffer: Buffer, at: number, size: number): boolean {
  if (!batchIsControl(buffer, at) || !isBatchChecksumValid(buffer, at, size)) return false;
  return readEndTxnMarker(buffer, at, size)?.committed === false;
}
