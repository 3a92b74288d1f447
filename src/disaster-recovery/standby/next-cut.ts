import { partitionName } from "../../admin/partitions.ts";
import type { Manifest, PartitionCopy, TopicCopy } from "../backup/format/manifest.ts";
import type { Reading } from "../backup/save/reading.ts";
import { must } from "../../lib/assert.ts";
import { lineIf, someOf } from "../../lib/text/wording.ts";
import { currentCopies, cutOf, isWhole, mayBecomeWhole, topicsBeyond } from "./cuts.ts";
import type { CutManifest } from "./journal.ts";
import { withUnreadInput } from "./plan/starts.ts";
import { Readings, withSafeGroups } from "./readings.ts";
import { Rewinds } from "./rewinds.ts";
import type { SourceRun } from "./source-run.ts";

/** A busy source now and then yields a cut that is not whole. For this long, the standby just waits for the next one. */
const USUAL_WAIT_MS = 10_000;
/** A source that cannot pause transactions yields no whole cut again once it has any. */
const WAIT_WITHOUT_PAUSES_MS = 60_000;

const EMPTY: PartitionCopy = { next: 0, complete: false, files: [] };

interface Choice {
  /** Undefined if the standby stays where it is. */
  readonly cut: CutManifest | undefined;
  /** All of the run, if the standby does not get some of its transactions. */
  readonly waiting?: CutManifest | undefined;
  readonly problems: readonly string[];
}

/** Runs in a row that have reached the source, and no whole cut. */
interface TornRuns {
  readonly sinceMs: number;
  /** By copy and partition, the first high watermark that a run other than the first has read. */
  readonly highWatermarks: Map<string, number>;
}

/** Decides, without I/O, how much of each run the standby gets. docs/internals/standby.md gives the reasons. */
export class CutChooser {
  readonly #wholeTimeoutMs: number | undefined;
  readonly #applied = new CutSeries();
  #waiting: CutSeries | undefined;
  #torn: TornRuns | undefined;
  #cannotPause = false;

  constructor(wholeTimeoutMs: number | undefined) {
    this.#wholeTimeoutMs = wholeTimeoutMs;
  }

  /** A run has failed to reach the source. */
  missed(): void {
    this.#torn = undefined;
  }

  /** `run` began at the monotonic `startMs`, and has left this manifest. `journal` has the last choice. */
  choose(
    manifest: Manifest,
    run: SourceRun,
    journal: Record<"newest" | "waiting", CutManifest | undefined>,
    startMs: number,
  ): Choice {
    const { newest: previous } = journal;
    this.#applied.add(run.reading, previous);
    // An incomplete run does not try to pause.
    if (run.cannotPause || manifest.transactions?.whole === true) this.#cannotPause = run.cannotPause;
    const copied = cutOf(manifest, run, previous);
    const mayWait = isWhole(previous) && mayBecomeWhole(manifest, run);
    const addsTransactions = currentCopies(copied).some((copy) =>
      hasNewTransactions(copy, previous?.topics[copy.number - 1]),
    );
    const staysWhole = mayWait && run.reachedCut && !addsTransactions;
    const isCompleting = this.#noteRun(run, staysWhole || isWhole(copied), startMs);
    const tornMs = startMs - (this.#torn?.sinceMs ?? startMs);
    const timeoutMs = this.#wholeTimeoutMs ?? (this.#cannotPause ? WAIT_WITHOUT_PAUSES_MS : Infinity);
    const givesUp = tornMs >= timeoutMs && (run.reachedCut || isCompleting);
    if (!mayWait || staysWhole || givesUp) {
      this.#waiting = undefined;
      const cut = staysWhole ? { ...copied, transactions: { whole: true } } : copied;
      return { cut: this.#applied.withAllRecords(cut, run, previous), problems: [] };
    }
    const waiting = addsTransactions ? this.#waitingCut(manifest, run, journal.waiting ?? previous) : undefined;
    if (tornMs < Math.min(USUAL_WAIT_MS, timeoutMs)) return { cut: undefined, waiting, problems: [] };
    const cut = this.#applied.withOldTransactions(copied, run.reading, must(previous, "the last whole cut"));
    const held = topicsBeyond(manifest, cut);
    const line =
      `The standby keeps ${someOf(held)} at the last whole cut, because ${manifest.transactions?.reason ?? copied.transactions?.reason}. ` +
      "The directory has the later records.";
    return { cut, waiting, problems: lineIf(held.length > 0, line) };
  }

  #waitingCut(manifest: Manifest, run: SourceRun, previous: CutManifest | undefined): CutManifest {
    this.#waiting ??= new CutSeries();
    this.#waiting.add(run.reading, previous);
    return this.#waiting.withAllRecords(cutOf(manifest, run, previous), run, previous);
  }

  /**
   * Returns whether the run has copied a transaction that was written after the trouble began. The first torn run may
   * have read its high watermarks before that.
   */
  #noteRun({ reading, transactionEnds }: SourceRun, isRunWhole: boolean, startMs: number): boolean {
    const torn = this.#torn;
    this.#torn = isRunWhole ? undefined : (torn ?? { sinceMs: startMs, highWatermarks: new Map() });
    if (isRunWhole || torn === undefined) return false;
    let isCompleting = false;
    for (const [number, { name: topic, ends }] of reading.topics)
      for (const [partition, end] of ends.entries()) {
        const key = `${number} ${partition}`;
        const first = torn.highWatermarks.get(key);
        if (first !== undefined)
          isCompleting ||= (transactionEnds.get(partitionName({ topic, partition })) ?? 0) > first;
        else if (end !== undefined) torn.highWatermarks.set(key, end.highWatermark);
      }
    return isCompleting;
  }
}

