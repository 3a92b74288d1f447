import { contentLines, standbyLag } from "../../../admin/health/standby-lag.ts";
import type { Host } from "../../../host/host.ts";
import { marginText, UNBOUNDED_MARGIN, type Margin } from "../../../kafka/loss/resume-offset.ts";
import type { StandbyRecord } from "../../../kafka/znodes/standby.ts";
import { assertNever } from "../../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { findObstacle } from "../../writer/epochs.ts";
import { reportOf } from "../apply/apply.ts";
import { emptyOutcome } from "../apply/context.ts";
import { chooseCut, readChoice } from "../choose-cut.ts";
import { directoryProblem } from "../directory.ts";
import { sourceRefusal } from "../final-cut.ts";
import type { CutManifest } from "../journal.ts";
import { findConflicts } from "../move/conflicts.ts";
import { skipLines } from "../newest-offsets.ts";
import { findOutage } from "../outage.ts";
import { findRecord, requireRecord, standbyError, type Source, type Standby } from "../site.ts";
import { awaitFollowersCut, findSource } from "./find-source.ts";

export interface TakeOverOptions {
  readonly host: Host;
  readonly directory: string;
  readonly standby: Standby;
  /** Resolves with undefined if the source does not respond. Without this function, the source is not asked. */
  readonly reachSource: (() => Promise<Source | undefined>) | undefined;
  /** How many offsets each partition skips, unless the source was shown to have nothing more. */
  readonly offsetGap?: number | undefined;
  /** Takes over although the standby cannot get all of the cut, a move has conflicts, or the directory is lost. */
  readonly force: boolean;
  /** Gives the groups their newest offsets, although the standby may lack what they have written. */
  readonly newestOffsets?: boolean;
  /** Without the source: true takes the last whole cut however old it is, and false the newest. */
  readonly wholeTransactions?: boolean | undefined;
  readonly timeoutMs: number;
  readonly log: (line: string) => void;
}

type Action =
  | { readonly kind: "refuse"; readonly error: OperationalError }
  /** The source responds. The run waits until it stands still, closes it, and applies its last cut. */
  | { readonly kind: "final-cut"; readonly source: Source }
  /** `isWaiting` if the follower has held that cut back, because it may split transactions. */
  | { readonly kind: "last-cut"; readonly cut: CutManifest; readonly isWaiting: boolean }
  /** `resume` if an earlier run has stored the decision, and `done` if it has also opened the topics. */
  | { readonly kind: "without-directory" | "resume" | "done" };

export type TakeOverPlan = Action &
  Pick<TakeOverOptions, "force" | "newestOffsets"> & {
    readonly record: StandbyRecord;
    /** Missing unless it can deliver a final cut. */
    readonly source?: Source | undefined;
    /** What each partition skips, unless the standby is shown to have all of the source. */
    readonly margin: Margin;
    /** Those of a move. They need `force`. */
    readonly conflicts: readonly string[];
  };

/**
 * Reads both clusters and the directory, and changes nothing. It calls `holdFollower` before it chooses a cut, so that a run
 * can keep the follower from replacing that one.
 */
