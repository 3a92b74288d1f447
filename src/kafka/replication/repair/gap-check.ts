import { Condition } from "../../../host/condition.ts";
import { Backoff, Sleeper } from "../../../host/wait.ts";
import { formatRanges, type OffsetRange, type Suspect } from "../../log/files/damage.ts";
import type { PartitionLog } from "../../log/log.ts";
import { isInService } from "../../protocol/extensions.ts";
import { batchBaseOffset } from "../../records/batch.ts";
import type { RepairContext } from "./context.ts";
import { LostRecordSearch } from "./lost-record-search.ts";
import { localBatchAt, Peer } from "./peer.ts";

/** For this long, readers wait at a gap that is probably a loss, instead of skipping it. */
const HOLD_MS = 10_000;
const BACKOFF_MS = [100, 2000] as const;
/** A corrupt replica stays so until an operator acts, and each search may read most of its log. */
const CORRUPT_RETRY_MS = 600_000;

/** What another replica shows about a gap of this log. */
type GapEvidence =
  /** It has records there that belong to this log. */
  | "hasRecords"
  /** It has the same gap, and no doubt about it. */
  | "accountsForGap"
  | "nothing";

/**
 * Asks the other replicas about a log's suspect and undecided gaps. The replica stays in service meanwhile, and no record
 * changes. One replica with records in a gap shows a loss, but it takes all of them to clear a suspect.
 */
export class GapCheck {
  readonly #context: RepairContext;
  readonly #log: PartitionLog;
  readonly #sleeper: Sleeper;
  readonly #undecided: Condition;
  /** The cleaner cannot have relied on any record from here on. Infinity until that offset is known. */
  #cleanedBelow: number;
  /** The replicas that have nothing that is missing from the suspect gaps. */
  readonly #agreed = new Set<number>();
  /** When to search a replica again in which the last search met a corrupt batch. */
  readonly #searchAgainAtMs = new Map<number, number>();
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
    while (this.#isActive && log.hasOpenGaps) {
      this.#reportUndecided();
      missing = await this.#askAll();
      if (missing.length > 0) break;
      if (log.hasOpenGaps) await this.#sleeper.sleep(backoff.next());
    }
    hold.close();
    // Retention may have passed an undecided gap.
    const { undecided: stored = [] } = log.sideFiles.state;
    const hasExpiredGaps = stored.length > 0 && !log.hasOpenGaps;
    if (hasExpiredGaps && !this.#isClosed) await log.setGaps({ undecided: [] });
    return missing;
  }