/** Makes cuts that follow each other, in which no group has passed output that the cut lacks. */
class CutSeries {
  readonly #readings = new Readings();
  readonly #rewinds = new Rewinds();

  add(reading: Reading, previous: CutManifest | undefined): void {
    this.#readings.add(reading);
    this.#rewinds.add(reading, previous);
  }

  withAllRecords(copied: CutManifest, run: SourceRun, previous: CutManifest | undefined): CutManifest {
    const topics = copied.topics.map((copy) => withEnds(copy, previous?.topics[copy.number - 1], false));
    const cut = { ...copied, topics };
    const reached = this.#readings.reachedBy(cut);
    return run.reachedCut ? cut : withReading(cut, previous ?? copied, run.reading, reached, this.#rewinds);
  }

  /** Only the topics that have no new transactions move on from the whole cut `previous`. */
  withOldTransactions(copied: CutManifest, reading: Reading, previous: CutManifest): CutManifest {
    const topics = copied.topics.map((copy) => withEnds(copy, previous.topics[copy.number - 1], true));
    const held = { ...copied, topics, completeMs: previous.completeMs, transactions: { whole: true } };
    return withReading(held, previous, reading, this.#readings.reachedBy(held), this.#rewinds);
  }
}

/** A retired copy may end where a run left it that the standby never got, so it stays as it was too. */
function withEnds(copy: TopicCopy, before: TopicCopy | undefined, keepsWhole: boolean): TopicCopy {
  if (copy.retiredMs === undefined) return keepsWhole ? withoutNewTransactions(copy, before) : copy;
  if (before === undefined || copy.prunedMs !== undefined) return copy;
  return { ...withoutNewTransactions(copy, before), groups: before.groups, zookeeperGroups: before.zookeeperGroups };
}

/** Whether the copy may have a transactional record that it lacked `before`. */
function hasNewTransactions(copy: TopicCopy, before: TopicCopy | undefined): boolean {
  return copy.partitions.some(
    ({ transactionsEnd = 0 }, index) => transactionsEnd > (before?.partitions[index]?.next ?? 0),
  );
}

function withoutNewTransactions(copy: TopicCopy, before: TopicCopy | undefined): TopicCopy {
  if (!hasNewTransactions(copy, before)) return copy;
  const partitions = copy.partitions.map(({ wasTruncated }, index) => ({
    ...(before?.partitions[index] ?? EMPTY),
    wasTruncated,
  }));
  return { ...copy, partitions };
}

/** The cut has all that the source had at the `reached` reading, so that is also its time. */
function withReading(
  cut: CutManifest,
  previous: Manifest,
  latest: Reading,
  reached: Reading | undefined,
  rewinds: Rewinds,
): CutManifest {
  const topics = cut.topics.map((copy) => {
    if (copy.retiredMs !== undefined) return copy;
    const before = previous.topics[copy.number - 1];
    const readings = { latest: latest.topics.get(copy.number), reached: reached?.topics.get(copy.number) };
    return withUnreadInput(before, withSafeGroups(copy, { ...readings, previous: before }, rewinds));
  });
  return { ...cut, topics, ...(reached?.hasAllGroups === true && { completeMs: reached.startedMs }) };
}
