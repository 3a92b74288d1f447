import { useInfiniteQuery } from "@tanstack/react-query";
import { useEffect, useState, type ReactNode } from "react";
import { unescapedJson } from "../../../../lib/text/json-escapes.ts";
import type { Payload, RecordView } from "../../../views/record-formats.ts";
import type { OffsetRange, PartitionProblem } from "../../../../admin/record-scan.ts";
import type { FormatNames } from "../../../views/chosen-formats.ts";
import type { TextFilter } from "../../../views/record-matcher.ts";
import {
  Badge,
  Button,
  Card,
  classes,
  Empty,
  ErrorText,
  Notice,
  Table,
  useFormat,
  useStream,
  api,
  Loading,
  ErrorState,
} from "../../ui/index.ts";
import { useFormatText } from "./format-texts.ts";
import { timestampText } from "./parts.tsx";
import { bytesOf, contentOf, hexOf, isBinary, textOf, visible } from "./payload.ts";
import { useText } from "./texts.ts";

export interface Selection extends FormatNames {
  readonly topic: string;
  readonly partition?: number;
  readonly filter: string;
  readonly field: TextFilter["field"];
  readonly where: readonly string[];
  readonly readCommitted: boolean;
}

export interface Start {
  readonly from: "newest" | "oldest" | "offset" | "time";
  readonly at: number;
}

interface ListProps {
  readonly selection: Selection;
  /** `partition-offset` of the record whose details are shown. */
  readonly open: string;
  readonly onOpen: (id: string) => void;
}

const FIRST_PAGE: { readonly scanned: number; readonly rest?: readonly OffsetRange[] } = { scanned: 0 };
const PAGE_RECORDS = 100;
const PAGES_KEPT = 100;
const TAIL_RECORDS_KEPT = 1000;
const TYPING_PAUSE_MS = 250;

/** Follows a JSON value once it has stopped changing, so that not every keystroke starts a scan. */
function useSettled<T>(value: T): T {
  const text = JSON.stringify(value);
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return JSON.parse(settled) as T;
}

export function BrowsedRecords({
  selection,
  start,
  generation,
  onRefresh,
  ...list
}: ListProps & { readonly start: Start; readonly generation: number; readonly onRefresh: () => void }): ReactNode {
  const t = useText();
  const format = useFormat();
  const input = useSettled({ ...selection, ...start, limit: PAGE_RECORDS });
  const query = useInfiniteQuery({
    queryKey: ["records", input, generation],
    initialPageParam: FIRST_PAGE,
    queryFn: async ({ pageParam: { scanned, ...cursor }, signal }) => {
      const page = await api("POST /topics/:topic/records/search", { ...input, ...cursor }, signal);
      return { ...page, scanned: scanned + page.scanned };
    },
    getNextPageParam: ({ scanned, rest }) => (rest.length === 0 ? undefined : { scanned, rest }),
    maxPages: PAGES_KEPT,
    staleTime: "static",
    gcTime: 0,
  });
  const records = query.data?.pages.flatMap((page) => page.records) ?? [];
  const last = query.data?.pages.at(-1);
  const isUnfiltered = input.filter === "" && input.where.length === 0;
  const status =
    last &&
    t.records.status(
      format.number(records.length),
      format.number(last.scanned),
      format.number(last.scanned + last.remaining),
    );
  return (
    <Card flush>
      <div className="data-status">
        <span role="status">{status}</span>
        {query.hasNextPage && (
          <Button small disabled={query.isFetching} onClick={() => void query.fetchNextPage()}>
            {isUnfiltered ? t.records.more : t.records.scanMore}
          </Button>
        )}
        <Button small onClick={onRefresh}>
          {t.records.refresh}
        </Button>
      </div>
      <Problems problems={last?.problems ?? []} />
      <Undecoded problem={query.data?.pages.find((page) => page.undecoded !== undefined)?.undecoded} />
      {last === undefined ? (
        query.error === null ? (
          <Loading />
        ) : (
          <ErrorState error={query.error} retry={onRefresh} />
        )
      ) : (
        <RecordTable
          {...list}
          records={records}
          empty={
            query.hasNextPage ? (
              <Empty title={t.records.noneYet}>{t.records.noneYetHint}</Empty>
            ) : isUnfiltered ? (
              <Empty title={t.records.none}>{t.records.noneHint}</Empty>
            ) : (
              <Empty title={t.common.noMatch}>{t.common.noMatchHint}</Empty>
            )
          }
        />
      )}
      {last !== undefined && query.error !== null && (
        <Notice tone="bad">
          <ErrorText error={query.error} />
        </Notice>
      )}
    </Card>
  );
}

export function TailedRecords({ selection, ...list }: ListProps): ReactNode {
  const settled = useSettled(selection);
  return <Tail key={JSON.stringify(settled)} selection={settled} {...list} />;
}

