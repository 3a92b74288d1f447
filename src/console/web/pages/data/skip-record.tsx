import type { ReactNode } from "react";
import type { RecordPlace } from "../../../../admin/records-at.ts";
import type { TopicPartition } from "../../../../kafka/protocol/topic-partition.ts";
import type { GroupDetail } from "../../../views/groups.ts";
import { Button, Facts, Link, Loaded, Notice, useApi } from "../../ui/index.ts";
import type { Activity } from "../applications/group-activity.tsx";
import { useChosenFormat } from "./format-choice.tsx";
import { recordPath } from "./parts.tsx";
import { Problems } from "./record-lists.tsx";
import { Inline } from "./record-table.tsx";
import { useText } from "./texts.ts";

/** Guides the user past a record on which a group's consumer hangs or crashes. */

const OFFERS_MAX = 12;

export function SkipOffers({
  activity: { view, uncommitted },
  onSkip,
}: {
  readonly activity: Activity;
  readonly onSkip: (place: RecordPlace) => void;
}): ReactNode {
  const t = useText();
  const stuck = view?.unmoved.filter(({ isStuck, wasStuck }) => isStuck || wasStuck) ?? [];
  const first = uncommitted.flatMap(({ oldest, ...at }) => (oldest ? { ...at, offset: oldest.offset } : []));
  const places = [...stuck, ...first].slice(0, OFFERS_MAX);
  if (places.length === 0) return null;
  return (
    <Notice>
      <p>
        {stuck.some(({ wasStuck }) => wasStuck) && <strong>{t.groups.wasStuck} </strong>}
        {t.groups.skipSteps}
      </p>
      <div className="row data-offers">
        {places.map(({ topic, partition, offset }) => (
          <Button key={`${topic}-${partition}`} changes small onClick={() => onSkip({ topic, partition, offset })}>
            {t.groups.skipAt(`${topic}-${partition}`, offset)}
          </Button>
        ))}
      </div>
    </Notice>
  );
}

interface Skip {
  /** The group's offset after the record. Undefined while there is nothing to skip. */
  readonly next: RecordPlace | undefined;
  readonly preview: ReactNode;
}

/** Finds the group's next record in a partition. If that is not the `expected` one, the group has moved on by itself. */
export function useSkip(detail: GroupDetail, at: TopicPartition | undefined, expected: number | undefined): Skip {
  const t = useText();
  const { topic = "", partition = 0 } = at ?? {};
  const committed = detail.partitions.find((one) => one.topic === topic && one.partition === partition)?.committed;
  const formats = {
    keyFormat: useChosenFormat(topic, "key").format,
    valueFormat: useChosenFormat(topic, "value").format,
  };
  const search = { topic, partition, from: "offset", at: Number(committed ?? 0), limit: 1, ...formats } as const;
  const when = { enabled: at !== undefined };
  const query = useApi("POST /topics/:topic/records/search", search, when);
  // A consumer without read_committed may be stuck on an aborted record, and not on the committed one after it.
  const all = useApi("POST /topics/:topic/records/search", { ...search, readCommitted: false }, when);
  const aborted = all.data?.records.find(({ transaction }) => transaction === "aborted");
  if (at === undefined) return { next: undefined, preview: <Notice>{t.groups.skipNeedsPartition}</Notice> };
  const record = query.data?.records[0];
  const hasMoved = expected !== undefined && record?.offset !== expected;
  const name = `${topic}-${partition}`;
  const details = (
    <Loaded query={query}>
      {({ problems }) => {
        if (problems.length > 0) return <Problems problems={problems} />;
        if (hasMoved) return <Notice tone="warn">{t.groups.hasMoved(expected)}</Notice>;
        if (record === undefined) return <Notice>{t.groups.nothingToSkip}</Notice>;
        const { offset, key, value } = record;
        return (
          <>
            <p>{t.groups.skipsThis(name, offset)}</p>
            <Facts
              items={[
                [
                  t.records.offset,
                  <Link key="offset" href={recordPath({ ...at, offset })}>
                    {offset}
                  </Link>,
                ],
                [t.records.key, <Inline key="key" payload={key} />],
                [t.records.value, <Inline key="value" payload={value} />],
              ]}
            />
            <p className="field-note">{t.groups.skipCheck}</p>
          </>
        );
      }}
    </Loaded>
  );
  const preview = (
    <>
      {aborted && (
        <Notice tone="warn">
          {t.groups.abortedFirst(aborted.offset)} <Inline payload={aborted.value} />
        </Notice>
      )}
      {details}
    </>
  );
  const canSkip = record !== undefined && !hasMoved && all.data !== undefined;
  return { next: canSkip ? { ...at, offset: record.offset + 1 } : undefined, preview };
}
