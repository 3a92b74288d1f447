import { useState, type ReactNode } from "react";
import type { PartitionProblem } from "../../../../admin/record-scan.ts";
import type { RecordRow } from "../../../views/record-rows.ts";
import type { Omissions } from "../../../views/records.ts";
import type { FormatNames } from "../../../views/chosen-formats.ts";
import type { TextFilter } from "../../../views/record-matcher.ts";
import {
  Badge,
  Button,
  Card,
  Empty,
  ErrorText,
  Notice,
  useFormat,
  useStream,
  Loading,
  ErrorState,
} from "../../ui/index.ts";
import { ColumnChoice, useColumns } from "./column-choice.tsx";
import { OmissionNotices } from "./omissions.tsx";
import { useRecordSearch } from "./record-search.ts";
import { RecordTable, type OpenRecord } from "./record-table.tsx";
import { useSettled } from "./settled.ts";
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

interface ListProps extends OpenRecord {
  readonly selection: Selection;
}

interface ListInput extends Selection {
  readonly columns: readonly string[];
}

const TAIL_RECORDS_KEPT = 1000;

export function BrowsedRecords({
  selection,
  start,
  generation,
  ...list
}: ListProps & { readonly start: Start; readonly generation: number; readonly onRefresh: () => void }): ReactNode {
  const query = useSettled({ ...selection, ...start });
  const input = { ...query, columns: useColumns() };
  return <Search key={JSON.stringify([query, generation])} input={input} {...list} />;
}

function Search({
  input,
  onRefresh,
  ...list
}: OpenRecord & { readonly input: ListInput & Start; readonly onRefresh: () => void }): ReactNode {
  const t = useText();
  const { number } = useFormat();
  const { found, error, isRunning, resume, stop } = useRecordSearch(input);
  const { records = [], scanned = 0, remaining = 0 } = found ?? {};
  const isUnfiltered = input.filter === "" && input.where.length === 0;
  const canStop = isRunning && !isUnfiltered;
  const empty = (): ReactNode => {
    if (remaining > 0)
      return <Empty title={t.records.noneYet}>{isRunning ? t.records.searchingHint : t.records.noneYetHint}</Empty>;
    if (isUnfiltered) return <Empty title={t.records.none}>{t.records.noneHint}</Empty>;
    return <Empty title={t.common.noMatch}>{t.common.noMatchHint}</Empty>;
  };
  const resumeLabel = isUnfiltered ? t.records.more : t.records.scanMore;
  return (
    <Card flush>
      <div className="data-status">
        <span role="status" aria-busy={isRunning}>
          {found && t.records.status(number(records.length), number(scanned), number(scanned + remaining))}
        </span>
        {remaining > 0 && (
          <>
            {canStop && <progress aria-label={t.records.progress} value={scanned} max={scanned + remaining} />}
            <Button small disabled={isRunning && !canStop} onClick={canStop ? stop : resume}>
              {canStop ? t.records.stopSearch : resumeLabel}
            </Button>
          </>
        )}
        <ColumnChoice offered={found?.fields} />
        <Button small onClick={onRefresh}>
          {t.records.refresh}
        </Button>
      </div>
      <Problems problems={found?.problems ?? []} />
      <OmissionNotices of={found} />
      {found && error && (
        <Notice tone="bad">
          <ErrorText error={error} />
        </Notice>
      )}
      {found && <RecordTable {...list} records={records} columns={found.columns} empty={empty()} />}
      {!found && (error ? <ErrorState error={error} retry={onRefresh} /> : <Loading blocksForm={false} />)}
    </Card>
  );
}

export function TailedRecords({ selection, ...list }: ListProps): ReactNode {
  const input = { ...useSettled(selection), columns: useColumns() };
  return <Tail key={JSON.stringify(input)} input={input} {...list} />;
}

function Tail({ input, ...list }: OpenRecord & { readonly input: ListInput }): ReactNode {
  const t = useText();
  const format = useFormat();
  const [tail, setTail] = useState<{
    records: RecordRow[];
    fields: readonly string[] | undefined;
    arrived: number;
    skipped: number;
    undecoded: string | undefined;
    hidden: Omissions["hidden"];
    problems: readonly PartitionProblem[];
  }>();
  const { state, error } = useStream("GET /topics/:topic/records/tail", input, (step) =>
    setTail((before) => ({
      records: [...step.records, ...(before?.records ?? [])].slice(0, TAIL_RECORDS_KEPT),
      fields: before?.fields?.length ? before.fields : step.fields,
      arrived: (before?.arrived ?? 0) + step.arrived,
      skipped: (before?.skipped ?? 0) + step.skipped,
      problems: step.problems,
      undecoded: step.undecoded,
      hidden: step.hidden,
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
        <ColumnChoice offered={tail?.fields} />
      </div>
      {error !== undefined && (
        <Notice tone="bad">
          <ErrorText error={error} />
        </Notice>
      )}
      <OmissionNotices of={tail} />
      <Problems problems={tail?.problems ?? []} />
      <RecordTable
        {...list}
        records={tail?.records ?? []}
        columns={input.columns}
        empty={tail !== undefined && <Empty title={t.records.waiting}>{t.records.waitingHint}</Empty>}
      />
    </Card>
  );
}

export function Problems({ problems }: { readonly problems: readonly PartitionProblem[] }): ReactNode {
  const t = useText();
  const [first] = problems;
  return first && <Notice tone="warn">{t.records.unreadable(first.partition, first.problem, problems.length)}</Notice>;
}
