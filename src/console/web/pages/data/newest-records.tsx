import type { ReactNode } from "react";
import { Card, ErrorText, Link, links, Loaded, navigate, useLoad } from "../../ui/index.ts";
import { useChosenFormat } from "./format-choice.tsx";
import { OmissionNotices } from "./omissions.tsx";
import { recordsPath } from "./parts.tsx";
import { Problems } from "./record-lists.tsx";
import { firstRecords } from "./record-search.ts";
import { RecordTable } from "./record-table.tsx";
import { useText } from "./texts.ts";

const RECORDS_SHOWN = 5;
const REFRESH_MS = 5000;
/** Each refresh reads the end of every partition, so a topic with many is refreshed less often. */
const REFRESH_MS_PER_PARTITION = 20;

export function NewestRecords({
  topic,
  partitions,
}: {
  readonly topic: string;
  readonly partitions: number;
}): ReactNode {
  const t = useText();
  const [key, value] = [useChosenFormat(topic, "key"), useChosenFormat(topic, "value")];
  const input = { topic, columns: [], keyFormat: key.format, valueFormat: value.format };
  const query = useLoad({
    queryKey: ["newest records", input],
    queryFn: ({ signal }) => firstRecords(input, RECORDS_SHOWN, signal),
    refetchInterval: REFRESH_MS + REFRESH_MS_PER_PARTITION * partitions,
    enabled: !key.isLoading && !value.isLoading,
  });
  return (
    <Card flush title={t.topics.newest} actions={<Link href={recordsPath(topic)}>{t.topics.allRecords}</Link>}>
      {query.error !== null && query.data === undefined ? (
        <p className="data-note">
          <ErrorText error={query.error} />
        </p>
      ) : (
        <Loaded query={query}>
          {({ records, problems, hidden }) => (
            <>
              <Problems problems={problems} />
              <OmissionNotices of={{ hidden }} />
              <RecordTable
                records={records}
                columns={[]}
                open=""
                onOpen={(record) => navigate(links.records(topic, { record }))}
                empty={<p className="data-note">{t.records.none}</p>}
              />
            </>
          )}
        </Loaded>
      )}
    </Card>
  );
}
