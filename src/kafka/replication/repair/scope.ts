import { includesRange, isInRanges, mayHaveHeldMarkers, type OffsetRange } from "../../log/files/damage.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { LogRepair } from "../../log/recovery/repair-log.ts";
import type { DamageMap } from "../../log/recovery/survey.ts";

/**
 * The segments to which a repair is confined. The log had their batches intact when it derived its producer state, its
 * leader epochs and its other indexes, so those stay valid if the repair brings no other batches and loses no marker.
 *
 * Without a scope, a repair reads the log from the damage to its end. No file has the scope, so a restart drops it.
 */
export interface Scope {
  readonly ranges: readonly OffsetRange[];
  /** What they lack: the corrupt bytes that salvage has cut out, and the size of those that are missing. */
  readonly cutBytes: number;
}

/** The newest segments have producer snapshots, so recovering the log from there to its end costs little. */
const NEWEST_SEGMENTS = 2;

/** The scope once `change` is applied to `log`. Only damage that a sound log has reported can begin one. */
export function scopeAfter(scope: Scope | undefined, change: LogRepair, log: PartitionLog): Scope | undefined {
  const before = log.damage === undefined ? { ranges: [], cutBytes: 0 } : scope;
  if (before === undefined) return undefined;
  if (change.kind === "check" && change.holes !== undefined) return withHoles(before, change.holes, log);
  if (!hasSoundState(before, log)) return undefined;
  if (change.kind === "delete") return before;
  if (change.kind === "salvage") return { ...before, cutBytes: before.cutBytes + corruptBytesOf(change.survey) };
  if (change.kind !== "check") return undefined;
  const segment = log.segments.slice(0, -NEWEST_SEGMENTS).find(({ baseOffset }) => baseOffset === change.from);
  const to = segment && log.baseAfter(segment);
  return to === undefined ? undefined : { ...before, ranges: [...before.ranges, { from: change.from, to }] };
}

/** Undefined unless each hole is that of missing segments, with records after them. */
function withHoles(before: Scope, holes: readonly OffsetRange[], log: PartitionLog): Scope | undefined {
  const missing = log.missingSegments.filter((one) => includesRange(holes, one) && one.to < log.endOffset);
  if (missing.length !== holes.length) return undefined;
  const cutBytes = missing.reduce((sum, { bytes }) => sum + bytes, before.cutBytes);
  const scope = { ranges: [...before.ranges, ...missing], cutBytes };
  return hasSoundState(scope, log) ? scope : undefined;
}

/** False if the log may be damaged outside the scope, or may have derived its state from the damaged bytes. */
export function hasSoundState({ ranges }: Scope, log: PartitionLog): boolean {
  const missingInScope = log.missingSegments.filter((one) => includesRange(ranges, one));
  if (!log.sideFiles.suspects.every((gap) => includesRange(missingInScope, gap))) return false;
  if (log.undecided.length > 0 || log.segments.some((segment) => segment.hasMisledLog)) return false;
  const { holes = [], knownOffset = log.endOffset } = log.damage ?? {};
  if (log.endOffset !== knownOffset || !holes.every(({ to }) => isInRanges(to - 1, ranges))) return false;
  // Such a transaction may be open only because its marker could not be read.
  const beganBeforeDamage = (firstOffset: number): boolean => ranges.some(({ to }) => firstOffset < to);
  for (const { currentTxnFirstOffset } of log.producers.values())
    if (currentTxnFirstOffset >= 0 && beganBeforeDamage(currentTxnFirstOffset)) return false;
  return true;
}

/** A lost marker leaves transactions undecided, and a cleaner's work may depend on batches anywhere after it. */
export function maySalvageWithin({ holes, denseFrom }: DamageMap): boolean {
  return denseFrom === 0 && !holes.some(mayHaveHeldMarkers);
}

function corruptBytesOf({ damaged }: DamageMap): number {
  const validBytes = damaged.flatMap(({ runs }) => runs).reduce((sum, { start, end }) => sum + end - start, 0);
  return damaged.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) - validBytes;
}
