import { Sleeper } from "../../../host/wait.ts";
import { RateLimiter } from "../../../host/rate-limiter.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { formatRanges, type OffsetRange } from "../../log/files/damage.ts";
import type { PartitionLog } from "../../log/log.ts";
import { SegmentGone } from "../../log/segments/segment.ts";
import type { ErrorCode } from "../../protocol/error-codes.ts";
import { undecidedTag, type AwaitedReplicas, type TransactionOutcome } from "../../protocol/extensions.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { NO_TIMESTAMP } from "../../records/batch.ts";
import type { Leadership } from "../partition.ts";
import type { FollowerData } from "../ports.ts";
import type { RepairContext, RepairServices } from "./context.ts";
import { GapCheck } from "./gap-check.ts";
import { Repair } from "./repair.ts";
import { judgeCatchUp } from "./staleness.ts";

const RETRY_MS = 250;
const COPIED_GAPS_MAX = 16;

export interface RepairsOptions extends RepairServices {
  /** The epoch in which this broker leads the partition, or -1. */
  ledEpochOf(name: string): number;
  /** Resolves when the partition's fetcher has finished its work in progress. */
  unfollow(name: string): Promise<void>;
}

/** A broker's repairs and checks of gaps (docs/internals/repair.md). A partition has at most one of them. */
export class Repairs {
  /** Repairs that gave up records, and the bytes that all repairs have read. */
  readonly counts = { losses: 0, bytes: 0 };
  readonly #options: RepairsOptions;
  readonly #context: RepairContext;
  /** By partition name. */
  readonly #repairs = new Map<string, Repair>();
  readonly #checks = new Map<string, GapCheck>();
  /** The segments whose indexes are being rebuilt, by partition name and base offset. */
  readonly #rebuilds = new Map<string, Sleeper>();
  /** A rebuild holds the new indexes in memory, and must not wait for the repair of a whole log. */
  readonly #rebuildTurns = new Slots(1);

