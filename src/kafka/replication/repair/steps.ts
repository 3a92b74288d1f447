import type { Disk } from "../../../host/disk.ts";
import type { Logger } from "../../../host/log.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { formatRanges, isOpenEnded, OPEN_END, type Damage, type Hole } from "../../log/files/damage.ts";
import { spaceOf } from "../../../host/space-probe.ts";
import { hasRoom } from "../../log/files/disk-room.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { LogRepair } from "../../log/recovery/repair-log.ts";
import { SegmentFiles } from "../../log/recovery/segment-files.ts";
import { StagedSegments } from "../../log/recovery/staged-segments.ts";
import { surveyLog, type Survey } from "../../log/recovery/survey.ts";
import { copyFromLeader, fillHole, startOffsetWith } from "./copy.ts";
import type { Peer, PeerState } from "./peer.ts";
import type { Fill, Wait, Work } from "./plan.ts";

export interface StepContext {
  readonly disk: Disk;
  readonly logger: Logger;
  peer(broker: number): Peer;
  /** Counts and throttles reads. Rejects once the repair is cancelled. */
  readonly pace: (bytes: number) => Promise<void>;
  onLoss(lost: readonly Hole[]): void;
}

/** The change to apply to the log's files, a reason to wait, or undefined to plan again. */
type StepResult = LogRepair | Wait | undefined;

/** Does the reading and staging for each step of one repair. */
export class RepairSteps {
  /** Copies that failed although the leader was working. */
  failedCopies = 0;
  /** Of the log's files as they are, or as they were before a `delete`. */
  survey: Survey | undefined;
  readonly #context: StepContext;
  readonly #files: SegmentFiles;
  readonly #staged: StagedSegments;

  constructor(context: StepContext, { directory, config }: PartitionLog) {
    this.#context = context;
    this.#files = new SegmentFiles(context.disk, directory);
    this.#staged = new StagedSegments(this.#files, config.segmentBytes);
  }

