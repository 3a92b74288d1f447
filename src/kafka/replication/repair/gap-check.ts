import { Condition } from "../../../host/condition.ts";
import { Backoff, Sleeper } from "../../../host/wait.ts";
import { readFetched } from "../../client/fetched-batches.ts";
import { formatRanges, type OffsetRange, type Suspect } from "../../log/files/damage.ts";
import type { PartitionLog } from "../../log/log.ts";
import { batchBaseOffset } from "../../records/batch.ts";
import { crc32c } from "../../records/crc.ts";
import type { RepairContext } from "./context.ts";
import { localBatchAt, Peer } from "./peer.ts";

/** For this long, readers wait at a gap that is probably a loss, instead of skipping it. */
const HOLD_MS = 10_000;
const BACKOFF_MS = [100, 2000] as const;
const KEYS_MAX = 100_000;

/** Asks the other replicas about a log's suspect and undecided gaps. The replica stays in service meanwhile. */
export class GapCheck {
  readonly #context: RepairContext;
  readonly #log: PartitionLog;
  readonly #sleeper: Sleeper;
  readonly #undecided: Condition;
  /** The cleaner cannot have relied on any record from here on. */
  #cleanedBelow: number;
  /** The replicas that have nothing that is missing from the suspect gaps. */
  readonly #agreed = new Set<number>();
  #isClosed = false;

  constructor(context: RepairContext, log: PartitionLog) {
    this.#context = context;
    this.#log = log;
    this.#sleeper = new Sleeper(context.host.timers);
    this.#undecided = new Condition(context.host, context.logger, { level: "error", lasting: true });
    this.#cleanedBelow = log.sideFiles.suspects.some((gap) => gap.isCopied)
      ? Infinity
      : (log.segments.at(-1)?.baseOffset ?? 0);
  }

  close(): void {
    this.#isClosed = true;
    this.#sleeper.close();
    this.#undecided.close();
  }

