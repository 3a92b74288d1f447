import { retryDeadLetters, type RetryNotice, type RetryOutcome } from "../../../admin/dead-letters/retry.ts";
import { placeText, type RecordPlace } from "../../../admin/records-at.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { ExitCode } from "../../io/command-io.ts";
import { withCluster, type ClusterOptions } from "../cluster-command.ts";
import { isConfirmed, type DryRunOptions } from "../../options/dry-run.ts";

export interface RetryJobsOptions extends ClusterOptions, DryRunOptions {
  readonly execute?: boolean;
}

/** Exits with 1 if a job was skipped. */
export async function retryJobs(group: string, options: RetryJobsOptions, io: AdminIo): Promise<number> {
  const { json = false, timeout: timeoutMs } = options;
  const execute = isConfirmed(options);
  const verb = execute ? "queued" : "would queue";
  const onJob = (job: RecordPlace, outcome: RetryOutcome): void => {
    const isPostponed = outcome.kind === "postponed";
    if ("reason" in outcome)
      io.err(
        `skipped the job at ${placeText(job)}: ${outcome.reason}${isPostponed ? ". The next run tries it again" : ""}`,
      );
    else if (!json)
      io.out(
        placeText(job) + (outcome.kind === "copy" ? " is gone: using the dead letter's copy, without headers" : ""),
      );
  };
  const { jobs, withoutHeaders, skipped } = await withCluster(options, io, (admin) =>
    retryDeadLetters(admin, { group, execute, timeoutMs, onJob, onNotice: (notice) => io.err(noticeText(notice)) }),
  );
  if (json) io.out(JSON.stringify({ group, executed: execute, jobs, withoutHeaders, skipped }));
  else io.out(`${verb} ${counted(jobs, "job")} again`);
  if (options.execute !== true && jobs > 0) io.err("dry run: add --execute to queue these jobs");
  return skipped > 0 ? ExitCode.failed : ExitCode.ok;
}

function noticeText(notice: RetryNotice): string {
  return notice.kind === "firstRun"
    ? `no earlier retry is recorded, so this one begins with the oldest dead letters in ${notice.topic}`
    : `dead letters before ${placeText(notice.before)} were deleted without a retry`;
}
