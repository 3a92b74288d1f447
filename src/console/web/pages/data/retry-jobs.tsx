import { useState, type ReactNode } from "react";
import type { RetryNotice } from "../../../../admin/dead-letters/retry.ts";
import type { RecordPlace } from "../../../../admin/records-at.ts";
import type { RetryReport } from "../../../views/job-retries.ts";
import {
  Badge,
  Button,
  Checkbox,
  Dialog,
  Link,
  Loaded,
  Loading,
  messages,
  Notice,
  toast,
  useApi,
  useFormat,
} from "../../ui/index.ts";
import { call } from "./forms.tsx";
import { visible } from "./payload.ts";
import { recordPath } from "./parts.tsx";

const useRetryText = messages({
  en: {
    title: "Run failed jobs again",
    action: "Queue these jobs",
    due: (count: string) => `Jobs to queue: ${count}`,
    queued: (count: string) => `Jobs queued again: ${count}`,
    skipped: (count: string) => `Jobs that cannot be queued: ${count}`,
    withoutHeaders: (count: string) =>
      `Unverified copies, without headers, of records that the log does not have: ${count}`,
    unverified: "unverified",
    letter: "dead letter",
    allowUnverified: "Queue unverified copies too",
    untrustedWriters: (principals: string, letters: string, topic: string) =>
      `${principals} may write ${letters} but not ${topic}, and could have forged the unverified copies. Read their dead letters first.`,
    formerWriters: (letters: string) =>
      `An earlier retry found that the unverified copies in ${letters} could be forged. Read their dead letters first.`,
    stopped: (place: string) =>
      `The retry stops before ${place}, because no more skipped jobs can be recorded. Deal with them and retry, or give them up:`,
    unknownWriters: (letters: string, topic: string) =>
      `Unverified copies are used for ${topic} without knowing who may write ${letters}:`,
    job: (partition: string, offset: number) => `${partition}, offset ${offset}`,
    more: (count: string) => `and ${count} more`,
    firstRun: (topic: string) =>
      `No earlier retry is recorded, so this one begins with the oldest dead letters in ${topic}.`,
    deleted: (place: string) => `The dead letters before ${place} were deleted without a retry.`,
    warning:
      "Each job is appended to its partition as a new record. Every other group that reads the topic gets it too.",
  },
  zh: {
    title: "重新运行失败的任务",
    action: "将这些任务重新入队",
    due: (count) => `待入队的任务：${count}`,
    queued: (count) => `已重新入队的任务：${count}`,
    skipped: (count) => `无法入队的任务：${count}`,
    withoutHeaders: (count) => `日志中没有原始记录、改用未经验证的副本（不含消息头）的任务：${count}`,
    unverified: "未经验证",
    letter: "死信",
    allowUnverified: "将未经验证的副本也入队",
    untrustedWriters: (principals, letters, topic) =>
      `${principals} 可以写入 ${letters}，但无权写入 ${topic}，因此未经验证的副本可能是伪造的。请先查看相应的死信。`,
    formerWriters: (letters) => `以往的重试发现 ${letters} 中未经验证的副本可能是伪造的。请先查看相应的死信。`,
    stopped: (place) => `无法记录更多被跳过的任务，重试在 ${place} 之前停止。请处理后再重试，或放弃这些任务：`,
    unknownWriters: (letters, topic) => `无法确定谁可以写入 ${letters}，未经验证的副本仍会写入 ${topic}：`,
    job: (partition, offset) => `${partition}，偏移量 ${offset}`,
    more: (count) => `另有 ${count} 个`,
    firstRun: (topic) => `没有以往的重试记录，因此本次从 ${topic} 中最早的死信开始。`,
    deleted: (place) => `${place} 之前的死信未经重试就已被删除。`,
    warning: "每个任务都会作为新记录追加到原分区。读取该主题的其他组也会收到它。",
  },
});