export async function planTakeOver(
  options: TakeOverOptions,
  holdFollower?: () => Promise<void>,
): Promise<TakeOverPlan> {
  const {
    host,
    directory,
    standby,
    force,
    newestOffsets = false,
    wholeTransactions,
    reachSource,
    timeoutMs,
    log,
  } = options;
  const record = await findRecord(standby, directory);
  const offsets = record.takeOver?.offsetGap ?? options.offsetGap;
  // A source that was not closed may take writes for days, so no rate bounds the margin.
  const margin: Margin = offsets === undefined ? UNBOUNDED_MARGIN : { kind: "chosen", offsets };
  const terms = { record, margin, force, newestOffsets, conflicts: [] };
  const refuse = (reason: string): TakeOverPlan => ({ ...terms, kind: "refuse", error: standbyError(reason) });
  if (record.state === "taken-over") return { ...terms, kind: "done" };
  if (!record.hasCut) return refuse("the standby has nothing yet, because the first copy has not finished");
  const isFollowing = record.state === "following";
  // Otherwise the following would end, and the topics stay closed. A broker that does not respond shows nothing.
  const obstacle = isFollowing && !force ? await findObstacle(standby.admin).catch(ignoreOperational) : undefined;
  if (obstacle !== undefined)
    return refuse(
      `the standby has not taken over, because ${obstacle}. It needs this release of Odradek, and a super user's login`,
    );
  const problem = await directoryProblem(host.disk, directory, record);
  if (problem !== undefined) {
    // A mistyped directory must not give up the newest records of a source that still runs.
    if (force && reachSource === undefined) return { ...terms, kind: "without-directory" };
    return refuse(`${problem}. To take over with what the standby has now, add --force --without-source`);
  }

  let source: Source | undefined;
  if (isFollowing && reachSource !== undefined) {
    // A source that fails slowly must not keep the operator from deciding.
    for (const line of await lastCutLines(options, record)) log(line);
    source = await findSource(options);
    if (source === undefined) log("The source does not respond.");
  }
  const outage = source && (await findOutage(source, record.topics, timeoutMs));
  // Only the operator knows whether the rest of the source will return.
  if (outage !== undefined) return refuse(sourceRefusal(`${outage}. If it is only slow, raise --timeout`).message);
  if (source !== undefined && source.zookeeper === undefined) await awaitFollowersCut(options);
  await holdFollower?.();
  if ((await requireRecord(standby, record.id)).state !== "following") return { ...terms, kind: "resume" };

  const choice = await readChoice(host, directory, record);
  const cut = source === undefined ? chooseCut({ ...choice, wholeTransactions }, host.clock.wallMs()) : choice.cut;
  if (cut instanceof Error) return { ...terms, kind: "refuse", error: cut };
  const conflicts = await findConflicts({ directory, cut, standby, source });
  if (conflicts.length > 0 && !force)
    return { ...terms, kind: "refuse", source, error: differenceRefusal([...record.problems, ...conflicts]) };
  if (source !== undefined) return { ...terms, kind: "final-cut", conflicts, source };
  return { ...terms, kind: "last-cut", conflicts, cut, isWaiting: cut !== choice.cut };
}

/** What a take-over without the source would serve now. It asks neither cluster. */
async function lastCutLines({ host, directory }: TakeOverOptions, record: StandbyRecord): Promise<string[]> {
  const { cut, waiting } = await readChoice(host, directory, record);
  const served = { ...record, ...reportOf(cut, emptyOutcome()), waitingMs: waiting?.startedMs };
  const lag = standbyLag(served, host.clock.wallMs());
  const contents = [...lineIf(lag.partialCut === null, `records: all up to ${lag.cut}`), ...contentLines(lag)];
  return ["Without the source, the standby would serve:", ...contents.map((line) => `  ${line}`)];
}

export function differenceRefusal(differences: readonly string[]): OperationalError {
  const head = "the standby has not taken over, because it differs from the source. Resolve this, or add --force:";
  return new OperationalError("ERR_STANDBY", joined([head, ...differences], "\n  "));
}

/** What the plan will change. */
export function planLines(plan: TakeOverPlan): string[] {
  const { margin, force, newestOffsets, conflicts } = plan;
  const skips =
    margin.offsets === 0 ? "no offsets are skipped." : `each partition skips a margin. ${marginText(margin)}`;
  const accepted = conflicts.map((line) => `--force accepts this: ${line}`);
  switch (plan.kind) {
    case "final-cut":
      return [
        "The source responds. The take-over waits for it to stand still, closes the followed topics there, and copies the rest.",
        ...lineIf(force, `If the standby cannot get all of that, ${skips}`),
        ...accepted,
      ];
    case "last-cut":
      return [
        `The take-over uses the cut of ${new Date(plan.cut.startedMs).toISOString()}, and ${skips}`,
        ...(newestOffsets === true ? skipLines(plan.cut) : []),
        ...accepted,
      ];
    case "without-directory":
      return [`The take-over uses what the standby has now, and ${skips}`];
    case "resume":
      return ["An earlier run has ended the following. The take-over opens the topics that are still closed."];
    case "refuse":
    case "done":
      return [];
    default:
      return assertNever(plan);
  }
}