  async prepare(log: PartitionLog, damage: Damage, work: Work): Promise<StepResult> {
    let result: StepResult;
    this.#staged.allowanceBytes = damage.freedBytes ?? 0;
    await this.#staged.reset();
    try {
      if (work.kind === "copy") return (result = await this.#copy(log, damage, work.leader));
      return (result = await (work.kind === "fill" ? this.#fill(log, damage, work) : this.#salvage(log, damage)));
    } finally {
      if (result?.kind !== "end") await this.#staged.reset();
    }
  }

  async #salvage(log: PartitionLog, damage: Damage): Promise<StepResult> {
    const survey = await this.#survey(log, damage);
    let bytes = 0;
    for (const { runs } of survey.damaged)
      for (const run of runs.slice(1)) bytes = Math.max(bytes, 2 * (run.end - run.start));
    // It gives the space back at once, so it may use the disk's reserve.
    const { usableBytes } = await spaceOf(this.#context.disk, log.directory);
    return bytes > usableBytes ? { kind: "wait", for: "room", bytes } : { kind: "salvage", survey };
  }

  async #copy(log: PartitionLog, damage: Damage, leader: PeerState): Promise<StepResult> {
    const [context, staged] = [this.#context, this.#staged];
    if (!damage.isCorrupt) return this.#resume(log, damage.holes.find((hole) => !isOpenEnded(hole))?.from);
    const survey = await this.#survey(log, damage);
    const copied = await copyFromLeader(log, survey, context.peer(leader.broker), staged);
    // A leader does not truncate within its epoch.
    if ((await context.peer(leader.broker).state())?.leaderEpoch !== leader.leaderEpoch) return undefined;
    if (copied === undefined) {
      this.failedCopies++;
      return { kind: "wait", for: "leader" };
    }
    if (!staged.isOverflowed) return { kind: "end", ...copied, staged: staged.baseOffsets };
    // The leader's batches have been read and are intact, so the damaged segments may go first.
    const { ranges } = copied;
    const freed = (await this.#files.from(0))
      .filter(({ baseOffset }) => ranges.some(({ from, to }) => from <= baseOffset && baseOffset < to))
      .reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const bytes = staged.bytes - freed;
    if (freed === 0 || (bytes > 0 && !(await hasRoom(context.disk, log.directory, bytes))))
      return { kind: "wait", for: "room", bytes };
    return { kind: "delete", ranges, freedBytes: staged.allowanceBytes + freed };
  }

  async #fill(log: PartitionLog, damage: Damage, plan: Fill): Promise<StepResult> {
    const { isCorrupt, isUnflushed, knownOffset } = damage;
    const peers = plan.peers.map(({ broker }) => this.#context.peer(broker));
    const staged = this.#staged;
    const gaps: Hole[] = [];
    let cutAt: number | undefined;
    for (const hole of damage.holes.filter((one) => !isOpenEnded(one))) {
      const filled = await fillHole(log, hole, peers, staged);
      const last = filled.gaps.at(-1);
      // Records that were not known to be committed, and that reached no other replica, were never acknowledged. Their
      // producers will send them again, so nothing may remain after them.
      const isUnacknowledged = peers.length > 0 && plan.silent.length === 0 && (last?.from ?? 0) >= knownOffset;
      // Nor after a power cut's hole that may have had markers, as in Apache Kafka.
      const isTorn = isUnflushed && hole.lost === "anything";
      if ((isUnacknowledged || isTorn) && last?.to === hole.to && !filled.isContinued) cutAt = hole.from;
      pushAll(
        gaps,
        filled.gaps.map((gap) => (gap === last && cutAt !== undefined ? { ...gap, to: OPEN_END } : gap)),
      );
      if (cutAt !== undefined) break;
    }
    const silent = [...plan.silent, ...peers.filter((peer) => peer.hasFailed).map(({ broker }) => broker)];
    if (gaps.length > 0 && silent.length > 0 && !plan.mayLose)
      return { kind: "wait", for: "replicas", brokers: silent };
    if (staged.isOverflowed) return { kind: "wait", for: "room", bytes: staged.bytes };
    const end = plan.leads && cutAt === undefined ? damage.holes.find(isOpenEnded) : undefined;
    const isEndLost = end !== undefined && (end.lost !== "unproven" || end.from < knownOffset || silent.length > 0);
    const lost = [...gaps.filter((gap) => gap.lost !== "unproven"), ...(isEndLost ? [end] : [])];
    if (plan.leads) this.#context.onLoss(lost);
    const undecided = lost
      .filter((gap) => gap.lost === "anything" && !(isOpenEnded(gap) && (isUnflushed || !plan.leads)))
      .map(({ from, to, aborted = [] }) => ({ from, to, aborted, continued: [], transactions: [] }));
    // A replica that returns may still have them.
    const suspects = lost.flatMap(({ from, to }) => (to === OPEN_END ? [] : { from, to, mayBeCompacted: false }));
    if (silent.length > 0 && suspects[0])
      await log.sideFiles.update({ suspects: [...log.sideFiles.suspects, ...suspects] });
    if (!isCorrupt && staged.bytes === 0 && undecided.length === 0) return this.#resume(log, cutAt);
    if (cutAt !== undefined && isUnflushed) log.setHighWatermark(knownOffset);
    if (cutAt !== undefined) await log.truncateTo(cutAt, { setsAside: true });
    return { kind: "end", staged: staged.baseOffsets, startOffset: startOffsetWith(log, damage.holes), undecided };
  }

  /** For a log whose files are sound, which need not be loaded again. */
  async #resume(log: PartitionLog, cutAt: number | undefined): Promise<undefined> {
    if (cutAt !== undefined) await log.truncateTo(cutAt, { setsAside: "damaged" });
    await log.saveCheckpoints();
    if (log.isOpen) await log.sideFiles.update({ damage: undefined });
    return undefined;
  }

  async #survey(log: PartitionLog, damage: Damage): Promise<Survey> {
    const { pace, logger } = this.#context;
    if (this.survey !== undefined) return this.survey;
    const { damaged, holes } = (this.survey = await surveyLog(this.#files, damage, pace));
    if (!damage.isUnflushed && !damage.isSalvaged && damaged.length + holes.length > 0)
      logger.error("Found damage in a log; this replica is out of service until it is repaired", {
        log: log.directory,
        segments: damaged.map(({ baseOffset }) => baseOffset),
        lostOffsets: formatRanges(holes),
      });
    return this.survey;
  }
}
