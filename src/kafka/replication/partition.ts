import { assert } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Clock } from "../../host/clock.ts";
import type { Logger } from "../../host/log.ts";
import { isFollowed } from "../log/append/followed.ts";
import type { Appended, LeaderAppend, UnexpectedOffset } from "../log/log-context.ts";
import type { EpochEnd } from "../log/files/leader-epochs.ts";
import type { PartitionLog } from "../log/log.ts";
import type { WriteDone } from "../log/append/write-queue.ts";
import { restartReplica, truncateReplica } from "../log/truncation-rules.ts";
import { NO_LOSSES, type LossRecord } from "../loss/loss.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";
import { toLeaderEpoch, type LeaderEpoch } from "../protocol/ids.ts";
import { BATCH_HEADER_BYTES, batchMagic, batchProducerId } from "../records/batch.ts";
import { refused, type Refusal } from "../records/validate.ts";
import { Acknowledgements } from "./acknowledgements.ts";
import { LeaderEnds } from "./end-history.ts";
import { LeaderState, type FetchClock, type FollowerPosition } from "./leader-state.ts";
import type { LeaderStatus } from "./leader-status.ts";
import { offsetOfBound, type ReadBound } from "./read-bound.ts";
import { BrokerTraffic, PartitionTraffic } from "./traffic.ts";
import type {
  FollowedReplica,
  FollowerAppended,
  FollowerData,
  IsrResult,
  IsrPort,
  IsrProposal,
  IsrSubject,
  LeadershipPort,
  LedReplica,
  PartitionChange,
} from "./ports.ts";
import { WriteProgress } from "./write-progress.ts";

/** The controller's decision for a partition (one entry of LeaderAndIsr). */
export interface Leadership {
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly isr: readonly number[];
  readonly replicas: readonly number[];
  /** Those of `replicas` that a reassignment is adding or removing. */
  readonly addingReplicas?: readonly number[];
  readonly removingReplicas?: readonly number[];
  /** The version of the partition state znode; ISR changes are conditional on it. */
  readonly zkVersion: number;
}

/** What a leader needs to know about the other brokers' faults (docs/internals/failover.md). */
export interface Demotions {
  /** The followers that lag because of a reported fault. */
  followersToDrop(partition: Partition): readonly number[];
  /** How long it may take until a leader that its followers cannot reach is replaced. */
  readonly handOverMs: number;
  /** A follower that was evicted before its session ended can still fetch, because the leader epoch has not changed. */
  isUnregistered(broker: number): boolean;
  inSyncMin(partition: Partition): number;
}

export interface PartitionOptions {
  readonly localId: number;
  readonly log: PartitionLog;
  readonly clock: Clock;
  readonly logger: Logger;
  /** replica.lag.time.max.ms */
  readonly lagMsMax: number;
  readonly isr: IsrPort;
  readonly demotions?: Demotions | undefined;
  readonly leadership?: LeadershipPort | undefined;
  readonly traffic?: BrokerTraffic;
}

/**
 * `stopped`: not started yet, or shut down. Requests then fail with `error`. A leadership ends only in `become` or `stop`;
 * docs/internals/failover.md lists the causes.
 */
type Role =
  | { readonly kind: "stopped"; readonly error: ErrorCode }
  | { readonly kind: "leader"; readonly state: LeaderState; readonly ends: LeaderEnds }
  | { readonly kind: "follower"; readonly leader: number };

/** What a replica keeps of a `Leadership`, whatever its role. */
interface Decision {
  readonly replicationFactor: number;
  readonly isReassigning: boolean;
  readonly wasInSync: boolean;
}

const NO_DECISION: Decision = { replicationFactor: Infinity, isReassigning: false, wasInSync: false };

function decisionOf(
  { replicas, isr, addingReplicas = [], removingReplicas = [] }: Leadership,
  localId: number,
): Decision {
  return {
    replicationFactor: replicas.length - addingReplicas.length,
    isReassigning: addingReplicas.length + removingReplicas.length > 0,
    wasInSync: isr.includes(localId),
  };
}

/** The leadership checks for a request. A `currentLeaderEpoch` of -1 skips the epoch check. */
export interface EpochCheck {
  readonly currentLeaderEpoch: number;
  /** Consumers may read from any replica since Fetch v11. */
  readonly leaderOnly: boolean;
}

