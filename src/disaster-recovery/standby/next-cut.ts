import { partitionName } from "../../admin/partitions.ts";
import type { Manifest, PartitionCopy, TopicCopy } from "../backup/format/manifest.ts";
import type { Reading } from "../backup/save/reading.ts";
import { lineIf, someOf } from "../../lib/text/wording.ts";
import { cutOf, isWhole, mayBecomeWhole, topicsBeyond } from "./cuts.ts";
import type { CutManifest } from "./journal.ts";
import { withUnreadInput } from "./plan/starts.ts";
import { Readings, withSafeGroups } from "./readings.ts";
import { Rewinds } from "./rewinds.ts";
import type { SourceRun } from "./source-run.ts";

/** A busy source now and then yields a cut that is not whole. */
const UNREPORTED_WAIT_MS = 10_000;

const EMPTY: PartitionCopy = { next: 0, complete: false, files: [] };

interface Choice {
  /** Undefined if the standby stays where it is. */
  readonly cut: CutManifest | undefined;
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
  readonly #wholeTimeoutMs: number;
  readonly #readings = new Readings();
  readonly #rewinds = new Rewinds();
  #torn: TornRuns | undefined;

  constructor(wholeTimeoutMs: number) {
    this.#wholeTimeoutMs = wholeTimeoutMs;
  }

  /** A run has failed to reach the source. */
  missed(): void {
    this.#torn = undefined;
  }

  /** `run` began at the monotonic `startMs`, and has left this manifest. `previous` is the journal's newest cut. */
  choose(manifest: Manifest, run: SourceRun, previous: CutManifest | undefined, startMs: number): Choice {
    this.#readings.add(run.reading);
    this.#rewinds.add(run.reading, previous);
    const copied = cutOf(manifest, run, previous);
    const mayWait = previous !== undefined && isWhole(previous) && mayBecomeWhole(manifest, run);
    const addsNoTransaction = !copied.topics.some((copy) =>
      hasNewTransactions(copy, previous?.topics[copy.number - 1]),
    );
    const staysWhole = mayWait && run.reachedCut && addsNoTransaction;
    const found = staysWhole ? { ...copied, transactions: { whole: true } } : copied;
    const isCompleting = this.#noteRun(run, isWhole(found), startMs);
    const mustWait = mayWait && !staysWhole;
    const tornMs = startMs - (this.#torn?.sinceMs ?? startMs);
    if (mustWait && tornMs < this.#wholeTimeoutMs) {
      const line = `The standby stays at its last whole cut for now, because ${found.transactions?.reason}.`;
      return { cut: undefined, problems: lineIf(tornMs >= UNREPORTED_WAIT_MS, line) };
    }
    const keepsWhole = mustWait && !run.reachedCut && !isCompleting;
    const topics = found.topics.map((copy) => withEnds(copy, previous?.topics[copy.number - 1], keepsWhole));
    const records = { ...found, topics, ...(keepsWhole && { transactions: { whole: true } }) };
    const reached = this.#readings.reachedBy(records);
    if (run.reachedCut) return { cut: records, problems: [] };
    const waiting = keepsWhole ? topicsBeyond(manifest, records) : [];
    return {
      cut: withReading(records, previous ?? manifest, run.reading, reached, this.#rewinds),
      problems: lineIf(
        waiting.length > 0,
        `The standby keeps ${someOf(waiting)} at the last whole cut, because the source completes no new transactions. ` +
          "The directory has the later records.",
      ),
    };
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
