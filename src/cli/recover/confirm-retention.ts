import type { Admin } from "../../admin/admin.ts";
import { compacts, type Forecast, type TopicProblem } from "../../admin/retention/forecast.ts";
import { resumeTopics } from "../../admin/retention/resume.ts";
import { surveyRetention } from "../../admin/retention/survey.ts";
import { hasLostConfigs } from "../../kafka/marks/suspended-retention.ts";
import { counted } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import { requireConsent } from "../io/consent.ts";
import { ProgressBar } from "../odradek/progress-bar.ts";
import { retentionPlanLines } from "../print/retention.ts";

export interface ConfirmOptions {
  readonly plan?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
  readonly timeout: number;
}

/** `retention confirm`. A topic whose deletions can't be shown stays suspended, and the exit code is then 1. */
export async function confirmRetention(
  admin: Admin,
  names: readonly string[],
  options: ConfirmOptions,
  io: AdminIo,
): Promise<number> {
  const say = options.json === true ? io.err : io.out;
  const { topics, problems } = await surveyRetention(admin, names, io.host.clock.wallMs());
  if (topics.length > 0) for (const line of retentionPlanLines(topics)) say(line);
  else if (problems.length === 0) say("Retention is not suspended, so there is nothing to confirm.");
  report(problems, io);

  const confirms = topics.length > 0 && options.plan !== true;
  let failures: TopicProblem[] = [];
  if (confirms) {
    await requireConsent("Resume retention and compaction with these settings?", options);
    failures = await resumeWithProgress(admin, topics, io);
    report(failures, io);
    say(`Confirmed the retention of ${counted(topics.length - failures.length, "topic")}.`);
  }

  const errors = [...problems, ...failures];
  if (options.json === true) {
    const failed = new Set(failures.map(({ name }) => name));
    const listed = topics.map((topic) => jsonOf(topic, confirms && !failed.has(topic.name)));
    io.out(JSON.stringify({ ok: errors.length === 0, topics: listed, errors }));
  }
  return errors.length === 0 ? ExitCode.ok : ExitCode.failed;
}

function resumeWithProgress({ cluster }: Admin, topics: readonly Forecast[], io: AdminIo): Promise<TopicProblem[]> {
  const progress = new ProgressBar({ ...io, out: io.err, terminal: undefined });
  return resumeTopics(cluster, topics, (done) => {
    if (done < topics.length) progress.show(done / topics.length, `${done} of ${topics.length} topics`, false);
  });
}

function report(problems: readonly TopicProblem[], { err }: AdminIo): void {
  for (const { name, error } of problems) err(`topic ${name} can't be confirmed: ${error}`);
}

function jsonOf(topic: Forecast, confirmed: boolean): object {
  const { own, ...figures } = topic;
  return { ...figures, compacts: compacts(topic), configsLost: hasLostConfigs(own), confirmed };
}
