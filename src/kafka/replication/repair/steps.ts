import type { Disk } from "../../../host/disk.ts";
import type { Logger } from "../../../host/log.ts";
import { assert, must } from "../../../lib/assert.ts";
import { isFollowed } from "../../log/append/followed.ts";
import { isBlank } from "../../log/files/condition.ts";
import {
  formatRanges,
  includesRange,
  isInRanges,
  isOpenEnded,
  mayHaveHeldMarkers,
  OPEN_END,
  type Damage,
  type Hole,
  type OffsetRange,
} from "../../log/files/damage.ts";
import { spaceOf } from "../../../host/space-probe.ts";
import { hasRoom } from "../../log/files/disk-room.ts";
import type { PartitionLog } from "../../log/log.ts";
import { unlistedSegments } from "../../log/recovery/judge-files.ts";
import { findOverlap, type Conflict } from "../../log/recovery/overlaps.ts";
import type { LogRepair } from "../../log/recovery/repair-log.ts";
import { SegmentFiles } from "../../log/recovery/segment-files.ts";
import { StagedSegments } from "../../log/recovery/staged-segments.ts";
import { surveyLog, type DamageMap } from "../../log/recovery/survey.ts";
import { truncateReplica } from "../../log/truncation-rules.ts";
import { hasGivenUpRecords } from "../../loss/complete-loss.ts";
import type { RepairCluster } from "./context.ts";
import { copyFromLeader, startOffsetWith } from "./copy.ts";
import { fillHole } from "./fill-hole.ts";
import { endsAtFirstGap, endsLog, givenUpBy, settleFill, type FilledHole, type GivenUp } from "./fill.ts";
import type { Peer, PeerState } from "./peer.ts";
import { refetchOffset, type Fill, type Work } from "./plan.ts";
import type { WorkResult } from "./repair-core.ts";
import { hasSoundState, maySalvageWithin, scopeAfter, type Scope } from "./scope.ts";

export interface StepContext {
  readonly disk: Disk;
  readonly logger: Logger;
  peer(broker: number): Peer;
  /** Counts and throttles reads. Rejects once the repair is cancelled. */
  readonly pace: (bytes: number) => Promise<void>;
  onLoss(lost: readonly Hole[]): void;
  isCompacted(log: PartitionLog): boolean;
  /** Whether an operator has consented to a loss of records. */
  hasConsent(): boolean;
  /** Resolves with false if ZooKeeper has not confirmed it. */
  recordLoss(givenUp: GivenUp): Promise<boolean>;
  readonly cluster: Pick<RepairCluster, "stopFollowing" | "lastLossOf">;
}

/** Does the reading and staging for each step of one repair, and truncates the log where a hole requires that. */
export class RepairSteps {
  /** Of the log's files as they are, or as they were before a `delete`. */
  #survey: DamageMap | undefined;
  /** Among the surveyed files. */
  #conflict: Conflict | undefined;
  #hasDeletedSinceSurvey = false;
  #scope: Scope | undefined;
  /** The latest survey has left out the segments beyond its scope. */
  #isSurveyPartial = false;
  readonly #context: StepContext;
  readonly #files: SegmentFiles;
  readonly #staged: StagedSegments;

  constructor(context: StepContext, { directory, config }: PartitionLog) {
    this.#context = context;
    this.#files = new SegmentFiles(context.disk, directory);
    this.#staged = new StagedSegments(this.#files, config.segmentBytes);
  }

