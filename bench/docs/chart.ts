import { digits } from "../report.ts";
import type { Run } from "../saved-run.ts";

// The background is transparent, so each color must be readable on both white and black.
const COLORS = { text: "#768390", grid: "#76839040", better: "#2f8fd8", worse: "#d9772b" };
const PLOT = { left: 400, right: 800, top: 44, barPitch: 22 };

/**
 * An SVG of the rows that have a ratio, which is inverted where less is better. Bars start at 1× on a logarithmic scale,
 * so that a factor of two is as long in either direction.
 */
export function chartOf({ results }: Run): string {
  const bars = results
    .flatMap(({ rows }) => rows)
    .flatMap(({ title, figure, ratio }) =>
      ratio === undefined ? [] : { title, value: figure.better === "more" ? ratio : 1 / ratio },
    );
  const powers = bars.map(({ value }) => Math.log2(value));
  const [min, max] = [Math.floor(Math.min(0, ...powers)), Math.ceil(Math.max(1, ...powers))];
  const x = (power: number): number => Math.round(PLOT.left + ((power - min) / (max - min)) * (PLOT.right - PLOT.left));
  const bottom = PLOT.top + PLOT.barPitch * bars.length;
  const text = (left: number, top: number, anchor: string, content: string): string =>
    `<text x="${left}" y="${top}" text-anchor="${anchor}">${content.replaceAll("&", "&amp;").replaceAll("<", "&lt;")}</text>`;
  const grid = Array.from({ length: max - min + 1 }, (_, index) => min + index).flatMap((power) => [
    `<path d="M${x(power)} ${PLOT.top}V${bottom}" stroke="${power === 0 ? COLORS.text : COLORS.grid}"/>`,
    text(x(power), bottom + 18, "middle", `${2 ** power}×`),
  ]);
  const rows = bars.flatMap(({ title, value }, index) => {
    const top = PLOT.top + PLOT.barPitch * index + 4;
    const [from, to] = [x(Math.min(0, Math.log2(value))), x(Math.max(0, Math.log2(value)))];
    return [
      text(PLOT.left - 8, top + 11, "end", title),
      `<rect x="${from}" y="${top}" width="${to - from}" height="14" fill="${value >= 1 ? COLORS.better : COLORS.worse}"/>`,
      text(PLOT.right + 8, top + 11, "start", `${digits(value)}×`),
    ];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="860" height="${bottom + 30}" ` +
      `font-family="sans-serif" font-size="12" fill="${COLORS.text}">`,
    `<text x="8" y="22" font-size="15">How many times better (right) or worse (left) Odradek is than Apache's servers</text>`,
    ...grid,
    ...rows,
    "</svg>\n",
  ].join("\n");
}
