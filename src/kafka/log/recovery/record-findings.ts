import {
  formatRanges,
  isInRanges,
  type Hole,
  type MissingSegments,
  type OffsetRange,
  type Suspect,
} from "../files/damage.ts";
import { hasRoom } from "../files/disk-room.ts";
import type { Segment } from "../segments/segment.ts";
import { judgeDamage } from "./judge-damage.ts";
import type { Judgement } from "./judge-files.ts";
import { mergeSuspects } from "./judge-gaps.ts";
import type { LoadPlan } from "./load-plan.ts";
import type { LoadingLog } from "./loading-log.ts";

/** Writes what a load has found into the log's side files, from which repairs and gap checks start. */

interface Findings {
  readonly files: Judgement;
  readonly unflushedGaps: readonly Hole[];
  readonly endOffset: number;
}

/** Damage takes the replica out of service. */
export async function recordDamage(log: LoadingLog, plan: LoadPlan, findings: Findings): Promise<void> {
  const { sideFiles, history, isEmptied } = log.found;
  const damage = judgeDamage({
    stored: sideFiles.state.damage,
    clean: log.options.clean,
    mayLackEnd: log.options.doubtedFrom !== undefined,
    recordsHoles: plan.recordsHoles,
    isCompacted: log.isCompacted,
    endOffset: findings.endOffset,
    recoveryPoint: log.options.recoveryPoint,
    knownOffset: log.knownOffset,
    corrupt: corruptSegments(log).map((segment) => ({
      baseOffset: segment.baseOffset,
      isActive: segment === log.segments.active,
      isUnwritten: isUnwritten(log, segment),
    })),
    hasOverlap: log.overlapping !== undefined,
    unflushedGaps: findings.unflushedGaps,
    lacksLastSegment: findings.files.lacksEnd || isEmptied,
    epochs: history?.entries ?? [],
  });
  if (damage !== undefined) await sideFiles.update({ damage });
}

/** Bytes that were not synced may be anything after a power cut. Elsewhere, only zeros look like one. */
function isUnwritten({ recovered, options: { doubtedFrom = Infinity } }: LoadingLog, segment: Segment): boolean {
  const found = recovered.get(segment);
  return found !== undefined && (found.isUnwritten || found.endOffset >= doubtedFrom);
}

/** A replay cannot tell what has caused corrupt bytes, so it adds only those that no repair will survey anyway. */
function corruptSegments(log: LoadingLog): Segment[] {
  const surveyedFrom = log.found.sideFiles.state.damage?.from ?? Infinity;
  const isUnsurveyed = (segment: Segment): boolean =>
    (log.segments.after(segment)?.baseOffset ?? Infinity) <= surveyedFrom;
  const isDamaged = (segment: Segment): boolean => log.isCorrupt(segment) || segment === log.overlapping;
  return log.segments.all.filter((one) => isDamaged(one) || (one.hasMisledLog && isUnsurveyed(one)));
}

/** A replica with suspect gaps serves, and asks the others about them. The damage must have been recorded. */
export async function recordSuspects(log: LoadingLog, plan: LoadPlan, findings: Findings): Promise<void> {
  const { sideFiles } = log.found;
  const { doubtful, removedStart } = findings.files;
  const gaps = await findGapsAfter(log, doubtful);
  sideFiles.missingSegments = [...(log.options.missingSegments ?? []), ...gaps.map((gap) => listedIn(log, gap))];
  const found: Suspect[] = [
    ...findings.unflushedGaps.map(({ from, to }) => ({ from, to, mayBeCompacted: true })),
    ...gaps,
  ];
  if (removedStart !== undefined) {
    const absentStart = extendAbsentStart(log, removedStart);
    if (await wantsStartBack(log)) found.push({ ...absentStart, mayBeCompacted: false });
  }
  const all = [...found, ...sideFiles.suspects];
  if (all.length === 0 && removedStart === undefined) return;
  const holes = plan.recordsHoles ? (sideFiles.state.damage?.holes ?? []) : [];
  await sideFiles.update({ suspects: mergeSuspects(all, holes), absentStart: sideFiles.absentStart });
}

async function findGapsAfter(log: LoadingLog, doubtful: Judgement["doubtful"]): Promise<Suspect[]> {
  const { segments } = log;
  const gaps: Suspect[] = [];
  for (const [base, mayBeCompacted] of doubtful) {
    // The load may have removed that segment since.
    const segment = segments.floor(base) ?? segments.active;
    const to = segments.after(segment)?.baseOffset ?? 0;
    const from = (await log.inspectEnd(segment))?.endOffset ?? to;
    if (from < to) gaps.push({ from, to, mayBeCompacted });
  }
  return gaps;
}

function listedIn(log: LoadingLog, gap: OffsetRange): MissingSegments {
  const listed = log.found.sideFiles.manifest.segments.filter(([baseOffset]) => isInRanges(baseOffset, [gap]));
  return { from: gap.from, to: gap.to, bytes: listed.reduce((sum, [, sizeBytes]) => sum + sizeBytes, 0) };
}

/** Adds the removed offsets to those that were absent before, and returns the whole range. */
function extendAbsentStart(log: LoadingLog, removed: OffsetRange): OffsetRange {
  const { directory, sideFiles } = log.found;
  log.context.log.warn("The oldest segments of a log were removed; the other replicas keep theirs", {
    log: directory.path,
    offsets: formatRanges([removed]),
    action:
      "While this broker leads, consumers cannot read those offsets. To get them back, stop it and put the files back, " +
      "or rebuild this replica if the partition has another. To free space, lower the topic's retention instead",
  });
  const earlier = sideFiles.absentStart;
  sideFiles.absentStart = { from: earlier?.to === removed.from ? earlier.from : removed.from, to: removed.to };
  return sideFiles.absentStart;
}

/** A compacted topic's oldest records are as current as its newest, so they come back if there is ample room. */
async function wantsStartBack(log: LoadingLog): Promise<boolean> {
  const { directory, sideFiles } = log.found;
  if (log.options.config.cleanupPolicy.includes("delete")) return false;
  const listedBytes = sideFiles.manifest.segments.reduce((sum, [, sizeBytes]) => sum + sizeBytes, 0);
  return hasRoom(log.context.disk, directory.path, 2 * Math.max(listedBytes, log.segments.sizeBytes));
}

/** Clears the damage if a repair has succeeded, and forgets the undecided gaps that the log no longer has. */
export async function recordOutcome(
  log: LoadingLog,
  plan: LoadPlan,
  startOffset: number,
  endOffset: number,
): Promise<void> {
  const { sideFiles } = log.found;
  const isInLog = ({ to }: OffsetRange): boolean => to > startOffset && log.segmentStartingAt(to) !== undefined;
  const undecided = log.undecided?.filter(isInLog);
  if (isRepaired(log, plan, endOffset)) return sideFiles.update({ damage: undefined, undecided });
  const hasFewerGaps = undecided?.length !== sideFiles.state.undecided?.length;
  if (hasFewerGaps && sideFiles.state.damage === undefined) await sideFiles.update({ undecided });
}

function isRepaired(log: LoadingLog, plan: LoadPlan, endOffset: number): boolean {
  if (!plan.settlesDamage || log.segments.all.some((segment) => segment.hasMisledLog)) return false;
  if (plan.recovers.kind !== "within") return true;
  return !log.contradictsHistory && endOffset === log.found.sideFiles.state.damage?.knownOffset;
}
