export interface SourceLine<Source> {
  readonly source: Source;
  readonly line: string;
}

/**
 * Orders the lines of several logs by time. Each log keeps its own order, also if its clock went back, and a line
 * without a time stays behind the one before it.
 */
export function mergedByTime<Line extends SourceLine<unknown>>(
  lines: readonly Line[],
  timeOf: (line: string) => number | undefined,
): Line[] {
  const latest = new Map<unknown, number>();
  const timed = lines.map((one) => {
    const timeMs = Math.max(latest.get(one.source) ?? 0, timeOf(one.line) ?? 0);
    latest.set(one.source, timeMs);
    return { one, timeMs };
  });
  return timed.toSorted((a, b) => a.timeMs - b.timeMs).map(({ one }) => one);
}

/** The time of a line of `journalctl -o short-iso-precise` or `-o json`. */
export function journalTime(line: string): number | undefined {
  const microseconds = /^\{.*?"__REALTIME_TIMESTAMP" ?: ?"(\d+)"/.exec(line)?.[1];
  if (microseconds !== undefined) return Number(microseconds) / 1000;
  const timeMs = Date.parse(/^\d{4}-\d\d-\d\dT\S+/.exec(line)?.[0] ?? "");
  return Number.isNaN(timeMs) ? undefined : timeMs;
}

/** What the service wrote, of a line of `journalctl -o short-iso-precise` or `-o json`. */
export function journalMessage(line: string): string {
  const quoted = /^\{.*?"MESSAGE" ?: ?("(?:[^"\\]|\\.)*")/.exec(line)?.[1];
  return quoted === undefined ? line.slice(line.indexOf(": ") + 2) : String(JSON.parse(quoted));
}