/**
 * One partition on this broker: its log and the broker's role for it. Everything except truncation takes effect
 * synchronously; waiters are notified by callback. Its state changes only through its methods, which assert that:
 * - the leader epoch only grows, and a leader's state and ISR changes belong to the current one;
 * - only a leader has waiting writes, and it commits only what it has written;
 * - a replaced log continues at the same offset.
 * Source: kafka/cluster/Partition.scala. Unlike there, the high watermark advances as soon as the controller has shrunk
 * the ISR, rather than on the next fetch or append (KAFKA-13091).
 */
export class Partition implements FollowedReplica, LedReplica, IsrSubject {
  readonly topic: string;
  readonly partition: number;
  readonly traffic: PartitionTraffic;
  /** As it was when this replica was last elected. */
  losses: LossRecord = NO_LOSSES;
  readonly #options: PartitionOptions;
  readonly #acknowledgements = new Acknowledgements();
  readonly #watchers = new Set<(change: PartitionChange) => void>();
  #role: Role = { kind: "stopped", error: ErrorCode.NOT_LEADER_OR_FOLLOWER };
  #leaderEpoch: LeaderEpoch = toLeaderEpoch(-1);
  #leadershipStamp = 0;
  #log: PartitionLog;
  /** The controller's last decision. */
  #decision: Decision = NO_DECISION;
  /** Since this broker last became the leader. Writes can outlast the leadership. */
  #writes = new WriteProgress();
  #isOutOfRoom = false;
  #heldProducers: Set<number> | undefined;

  constructor(options: PartitionOptions) {
    this.#options = options;
    this.#log = options.log;
    this.topic = options.log.topic;
    this.partition = options.log.partition;
    this.traffic = new PartitionTraffic(this.topic, options.traffic ?? new BrokerTraffic());
    options.log.onStartMoved = () => this.#wake("logStart");
    options.log.onDecided = () => this.#wake("highWatermark");
  }

