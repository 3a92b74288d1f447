import { retryDeadLetters, type RetryCounts, type RetryNotice } from "../../admin/dead-letters/retry.ts";
import type { RecordPlace } from "../../admin/records-at.ts";
import type { ConsoleContext } from "../server/context.ts";
import { HttpError } from "../server/errors.ts";

/** What `odradek groups retry` does, for a queue's page. */

const TIMEOUT_MS = 30_000;
const LISTED_MAX = 100;

export interface RetryReport extends Readonly<RetryCounts> {
  /** The first skipped jobs, with their reasons, and then the first queued ones. */
  readonly listed: (RecordPlace & { readonly reason?: string })[];
  readonly notices: RetryNotice[];
}

/** For `context.shared`. */
const runningGroups = (): Set<string> => new Set();

export function previewRetry(context: ConsoleContext, group: string): Promise<RetryReport> {
  return retry(context, group, false);
}

/** Goes on if the browser leaves, since an interrupted run may queue jobs twice. So would two runs at once. */
export async function executeRetry(context: ConsoleContext, group: string): Promise<RetryReport> {
  const running = context.shared(runningGroups);
  if (running.has(group))
    throw new HttpError(409, "ERR_USAGE", `the failed jobs of ${group} are already being queued. Wait for that to end`);
  running.add(group);
  try {
    return await retry(context, group, true);
  } finally {
    running.delete(group);
  }
}

async function retry({ admin }: ConsoleContext, group: string, execute: boolean): Promise<RetryReport> {
  const skipped: RetryReport["listed"] = [];
  const queued: RetryReport["listed"] = [];
  const notices: RetryNotice[] = [];
  const counts = await retryDeadLetters(admin, {
    group,
    execute,
    timeoutMs: TIMEOUT_MS,
    onJob({ topic, partition, offset }, outcome) {
      if ("reason" in outcome) keep(skipped, { topic, partition, offset, reason: outcome.reason });
      else keep(queued, { topic, partition, offset });
    },
    onNotice: (notice) => keep(notices, notice),
  });
  return { ...counts, listed: [...skipped, ...queued], notices };
}

function keep<T>(list: T[], item: T): void {
  if (list.length < LISTED_MAX) list.push(item);
}
