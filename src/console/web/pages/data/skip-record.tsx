import type { ReactNode } from "react";
import type { ApplicationFinding } from "../../../../admin/applications/finding.ts";
import type { TopicPartition } from "../../../../kafka/protocol/topic-partition.ts";
import type { GroupDetail } from "../../../views/groups.ts";
import { Button, Facts, Link, Loaded, Notice, useApi, useFormat } from "../../ui/index.ts";
import { CommittedRecords } from "../applications/committed-records.tsx";
import { useChosenFormat } from "./format-choice.tsx";
import { recordPath } from "./parts.tsx";
import { Problems } from "./record-lists.tsx";
import { Inline } from "./record-table.tsx";
import { useText } from "./texts.ts";

/**
 * Guides the user past a record on which a group's consumer hangs or crashes. Only the consumer knows which record that
 * is: it may be before the committed offset, at it, or later. So the user names it, and the console never proposes one.
 */

export interface ResetTarget extends Partial<TopicPartition> {
  readonly isSkip?: true;
}

export function SkipOffer({
  findings,
  isActive,
  onSkip,
}: {
  readonly findings: readonly ApplicationFinding[];
  readonly isActive: boolean;
  readonly onSkip: (target: ResetTarget) => void;
}): ReactNode {
  const t = useText();
  const places = findings.flatMap(({ committed = [] }) => committed);
  const [first] = places;
  if (first === undefined) return null;
  const target: ResetTarget = {
    isSkip: true,
    ...(places.every(({ topic }) => topic === first.topic) && { topic: first.topic }),
    ...(places.length === 1 && { partition: first.partition }),
  };
  return (
    <Notice>
      <p>
        {isActive ? t.groups.skipSteps : t.groups.skipStepsStopped} {t.groups.skipLibrdkafka}
      </p>
      <div className="data-offer">
        <Button changes small onClick={() => onSkip(target)}>
          {t.groups.skipOffer}
        </Button>
      </div>
    </Notice>
  );
}

interface Skip {
  /** The group's offset after the record. Undefined while there is nothing to skip. */
  readonly next: number | undefined;
  readonly preview: ReactNode;
}

/** `typed` is the offset of the record, as the user has entered it. */
export function useSkip(detail: GroupDetail, at: TopicPartition | undefined, typed: string): Skip {
  const [t, format] = [useText(), useFormat()];
  const { topic = "", partition = 0 } = at ?? {};
  const row = detail.partitions.find((one) => one.topic === topic && one.partition === partition);
  const position = Number(row?.committed ?? row?.start ?? 0);
  const offset = /^\d{1,15}$/.test(typed) ? Number(typed) : undefined;
  const formats = {
    keyFormat: useChosenFormat(topic, "key").format,
    valueFormat: useChosenFormat(topic, "value").format,
  };
  // A consumer without read_committed may be stuck on an aborted record.
  const query = useApi(
    "POST /topics/:topic/records/search",
    { topic, partition, from: "offset", at: offset ?? 0, limit: 1, readCommitted: false, ...formats },
    { enabled: at !== undefined && offset !== undefined },
  );
  const refusal = (preview: ReactNode): Skip => ({ next: undefined, preview });
  if (at === undefined) return refusal(<Notice>{t.groups.skipNeedsPartition}</Notice>);
  if (offset === undefined)
    return refusal(
      <>
        <Notice>{t.groups.skipNeedsOffset}</Notice>
        {row !== undefined && row.committed !== null && (
          <CommittedRecords committed={[{ ...at, offset: position }]} startsOpen />
        )}
      </>,
    );
  if (offset < position) return refusal(<Notice tone="good">{t.groups.alreadyPast(offset)}</Notice>);
  const record = query.data?.records.find((one) => one.offset === offset);
  const preview = (
    <Loaded query={query}>
      {({ problems }) => {
        if (problems.length > 0) return <Problems problems={problems} />;
        if (record === undefined) return <Notice tone="warn">{t.groups.nothingToSkip(offset)}</Notice>;
        return (
          <>
            <p>{t.groups.skipsThis(`${topic}-${partition}`, offset)}</p>
            <Facts
              items={[
                [
                  t.records.offset,
                  <Link key="offset" href={recordPath({ ...at, offset })}>
                    {offset}
                  </Link>,
                ],
                [t.records.key, <Inline key="key" payload={record.key} />],
                [t.records.value, <Inline key="value" payload={record.value} />],
              ]}
            />
            {offset > position ? (
              <Notice tone="warn">{t.groups.skipsEarlier(format.number(offset - position), position)}</Notice>
            ) : (
              <p className="field-note">{t.groups.skipLibrdkafka}</p>
            )}
          </>
        );
      }}
    </Loaded>
  );
  return { next: record && offset + 1, preview };
}
