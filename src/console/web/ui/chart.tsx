import { useEffect, useRef, useState, type ReactNode } from "react";
import UPlot from "uplot";
import { maxOf } from "../../../lib/collections/lists.ts";
import { useFormat } from "./format.ts";
import { threadColor } from "./layout.tsx";
import { useCommonText } from "./messages.ts";
import { language, theme } from "./preferences.ts";

export interface Series {
  readonly label: string;
  /** One for each time; null leaves a gap. */
  readonly values: readonly (number | null)[];
  /** A CSS colour, such as `threadColor(id)` or `var(--accent)`. */
  readonly color?: string;
}

interface ChartProps {
  readonly label: string;
  /** Ascending, in milliseconds since the epoch. */
  readonly times: readonly number[];
  readonly series: readonly Series[];
  readonly format?: (value: number) => string;
  readonly height?: number;
}

/** A canvas understands neither variables nor light-dark(). */
function resolved(element: HTMLElement, color: string, alpha = 1): string {
  element.style.color = color;
  return getComputedStyle(element).color.replace(/^rgb\((.*)\)$/, `rgba($1, ${alpha})`);
}

/** Values over time. The legend shows the latest ones, or those under the pointer. */
export function Chart({ label, times, series, format, height = 180 }: ChartProps): ReactNode {
  const [t, f] = [useCommonText(), useFormat()];
  const show = format ?? f.compact;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(undefined);
  const [pointed, setPointed] = useState<number>();
  const colors = series.map(({ color }, at) => color ?? threadColor(at + 1));
  const look = [theme.use(), language.use(), height, ...colors].join();
  useEffect(() => {
    const element = box.current;
    if (element === null) return;
    const axis = {
      stroke: resolved(element, "var(--text-muted)"),
      font: '11px "IBM Plex Sans", sans-serif',
      ticks: { show: false },
    };
    const grid = { stroke: resolved(element, "var(--border)"), width: 1, dash: [3, 3] };
    const chart = new UPlot(
      {
        width: element.clientWidth,
        height,
        ms: 1,
        padding: [8, 26, 0, 0],
        legend: { show: false },
        cursor: { y: false, drag: { x: false, y: false } },
        scales: { y: { range: (_plot, _min, max) => [0, Math.max(4, max * 1.15)] } },
        axes: [
          {
            ...axis,
            size: 26,
            space: 90,
            grid: { show: false },
            incrs: TIME_STEPS_MS,
            values: (_plot, ticks) => ticks.map(timeOfDay),
          },
          {
            ...axis,
            size: (_plot, labels) =>
              12 +
              6.5 *
                maxOf(
                  (labels ?? []).map(({ length }) => length),
                  3,
                ),
            ...(show(1024).includes("KiB") && { incrs: BYTE_STEPS }),
            space: 28,
            grid,
            values: (_plot, ticks) => ticks.map((tick) => show(tick)),
          },
        ],
        series: [
          {},
          ...colors.map((color) => ({
            stroke: resolved(element, color),
            fill: resolved(element, color, 0.16 / colors.length),
            width: 1.75,
            paths: UPlot.paths.spline?.() ?? (() => null),
            points: { show: false },
          })),
        ],
        hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx ?? undefined)] },
      },
      [[], ...colors.map(() => [])],
      element,
    );
    plot.current = chart;
    const sizes = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }));
    sizes.observe(element);
    return () => {
      sizes.disconnect();
      chart.destroy();
    };
  }, [look]);
  useEffect(() => {
    if (times.length > 1) plot.current?.setData([[...times], ...series.map(({ values }) => [...values])]);
    else plot.current?.setData([[], ...series.map(() => [])]);
  }, [look, times, series]);
  const at = pointed ?? times.length - 1;
  return (
    <figure className="chart">
      <figcaption>
        {series.map(({ label: name, values }, index) => (
          <span key={name}>
            <i style={{ background: colors[index] }} />
            {name} <b>{typeof values[at] === "number" ? show(values[at]) : "–"}</b>
          </span>
        ))}
        {pointed !== undefined && <time>{f.time(times[pointed])}</time>}
      </figcaption>
      <div ref={box} role="img" aria-label={label} style={{ height, opacity: times.length < 2 ? 0 : 1 }} />
      {times.length < 2 && (
        <p className="chart-empty" style={{ height }}>
          {t.collecting}
        </p>
      )}
    </figure>
  );
}

/** The date and the zone are shown for the time under the pointer. */
function timeOfDay(ms: number): string {
  return new Date(ms).toTimeString().slice(0, "00:00:00".length);
}

const BYTE_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power);
const TIME_STEPS_MS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 21_600, 86_400].map(
  (seconds) => seconds * 1000,
);
