import { retryDeadLetters, type RetryCounts, type RetryNotice } from "../../admin/dead-letters/retry.ts";
import type { RecordPlace } from "../../admin/records-at.ts";
import type { ConsoleContext } from "../server/context.ts";
import { HttpError } from "../server/errors.ts";

/** What `odradek groups retry` does, for a queue's page. */

const TIMEOUT_MS = 30_000;
const LISTED_MAX = 100;

interface RetryChoice {
  readonly group: string;
  readonly allowUnverified?: boolean | undefined;
}

interface ListedJob extends RecordPlace {
  readonly letter: RecordPlace;
  readonly reason?: string;
  /** The letter's copy is queued, because the log does not have the original. */
  readonly isUnverified?: true;
}

export interface RetryReport extends Readonly<RetryCounts> {
  /** The first skipped jobs, with their reasons, and then the first queued ones. */
  readonly listed: ListedJob[];
  readonly notices: RetryNotice[];
}

/** For `context.shared`. */
const runningGroups = (): Set<string> => new Set();

export function previewRetry(context: ConsoleContext, choice: RetryChoice): Promise<RetryReport> {
  return retry(context, choice, false);
}

/** Goes on if the browser leaves, since an interrupted run may queue jobs twice. So would two runs at once. */
export async function executeRetry(context: ConsoleContext, choice: RetryChoice): Promise<RetryReport> {
  const { group } = choice;
  const running = context.shared(runningGroups);
  if (running.has(group))
    throw new HttpError(409, "ERR_USAGE", `the failed jobs of ${group} are already being queued. Wait for that to end`);
  running.add(group);
  try {
    return await retry(context, choice, true);
  } finally {
    running.delete(group);
  }
}

async function retry(
  { admin }: ConsoleContext,
  { group, allowUnverified = false }: RetryChoice,
  execute: boolean,
): Promise<RetryReport> {
  const skipped: RetryReport["listed"] = [];
  const queued: RetryReport["listed"] = [];
  const notices: RetryNotice[] = [];
  const counts = await retryDeadLetters(admin, {
    group,
    execute,
    allowUnverified,
    timeoutMs: TIMEOUT_MS,
    onJob(origin, outcome, letter) {
      const job = { ...placeOf(origin), letter: placeOf(letter) };
      if ("reason" in outcome) keep(skipped, { ...job, reason: outcome.reason });
      else keep(queued, outcome.kind === "copy" ? { ...job, isUnverified: true } : job);
    },
    onNotice(notice) {
      // These come once for each partition, and they must not crowd out a warning.
      if (notice.kind === "deletedLetters") keep(notices, notice);
      else notices.push(notice);
    },
  });
  return { ...counts, listed: [...skipped, ...queued], notices };
}

function placeOf({ topic, partition, offset }: RecordPlace): RecordPlace {
  return { topic, partition, offset };
}

function keep<T>(list: T[], item: T): void {
  if (list.length < LISTED_MAX) list.push(item);
}
