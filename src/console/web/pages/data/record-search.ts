import { useEffect, useRef, useState } from "react";
import type { PartitionProblem } from "../../../../admin/record-scan.ts";
import { maxOf, minOf } from "../../../../lib/collections/lists.ts";
import type { RecordRow } from "../../../views/record-rows.ts";
import { api, type InputOf, type OutputOf } from "../../ui/index.ts";

const ROUTE = "POST /topics/:topic/records/search";
const PAGE_RECORDS = 100;
const RECORDS_KEPT = 10_000;

type Input = InputOf<typeof ROUTE> & { readonly columns: readonly string[] };

/** What one request has scanned. The server limits its time and bytes. */
type Step = OutputOf<typeof ROUTE>;

/** The sum of the steps so far. */
interface Found extends Step {
  /** The partitions that were unreadable at the start. The search leaves them out, even if they come back. */
  readonly leftOut: readonly PartitionProblem[];
  /** The fields that the records have cells for. */
  readonly columns: readonly string[];
}

interface RecordSearch {
  readonly found: Found | undefined;
  readonly error: Error | undefined;
  readonly isRunning: boolean;
  /** Looks for another page of records, from where the search ended. */
  readonly resume: () => void;
  readonly stop: () => void;
}

function withStep(before: Found | undefined, step: Step, { columns }: Input): Found {
  if (before === undefined) {
    const pending = new Set(step.rest.map(({ partition }) => partition));
    return { ...step, columns, leftOut: step.problems.filter(({ partition }) => !pending.has(partition)) };
  }
  const { leftOut, fields = [] } = before;
  return {
    ...step,
    columns,
    leftOut,
    records: [...before.records, ...step.records].slice(-RECORDS_KEPT),
    fields: fields.length > 0 ? fields : (step.fields ?? []),
    scanned: before.scanned + step.scanned,
    undecoded: before.undecoded ?? step.undecoded,
    hidden: before.hidden,
    undated: before.undated,
    problems: [...new Map([...leftOut, ...step.problems].map((one) => [one.partition, one])).values()],
  };
}

/** Whether another step would find nothing, because all is read or the rest is unreadable. */
function isLast({ rest, scanned }: Step): boolean {
  return rest.length === 0 || scanned === 0;
}

/** The first `limit` records, however many steps that takes. */
export async function firstRecords(input: Input, limit: number, signal: AbortSignal): Promise<Found> {
  for (let found: Found | undefined; ;) {
    const step = await api(ROUTE, { ...input, limit: limit - (found?.records.length ?? 0), rest: found?.rest }, signal);
    found = withStep(found, step, input);
    if (isLast(step) || found.records.length >= limit) return found;
  }
}

/** The server makes the cells, so other columns need each partition again, from its first match to its last. */
async function withColumns(found: Found, input: Input, signal: AbortSignal): Promise<Found> {
  const { columns } = input;
  if (JSON.stringify(found.columns) === JSON.stringify(columns)) return found;
  const placeOf = ({ partition, offset }: RecordRow): string => `${partition}-${offset}`;
  const reread = new Map<string, RecordRow>();
  const byPartition = Map.groupBy(found.records, ({ partition }) => String(partition));
  let rest: Step["rest"] = Array.from(byPartition, ([partition, rows]) => {
    const offsets = rows.map(({ offset }) => offset);
    return { partition: Number(partition), from: minOf(offsets), to: maxOf(offsets) + 1 };
  });
  while (rest.length > 0) {
    const step: Step = await api(ROUTE, { ...input, limit: PAGE_RECORDS, rest }, signal);
    for (const row of step.records) reread.set(placeOf(row), row);
    rest = step.scanned === 0 ? [] : step.rest;
  }
  signal.throwIfAborted();
  return { ...found, columns, records: found.records.map((row) => reread.get(placeOf(row)) ?? { ...row, cells: [] }) };
}

/** Scans step by step until it has a page of records. Of the input, only the columns may change while the component is mounted. */
export function useRecordSearch(input: Input): RecordSearch {
  const [found, setFound] = useState<Found>();
  const [error, setError] = useState<Error>();
  const [isRunning, setRunning] = useState(true);
  const running = useRef<AbortController>(undefined);
  /** The records that the page still lacks. */
  const wanted = useRef(PAGE_RECORDS);

  const fillPage = async (signal: AbortSignal): Promise<void> => {
    let total = found && (await withColumns(found, input, signal));
    setFound(total);
    while (wanted.current > 0) {
      const limit = wanted.current;
      const step = await api(ROUTE, { ...input, limit, rest: total?.rest }, signal);
      signal.throwIfAborted();
      total = withStep(total, step, input);
      setFound(total);
      wanted.current = isLast(step) ? 0 : limit - step.records.length;
    }
  };
  const stop = (): void => {
    running.current?.abort();
    wanted.current = 0;
    setRunning(false);
  };
  const run = (): void => {
    running.current?.abort();
    running.current = new AbortController();
    const { signal } = running.current;
    const finish = (failure?: Error): void => {
      if (signal.aborted) return;
      setError(failure);
      setRunning(false);
    };
    setError(undefined);
    setRunning(true);
    fillPage(signal).then(() => finish(), finish);
  };
  const resume = (): void => {
    wanted.current = PAGE_RECORDS;
    run();
  };
  useEffect(() => {
    run();
    return () => running.current?.abort();
  }, [JSON.stringify(input.columns)]);
  return { found, error, isRunning, resume, stop };
}