function Tail({ selection, ...list }: ListProps): ReactNode {
  const t = useText();
  const format = useFormat();
  const [tail, setTail] = useState<{
    records: RecordView[];
    arrived: number;
    skipped: number;
    undecoded: string | undefined;
    problems: readonly PartitionProblem[];
  }>();
  const { state, error } = useStream("GET /topics/:topic/records/tail", selection, (step) =>
    setTail((before) => ({
      records: [...step.records, ...(before?.records ?? [])].slice(0, TAIL_RECORDS_KEPT),
      arrived: (before?.arrived ?? 0) + step.arrived,
      skipped: (before?.skipped ?? 0) + step.skipped,
      problems: step.problems,
      undecoded: step.undecoded,
    })),
  );
  return (
    <Card flush>
      <div className="data-status">
        {tail === undefined || state !== "open" ? (
          <span>{error === undefined ? t.records.connecting : t.records.stopped}</span>
        ) : (
          <span className="data-live">
            {t.records.tailStatus(format.number(tail.arrived), format.number(tail.records.length))}
          </span>
        )}
        {tail !== undefined && tail.skipped > 0 && (
          <Badge tone="warn">{t.records.skipped(format.number(tail.skipped))}</Badge>
        )}
      </div>
      {error !== undefined && (
        <Notice tone="bad">
          <ErrorText error={error} />
        </Notice>
      )}
      <Undecoded problem={tail?.undecoded} />
      <Problems problems={tail?.problems ?? []} />
      <RecordTable
        {...list}
        records={tail?.records ?? []}
        empty={tail !== undefined && <Empty title={t.records.waiting}>{t.records.waitingHint}</Empty>}
      />
    </Card>
  );
}

function Undecoded({ problem }: { readonly problem: string | undefined }): ReactNode {
  const t = useText();
  return problem !== undefined && <Notice tone="warn">{t.records.undecoded(problem)}</Notice>;
}

function Problems({ problems }: { readonly problems: readonly PartitionProblem[] }): ReactNode {
  const t = useText();
  const [first] = problems;
  return first && <Notice tone="warn">{t.records.unreadable(first.partition, first.problem, problems.length)}</Notice>;
}

const idOf = ({ partition, offset }: RecordView): string => `${partition}-${offset}`;

function RecordTable({
  records,
  empty,
  open,
  onOpen,
}: Omit<ListProps, "selection"> & { readonly records: readonly RecordView[]; readonly empty: ReactNode }): ReactNode {
  const t = useText();
  const format = useFormat();
  const narrow = open !== "";
  return (
    <Table
      label={t.records.title}
      rows={records}
      rowKey={idOf}
      rowHeight={34}
      selectedKey={open}
      onOpen={(record) => onOpen(idOf(record))}
      maxHeight="max(320px, 100vh - 365px)"
      empty={empty}
      columns={[
        ...(narrow
          ? []
          : [
              {
                id: "time",
                header: t.records.time,
                minWidth: "max-content",
                cell: (one: RecordView) => <span className="mono muted">{timestampText(one.timestamp)}</span>,
              },
            ]),
        {
          id: "partition",
          header: t.common.partition,
          align: "right",
          cell: ({ partition }) => partition,
        },
        { id: "offset", header: t.records.offset, align: "right", cell: ({ offset }) => offset },
        {
          id: "key",
          header: t.records.key,
          minWidth: "6rem",
          cell: ({ key }) => <Inline payload={key} />,
        },
        {
          id: "value",
          header: t.records.value,
          cell: ({ value }) => <Inline payload={value} />,
        },
        ...(narrow
          ? []
          : [
              {
                id: "size",
                header: t.records.size,
                align: "right" as const,
                cell: ({ value }: RecordView) => <span className="muted">{format.bytes(value?.bytes ?? 0)}</span>,
              },
            ]),
      ]}
    />
  );
}

const LONG_BYTES = 8;

/** Why the data was not decoded, if it should have been. */
export function useDecodingProblem(payload: Payload | null): string | undefined {
  const [t, words] = [useText(), useFormatText()];
  const decoded = payload?.format ?? payload?.schema;
  if (decoded === undefined || !("problem" in decoded)) return undefined;
  if ("name" in decoded) return `${words.misfit(decoded.name)} ${decoded.problem}`;
  const problem = `${t.records.notDecoded(decoded.id)} ${decoded.problem}`;
  return payload?.bytes === LONG_BYTES ? `${words.mayBeLong} ${problem}` : problem;
}

/** One line. Null, empty and binary data are marked, so that no text can be mistaken for them. */
export function Inline({ payload }: { readonly payload: Payload | null }): ReactNode {
  const t = useText();
  const words = useFormatText();
  const problem = useDecodingProblem(payload);
  if (payload === null) return <span className="data-tag">null</span>;
  if (payload.bytes === 0) return <span className="data-tag">{t.records.empty}</span>;
  const content = contentOf(payload);
  if (content !== undefined)
    return (
      <>
        <span className={classes("data-tag", content.isGuess && "data-guess")}>
          {content.isGuess ? words.guess : content.name}
        </span>
        {content.possibleFramings && <span className="data-tag data-guess">{words.guess}</span>}
        {content.unknownFields && <span className="data-tag data-guess">{words.partial}</span>}
        <Inline payload={content.shown} />
      </>
    );
  const binary = isBinary(payload);
  return (
    <span className="mono" title={problem}>
      {binary && <span className="data-tag">hex</span>}
      {binary
        ? hexOf(bytesOf(payload))
        : textOf(payload).trim() === ""
          ? visible(JSON.stringify(payload.data))
          : unescapedJson(textOf(payload))}
      {payload.truncated && "…"}
    </span>
  );
}
