import { PastRun } from "../../backup/format/history.ts";
import { lineIf, timeText } from "../../../lib/text/wording.ts";
import { entriesAround } from "./past-runs.ts";
import { backupRefusal } from "./refusal.ts";
import type { SelectedRecords } from "./selected-records.ts";
import type { Backup, RestoreOptions, SelectedTopic } from "./selection.ts";

/**
 * Producers choose the timestamps, but the backup's runs know when each offset arrived. Offsets arrive in order, so a cut is
 * right if the two records next to it are on the right sides of the time.
 */

/** Clocks differ, a record takes time to arrive, and a run reads the partitions' ends a little after its start. */
const TOLERANCE_MS = 60_000;
const LISTED_MAX = 10;

export interface Cut {
  readonly name: string;
  /** The end of the partition's copy. */
  readonly next: number;
  readonly evidence: Evidence;
}

/** What the runs, oldest first, say of one partition's cut. */
export class Evidence {
  /** The records below `lower` had arrived by the time, and those from `upper` on had not. */
  lower = 0;
  upper: number | undefined;
  #cutTooSoon: string | undefined;
  #cutTooLate: string | undefined;
  readonly #records: SelectedRecords;
  readonly #untilMs: number;

  constructor(records: SelectedRecords, untilMs: number) {
    this.#records = records;
    this.#untilMs = untilMs;
  }

  /** A run that is not `complete` shows only which records had arrived, and not which had not. */
  addRun(runMs: number, end: number, complete: boolean): void {
    const { lastKept: kept, firstLeftOut: left } = this.#records;
    if (runMs <= this.#untilMs) this.lower = end;
    else if (complete) this.upper ??= end;
    if (left !== undefined && left.offset < end && left.timestamp > runMs + TOLERANCE_MS)
      this.#cutTooSoon ??= `${recordText(left)}, but the run of ${timeText(runMs)} already had it`;
    if (complete && kept.offset >= end && kept.timestamp >= 0 && kept.timestamp < runMs - TOLERANCE_MS)
      this.#cutTooLate ??= `${recordText(kept)}, but it arrived after the run of ${timeText(runMs)}`;
  }

  /** For records that no run has copied. */
  addPresent(nowMs: number): void {
    const left = this.#records.firstLeftOut;
    if (left !== undefined && left.timestamp > nowMs + TOLERANCE_MS)
      this.#cutTooSoon ??= `${recordText(left)}, which is in the future`;
  }

  /** A false timestamp does no harm where the runs alone put its record on the same side of the time. */
  get contradiction(): string | undefined {
    const { lastKept, firstLeftOut } = this.#records;
    const isSurelyLater = (firstLeftOut?.offset ?? Infinity) >= (this.upper ?? Infinity);
    const isSurelyEarlier = lastKept.offset < this.lower;
    return (isSurelyLater ? undefined : this.#cutTooSoon) ?? (isSurelyEarlier ? undefined : this.#cutTooLate);
  }
}

/** Throws ERR_BACKUP, with the cuts that are certain, if the runs contradict a timestamp that decides where a partition ends. */
export async function requirePlausibleCuts(backup: Backup, topics: readonly SelectedTopic[]): Promise<void> {
  const { manifest, options } = backup;
  const { untilMs } = options;
  if (untilMs === undefined) return;
  const cuts = topics.flatMap(({ copy, partitions }) =>
    partitions.flatMap((records, index) => {
      const [name, { next = 0, complete = false } = {}] = [`${copy.name}-${index}`, copy.partitions[index]];
      const evidence = new Evidence(records, untilMs);
      return records.isCutByTime ? { name, copy, index, next, complete, evidence } : [];
    }),
  );
  const entries = await entriesAround(backup, untilMs);
  const times = [...entries.map(({ startedMs }) => startedMs), manifest.startedMs];
  // If two runs are out of order, either may have had a wrong clock.
  const isInOrder = (at: number): boolean => times.slice(Math.max(at - 1, 0), at + 2).every(isAscending);
  let run = new PastRun();
  for (const [at, { startsFile, ...entry }] of entries.entries()) {
    if (startsFile) run = new PastRun();
    run.advance(entry);
    if (!isInOrder(at)) continue;
    for (const { copy, index, evidence } of cuts) {
      const end = run.boundOf(copy, index, "end");
      if (end !== undefined) evidence.addRun(run.startedMs, end, run.reachedEndsOf(copy));
    }
  }
  if (isInOrder(entries.length))
    for (const { copy, evidence, next, complete } of cuts) evidence.addRun(copy.seenMs, next, complete);
  requireNoContradiction(cuts, options);
}

export function requireNoContradiction(
  cuts: readonly Cut[],
  { directory, untilMs = 0, commandLine = `odradek restore ${directory}` }: RestoreOptions,
): void {
  const doubtful = cuts.filter(({ evidence }) => evidence.contradiction !== undefined);
  if (doubtful.length === 0) return;
  const [lower, upper] = [
    doubtful.map(({ name, evidence }) => `${name}=${evidence.lower}`),
    doubtful.map(({ name, evidence, next }) => `${name}=${evidence.upper ?? next}`),
  ].map((offsets) => `  ${commandLine} --until-offset ${offsets.join()}`);
  throw backupRefusal("the backup's runs contradict the timestamps by which --until would cut:", [
    ...doubtful.slice(0, LISTED_MAX).map(({ name, evidence }) => `  ${name}: ${evidence.contradiction}`),
    "Run one of these, with the options that name your cluster. You may also put in offsets of your own.",
    `To keep only the records that had certainly arrived by ${timeText(untilMs)}:`,
    `${lower}`,
    ...(upper === lower ? [] : ["To keep all records of the backup that may have arrived by then:", `${upper}`]),
    ...lineIf(
      doubtful.some(({ evidence }) => evidence.upper === undefined),
      "To keep records that arrived after the last run, run a backup first, and give the offset of the first bad record.",
    ),
  ]);
}

function isAscending(ms: number, at: number, times: readonly number[]): boolean {
  return ms >= (times[at - 1] ?? ms);
}

function recordText({ offset, timestamp }: SelectedRecords["lastKept"]): string {
  const isDate = !Number.isNaN(new Date(timestamp).getTime());
  return `offset ${offset} has the timestamp ${isDate ? timeText(timestamp) : timestamp}`;
}