  get #nowMs(): number {
    return this.#context.host.clock.monotonicMs();
  }

  get #isActive(): boolean {
    return !this.#isClosed && this.#log.isOpen;
  }

  async #askAll(): Promise<readonly OffsetRange[]> {
    const { cluster, brokerId } = this.#context;
    const log = this.#log;
    const assignment = cluster.assignmentOf(log.topic, log.partition);
    const isInSync = assignment?.isr.includes(brokerId) === true;
    // A gap that was copied is the work of a cleaner that knew later records, which this log has once it is in sync.
    if (this.#cleanedBelow === Infinity && !isInSync) return [];
    this.#cleanedBelow = Math.min(this.#cleanedBelow, log.endOffset);
    if (assignment === undefined) return [];
    const others = assignment.replicas.filter((id) => id !== brokerId);
    for (const broker of others) {
      const link = () => (this.#isClosed ? undefined : cluster.linkTo(broker));
      const peer = new Peer(broker, link, log, (bytes) => this.#context.limiter.take(bytes, this.#sleeper));
      const missing = await this.#ask(peer);
      if (missing.length > 0) return missing;
    }
    const haveAllAgreed = others.every((id) => this.#agreed.has(id));
    if (haveAllAgreed) await this.#clearSuspects();
    return [];
  }

  async #clearSuspects(): Promise<void> {
    const log = this.#log;
    if (this.#isClosed || log.sideFiles.suspects.length === 0) return;
    const gone = (await this.#suspects()).filter((gap) => !gap.mayBeCompacted && gap.to > log.startOffset);
    if (gone.length > 0)
      this.#context.logger.warn("A log has a gap where it had segments, and no other replica has records there", {
        partition: log.name,
        offsets: formatRanges(gone),
      });
    if (!this.#isClosed) await log.setGaps({ suspects: [] });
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

  /** Returns the gaps whose records the peer has. */
  async #ask(peer: Peer): Promise<readonly OffsetRange[]> {
    const log = this.#log;
    const hasAgreed = this.#agreed.has(peer.broker);
    if (hasAgreed && log.undecided.length === 0) return [];
    const state = await peer.state();
    if (state === undefined) return [];
    const peerStart = await peer.startOffset();
    const suspects = hasAgreed ? [] : await this.#suspects();

    // In a gap that no cleaner explains, any batch shows a loss.
    const unexplained = [...suspects.filter((gap) => !gap.mayBeCompacted), ...log.undecided];
    const evidence = new Map<OffsetRange, GapEvidence>();
    for (const gap of unexplained) evidence.set(gap, await this.#evidenceOn(gap, peer, peerStart));
    const missing = unexplained.filter((gap) => evidence.get(gap) === "hasRecords");
    if (missing.length > 0) return missing;

    // That the peer has nothing counts only if it is healthy.
    const isHealthy = isInService(state.leaderEpoch) && peer.isReliable;
    if (!isHealthy || this.#isClosed) return [];
    // If it accounts for an undecided gap, an operator has decided there that no transaction ended in it.
    const undecided = log.undecided.filter((gap) => evidence.get(gap) !== "accountsForGap");
    if (undecided.length < log.undecided.length) await log.setGaps({ undecided });
    const isBehind = Math.max(peerStart, peer.highWatermark) < (suspects.at(-1)?.to ?? 0);
    const isPostponed = this.#nowMs < (this.#searchAgainAtMs.get(peer.broker) ?? -Infinity);
    if (isBehind || isPostponed) return [];

    const compactable = suspects.filter((gap) => gap.mayBeCompacted && gap.to > peerStart);
    let lost: OffsetRange | "peerLags" | undefined;
    if (compactable.length > 0)
      lost = await this.#context.turns.background.run(() => this.#findLoss(compactable, peer, peerStart));
    if (peer.isCorrupt) this.#postponeSearch(peer, compactable);
    if (lost === "peerLags") return [];
    if (peer.isReliable) this.#agreed.add(peer.broker);
    return lost === undefined ? [] : [lost];
  }

  #postponeSearch({ broker }: Peer, gaps: readonly OffsetRange[]): void {
    if (!this.#searchAgainAtMs.has(broker))
      this.#context.logger.warn("Cannot check a gap in a log, because another replica is corrupt", {
        partition: this.#log.name,
        offsets: formatRanges(gaps),
        broker,
        action: "Keep a copy of that replica before you rebuild it: it may have records that this one lacks",
      });
    this.#searchAgainAtMs.set(broker, this.#nowMs + CORRUPT_RETRY_MS);
  }

  async #evidenceOn(gap: OffsetRange, peer: Peer, peerStart: number): Promise<GapEvidence> {
    const batch = await peer.batchAt(Math.max(gap.from, peerStart), 1);
    if (batch === undefined) return "nothing";
    const first = batchBaseOffset(batch, 0);
    if (first < gap.to) {
      const isCommitted = first < peer.highWatermark;
      const belongsHere = isCommitted || (await peer.shares(this.#log, gap.to));
      return belongsHere ? "hasRecords" : "nothing";
    }
    const coversGap = peerStart <= gap.from && peer.lastStableOffset >= gap.to;
    return coversGap ? "accountsForGap" : "nothing";
  }

  /** Returns a gap in which the peer has a record that no cleaner removes. */
  async #findLoss(
    gaps: readonly Suspect[],
    peer: Peer,
    peerStart: number,
  ): Promise<OffsetRange | "peerLags" | undefined> {
    const search = new LostRecordSearch(gaps);
    let from = search.nextOffset(peerStart);
    while (from !== undefined) {
      const read = await peer.committedRecords(from);
      // It cannot yet show all the records that this log's cleaner knew, so it must be asked again.
      if (peer.lastStableOffset < this.#cleanedBelow) return "peerLags";
      const hasAdvanced = read.next !== from;
      if (!peer.isReliable || !hasAdvanced) return undefined;
      const isCompacted = this.#context.logs.isCompacted(this.#log);
      for (const record of read.records) {
        const lost = search.add(record, isCompacted);
        if (lost !== undefined) return lost;
      }
      if (read.next >= peer.lastStableOffset) return search.lostGap;
      from = search.nextOffset(read.next);
    }
    return undefined;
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
