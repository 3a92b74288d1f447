import {
  differingTopics,
  isStandbyHealthy,
  standbyLag,
  standbyLines,
  type StandbyLag,
} from "../../admin/health/standby-lag.ts";
import { INTERVAL_MS_MAX } from "../../admin/standby-times.ts";
import { ignoreOperational, isOperational, toError, UsageError } from "../../lib/error.ts";
import { lineIf } from "../../lib/text/wording.ts";
import { requireManifest } from "../../disaster-recovery/backup/format/manifest.ts";
import { heldTopicsLine } from "../../disaster-recovery/backup/losses.ts";
import type { TopicSelection } from "../../disaster-recovery/backup/selection.ts";
import { directoryProblem } from "../../disaster-recovery/standby/directory.ts";
import { follow } from "../../disaster-recovery/standby/follow.ts";
import { findRecord, Link, standbyError, type Source } from "../../disaster-recovery/standby/site.ts";
import { takeOver } from "../../disaster-recovery/standby/take-over/execute.ts";
import { planLines, planTakeOver, type TakeOverOptions } from "../../disaster-recovery/standby/take-over/plan.ts";
import { measureWrites } from "../../disaster-recovery/standby/writes.ts";
import { backupDirectory, conclude, type TransferArguments } from "../backup/transfer.ts";
import { ExitCode } from "../io/command-io.ts";
import { gapAdvice } from "./gap-text.ts";
import { reopen } from "./reopen.ts";
import { printMoveNeeds } from "./move-needs.ts";
import { rescue } from "./rescue.ts";
import { hasTakenOver } from "./service.ts";
import { brokersOf, connectSource, connectStandby, SilentSource, type StandbyIo } from "./sites.ts";
import { FollowedSource, missingSource, sourceNameOf, takeOverSourceName, type SourceArguments } from "./source.ts";

/** The subcommands of `odradek standby`. Each has only its own of these options. */

export interface StandbyArguments extends TransferArguments, SourceArguments {
  readonly interval: number;
  readonly wholeTimeout?: number;
  readonly wholeTransactions?: boolean;
  readonly keep: number;
  readonly maxLag: number;
  readonly offsetGap?: number;
  readonly withoutSource?: boolean;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly newestOffsets?: boolean;
  readonly service?: boolean;
}

export type StandbyCommand = "follow" | "status" | "take-over" | "rescue" | "reopen";

/** How long a take-over waits for a sign of a source that its options do not name. */
const PROBE_MS = 4000;
/** The selection is a part of the standby's record. */
const SELECTION_CHARS_MAX = 20_000;

export function runStandby(
  command: StandbyCommand,
  path: string,
  options: StandbyArguments,
  io: StandbyIo,
): Promise<number> {
  const commands = { follow: runFollow, status, "take-over": runTakeOver, rescue, reopen };
  return commands[command](backupDirectory(path), options, io);
}

async function runFollow(directory: string, options: StandbyArguments, io: StandbyIo): Promise<number> {
  const { host } = io;
  const name = sourceNameOf(options);
  if (name === undefined) throw missingSource();
  if (options.interval > INTERVAL_MS_MAX) throw new UsageError("--interval can be at most 1d");
  if (options.maxLag < 2 * options.interval) throw new UsageError("--max-lag must be at least twice --interval");
  const enrolling = { host, directory, topics: selectionOf(options), maxLagMs: options.maxLag };
  if (options.service === true && (await hasTakenOver(enrolling, options, io))) {
    io.err("This cluster has been told to take over, so it no longer follows.");
    return ExitCode.ok;
  }
  const source = await FollowedSource.open(host.disk, directory, name);
  await follow({
    ...enrolling,
    source: (work) => connectSource(source.name, options.timeout, io)(work),
    standby: connectStandby(options, io),
    intervalMs: options.interval,
    wholeTimeoutMs: options.wholeTimeout,
    keepMs: options.keep,
    timeoutMs: options.timeout,
    bytesPerSecond: options.throttle,
    onSource: (site) => source.save(brokersOf(site)),
    log: (message) => {
      const time = new Date(host.clock.wallMs()).toISOString();
      io.out(options.json === true ? JSON.stringify({ time, message }) : `${time} ${message}`);
    },
  });
  return ExitCode.ok;
}

/** Sorted, so that the order of the options does not matter when a follower starts again. */
function selectionOf({ topic }: StandbyArguments): TopicSelection {
  if (topic === undefined) return undefined;
  if (topic.join().length > SELECTION_CHARS_MAX)
    throw new UsageError(`--topic: all names together can have ${SELECTION_CHARS_MAX} characters. Use patterns`);
  return [...new Set(topic)].toSorted();
}

