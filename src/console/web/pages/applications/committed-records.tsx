import { useState, type ReactNode } from "react";
import type { RecordPlace } from "../../../../admin/records-at.ts";
import type { RecordRow } from "../../../views/record-rows.ts";
import { Badge, Button, Link, Loaded, useApi } from "../../ui/index.ts";
import { useChosenFormat } from "../data/format-choice.tsx";
import { recordPath } from "../data/parts.tsx";
import { Problems } from "../data/record-lists.tsx";
import { Inline } from "../data/record-table.tsx";
import { useText } from "../data/texts.ts";
import { useApplicationText } from "./texts.ts";

interface Props {
  readonly committed: readonly RecordPlace[];
  /** Each partition takes a read, and a group may have many stuck members. */
  readonly startsOpen: boolean;
}

/** The records just before and at each of a stuck member's committed offsets. */
export function CommittedRecords({ committed, startsOpen }: Props): ReactNode {
  const t = useApplicationText();
  const [wasOpened, setWasOpened] = useState(false);
  if (!startsOpen && !wasOpened)
    return (
      <div>
        <Button small onClick={() => setWasOpened(true)}>
          {t.showRecords}
        </Button>
      </div>
    );
  return committed.map((place) => <RecordsAround key={`${place.topic}-${place.partition}`} place={place} />);
}

function RecordsAround({ place }: { readonly place: RecordPlace }): ReactNode {
  const t = useApplicationText();
  const { topic, partition } = place;
  const search = {
    topic,
    partition,
    from: "offset",
    at: Math.max(0, place.offset - 1),
    limit: 2,
    valueFormat: useChosenFormat(topic, "value").format,
  } as const;
  // The brokers do not know whether the member also gets aborted records.
  const query = useApi("POST /topics/:topic/records/search", { ...search, readCommitted: false });
  const isMarked = query.data?.records.some(({ transaction }) => transaction !== undefined) === true;
  const committed = useApi("POST /topics/:topic/records/search", search, { enabled: isMarked });
  const { marks } = useText().records;
  const title = t.committedAt(`${topic}-${partition}`, place.offset);
  return (
    <div className="application-records" role="group" aria-label={title}>
      <strong>{title}</strong>
      <Loaded query={query}>
        {({ records, problems }) => {
          if (problems.length > 0) return <Problems problems={problems} />;
          const isNext = ({ offset }: RecordRow): boolean => offset >= place.offset;
          const before = records.find((record) => !isNext(record));
          const next = records.find(isNext);
          const nextCommitted = next?.transaction === undefined ? undefined : committed.data?.records.find(isNext);
          return [before, next, nextCommitted].map(
            (record) =>
              record && (
                <p key={record.offset}>
                  <Link href={recordPath({ ...place, offset: record.offset })}>
                    {(record === before ? t.recordBefore : t.recordNext)(record.offset)}
                  </Link>{" "}
                  {record.transaction && <Badge tone="bad">{marks[record.transaction]}</Badge>}{" "}
                  <Inline payload={record.value} />
                </p>
              ),
          );
        }}
      </Loaded>
    </div>
  );
}
