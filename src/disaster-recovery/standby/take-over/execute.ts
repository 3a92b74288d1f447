import type { FileLock } from "../../../host/disk.ts";
import { followingMark } from "../../../kafka/marks/closed.ts";
import { standbyMarkOf } from "../../../kafka/marks/standby.ts";
import { flatName } from "../../../kafka/protocol/topic-name.ts";
import type { StandbyRecord } from "../../../kafka/znodes/standby.ts";
import { assertNever, must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { counted, lineIf, someOf } from "../../../lib/text/wording.ts";
import { requireManifest } from "../../backup/format/manifest.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { applyCut, prepareApplying, reportOf } from "../apply/apply.ts";
import type { ApplyOptions, Outcome } from "../apply/context.ts";
import { surveyTopics } from "../apply/survey.ts";
import { closeSource, reopenSource } from "../close-source.ts";
import { currentCopies, topicsBeyond } from "../cuts.ts";
import { partitionsBeyond, takeFinalCut } from "../final-cut.ts";
import {
  APPLY_LOCK,
  awaitLock,
  beginCut,
  readClosedTopics,
  readCuts,
  saveUnfollowed,
  type CutManifest,
} from "../journal.ts";
import { findConflicts } from "../move/conflicts.ts";
import { skipLines, tooLateLines, withNewestOffsets } from "../newest-offsets.ts";
import { openFollowedTopics } from "../open-topics.ts";
import { namesOfOthers } from "../plan/topics.ts";
import { announceDoubt, changeRecord, requireRecord, standbyError, type Source, type Standby } from "../site.ts";
import { differenceRefusal, planLines, planTakeOver, type TakeOverOptions, type TakeOverPlan } from "./plan.ts";

export interface TakeOverResult {
  readonly record: StandbyRecord;
  /** False if an earlier run had finished the take-over. */
  readonly changed: boolean;
  readonly problems: readonly string[];
}

/** It has none of the operator's choices, because the plan has those. */
type Context = ApplyOptions & Pick<TakeOverOptions, "log">;
/** What the standby's record says from the commit point on. */
type Decision = Partial<StandbyRecord>;

const TAKING_OVER = { state: "taking-over", progress: undefined, waitingMs: undefined } as const;
const WITHOUT_DIRECTORY: Decision = {
  doubt: "the take-over did not have the follower's directory",
  problems: [],
  notices: ["A rescue needs the directory. If the source returns, save it with odradek backup before you empty it."],
};

/** Ends the following, and opens the topics. It is safe to interrupt and to repeat. If it refuses, the standby goes on following. */
export async function takeOver(options: TakeOverOptions): Promise<TakeOverResult> {
  const { host, directory, timeoutMs, log } = options;
  let lock: FileLock | undefined;
  try {
    const plan = await planTakeOver(options, async () => {
      lock = await awaitLock(host, `${directory}/${APPLY_LOCK}`, timeoutMs);
      if (lock === undefined)
        throw standbyError(
          "a follower or another take-over is still writing to the standby. Wait for it or stop it, and run this command again",
        );
    });
    for (const line of planLines(plan)) log(line);
    const result = await execute({ ...options, positions: new Map() }, plan);
    if (options.newestOffsets !== true || result.record.takeOver?.newestOffsets === true) return result;
    const cut = (await readCuts(host.disk, directory).catch(ignoreOperational))?.newest;
    return { ...result, problems: [...result.problems, ...tooLateLines(cut?.id === plan.record.id ? cut : undefined)] };
  } finally {
    await lock?.release();
  }
}

async function execute(context: Context, plan: TakeOverPlan): Promise<TakeOverResult> {
  const { host, directory, standby } = context;
  const { record, source, force } = plan;
  if (plan.kind === "done") return { record, changed: false, problems: [] };
  let decided: StandbyRecord;
  try {
    const decision = { ...(await prepareDecision(context, plan)), ...TAKING_OVER };
    // The commit point: from this write on, no follower changes the standby.
    decided = await changeRecord(standby, record.id, (stored) =>
      stored.state === "following" ? { ...stored, ...decision } : stored,
    );
  } catch (error) {
    await reopenUnlessDecided(context, plan);
    throw error;
  }

  const cuts = plan.kind === "without-directory" ? undefined : await readCuts(host.disk, directory);
  let applying = cuts && (await prepareApplying(context, cuts));
  if (decided.takeOver?.newestOffsets === true) applying &&= { ...applying, cut: withNewestOffsets(applying.cut) };
  const problems = await openFollowedTopics({ ...context, force }, decided, applying);
  const end = problems.length === 0 ? ({ state: "taken-over", reportedMs: host.clock.wallMs() } as const) : {};
  const finished = await changeRecord(standby, record.id, (stored) => ({ ...stored, ...end }));
  if (source !== undefined && applying !== undefined) pushAll(problems, await lateWrites(source, applying.cut));
  return { record: finished, changed: true, problems };
}

/** Does all that comes before the commit point. */
async function prepareDecision(context: Context, plan: TakeOverPlan): Promise<Decision> {
  switch (plan.kind) {
    case "refuse":
      throw plan.error;
    case "final-cut":
      return applyNewestCut(context, plan, await beginFinalCut(context, plan.record, plan.source));
    case "last-cut":
      if (plan.isWaiting) {
        await announceDoubt(context.standby, plan.record.id, plan.cut);
        await beginCut(context.host.disk, context.directory, plan.cut);
      }
      return applyNewestCut(context, plan, []);
    case "without-directory":
      return { ...WITHOUT_DIRECTORY, takeOver: { offsetGap: plan.margin.offsets, isProven: false } };
    case "resume":
    case "done":
      return {};
    default:
      return assertNever(plan);
  }
}

/** The decision may have been stored although its response was lost. */
async function reopenUnlessDecided(context: Context, { record, source }: TakeOverPlan): Promise<void> {
  if (source === undefined) return;
  const { host, directory, standby, log } = context;
  const reopen = async (): Promise<void> => {
    if ((await requireRecord(standby, record.id)).state === "following")
      await reopenSource(host.disk, directory, source);
  };
  const failure = await orFailure(reopen());
  if (failure instanceof Error && (await readClosedTopics(host.disk, directory)).size > 0)
    log(`The source may still refuse writes: ${failure.message}. Run this command again, or odradek standby reopen.`);
}

/** Returns a line for the topics that the source keeps open. */
async function beginFinalCut(context: Context, record: StandbyRecord, source: Source): Promise<string[]> {
  const { host, directory, standby, timeoutMs, log } = context;
  const open: string[] = [];
  const cut = await takeFinalCut(host, source, record.source, { directory, timeoutMs }, async (copies) => {
    const taken = namesOfOthers(record.id, record.topics, await surveyTopics(standby));
    const topics = copies.filter(({ name }) => !taken.has(flatName(name)));
    log(`Closing ${counted(topics.length, "topic")} of the source to writes. odradek standby reopen undoes that.`);
    pushAll(open, await closeSource(host.disk, directory, source, topics, timeoutMs));
  });
  await beginCut(host.disk, directory, cut);
  return open;
}

async function applyNewestCut(context: Context, plan: TakeOverPlan, openAtSource: string[]): Promise<Decision> {
  const { host, directory, standby, timeoutMs } = context;
  const { record, source, margin, force, newestOffsets = false } = plan;
  const cuts = await readCuts(host.disk, directory);
  const cut = must(cuts.newest, "the directory's last cut");
  const outcome = await standby.admin.client.retry(
    { again: ({ failures }) => failures.length > 0, retryTimeoutMs: timeoutMs },
    () => applyCut(context, cuts, record),
  );
  const obstacles = [
    ...outcome.problems,
    ...outcome.failures,
    ...lineIf(cut.completeMs === undefined, "The source has never delivered all its partitions and groups."),
  ];
  // The records that have just been applied may bring conflicts that the plan could not see.
  const conflicts = await findConflicts({ directory, cut, standby, source });
  if (obstacles.length + conflicts.length > 0 && !force) throw differenceRefusal([...obstacles, ...conflicts]);
  await noteUnfollowed(context, obstacles.length > 0 ? await unfollowedCopies(standby, cut, outcome) : []);
  const { notices = [], partialCut, ...report } = reportOf(cut, outcome);
  const skips = newestOffsets ? skipLines(cut) : [];
  const later = topicsBeyond(await requireManifest(host.disk, directory), cut);
  const lacking = obstacles.length > 0 ? "the standby lacked a part of the cut when it took over" : undefined;
  const isProven = plan.kind === "final-cut" && obstacles.length === 0;
  return {
    ...report,
    takeOver: { offsetGap: isProven ? 0 : margin.offsets, isProven, ...(newestOffsets && { newestOffsets }) },
    partialCut: partialCut && newestOffsets ? { ...partialCut, deferredGroups: 0 } : partialCut,
    doubt: report.doubt ?? lacking,
    problems: obstacles,
    notices: [
      ...lineIf(
        skips.length > 0,
        `With --newest-offsets, ${counted(skips.length, "group")} passed records whose results may be missing.`,
      ),
      ...lineIf(
        later.length > 0,
        `The directory has later records of ${someOf(later)}. Export them with odradek standby rescue --without-source.`,
      ),
      ...openAtSource,
      ...conflicts,
      ...notices,
    ],
  };
}

/** The marks of the cut's topics that have stopped following, lack records, or could not be created or grown. */
async function unfollowedCopies(
  standby: Standby,
  cut: CutManifest,
  { damaged, shortened }: Outcome,
): Promise<string[]> {
  const topics = await surveyTopics(standby);
  return currentCopies(cut).flatMap((copy) => {
    const [found, mark] = [topics.get(copy.name), followingMark(cut, copy)];
    const follows = found !== undefined && standbyMarkOf(found) === mark && found.partitions >= copy.partitions.length;
    return follows && !damaged.includes(copy) && !shortened.has(copy.name) ? [] : mark;
  });
}

/** A full or read-only disk must not prevent the take-over. */
async function noteUnfollowed({ host, directory, log }: Context, marks: readonly string[]): Promise<void> {
  const failure = await orFailure(saveUnfollowed(host.disk, directory, marks));
  if (failure instanceof Error && marks.length > 0)
    log(`odradek standby rescue will miss records of the topics that did not follow: ${failure.message}.`);
}

async function lateWrites(source: Source, cut: CutManifest): Promise<string[]> {
  const longer = (await partitionsBeyond(source, cut).catch(ignoreOperational)) ?? [];
  return lineIf(
    longer.length > 0,
    `The source has taken more records in ${someOf(longer)}. Stop their producers, and save them with odradek standby rescue.`,
  );
}
