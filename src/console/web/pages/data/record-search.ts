import { useEffect, useRef, useState } from "react";
import type { PartitionProblem } from "../../../../admin/record-scan.ts";
import { api, type InputOf, type OutputOf } from "../../ui/index.ts";

const ROUTE = "POST /topics/:topic/records/search";
const PAGE_RECORDS = 100;
const RECORDS_KEPT = 10_000;

/** What one request has scanned. The server limits its time and bytes. */
type Step = OutputOf<typeof ROUTE>;

/** The sum of the steps so far. */
interface Found extends Step {
  /** The partitions that were unreadable at the start. The search leaves them out, even if they come back. */
  readonly leftOut: readonly PartitionProblem[];
}

interface RecordSearch {
  readonly found: Found | undefined;
  readonly error: Error | undefined;
  readonly isRunning: boolean;
  /** Looks for another page of records, from where the search ended. */
  readonly resume: () => void;
  readonly stop: () => void;
}

function withStep(before: Found | undefined, step: Step): Found {
  if (before === undefined) {
    const pending = new Set(step.rest.map(({ partition }) => partition));
    return { ...step, leftOut: step.problems.filter(({ partition }) => !pending.has(partition)) };
  }
  const { leftOut, fields = [] } = before;
  return {
    ...step,
    leftOut,
    records: [...before.records, ...step.records].slice(-RECORDS_KEPT),
    fields: fields.length > 0 ? fields : (step.fields ?? []),
    scanned: before.scanned + step.scanned,
    undecoded: before.undecoded ?? step.undecoded,
    problems: [...new Map([...leftOut, ...step.problems].map((one) => [one.partition, one])).values()],
  };
}

/** Scans step by step until it has a page of records. The input must not change while the component is mounted. */
export function useRecordSearch(input: InputOf<typeof ROUTE>): RecordSearch {
  const [found, setFound] = useState<Found>();
  const [error, setError] = useState<Error>();
  const [isRunning, setRunning] = useState(true);
  const running = useRef<AbortController>(undefined);

  const fillPage = async (signal: AbortSignal): Promise<void> => {
    let total = found;
    for (let limit = PAGE_RECORDS; limit > 0;) {
      const step = await api(ROUTE, { ...input, limit, rest: total?.rest }, signal);
      signal.throwIfAborted();
      total = withStep(total, step);
      setFound(total);
      limit -= step.records.length;
      const isRestUnreadable = step.scanned === 0;
      if (step.rest.length === 0 || isRestUnreadable) return;
    }
  };
  const stop = (): void => {
    running.current?.abort();
    setRunning(false);
  };
  const resume = (): void => {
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
  useEffect(() => {
    resume();
    return stop;
  }, []);
  return { found, error, isRunning, resume, stop };
}