/** `refusal` is what a dry run has found. */
async function status(directory: string, options: StandbyArguments, io: StandbyIo, refusal?: string): Promise<number> {
  const record = await new Link(connectStandby(options, io)).use((standby) => findRecord(standby, directory));
  const problem = await directoryProblem(io.host.disk, directory, record);
  const unusable = lineIf(problem !== undefined, `A take-over cannot use the directory: ${problem}.`);
  const usesDirectory = record.state === "following" && record.hasCut && problem === undefined;
  const held = usesDirectory ? heldTopicsLine(await requireManifest(io.host.disk, directory), directory) : [];
  const lag = standbyLag(
    { ...record, problems: [...record.problems, ...unusable], notices: [...record.notices, ...held] },
    io.host.clock.wallMs(),
  );
  // A take-over accepts differences, and so does its dry run.
  const ok =
    refusal === undefined && isStandbyHealthy(lag) && (options.dryRun === true || differingTopics(lag) === undefined);
  const lines = [...standbyLines(lag), ...noteLines(lag)];
  for (const line of options.json === true ? [JSON.stringify({ ok, ...lag, refusal })] : lines) io.out(line);
  return ok ? ExitCode.ok : ExitCode.failed;
}

async function runTakeOver(directory: string, options: StandbyArguments, io: StandbyIo): Promise<number> {
  const { host } = io;
  const named = sourceNameOf(options);
  const standby = new Link(connectStandby(options, io));
  const source = new Link<Source>(async (work) => {
    const name = await takeOverSourceName(host.disk, directory, named);
    await connectSource(name, options.timeout, io, named === undefined ? PROBE_MS : undefined)(work);
  });
  const reachSource = (): Promise<Source | undefined> =>
    source.get().catch((error: unknown) => {
      if (error instanceof SilentSource) return undefined;
      if (!isOperational(error)) throw error;
      throw standbyError(
        `failed to reach the source: ${toError(error).message}. If it is lost, take over with --without-source`,
      );
    });
  try {
    const takeOverOptions: TakeOverOptions = {
      host,
      directory,
      standby: await standby.get(),
      reachSource: options.withoutSource === true ? undefined : reachSource,
      offsetGap: options.offsetGap,
      force: options.force === true,
      newestOffsets: options.newestOffsets === true,
      wholeTransactions: options.wholeTransactions,
      timeoutMs: options.timeout,
      log: io.err,
    };
    if (options.dryRun === true) return await printPlan(takeOverOptions, options, io);
    const { record, changed, problems } = await takeOver(takeOverOptions);
    if (changed && record.topics !== undefined) {
      const reached = record.takeOver?.isProven === true ? await reachSource().catch(ignoreOperational) : undefined;
      await printMoveNeeds(directory, { standby: await standby.get(), source: reached }, options, io);
    }
    const lag = standbyLag(
      { ...record, problems, notices: [...record.problems, ...record.notices] },
      host.clock.wallMs(),
    );
    const result = { ...lag, changed };
    return conclude(result, options, io, [
      ...standbyLines(lag),
      ...noteLines(lag),
      ...(problems.length === 0 ? outcomeLines(lag) : []),
    ]);
  } finally {
    await Promise.all([standby.close(), source.close()]);
  }
}

/** Adds what helps the operator to decide: the source's rates, the needs of a move, and the status. */
async function printPlan(takeOverOptions: TakeOverOptions, options: StandbyArguments, io: StandbyIo): Promise<number> {
  const { directory, standby } = takeOverOptions;
  const plan = await planTakeOver(takeOverOptions);
  const { record, source } = plan;
  const writes = source === undefined ? await measureWrites(standby, record) : undefined;
  for (const line of [...planLines(plan), ...gapAdvice(writes, io.host.clock.wallMs())]) io.err(line);
  await printMoveNeeds(directory, { standby, source }, options, io);
  if (plan.kind !== "refuse") return status(directory, options, io);
  io.err(plan.error.text);
  return status(directory, options, io, plan.error.message);
}

function noteLines({ notices }: StandbyLag): string[] {
  return notices.map((line) => `note: ${line}`);
}

function outcomeLines({ takeOver: decision, notices }: StandbyLag): string[] {
  const { nothingLost = false, offsetGap = 0 } = decision ?? {};
  const exception = notices.length > 0 ? ", apart from what the notes above name" : "";
  return [
    nothingLost
      ? `Nothing was lost${exception}: the source stood still, and every copied partition ended at the same offset on both sides.`
      : "What the source took after the cut is not here. If it returns, save that with odradek standby rescue.",
    ...lineIf(
      offsetGap > 0,
      `Each partition has skipped ${offsetGap} offsets, so that no lost record's offset is used again.`,
    ),
    "The topics take writes now. Point your applications at this cluster, and keep them away from the source.",
    'Some applications need a step first: see "What applications need" in docs/operate/lost.md.',
  ];
}