  /** Resolves with the gaps whose records another replica has, or with none once all are settled. */
  async run(holdsReaders: boolean): Promise<readonly OffsetRange[]> {
    const log = this.#log;
    const hold = new Sleeper(this.#context.host.timers);
    if (holdsReaders && log.sideFiles.suspects.some((gap) => !gap.mayBeCompacted))
      log.gapCheck = hold.sleep(HOLD_MS).then(() => (log.gapCheck = undefined));
    const backoff = new Backoff(...BACKOFF_MS);
    let missing: readonly OffsetRange[] = [];
    while (!this.#isClosed && log.isOpen && log.hasOpenGaps && missing.length === 0) {
      this.#reportUndecided();
      missing = await this.#askAll();
      if (log.hasOpenGaps && missing.length === 0) await this.#sleeper.sleep(backoff.next());
    }
    hold.close();
    // Retention may have passed an undecided gap.
    if (!this.#isClosed && !log.hasOpenGaps && log.sideFiles.state.undecided?.[0]) await log.setGaps({ undecided: [] });
    return missing;
  }

  async #askAll(): Promise<readonly OffsetRange[]> {
    const { cluster, brokerId, logger } = this.#context;
    const log = this.#log;
    const { replicas, isr } = cluster.assignmentOf(log.topic, log.partition) ?? {};
    // A gap that was copied is the work of a cleaner that knew later records, which this log has once it is in sync.
    if (this.#cleanedBelow === Infinity && isr?.includes(brokerId) !== true) return [];
    this.#cleanedBelow = Math.min(this.#cleanedBelow, log.endOffset);
    const others = replicas?.filter((id) => id !== brokerId);
    for (const broker of others ?? []) {
      const link = () => (this.#isClosed ? undefined : cluster.linkTo(broker));
      const missing = await this.#ask(
        new Peer(broker, link, log, (bytes) => this.#context.throttle(bytes, this.#sleeper)),
      );
      if (missing.length > 0) return missing;
    }
    if (this.#isClosed || others?.every((id) => this.#agreed.has(id)) !== true || log.sideFiles.suspects.length === 0)
      return [];
    const gone = (await this.#suspects()).filter((gap) => !gap.mayBeCompacted && gap.to > log.startOffset);
    if (gone.length > 0)
      logger.warn("A log has a gap where it had segments, and no other replica has records there", {
        partition: log.name,
        offsets: formatRanges(gone),
      });
    if (!this.#isClosed) await log.setGaps({ suspects: [] });
    return [];
  }

  /** Those that are still gaps. */
  async #suspects(): Promise<Suspect[]> {
    const log = this.#log;
    const gaps: Suspect[] = [];
    for (const gap of log.sideFiles.suspects) {
      const from = Math.max(gap.from, log.sharedStartOffset);
      const next = from < gap.to ? await localBatchAt(log, from) : undefined;
      const to = Math.min(gap.to, next === undefined ? log.endOffset : batchBaseOffset(next, 0));
      if (from < to) gaps.push({ ...gap, from, to });
    }
    return gaps.toSorted((a, b) => a.from - b.from);
  }

  async #ask(peer: Peer): Promise<readonly OffsetRange[]> {
    const log = this.#log;
    const isAsked = !this.#agreed.has(peer.broker);
    const state = isAsked || log.undecided.length > 0 ? await peer.state() : undefined;
    if (state === undefined) return [];
    const start = await peer.startOffset();
    const suspects = isAsked ? await this.#suspects() : [];
    const missing: OffsetRange[] = [];
    const accounted = new Set<OffsetRange>();
    for (const gap of [...suspects.filter((one) => !one.mayBeCompacted), ...log.undecided]) {
      const batch = await peer.batchAt(Math.max(gap.from, start), 1);
      const first = batch === undefined ? Infinity : batchBaseOffset(batch, 0);
      if (first < gap.to && (first < peer.highWatermark || (await peer.shares(log, gap.to)))) missing.push(gap);
      else if (batch && first >= gap.to && start <= gap.from && peer.lastStableOffset >= gap.to) accounted.add(gap);
    }
    if (missing[0] || state.leaderEpoch < 0 || peer.hasFailed || peer.isCorrupt || this.#isClosed) return missing;
    // An operator has decided there that no transaction ended in the gap.
    const undecided = log.undecided.filter((gap) => !accounted.has(gap));
    if (undecided.length < log.undecided.length) await log.setGaps({ undecided });
    if (Math.max(start, peer.highWatermark) < (suspects.at(-1)?.to ?? 0)) return [];
    const gaps = suspects.filter((gap) => gap.mayBeCompacted && gap.to > start);
    const lost = gaps[0] && (await this.#context.turns.background.run(() => this.#unexplained(peer, gaps, start)));
    if (!peer.hasFailed) this.#agreed.add(peer.broker);
    return lost ? [lost] : [];
  }

  /**
   * A replica that has compacted less has records in every gap. Only one that no cleaner removes shows a loss: it is
   * committed, no tombstone, and the latest of its key.
   */
  async #unexplained(peer: Peer, gaps: readonly Suspect[], start: number): Promise<Suspect | undefined> {
    /** By a hash of the key. A collision can only hide a loss. */
    const latest = new Map<number, Suspect>();
    let index = 0;
    for (let next = start; ;) {
      while (next >= (gaps[index]?.to ?? Infinity)) index++;
      const from = latest.size > 0 ? next : Math.max(next, gaps[index]?.from ?? Infinity);
      if (from === Infinity) return undefined;
      const read = readFetched(await peer.fetch(from, { committed: true }));
      peer.hasFailed ||= peer.lastStableOffset < this.#cleanedBelow;
      if (peer.hasFailed || read.problem !== undefined || read.next === from) return undefined;
      for (const { offset, key, value } of read.records) {
        while (offset >= (gaps[index]?.to ?? Infinity)) index++;
        const gap = offset >= (gaps[index]?.from ?? Infinity) ? gaps[index] : undefined;
        // A cleaner removes records without a key.
        if (key === null && gap !== undefined && !this.#context.logs.isCompacted(this.#log)) return gap;
        if (key === null) continue;
        latest.delete(crc32c(key));
        if (gap !== undefined && value !== null && latest.size < KEYS_MAX) latest.set(crc32c(key), gap);
      }
      if ((next = read.next) >= peer.lastStableOffset) return latest.values().next().value;
    }
  }

  #reportUndecided(): void {
    const { topic, partition, name, undecided } = this.#log;
    if (undecided.length === 0) return this.#undecided.close();
    this.#undecided.holds(() => ({
      message: "The outcome of a transaction is unknown; read_committed consumers and new followers stop before it",
      reason: "its marker may have been in damaged bytes that no replica has",
      action: `Run "odradek transactions decide --topic ${topic} --partition ${partition}"`,
      fields: {
        partition: name,
        lostOffsets: formatRanges(undecided),
        firstOffset: undecided[0]?.transactions[0]?.firstOffset,
      },
    }));
  }
}