  constructor(options: RepairsOptions) {
    this.#options = options;
    this.#context = {
      ...options,
      counts: this.counts,
      fillings: new WeakMap(),
      turns: { background: new Slots(2), urgent: new Slots(4), probes: new Slots(100) },
      retryMs: () => RETRY_MS + this.size / 2,
      limiter: new RateLimiter(options.host, () => options.config.bytesPerSecond),
    };
  }

  /** The number of replicas that are out of service for a repair. */
  get size(): number {
    return this.#repairs.size;
  }

  has(name: string): boolean {
    return this.#repairs.has(name);
  }

  /** Whether the replica has no repair, or one that only waits for a role. */
  isWhole(name: string): boolean {
    return this.#repairs.get(name)?.status.isWhole ?? true;
  }

  awaitsConsent(name: string): boolean {
    return this.#repairs.get(name)?.status.awaitsConsent ?? false;
  }

  /** Names some of the partitions that wait because their last in-sync replica has lost its log. */
  get missingText(): string | undefined {
    const missing = [...this.#repairs.values()].filter(({ status }) => status.isMissing);
    return missing.length === 0 ? undefined : textOf(missing);
  }

  /** The value of AWAITED_REPLICAS_CONFIG. */
  get awaitedText(): string | undefined {
    const waiting = [...this.#repairs.values()].filter(({ status }) => status.awaitedBrokers.length > 0);
    if (waiting.length === 0) return undefined;
    const brokers = [...new Set(waiting.flatMap(({ status }) => status.awaitedBrokers))].toSorted((a, b) => a - b);
    return JSON.stringify({ partitions: textOf(waiting), brokers } satisfies AwaitedReplicas);
  }

  /** Called for each log that has been loaded, before it gets a role. */
  opened(log: PartitionLog): void {
    const earlierIsr = this.#options.cluster.takeEarlierIsr(log.name);
    if (log.damage === undefined) this.#check(log, true);
    else this.#repairOf(log, -1, earlierIsr);
  }

  /** Called when a read has found a corrupt batch in the segment at `from`. */
  corrupt(log: PartitionLog, from: number, suspect?: "index"): void {
    if (suspect === "index" && !this.has(log.name)) return this.#rebuildIndexes(log, from);
    const repair = this.#repairOf(log);
    if (repair.willCheck(from)) return;
    this.#options.logger.error("Read a corrupt batch; checking the log", { partition: log.name, segment: from });
    repair.request({ kind: "check", from });
  }

  /** The replica stays in service, unless more than the indexes turns out to be damaged. */
  #rebuildIndexes(log: PartitionLog, baseOffset: number): void {
    const { host, logger, tasks } = this.#options;
    const key = `${log.name}/${baseOffset}`;
    if (this.#rebuilds.has(key)) return;
    const sleeper = new Sleeper(host.timers);
    this.#rebuilds.set(key, sleeper);
    const pace = async (bytes: number): Promise<void> => {
      if (!this.#rebuilds.has(key)) throw new SegmentGone();
      this.counts.bytes += bytes;
      await this.#context.limiter.take(bytes, sleeper);
    };
    tasks.run(async () => {
      const outcome = await this.#rebuildTurns.run(() => log.rebuildIndexes(baseOffset, pace));
      this.#rebuilds.delete(key);
      if (outcome === "needsRepair") log.onCorrupt?.(baseOffset);
      else if (outcome === "rebuilt")
        logger.warn("Rebuilt the damaged indexes of a segment", { partition: log.name, segment: baseOffset });
    });
  }

  /** The leader may have lost records there that a third replica still has. */
  copiedGap(log: PartitionLog, gap: OffsetRange): void {
    const suspects = [...log.sideFiles.suspects, { ...gap, mayBeCompacted: true, isCopied: true }];
    if (this.#options.logs.isCompacted(log) || suspects.length > COPIED_GAPS_MAX) return;
    const saved = log.setGaps({ suspects });
    this.#options.tasks.run(() => saved);
    this.cancel(log.name);
    this.#check(log, false);
  }

  /** Whether a follower that lacks committed records may append these. If it is stale, it is copied again instead. */
  mayCatchUp({ topic, partition }: TopicPartition, data: FollowerData): boolean {
    const { host, logger, logs, fillings } = this.#context;
    const log = logs.get(topic, partition);
    if (log === undefined || !logs.isCompacted(log)) return true;
    if (this.has(log.name)) return false;
    const { startOffset, endOffset } = log;
    const { deleteRetentionMs } = log.config;
    const lastTimestamp = log.segments.at(-1)?.maxTimestamp ?? NO_TIMESTAMP;
    const follower = { startOffset, endOffset, lastTimestamp, deleteRetentionMs, filling: fillings.get(log) };
    const verdict = judgeCatchUp(follower, data, host.clock.wallMs());
    if (verdict.kind === "append") {
      if (verdict.filling === undefined) fillings.delete(log);
      else fillings.set(log, verdict.filling);
      return true;
    }
    logger.warn("Replica may have missed deletions that the leader has compacted away; copying its log again", {
      partition: log.name,
      endOffset,
      deleteRetentionMs,
    });
    this.#repairOf(log).request({ kind: "check", from: 0, isStale: true });
    return false;
  }

  /** Begins to apply an operator's decision, unless it is a repetition. The replica is out of service meanwhile. */
  decide(log: PartitionLog, producerId: number, tag: number, outcome: TransactionOutcome): void {
    const gap = log.undecided.find(({ to }) => undecidedTag(to) === tag);
    const index = gap?.transactions.findIndex((one) => one.producerId === producerId) ?? -1;
    if (gap === undefined || index < 0) return;
    this.#options.logger.warn("An operator has decided a transaction", { partition: log.name, producerId, outcome });
    // It goes on in its epoch. Another leader could put the next marker at the same offset.
    this.#repairOf(log, -1).request({ kind: "decide", gap, index, outcome });
  }

  /** The response to a LeaderAndIsr state that the replica must not act on. Undefined if it may, which ends a repair. */
  refusal(name: string, leadership: Leadership): ErrorCode | undefined {
    const repair = this.#repairs.get(name);
    const refusal = repair?.refusal(leadership);
    if (repair === undefined || refusal !== undefined) return refusal;
    this.cancel(name);
    this.#check(repair.log, false);
    return undefined;
  }

  /** Called when the replica is deleted or its disk has failed. */
  cancel(name: string): void {
    const found = this.#repairs.get(name) ?? this.#checks.get(name);
    if (found === undefined) return;
    found.close();
    this.#repairs.delete(name);
    this.#checks.delete(name);
    if (this.#repairs.size + this.#checks.size === 0) this.#options.cluster.closeLinks();
  }

  close(): void {
    for (const sleeper of this.#rebuilds.values()) sleeper.close();
    this.#rebuilds.clear();
    for (const name of [...this.#repairs.keys(), ...this.#checks.keys()]) this.cancel(name);
  }

  /** Takes the replica out of service, unless it already is. */
  #repairOf(
    log: PartitionLog,
    ledEpoch = this.#options.ledEpochOf(log.name),
    earlierIsr: readonly number[] = [],
  ): Repair {
    const options = this.#options;
    const running = this.#repairs.get(log.name);
    if (running !== undefined) return running;
    this.cancel(log.name);
    const repair = new Repair(this.#context, log, ledEpoch, earlierIsr);
    this.#repairs.set(log.name, repair);
    options.install(log);
    options.tasks.run(() => options.unfollow(log.name).then(() => repair.run()));
    return repair;
  }

  #check(log: PartitionLog, holdsReaders: boolean): void {
    if (!log.hasOpenGaps) return;
    const check = new GapCheck(this.#context, log);
    this.#checks.set(log.name, check);
    this.#options.tasks.run(async () => {
      const missing = await check.run(holdsReaders);
      if (this.#checks.get(log.name) !== check) return;
      if (missing.length === 0) return this.cancel(log.name);
      this.#options.logger.error("Segments of a log are missing; this replica is out of service until it is repaired", {
        log: log.directory,
        lostOffsets: formatRanges(missing),
      });
      const holes = missing.map(({ from, to }) => ({ from, to, lost: "anything" }) as const);
      const from = Math.max(0, minOf(holes.map((hole) => hole.from)) - 1);
      this.#repairOf(log).request({ kind: "check", from, holes });
    });
  }
}

/** Those of users' topics come first. */
function textOf(repairs: readonly Repair[]): string {
  const rank = ({ log }: Repair): number => Number(isInternalTopic(log.topic));
  return someOf(repairs.toSorted((a, b) => rank(a) - rank(b)).map(({ log }) => log.name));
}
