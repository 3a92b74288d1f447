import { requireManifest, type TopicCopy } from "../backup/format/manifest.ts";
import type { Progress } from "../backup/transfer.ts";
import { sleep } from "../../host/wait.ts";
import type { StandbyRecord } from "../../kafka/znodes/standby.ts";
import { must } from "../../lib/assert.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { errorCode, isDiskFull, isOperational, toError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { applyCut, reportOf } from "./apply/apply.ts";
import type { Position } from "../writer/stored-log.ts";
import { reopenSource } from "./close-source.ts";
import { hasSurplus } from "./cuts.ts";
import { enrol, findEnrolled, prepareEnrolment, requireFollowing, requireSelection, type Enrolling } from "./enrol.ts";
import {
  APPLY_LOCK,
  awaitLock,
  beginCut,
  FOLLOWER_LOCK,
  readClosedTopics,
  readCuts,
  readWaitingCut,
  renewAppliedCut,
  saveWaitingCut,
  type JournaledCuts,
} from "./journal.ts";
import { CutChooser } from "./next-cut.ts";
import { showsLoss } from "./plan/loss.ts";
import { appliedPartOf, NOTHING_APPLIED, PruningSchedule } from "./pruning.ts";
import { Reporter } from "./reporter.ts";
import {
  announceDoubt,
  changeRecord,
  Link,
  requireRecord,
  standbyError,
  type Connect,
  type Source,
  type Standby,
} from "./site.ts";
import { backUpSource, type SourceRun } from "./source-run.ts";
import { LastingConnections } from "./uptime.ts";

export interface FollowOptions extends Enrolling {
  readonly source: Connect<Source>;
  readonly standby: Connect<Standby>;
  /** From the start of one cut to the start of the next. */
  readonly intervalMs: number;
  /** For how long topics with transactions stay at their last whole cut. Default: until there is another. */
  readonly wholeTimeoutMs?: number | undefined;
  readonly keepMs: number;
  readonly timeoutMs: number;
  readonly bytesPerSecond?: number | undefined;
  /** Ends the follower after its current cycle. */
  readonly signal?: AbortSignal | undefined;
  /** Gets each change of state, and the progress of a long copy. */
  readonly log: (line: string) => void;
  /** Called after each run, which has found the source to be the right one. */
  readonly onSource?: ((source: Source) => Promise<void>) | undefined;
}

/**
 * Backs the source up and applies the cut to the standby, again and again. Resolves when a take-over has begun. Once it
 * has started, it outlasts any outage, and rejects only with ERR_STANDBY.
 */
export async function follow(options: FollowOptions): Promise<void> {
  const { host, directory } = options;
  const [source, standby] = [new Link(options.source), new Link(options.standby)];
  try {
    const known = await findEnrolled(options, await standby.get());
    if (known !== undefined) {
      requireFollowing(known);
      requireSelection(options, known.topics);
    }
    const enrolment =
      known?.hasCut === true ? undefined : await prepareEnrolment(options, await source.get(), await standby.get());
    const lock = await host.disk.lock(`${directory}/${FOLLOWER_LOCK}`);
    if (lock === undefined) throw standbyError(`another follower uses ${directory}. Stop it first`);
    try {
      if (enrolment !== undefined) await enrol(await standby.get(), enrolment);
      await new Follower(options, source, standby, must(enrolment?.record ?? known, "the standby's record")).run();
    } finally {
      await lock.release();
    }
  } finally {
    await Promise.all([source.close(), standby.close()]);
  }
}

class Follower {
  readonly #options: FollowOptions;
  readonly #source: Link<Source>;
  readonly #standby: Link<Standby>;
  readonly #id: string;
  readonly #sourceId: string;
  readonly #reporter: Reporter;
  readonly #pruning: PruningSchedule;
  readonly #chooser: CutChooser;
  readonly #connections: LastingConnections;
  readonly #positions = new Map<string, Position>();
  readonly #blockedAt = new Map<string, number>();
  /** By the copies' numbers. */
  readonly #damagedCopies = new Set<number>();
  readonly #abandonedCopies = new Set<number>();
  /** What the standby has of the last run. */
  #applied = NOTHING_APPLIED;

  constructor(options: FollowOptions, source: Link<Source>, standby: Link<Standby>, record: StandbyRecord) {
    this.#options = options;
    this.#source = source;
    this.#standby = standby;
    this.#id = record.id;
    this.#sourceId = record.source;
    this.#reporter = new Reporter(options, standby, record.id);
    this.#pruning = new PruningSchedule(options.keepMs);
    this.#chooser = new CutChooser(options.wholeTimeoutMs);
    this.#connections = new LastingConnections(options.timeoutMs);
  }