  /** Continues on a log that has taken over from the present one. The role and all waiting requests are kept. */
  replaceLog(log: PartitionLog): void {
    assert(log.topic === this.topic && log.partition === this.partition, "a log replaces that of another partition");
    assert(log.endOffset === this.#log.endOffset, "a log replaces one that ends elsewhere");
    this.#log = log;
    this.#wake("logStart");
  }

  /** Called when appended records have reached the log's files. */
  onWritten(): void {
    this.#advance();
    this.#wake("end");
  }

  /** Replaced when the replica has moved to another log directory. */
  get log(): PartitionLog {
    return this.#log;
  }

  /** The number of assigned replicas, without those that a reassignment is adding. Infinity before the first role. */
  get replicationFactor(): number {
    return this.#decision.replicationFactor;
  }

  get isReassigning(): boolean {
    return this.#decision.isReassigning;
  }

  get wasInSync(): boolean {
    return this.#decision.wasInSync;
  }

  /** Whether this follower had to drop the records of its last fetch. */
  get isOutOfRoom(): boolean {
    return this.#isOutOfRoom;
  }

  /** Whether appended records have long waited for the disk. */
  get hasStuckWrites(): boolean {
    return this.#writes.isStuck(this.#options.clock.monotonicMs());
  }

  /** For diagnosis alone. Undefined unless this broker is the leader. */
  get ends(): LeaderEnds | undefined {
    return this.#role.kind === "leader" ? this.#role.ends : undefined;
  }

  get leaderEpoch(): LeaderEpoch {
    return this.#leaderEpoch;
  }

  get isLeader(): boolean {
    return this.#role.kind === "leader";
  }

  /** Whether this broker is currently the leader or a follower. */
  get isRunning(): boolean {
    return this.#role.kind !== "stopped";
  }

  /** -1 if there is no leader or the replica is stopped. */
  get leaderId(): number {
    if (this.#role.kind === "leader") return this.#options.localId;
    return this.#role.kind === "follower" ? this.#role.leader : -1;
  }

  #leaderState(): LeaderState | undefined {
    return this.#role.kind === "leader" ? this.#role.state : undefined;
  }

  /** The first offset of the current leader epoch; undefined unless this broker is the leader. */
  get epochStartOffset(): number | undefined {
    return this.#leaderState()?.epochStartOffset;
  }

  /** The committed ISR; empty unless this broker is the leader. */
  get inSync(): readonly number[] {
    return this.#leaderState()?.isr ?? [];
  }

  get isChangingIsr(): boolean {
    return this.#leaderState()?.pending !== undefined;
  }

  /** Whether this broker leads, and somebody else has written this version of the partition's state. */
  hasMissedIsr(zkVersion: number): boolean {
    return this.#leaderState()?.hasMissed(zkVersion) === true;
  }

  /** 0 unless this broker is the leader. */
  get replicaCount(): number {
    return this.#leaderState()?.replicaCount ?? 0;
  }

  /** The size of the committed ISR; 0 unless this broker is the leader. */
  get inSyncCount(): number {
    return this.#leaderState()?.inSyncCount ?? 0;
  }

  /** The size of the committed ISR plus the replicas that a pending change would add. */
  get maximalIsrSize(): number {
    return this.#leaderState()?.maximalIsrSize ?? 0;
  }

  /**
   * Becomes leader or follower. The leader epoch must be newer than the current one, and no truncation may be in
   * progress. A leader that stays leader keeps its follower state and its waiting produce requests.
   */
  become(leadership: Leadership): void {
    assert(
      leadership.leaderEpoch > this.#leaderEpoch,
      `leader epoch of ${this.log.name} must increase, but went from ${this.#leaderEpoch} to ${leadership.leaderEpoch}`,
    );
    // Discard follower state if this broker missed an epoch: followers may have truncated during it.
    const previous = leadership.leaderEpoch === this.#leaderEpoch + 1 ? this.#leaderState() : undefined;
    const epoch = toLeaderEpoch(leadership.leaderEpoch);
    const { localId, clock, isr } = this.#options;
    this.#leaderEpoch = epoch;
    this.#decision = decisionOf(leadership, localId);
    this.#isOutOfRoom = false;
    isr.withdraw(this);
    if (leadership.leader === localId) {
      const epochStartOffset = this.log.endOffset;
      // Record the epoch even without data: followers with records from other epochs need it to truncate.
      this.log.assignEpoch(epoch, epochStartOffset);
      this.#clearBlank();
      const { replicas, zkVersion } = leadership;
      const state = new LeaderState({
        localId,
        epoch,
        epochStartOffset,
        zkVersion,
        replicas,
        isr: leadership.isr,
        endOffset: this.log.writtenOffset,
        nowMs: clock.monotonicMs(),
        previous,
      });
      if (!this.isLeader) this.#writes = new WriteProgress();
      const ends = this.ends ?? new LeaderEnds(this.log.recordsEnd, clock.monotonicMs());
      this.#role = { kind: "leader", state, ends };
      this.#leadershipStamp = this.#options.leadership?.stamp() ?? 0;
      this.#advance();
      this.dropLostFollowers();
    } else {
      this.#role = { kind: "follower", leader: leadership.leader };
      this.failWaitingWrites();
    }
    this.#roleChanged();
  }

  /** From here on, an empty log means that the partition is empty. */
  #clearBlank(): void {
    const { log } = this;
    if (log.sideFiles.state.isBlank === true) void log.guarded(() => log.sideFiles.update({ isBlank: undefined }));
  }

  #roleChanged(): void {
    const state = this.#leaderState();
    if (state === undefined) assert(!this.hasWaitingProducers, "a write waits for a replica that does not lead");
    else assert(state.epoch === this.#leaderEpoch, "a leader has the state of another leader epoch");
    this.#wake("role");
  }

