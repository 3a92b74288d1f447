import { printable } from "./text/printable.ts";

/**
 * Metrics and their text format. Hot paths only update a field of the owning object or a Histogram, with no lookup or
 * allocation. Everything else happens at scrape time, when each family reads its current values.
 */

export type FamilyType = "counter" | "gauge" | "histogram" | "summary";

/** One metric with all its samples. Names follow `[a-zA-Z_:][a-zA-Z0-9_:]*`; a registry holds each name once. */
export interface Family {
  readonly name: string;
  readonly type: FamilyType;
  /** One sentence. */
  readonly help: string;
  /** Fetches values that take waiting, for a bounded time. A scrape awaits it before it reads any family. */
  prepare?(): Promise<unknown>;
  /** The samples as lines without newlines. Read once per scrape, possibly across several event loop turns. */
  lines(): Iterable<string>;
}

/** A sample's labels, as `labels` writes them, and its value. */
export type Sample = readonly [labels: string, value: number];

/** Formats labels as they appear between a sample's braces. */
export function labels(values: Readonly<Record<string, string | number>>): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}="${typeof value === "number" ? value : escapeLabel(value)}"`)
    .join(",");
}

/** The format has escapes only for backslashes, quotes and newlines, so other control characters are spelled out. */
function escapeLabel(value: string): string {
  if (/^[\w.-]*$/.test(value)) return value;
  return value
    .split("\n")
    .map((part) => printable(part).replace(/["\\]/g, "\\$&"))
    .join("\\n");
}

/** A metric with a single sample, which is omitted if `read` returns undefined. */
export function single(type: "counter" | "gauge", name: string, help: string, read: () => number | undefined): Family {
  return family(type, name, help, () => {
    const value = read();
    return value === undefined ? [] : [["", value]];
  });
}

export function family(type: "counter" | "gauge", name: string, help: string, samples: () => Iterable<Sample>): Family {
  return {
    name,
    type,
    help,
    *lines() {
      for (const [label, value] of samples()) yield line(name, label, value);
    },
  };
}

export function line(name: string, label: string, value: number): string {
  return label === "" ? `${name} ${number(value)}` : `${name}{${label}} ${number(value)}`;
}

function number(value: number): string {
  if (value === Infinity) return "+Inf";
  return value === -Infinity ? "-Inf" : String(value);
}

// ---- distributions

/** Upper bounds of a histogram's buckets, ascending; the last bucket has none. Histograms may share them. */
export type Bounds = Float64Array;

/** Four buckets per doubling, from `least` to at least `most`. Interpolated quantiles are off by a few percent. */
export function fineBounds(least: number, most: number): Bounds {
  return Float64Array.from(
    { length: Math.ceil(4 * Math.log2(most / least)) + 1 },
    (_, step) => least * 2 ** (step / 4),
  );
}

/**
 * Counts values in buckets; `observe` does not allocate. Quantiles and the maximum cover a recent window that is
 * advanced by calls to `recent`: it starts at an earlier call, one to two WINDOW_MS ago, or initially at creation.
 */
export class Histogram {
  readonly bounds: Bounds;
  /** By bucket, not cumulative. */
  readonly counts: Float64Array;
  sum = 0;
  /** The greatest value since `recent` was last called. */
  #max = 0;
  /** Allocated on the first call to `recent`, since most histograms are never scraped. */
  #windows: { readonly older: Window; readonly newer: Window } | undefined;

  constructor(bounds: Bounds) {
    this.bounds = bounds;
    this.counts = new Float64Array(bounds.length + 1);
  }

  get count(): number {
    let count = 0;
    for (const each of this.counts) count += each;
    return count;
  }

  observe(value: number): void {
    const { bounds } = this;
    let low = 0;
    let high = bounds.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((bounds[middle] as number) < value) low = middle + 1;
      else high = middle;
    }
    this.counts[low] = (this.counts[low] as number) + 1;
    this.sum += value;
    if (value > this.#max) this.#max = value;
  }

  /** Statistics of the recent window as of `nowMs` (monotonic clock). Valid until the next call. */
  recent(nowMs: number): Recent {
    const { older, newer } = (this.#windows ??= {
      older: new Window(this.counts.length),
      newer: new Window(this.counts.length),
    });
    older.max = Math.max(older.max, this.#max);
    newer.max = Math.max(newer.max, this.#max);
    this.#max = 0;
    if (nowMs - newer.sinceMs >= WINDOW_MS) {
      older.take(newer);
      newer.begin(this.counts, nowMs);
    }
    return { max: older.max, quantile: (q) => this.#quantile(q, older.counts) };
  }

  /** Interpolates linearly within the bucket. Capped at the largest finite bound; NaN if there are no observations. */
  #quantile(q: number, base: Float64Array): number {
    let total = 0;
    for (let at = 0; at < this.counts.length; at++) total += (this.counts[at] as number) - (base[at] as number);
    if (total === 0) return Number.NaN;
    let rank = q * total;
    for (const [at, upper] of this.bounds.entries()) {
      const here = (this.counts[at] as number) - (base[at] as number);
      if (here > 0 && rank <= here) {
        const lower = at === 0 ? 0 : (this.bounds[at - 1] as number);
        return lower + (upper - lower) * (rank / here);
      }
      rank -= here;
    }
    return this.bounds.at(-1) ?? Number.NaN;
  }
}

const WINDOW_MS = 60_000;

export interface Recent {
  readonly max: number;
  /** `q` from 0 to 1; NaN where nothing was observed. */
  quantile(q: number): number;
}

/** A snapshot of a histogram's counts, and the maximum observed since. */
class Window {
  readonly counts: Float64Array;
  sinceMs = -Infinity;
  max = 0;

  constructor(buckets: number) {
    this.counts = new Float64Array(buckets);
  }

  begin(counts: Float64Array, nowMs: number): void {
    this.counts.set(counts);
    this.sinceMs = nowMs;
    this.max = 0;
  }

  take(other: Window): void {
    this.counts.set(other.counts);
    this.sinceMs = other.sinceMs;
    this.max = other.max;
  }
}

export type Distribution = readonly [labels: string, histogram: Histogram];

/** A histogram with cumulative buckets, from which Prometheus computes quantiles. */
export function histogram(name: string, help: string, distributions: () => Iterable<Distribution>): Family {
  return {
    name,
    type: "histogram",
    help,
    *lines() {
      for (const [label, { bounds, counts, sum }] of distributions()) {
        let count = 0;
        for (const [at, bound] of bounds.entries()) {
          count += counts[at] as number;
          yield line(`${name}_bucket`, and(label, `le="${bound}"`), count);
        }
        count += counts[bounds.length] as number;
        yield line(`${name}_bucket`, and(label, 'le="+Inf"'), count);
        yield line(`${name}_sum`, label, sum);
        yield line(`${name}_count`, label, count);
      }
    },
  };
}

export interface SummaryOptions {
  readonly nowMs: () => number;
  readonly quantiles: readonly string[];
}

/** A summary with quantiles over the recent window, as dashboards for the Java servers expect. */
export function summary(
  name: string,
  help: string,
  { nowMs, quantiles }: SummaryOptions,
  distributions: () => Iterable<Distribution>,
): Family {
  return {
    name,
    type: "summary",
    help,
    *lines() {
      for (const [label, observed] of distributions()) {
        const recent = observed.recent(nowMs());
        for (const quantile of quantiles)
          yield line(name, and(label, `quantile="${quantile}"`), recent.quantile(Number(quantile)));
        yield line(`${name}_sum`, label, observed.sum);
        yield line(`${name}_count`, label, observed.count);
      }
    },
  };
}

function and(label: string, more: string): string {
  return label === "" ? more : `${label},${more}`;
}

// ---- text

/** What `renderMetrics` writes. */
export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export async function prepareMetrics(families: readonly Family[]): Promise<void> {
  await Promise.all(families.flatMap((each) => each.prepare?.() ?? []));
}

/** A chunk is written in well under a millisecond. */
const CHUNK_CHARS = 16 * 1024;

/**
 * Renders Prometheus exposition format 0.0.4 in chunks, so that the caller can yield between them. Families that share
 * a name (with distinct labels) are written under one heading, with the first family's type and help.
 */
export function* renderMetrics(families: readonly Family[]): Generator<string, void> {
  const byName = new Map<string, Family[]>();
  for (const each of families) {
    const same = byName.get(each.name);
    if (same === undefined) byName.set(each.name, [each]);
    else same.push(each);
  }
  let chunk = "";
  for (const [name, same] of byName) {
    const [first] = same;
    let heading = first === undefined ? "" : `# HELP ${name} ${escapeHelp(first.help)}\n# TYPE ${name} ${first.type}\n`;
    for (const each of same) {
      for (const text of each.lines()) {
        chunk += `${heading}${text}\n`;
        heading = "";
        if (chunk.length < CHUNK_CHARS) continue;
        yield chunk;
        chunk = "";
      }
    }
  }
  if (chunk !== "") yield chunk;
}

function escapeHelp(help: string): string {
  return help.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}