  async run(log: PartitionLog, damage: Damage, work: Work): Promise<WorkResult> {
    let result: WorkResult | undefined;
    this.#staged.allowanceBytes = damage.freedBytes ?? 0;
    await this.#staged.reset();
    if (this.#scope !== undefined && !hasSoundState(this.#scope, log)) this.#dropScope();
    try {
      if (work.kind === "copy") result = await this.#copy(log, damage, work.leader);
      else if (work.kind === "fill") result = await this.#fill(log, damage, work);
      else result = await this.#salvage(log, damage);
      if (result.kind === "end") assert(!this.#staged.isOverflowed, "a repair may not end with an incomplete copy");
      return result;
    } finally {
      if (result?.kind !== "end") await this.#staged.reset();
    }
  }

  /** Whether a survey from before this offset reads the segment there. */
  covers(offset: number): boolean {
    return this.#scope === undefined || isInRanges(offset, this.#scope.ranges);
  }

  applying(change: LogRepair, log: PartitionLog, { isCompacted }: { isCompacted: boolean }): void {
    const scope = isCompacted ? undefined : scopeAfter(this.#scope, change, log);
    if (scope === undefined) this.#dropScope();
    else this.#scope = scope;
  }

  #dropScope(): void {
    this.#scope = undefined;
    if (this.#isSurveyPartial) this.#survey = undefined;
  }

  applied(change: LogRepair): void {
    // The copy that follows a `delete` needs to know what the log had.
    if (change.kind === "delete") this.#hasDeletedSinceSurvey = true;
    else this.#survey = undefined;
  }

  async #salvage(log: PartitionLog, damage: Damage): Promise<WorkResult> {
    // Salvage edits the surveyed files and records the surveyed holes, so both must be current.
    if (this.#hasDeletedSinceSurvey) this.#survey = undefined;
    const survey = await this.#surveyOf(log, damage);
    // Salvage would cut the earlier file's valid batches, only because of the later file's name.
    const conflict = this.#conflict;
    const mayCutOneBatch = conflict?.mayBeMisplaced === true && this.#context.hasConsent();
    if (conflict !== undefined && !mayCutOneBatch) {
      const unlisted = unlistedSegments(log.sideFiles.manifest, await this.#files.from(0));
      return { kind: "wait", for: "operator", conflict, unlisted };
    }
    if (this.#scope !== undefined && !maySalvageWithin(survey)) {
      this.#dropScope();
      return this.#salvage(log, damage);
    }
    let bytes = 0;
    for (const { runs } of survey.damaged)
      for (const run of runs.slice(1)) bytes = Math.max(bytes, 2 * (run.end - run.start));
    // It gives the space back at once, so it may use the disk's reserve.
    const { usableBytes } = await spaceOf(this.#context.disk, log.directory);
    return bytes > usableBytes ? { kind: "wait", for: "room", bytes } : { kind: "salvage", survey };
  }

  async #copy(log: PartitionLog, damage: Damage, leader: PeerState): Promise<WorkResult> {
    const [context, staged] = [this.#context, this.#staged];
    if (!damage.isCorrupt) {
      const loss = damage.mayLackEnd === true ? await context.cluster.lastLossOf(log) : undefined;
      if (loss !== undefined && hasGivenUpRecords(log, loss)) await truncateReplica(log, loss.from, "wasGivenUp");
      const cutAt = refetchOffset(damage);
      if (cutAt !== undefined) await truncateReplica(log, cutAt, "refetchesFromHole");
      return this.#resume(log);
    }
    const survey = await this.#surveyOf(log, damage);
    const copied = await copyFromLeader(log, survey, context.peer(leader.broker), staged, this.#scope);
    // A leader does not truncate within its epoch, so the copy is valid if that epoch still lasts.
    const leaderNow = await context.peer(leader.broker).state();
    if (leaderNow?.leaderEpoch !== leader.leaderEpoch) return { kind: "abandoned" };
    if (copied === undefined) return { kind: "wait", for: "leader" };
    if (copied === "outOfScope") {
      this.#dropScope();
      await staged.reset();
      return this.#copy(log, damage, leader);
    }
    if (staged.isOverflowed) return this.#makeRoom(log, copied.ranges);
    return { kind: "end", ...copied, staged: staged.baseOffsets, within: this.#scope?.ranges };
  }

  /** The leader's batches have been read and are intact, so the segments that they replace may go first. */
  async #makeRoom(log: PartitionLog, ranges: readonly OffsetRange[]): Promise<WorkResult> {
    const staged = this.#staged;
    const replaced = (await this.#files.from(0)).filter(({ baseOffset }) => isInRanges(baseOffset, ranges));
    const freedBytes = replaced.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const bytes = staged.bytes - freedBytes;
    if (freedBytes === 0) return { kind: "wait", for: "room", bytes };
    const wouldFit = bytes <= 0 || (await hasRoom(this.#context.disk, log.directory, bytes));
    if (!wouldFit) return { kind: "wait", for: "room", bytes };
    return { kind: "delete", ranges, freedBytes: staged.allowanceBytes + freedBytes };
  }

  async #fill(log: PartitionLog, damage: Damage, plan: Fill): Promise<WorkResult> {
    const peers = plan.peers.map(({ broker }) => this.#context.peer(broker));
    const staged = this.#staged;
    const failed = (): number[] => peers.filter((peer) => !peer.isReliable).map(({ broker }) => broker);
    const filled: FilledHole[] = [];
    for (const hole of damage.holes.filter((one) => !isOpenEnded(one))) {
      const result = await fillHole(log, hole, peers, staged, { stopsAtGap: endsAtFirstGap(hole, damage, plan) });
      filled.push(result);
      if (endsLog(result, failed(), damage, plan)) break;
    }
    const settlement = settleFill(filled, failed(), damage, plan);
    if (settlement.kind === "wait")
      return { ...settlement, corrupt: peers.filter((peer) => peer.isCorrupt).map(({ broker }) => broker) };
    if (staged.isOverflowed) return { kind: "wait", for: "room", bytes: staged.bytes };

    const { cutAt, lost, undecided, suspects } = settlement;
    const isInScope = cutAt === undefined && undecided.length === 0 && staged.bytes <= (this.#scope?.cutBytes ?? 0);
    if (!isInScope) this.#dropScope();
    // The load that ends a repair trusts the headers of all segments that it recovers.
    if (this.#scope === undefined && this.#isSurveyPartial) return { kind: "check", from: damage.from };
    // A standby's follower sends a lost end again, but cannot see a hole.
    const leavesHoleInStandby = plan.leads && isFollowed(log.config) && !lost.every(isOpenEnded);
    if (leavesHoleInStandby && !(await this.#context.cluster.stopFollowing(log.topic)))
      return { kind: "wait", for: "controller" };
    const givenUp = plan.leads ? givenUpBy(settlement, damage, plan, isBlank(log)) : undefined;
    if (givenUp !== undefined && !(await this.#context.recordLoss(givenUp))) return { kind: "wait", for: "controller" };
    if (plan.leads) this.#context.onLoss(isBlank(log) && !plan.isEndSound ? damage.holes : lost);
    if (suspects.length > 0) await log.sideFiles.update({ suspects: [...log.sideFiles.suspects, ...suspects] });
    const addsNothing = staged.bytes === 0 && undecided.length === 0;
    if (addsNothing && !damage.isCorrupt) {
      if (cutAt !== undefined) await truncateReplica(log, cutAt, "endsAtHole");
      return this.#resume(log);
    }
    if (cutAt !== undefined) {
      // The high watermark tells whether the records that are set aside were committed.
      if (damage.isUnflushed) log.setHighWatermark(damage.knownOffset);
      await truncateReplica(log, cutAt, "endsAtHole");
    }
    const startOffset = startOffsetWith(log, damage.holes);
    return { kind: "end", staged: staged.baseOffsets, startOffset, undecided, within: this.#scope?.ranges };
  }

  /** Ends the repair of a log whose files are sound, and which need not be loaded again. */
  async #resume(log: PartitionLog): Promise<WorkResult> {
    assert(!must(log.damage, "damage").isCorrupt, "a corrupt log must be loaded again before it serves");
    await log.saveCheckpoints();
    if (log.isOpen) await log.sideFiles.update({ damage: undefined });
    return { kind: "repaired" };
  }

  async #surveyOf(log: PartitionLog, damage: Damage): Promise<DamageMap> {
    const { pace, logger } = this.#context;
    if (this.#survey !== undefined) return this.#survey;
    // A segment that was deleted to make room leaves such a hole, and nothing tells its size any more.
    const isUnlisted = (hole: Hole): boolean => mayHaveHeldMarkers(hole) && !includesRange(log.missingSegments, hole);
    if (damage.holes.some(isUnlisted)) this.#dropScope();
    this.#survey = await surveyLog(this.#files, damage, pace, this.#scope?.ranges);
    this.#isSurveyPartial = this.#scope !== undefined;
    this.#hasDeletedSinceSurvey = false;
    const { damaged, holes, reaching } = this.#survey;
    this.#conflict = await findOverlap(
      { files: this.#files, isCompacted: this.#context.isCompacted(log), startOffset: log.startOffset, pace },
      reaching,
    );
    if (this.#conflict !== undefined) {
      // Other files may not belong either, although nothing overlaps them. So a copy must replace the whole log.
      this.#survey.denseFrom = OPEN_END;
      logger.error("Found overlapping segments in a log; this replica is out of service until it is repaired", {
        files: [this.#conflict.earlier.path, this.#conflict.later.path],
      });
      return this.#survey;
    }
    // A stale log has holes if its copy was interrupted.
    const isOnlyStale = damage.isStale === true && damaged.length === 0;
    const isExpected = damage.isUnflushed || damage.isSalvaged || isOnlyStale;
    if (!isExpected && damaged.length + holes.length > 0)
      logger.error("Found damage in a log; this replica is out of service until it is repaired", {
        log: log.directory,
        segments: damaged.map(({ baseOffset }) => baseOffset),
        lostOffsets: formatRanges(holes),
      });
    return this.#survey;
  }
}