/** A button for a share group that has a dead-letter topic. */
export function RetryJobs({ group }: { readonly group: string }): ReactNode {
  const [t, { number }] = [useRetryText(), useFormat()];
  const [isAsking, setAsking] = useState(false);
  const [allowUnverified, setAllowUnverified] = useState(false);
  const [incomplete, setIncomplete] = useState<RetryReport>();
  const settings = useApi("GET /group/settings", { group });
  const preview = useApi("GET /group/retry", { group, allowUnverified }, { enabled: isAsking, keepPrevious: true });
  if (!settings.data?.deadLetterTopic) return null;
  const hasLetters = preview.isSuccess && !preview.isFetching && preview.data.listed.length > 0;
  const hasUntrustedWriters =
    preview.data?.notices.some(({ kind }) => kind === "untrustedWriters" || kind === "formerWriters") === true;
  const ask = (): void => {
    setAllowUnverified(false);
    setAsking(true);
  };
  const run = async (): Promise<void> => {
    const report = await call("POST /group/retry", { group, allowUnverified });
    if (report.skipped > 0) setIncomplete(report);
    else toast(t.queued(number(report.jobs)));
  };
  return (
    <>
      <Button changes onClick={ask}>
        {t.title}
      </Button>
      {isAsking && (
        <Dialog
          title={t.title}
          submit={{ label: t.action, run, danger: true, disabled: !hasLetters }}
          onClose={() => setAsking(false)}
        >
          {preview.isFetching ? (
            <Loading />
          ) : (
            <Loaded query={preview}>{(report) => <Report report={report} heading={t.due} />}</Loaded>
          )}
          {(hasUntrustedWriters || allowUnverified) && (
            <Checkbox label={t.allowUnverified} value={allowUnverified} onChange={setAllowUnverified} />
          )}
          <Notice tone="warn">{t.warning}</Notice>
        </Dialog>
      )}
      {incomplete && (
        <Dialog title={t.title} onClose={() => setIncomplete(undefined)}>
          <Report report={incomplete} heading={t.queued} />
        </Dialog>
      )}
    </>
  );
}

interface ReportProps {
  readonly report: RetryReport;
  readonly heading: (count: string) => string;
}

function Report({ report: { jobs, skipped, withoutHeaders, listed, notices }, heading }: ReportProps): ReactNode {
  const [t, { number }] = [useRetryText(), useFormat()];
  const placeText = ({ topic, partition, offset }: RecordPlace): string => t.job(`${topic}-${partition}`, offset);
  const noticeText = (notice: RetryNotice): string => {
    switch (notice.kind) {
      case "firstRun":
        return t.firstRun(notice.topic);
      case "deletedLetters":
        return t.deleted(placeText(notice.before));
      case "untrustedWriters":
        return t.untrustedWriters(visible(notice.principals.join(", ")), notice.deadLetterTopic, notice.topic);
      case "formerWriters":
        return t.formerWriters(notice.deadLetterTopic);
      case "stopped":
        return `${t.stopped(placeText(notice.before))} ${notice.giveUpCommand}`;
      case "unknownWriters":
        return `${t.unknownWriters(notice.deadLetterTopic, notice.topic)} ${notice.reason}`;
    }
  };
  const unlisted = jobs + skipped - listed.length;
  return (
    <>
      <strong>{heading(number(jobs))}</strong>
      {skipped > 0 && <Notice tone="warn">{t.skipped(number(skipped))}</Notice>}
      {withoutHeaders > 0 && <Notice tone="warn">{t.withoutHeaders(number(withoutHeaders))}</Notice>}
      <ul className="data-jobs">
        {listed.map((job, index) => (
          <li key={index}>
            <Link href={recordPath(job)}>{placeText(job)}</Link> (<Link href={recordPath(job.letter)}>{t.letter}</Link>)
            {job.isUnverified && (
              <>
                {" "}
                <Badge tone="warn">{t.unverified}</Badge>
              </>
            )}
            {job.reason !== undefined && `: ${job.reason}`}
          </li>
        ))}
        {unlisted > 0 && <li>{t.more(number(unlisted))}</li>}
      </ul>
      {notices.map((notice, index) => (
        <Notice key={index} {...("deadLetterTopic" in notice && { tone: "warn" })}>
          {noticeText(notice)}
        </Notice>
      ))}
    </>
  );
}