  async run(): Promise<void> {
    const { host, intervalMs, signal, log } = this.#options;
    log(`Following cluster ${this.#sourceId}.`);
    if (this.#options.topics !== undefined)
      log("Only the topics and their offsets move. odradek standby take-over --dry-run lists what else they need.");
    try {
      while (this.#options.signal?.aborted !== true) {
        const startMs = host.clock.monotonicMs();
        if ((await this.#cycle(startMs)) === "taken-over")
          return log("The standby has been told to take over, so it no longer follows.");
        await sleep(host.timers, Math.max(0, startMs + intervalMs - host.clock.monotonicMs()), signal);
      }
    } catch (error) {
      if (isOperational(error))
        await this.#reporter.store({ problems: [`The follower has stopped: ${toError(error).message}.`] });
      throw error;
    } finally {
      await Promise.all([this.#reporter.close(), this.#connections.close()]);
    }
  }

  async #cycle(startMs: number): Promise<"taken-over" | undefined> {
    const { host, directory } = this.#options;
    const problems: string[] = [];
    const failed =
      (what: string) =>
      (error: unknown): undefined => {
        if (!isOperational(error) || errorCode(error) === "ERR_STANDBY") throw error;
        problems.push(
          isDiskFull(error)
            ? `The disk of ${directory} is full, and pruning needs space too. Enlarge it, or move the directory to a larger one.`
            : `Failed to ${what}: ${toError(error).message}.`,
        );
      };
    const run = await this.#backUp(startMs).catch(failed("read the source"));
    // New connections also replace a broken tunnel, and metadata that a recreated topic has outdated.
    if (run?.reachedCut !== true) await this.#source.close();
    if (run === undefined) this.#chooser.missed();
    this.#applied = NOTHING_APPLIED;

    const lock = await awaitLock(host, `${directory}/${APPLY_LOCK}`, Infinity);
    try {
      const report = await this.#apply(run, startMs, problems).catch(failed("update the standby"));
      if (report === "taken-over") return report;
      if (report === undefined) await this.#standby.close();
      else if (run !== undefined)
        await this.#reopenSource().catch(failed("open the topics that a take-over has closed"));
      await this.#reporter.endCycle(
        { ...report, problems: [...problems, ...(run?.problems ?? []), ...(report?.problems ?? [])] },
        run,
      );
      return undefined;
    } finally {
      await lock?.release();
    }
  }

  /** The standby follows and this process has the lock, so any take-over that has closed topics was abandoned. */
  async #reopenSource(): Promise<void> {
    const { host, directory, log } = this.#options;
    if ((await readClosedTopics(host.disk, directory)).size === 0) return;
    const topics = await reopenSource(host.disk, directory, await this.#source.get());
    if (topics.length > 0) log(`A take-over has not finished, so the source takes writes in ${someOf(topics)} again.`);
  }

  async #backUp(startMs: number): Promise<SourceRun> {
    const { directory, timeoutMs, bytesPerSecond } = this.#options;
    const source = await this.#source.get();
    const run = await backUpSource(source, this.#sourceId, {
      directory,
      timeoutMs,
      bytesPerSecond,
      wholeTransactions: true,
      savesIdleRuns: true,
      omitsRestoreAdvice: true,
      blockedAt: this.#blockedAt,
      connections: this.#connections,
      abandonedCopies: this.#abandonedCopies,
      ...(this.#applied !== NOTHING_APPLIED && this.#pruning.upkeepAt(startMs)),
      ...this.#applied,
      onProgress: (progress: Progress) => this.#reporter.progress("Reading the source", progress),
    });
    if (run.pruned !== undefined) this.#pruning.pruned(startMs);
    await this.#options.onSource?.(source);
    return run;
  }

  /** Stores the cut that the standby gets from this run, if any. */
  async #journal(run: SourceRun | undefined, startMs: number, problems: string[]): Promise<JournaledCuts> {
    const { host, directory } = this.#options;
    const cuts = await readCuts(host.disk, directory);
    if (run === undefined) return cuts;
    const manifest = await requireManifest(host.disk, directory);
    const wasOvertaken = manifest.startedMs !== run.startedMs;
    if (wasOvertaken) return cuts;
    const journal = { newest: cuts.newest, waiting: await readWaitingCut(host.disk, directory, cuts.newest) };
    const { cut, waiting, problems: lines } = this.#chooser.choose(manifest, run, journal, startMs);
    pushAll(problems, lines);
    await saveWaitingCut(host.disk, directory, waiting);
    if (cut === undefined) return cuts;
    await announceDoubt(await this.#standby.get(), this.#id, cut);
    const mayBeIdle = run.copied.bytes === 0 && !showsLoss(cuts.applied, cut);
    if (mayBeIdle && (await renewAppliedCut(host.disk, directory, cuts, cut)))
      return { applied: cut, newest: cut, manifest };
    await beginCut(host.disk, directory, cut);
    return { ...cuts, newest: cut, manifest };
  }

  async #apply(
    run: SourceRun | undefined,
    startMs: number,
    problems: string[],
  ): Promise<Partial<StandbyRecord> | "taken-over"> {
    const { host, directory, timeoutMs } = this.#options;
    const standby = await this.#standby.get();
    // Before the journal changes, which must keep the cut of a take-over.
    const found = await requireRecord(standby, this.#id);
    if (found.state !== "following") return "taken-over";
    const cuts = await this.#journal(run, startMs, problems);
    const { newest } = cuts;
    if (newest === undefined) return {};
    if (newest.id !== this.#id) throw standbyError(`${directory} was replaced while the follower ran`);
    const record = await changeRecord(standby, this.#id, (stored) => ({ ...stored, hasCut: true }));
    const onProgress = (progress: Progress): void => this.#reporter.progress("Filling the standby", progress);
    const outcome = await applyCut(
      {
        host,
        directory,
        timeoutMs,
        standby,
        positions: this.#positions,
        onProgress,
        defersActiveGroups: newest.selection !== undefined,
        copiesAgain: (copy) => this.#abandonIfUnfit(copy),
      },
      cuts,
      record,
    );
    if (cuts.manifest !== undefined)
      this.#applied = appliedPartOf(directory, cuts.manifest, this.#positions, outcome.failures.length === 0);
    for (const { number } of outcome.damaged) this.#damagedCopies.add(number);
    const waiting = await readWaitingCut(host.disk, directory, newest);
    return { ...reportOf(newest, outcome), waitingMs: waiting?.startedMs };
  }

  /** The operator has deleted the topic on the standby to get what the source has, which this copy may not give. */
  #abandonIfUnfit(copy: TopicCopy): boolean {
    const isUnfit = this.#damagedCopies.has(copy.number) || hasSurplus(copy);
    if (isUnfit) this.#abandonedCopies.add(copy.number);
    return isUnfit;
  }
}