  failWaitingWrites(): void {
    this.#acknowledgements.drop(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  }

  /** Called when the replica is removed from this broker, its disk has failed, or another leader has replaced it. */
  stop(error: ErrorCode): void {
    assert(error !== ErrorCode.NONE, "a stopped replica has no error to respond with");
    this.#options.isr.withdraw(this);
    this.#role = { kind: "stopped", error };
    this.#acknowledgements.drop(error);
    this.#roleChanged();
  }

  /** Epoch errors take precedence over leadership errors. */
  check({ currentLeaderEpoch, leaderOnly }: EpochCheck): ErrorCode {
    if (this.#role.kind === "stopped") return this.#role.error;
    if (currentLeaderEpoch !== -1 && currentLeaderEpoch < this.#leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH;
    if (currentLeaderEpoch !== -1 && currentLeaderEpoch > this.#leaderEpoch) return ErrorCode.UNKNOWN_LEADER_EPOCH;
    if (leaderOnly && !this.isLeader) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    return ErrorCode.NONE;
  }

  boundOf(bound: ReadBound): number {
    return offsetOfBound(this.log, bound);
  }

  /**
   * Checks whether a client's log diverges from this one, given the epoch of its last record below `fetchOffset` (-1
   * skips the check). If so, returns the largest epoch not above `lastFetchedEpoch` and its end offset, or "unknown" if
   * this log no longer has that information.
   */
  divergence(lastFetchedEpoch: number, fetchOffset: number): EpochEnd | "unknown" | undefined {
    if (lastFetchedEpoch < 0) return undefined;
    const end = this.log.endOffsetForEpoch(lastFetchedEpoch);
    if (end === undefined) return "unknown";
    return end.epoch < lastFetchedEpoch || end.endOffset < fetchOffset ? end : undefined;
  }

  /** Calls `wake` on every change. Returns an unsubscribe function. */
  watch(wake: (change: PartitionChange) => void): () => void {
    this.#watchers.add(wake);
    return () => this.#watchers.delete(wake);
  }

  // ---- leader

  /**
   * Appends a produced batch. Unless the batch is refused, `onWritten` is called once, when the records are in the page
   * cache or the write has failed.
   */
  append(
    records: Buffer,
    options: Pick<LeaderAppend, "origin" | "validated" | "gathers" | "copy" | "offset"> & {
      readonly inSyncMin: number;
    },
    onWritten: (error: ErrorCode) => void,
  ): Appended | Refusal {
    const state = this.#leaderState();
    if (state === undefined)
      return refused(
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        `Broker ${this.#options.localId} is not the leader of ${this.log.name}.`,
      );
    const { reserve } = this.log;
    if (options.origin === "client" && (reserve.isFull || !reserve.fits(records.length))) {
      // Not KAFKA_STORAGE_ERROR, which older clients do not know and do not retry.
      return refused(
        ErrorCode.NOT_ENOUGH_REPLICAS,
        `The disk of ${this.log.name} on broker ${this.#options.localId} is full. Delete topics, lower their retention, or add space.`,
      );
    }
    if (state.inSyncCount < options.inSyncMin) {
      return refused(
        ErrorCode.NOT_ENOUGH_REPLICAS,
        `${this.log.name} has ${state.inSyncCount} in-sync replicas, and min.insync.replicas is ${options.inSyncMin}.`,
      );
    }
    if (this.#isHeld(records))
      return refused(
        ErrorCode.NOT_ENOUGH_REPLICAS,
        `${this.log.name} is asking the coordinator about this producer's open transaction, because records were lost. Retry.`,
      );
    const { origin, validated, gathers, copy, offset } = options;
    const writes = this.#writes;
    const { clock } = this.#options;
    writes.appending(clock.monotonicMs());
    const appended = this.log.appendAsLeader(
      records,
      {
        leaderEpoch: this.#leaderEpoch,
        isOnlyReplica: this.replicationFactor === 1,
        origin,
        validated,
        gathers,
        copy,
        offset,
      },
      (failure) => {
        writes.written(clock.monotonicMs());
        if (failure === undefined) this.onWritten();
        // Deleting a replica also fails its pending writes, which is no disk failure.
        const error = this.#role.kind === "stopped" ? this.#role.error : ErrorCode.KAFKA_STORAGE_ERROR;
        onWritten(failure === undefined ? ErrorCode.NONE : error);
      },
    );
    if (appended.kind === "refused") writes.refused();
    else if (origin === "client" && copy === undefined)
      this.traffic.producedRecords += appended.lastOffset - appended.firstOffset + 1;
    return appended;
  }

  /** The producers whose batches and markers are refused, because their open transactions are in doubt. Never empty. */
  get heldProducers(): ReadonlySet<number> | undefined {
    return this.#heldProducers;
  }

  hold(producerId: number): void {
    (this.#heldProducers ??= new Set()).add(producerId);
  }

  release(producerId: number): void {
    this.#heldProducers?.delete(producerId);
    if (this.#heldProducers?.size === 0) this.#heldProducers = undefined;
  }

  #isHeld(records: Buffer): boolean {
    if (this.#heldProducers === undefined || records.length < BATCH_HEADER_BYTES) return false;
    return batchMagic(records, 0) >= 2 && this.#heldProducers.has(batchProducerId(records, 0));
  }

  /** Calls `settle` once all in-sync replicas have reached `requiredOffset`. Returns a function that cancels the wait. */
  acknowledge(requiredOffset: number, settle: (error: ErrorCode) => void): () => void {
    if (this.isLeader && this.log.highWatermark < requiredOffset)
      return this.#acknowledgements.add(requiredOffset, settle);
    settle(this.isLeader ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER);
    return () => undefined;
  }

  /** Call for each write with acks=0 or acks=1, which a successor with a shorter log would lose. See `LeadershipPort`. */
  confirmLeaderOnlyWrite(endOffset: number, acks: 0 | 1): Promise<ErrorCode> | undefined {
    this.#writes.leaderOnly(endOffset);
    return this.#options.leadership?.confirm(this, endOffset, acks);
  }

  /** Call when a write is acknowledged without waiting for the followers. */
  recordEarlyAck(endOffset: number): void {
    this.#writes.acknowledged(endOffset);
  }

  /** The end offset of the last such write; -1 if there is none. */
  get earlyAckEnd(): number {
    return this.#writes.acknowledgedEnd;
  }

  get leadershipStamp(): number {
    return this.#leadershipStamp;
  }

  /** Call when a transaction's first write is checked with its coordinator. */
  recordVerification(): void {
    this.#writes.verifying(this.#options.clock.monotonicMs());
  }

  /**
   * Records a follower's fetch, which confirms that it has everything before `fetchOffset`. Call this synchronously
   * with the request, before updating the session's clock. Returns false if `broker` is not a replica of this partition
   * or this broker is not the leader.
   */
  fetchedBy(
    broker: number,
    fetch: { readonly fetchOffset: number; readonly logStartOffset: number; readonly clock: FetchClock },
  ): boolean {
    const state = this.#leaderState();
    if (state === undefined || !state.isFollower(broker)) return false;
    const startBefore = state.logStartOf(broker);
    const { fetchOffset, logStartOffset, clock } = fetch;
    const moved = state.fetched(broker, {
      fetchOffset,
      logStartOffset,
      clock,
      leaderEndOffset: this.log.writtenOffset,
      nowMs: this.#options.clock.monotonicMs(),
    });
    if (this.#keepsOut(broker)) state.disregard(broker);
    else this.#propose(state.loss(broker, this.log.highWatermark) ?? state.expansion(broker, this.log.highWatermark));
    if (moved) this.#advance();
    if (logStartOffset !== startBefore) this.#wake("followerStart");
    return true;
  }

  /** The lowest log start offset of the live replicas; the local one unless this broker is the leader. */
  lowWatermark(isAlive: (broker: number) => boolean): number {
    return this.#leaderState()?.lowWatermark(this.log.startOffset, isAlive) ?? this.log.startOffset;
  }

  /**
   * Whether this broker is the leader and the follower's next fetch may add it to the ISR. While true, every fetch must
   * be reported through `fetchedBy`.
   */
  mayJoin(broker: number): boolean {
    return this.#leaderState()?.mayJoin(broker) === true;
  }

  /** Whether an acks=all request waits for the followers. */
  get hasWaitingProducers(): boolean {
    return this.#acknowledgements.size > 0;
  }

  /** Whether this broker is the leader and commits wait for the follower: it is in the ISR or about to join it. */
  waitsFor(broker: number): boolean {
    const { clock, lagMsMax } = this.#options;
    return this.#leaderState()?.waitsFor(broker, clock.monotonicMs(), lagMsMax) === true;
  }

  /** Undefined unless this broker is the leader and `broker` is a follower. */
  positionOf(broker: number): FollowerPosition | undefined {
    return this.#leaderState()?.positionOf(broker);
  }

  /** Called when a follower's session stops fetching this partition, or its fetches are failing. */
  fetchEnded(broker: number, clock: FetchClock): void {
    this.#leaderState()?.fetchEnded(broker, clock);
  }

  /** Proposes removing lagging followers from the ISR. Call this every replica.lag.time.max.ms / 2. */
  maybeShrink(): void {
    const { clock, lagMsMax, demotions } = this.#options;
    const state = this.#leaderState();
    if (state === undefined) return;
    // Alone, the leader could not take acks=all writes either, and no other replica could take over.
    const lastMsMin = demotions !== undefined && demotions.inSyncMin(this) > 1 ? demotions.handOverMs : 0;
    this.#propose(state.shrink(this.log.writtenOffset, clock.monotonicMs(), lagMsMax, lastMsMin));
  }

  /** Undefined unless this broker is the leader. */
  status(): LeaderStatus | undefined {
    const state = this.#leaderState();
    if (state === undefined) return undefined;
    const { topic, partition, log } = this;
    const nowMs = this.#options.clock.monotonicMs();
    const followers = state.followers(nowMs);
    const awaited = followers.filter(({ id }) => this.waitsFor(id));
    return {
      topic,
      partition,
      leader: this.#options.localId,
      followers,
      endOffset: log.writtenOffset,
      commitLagMs: awaited.reduce((most, { lagMs }) => Math.max(most, lagMs), 0),
      ...this.#writes.status(log.highWatermark, nowMs),
    };
  }

  /**
   * Proposes removing the followers that lag because of a reported fault from the ISR, as far as min.insync.replicas
   * allows, and stops waiting for those outside it. Call this often while there is a fault.
   */
  dropLostFollowers(): void {
    const { demotions } = this.#options;
    const state = this.#leaderState();
    if (state === undefined || demotions === undefined) return;
    const late = demotions.followersToDrop(this);
    if (late.length === 0) return;
    for (const broker of late) if (!state.isr.includes(broker)) state.disregard(broker);
    const eviction = state.eviction(late, demotions.inSyncMin(this));
    this.#propose(eviction);
    this.#advance();
    // A fetch session skips an idle partition, so its follower would never be proposed again.
    if (eviction !== undefined) this.#wake("end");
  }

  #keepsOut(broker: number): boolean {
    const { demotions } = this.#options;
    return (
      demotions !== undefined &&
      !this.inSync.includes(broker) &&
      demotions.isUnregistered(broker) &&
      this.inSyncCount >= demotions.inSyncMin(this)
    );
  }

  isrDecided(proposal: IsrProposal, result: IsrResult): "done" | "again" {
    const state = this.#leaderState();
    if (state === undefined) return "done";
    const isCurrent = state.pending === proposal;
    const grows = proposal.isr.length > state.inSyncCount;
    const outcome = state.decided(proposal, result);
    const { broker } = this.traffic;
    if (isCurrent && result.kind === "error") {
      const { logger } = this.#options;
      const fields = { partition: this.log.name, isr: proposal.isr, error: errorName(result.error) };
      if (outcome === "again") logger.warn("Retrying ISR change", fields);
      else logger.warn("Controller rejected ISR change", fields);
    }
    if (isCurrent && result.kind === "error") broker.isrFailures++;
    if (outcome !== "committed") return outcome;
    if (grows) broker.isrExpands++;
    else broker.isrShrinks++;
    this.#advance();
    this.dropLostFollowers();
    this.#propose(state.expansions(this.log.highWatermark, this.#options.clock.monotonicMs(), this.#options.lagMsMax));
    return "done";
  }

  #propose(proposal: IsrProposal | undefined): void {
    if (proposal === undefined) return;
    assert(this.isLeader && proposal.leaderEpoch === this.#leaderEpoch, "an ISR change belongs to another leadership");
    const { isr, logger } = this.#options;
    const { highWatermark, endOffset } = this.log;
    const shrinks = proposal.isr.length < this.inSyncCount;
    logger.info(shrinks ? "Shrinking ISR" : "Expanding ISR", {
      partition: this.log.name,
      from: this.inSync,
      to: proposal.isr,
      leaderEpoch: this.#leaderEpoch,
      highWatermark,
      endOffset,
    });
    isr.propose(this, proposal);
  }

  /** Advances the high watermark if possible, and completes the requests waiting for it. */
  #advance(): void {
    const { log } = this;
    const { clock, lagMsMax } = this.#options;
    const candidate = this.#leaderState()?.highWatermark(log.countedOffset, clock.monotonicMs(), lagMsMax);
    if (candidate === undefined || !log.advanceHighWatermark(candidate)) return;
    assert(log.highWatermark <= log.writtenOffset, "a record is committed before the leader has written it");
    this.#acknowledgements.reached(log.highWatermark);
    this.#wake("highWatermark");
  }

  // ---- follower

  /**
   * Appends the leader's records, then adopts its high watermark (which may be below the local one) and its log start
   * offset (unless that is above the local high watermark). Returns CORRUPT_MESSAGE for corrupt records.
   * Source: ReplicaFetcherThread.processPartitionData.
   */
  appendAsFollower(
    epoch: number,
    { records, highWatermark, logStartOffset, isOutOfRoom = false }: FollowerData,
    onWritten: WriteDone,
  ): FollowerAppended {
    const { log } = this;
    if (!this.#follows(epoch))
      return refused(
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        `Broker ${this.#options.localId} is not a follower of ${log.name} in leader epoch ${epoch}.`,
      );
    this.#isOutOfRoom = isOutOfRoom;
    const endBefore = log.endOffset;
    const appended = records.length === 0 ? NOTHING : log.appendAsFollower(records, onWritten);
    if (appended.kind === "refused") return appended;
    if (appended.kind === "unexpected-offset") return this.#outOfPlace(appended);
    const before = log.highWatermark;
    log.setHighWatermark(Math.min(highWatermark, log.endOffset));
    log.advanceStartOffset(logStartOffset);
    if (log.endOffset >= highWatermark) this.#clearBlank();
    if (log.highWatermark !== before) this.#wake("highWatermark");
    if (appended.kind === "nothing") return NOTHING;
    // The leader may be Apache's, which measures nothing. A gap has far more offsets than bytes.
    const keepsUp = endBefore >= highWatermark;
    if (keepsUp && !isFollowed(log.config))
      this.traffic.producedRecords += Math.min(log.endOffset - endBefore, records.length);
    this.traffic.broker.replicationBytesIn += records.length;
    this.#wake("end");
    return { kind: "appended" };
  }

  /**
   * An empty log may receive a batch that starts below its end offset, if the leader's log starts inside that batch.
   */
  #outOfPlace({ firstOffset, lastOffset }: UnexpectedOffset): FollowerAppended {
    const { startOffset, endOffset, name } = this.log;
    if (startOffset === endOffset && lastOffset >= endOffset) return { kind: "restart", at: firstOffset };
    return refused(
      ErrorCode.UNKNOWN_SERVER_ERROR,
      `The leader of ${name} sent offset ${firstOffset} but ${endOffset} was expected.`,
    );
  }

  /**
   * Sets aside the records at and above `offset`, and drops leader epochs without records. Rejects with ERR_NOT_FOLLOWER or the
   * log's error.
   */
  async truncate(epoch: number, offset: number): Promise<void> {
    this.#mustFollow(epoch);
    await truncateReplica(this.log, offset, "followsLeader");
    this.#wake("end");
  }

  /** Removes all records and restarts the log at `offset`. Rejects like `truncate`. */
  async restartAt(epoch: number, offset: number): Promise<void> {
    this.#mustFollow(epoch);
    await restartReplica(this.log, offset, "followsLeader");
    this.#wake("end");
  }

  #follows(epoch: number): boolean {
    return this.#role.kind === "follower" && epoch === this.#leaderEpoch;
  }

  #mustFollow(epoch: number): void {
    if (this.#follows(epoch)) return;
    throw new OperationalError(
      "ERR_NOT_FOLLOWER",
      `cannot truncate ${this.log.name}: this broker is no longer a follower in leader epoch ${epoch}`,
    );
  }

  #wake(change: PartitionChange): void {
    for (const wake of this.#watchers) wake(change);
  }
}

const NOTHING = { kind: "nothing" } as const;
