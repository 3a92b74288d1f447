import { retryDeadLetters, type RetryNotice, type RetryOutcome } from "../../../admin/dead-letters/retry.ts";
import { placeText, type RecordPlace } from "../../../admin/records-at.ts";
import { assertNever } from "../../../lib/assert.ts";
import { printable } from "../../../lib/text/printable.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { ExitCode } from "../../io/command-io.ts";
import { withCluster, type ClusterOptions } from "../cluster-command.ts";
import { isConfirmed, type DryRunOptions } from "../../options/dry-run.ts";

export interface RetryJobsOptions extends ClusterOptions, DryRunOptions {
  readonly execute?: boolean;
  readonly allowUnverified?: boolean;
}

/** Exits with 1 if a job was skipped, or a letter was not tried. */
export async function retryJobs(group: string, options: RetryJobsOptions, io: AdminIo): Promise<number> {
  const { json = false, allowUnverified = false, timeout: timeoutMs } = options;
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
        placeText(job) +
          (outcome.kind === "copy"
            ? ` ${outcome.finding}: using the dead letter's copy, without headers (unverified)`
            : ""),
      );
  };
  const noticed = new Set<RetryNotice["kind"]>();
  const onNotice = (notice: RetryNotice): void => {
    noticed.add(notice.kind);
    io.err(noticeText(notice, allowUnverified));
  };
  const { jobs, withoutHeaders, skipped } = await withCluster(options, io, (admin) =>
    retryDeadLetters(admin, { group, execute, allowUnverified, timeoutMs, onJob, onNotice }),
  );
  if (json) io.out(JSON.stringify({ group, executed: execute, jobs, withoutHeaders, skipped }));
  else io.out(`${verb} ${counted(jobs, "job")} again`);
  if (options.execute !== true && jobs > 0) io.err("dry run: add --execute to queue these jobs");
  return skipped > 0 || noticed.has("stopped") ? ExitCode.failed : ExitCode.ok;
}

function noticeText(notice: RetryNotice, allowUnverified: boolean): string {
  const advice = allowUnverified ? "" : ". Read those dead letters, and add --allow-unverified if they are real";
  switch (notice.kind) {
    case "firstRun":
      return `no earlier retry is recorded, so this one begins with the oldest dead letters in ${notice.topic}`;
    case "deletedLetters":
      return `dead letters before ${placeText(notice.before)} were deleted without a retry`;
    case "untrustedWriters":
      return (
        `warning: ${printable(someOf(notice.principals))} may write ${notice.deadLetterTopic} but not ${notice.topic}, ` +
        `and could have forged the unverified copies${advice}`
      );
    case "formerWriters":
      return `warning: an earlier retry found that the unverified copies in ${notice.deadLetterTopic} could be forged${advice}`;
    case "stopped":
      return (
        `stopped before ${placeText(notice.before)}, because no more skipped jobs can be recorded. ` +
        `Deal with the reasons above, or give up the skipped jobs with ${notice.giveUpCommand}. Then run this command again`
      );
    case "unknownWriters":
      return (
        `warning: unverified copies are used for ${notice.topic} ` +
        `without knowing who may write ${notice.deadLetterTopic}: ${notice.reason}`
      );
    default:
      return assertNever(notice);
  }
}
