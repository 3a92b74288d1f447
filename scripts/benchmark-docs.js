// Draws the chart from the table in docs/reference/benchmarks.md. Given a run's JSON file, it first writes that table.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

const base = fileURLToPath(new URL("..", import.meta.url));
const PAGE = join(base, "docs/reference/benchmarks.md");
const CHART = "images/benchmarks.svg";
const GENERATED = /(?<=<!-- results:begin -->\n)[^]*(?=<!-- results:end -->)/;

// The background is transparent, so each color must be readable on both white and black.
const COLORS = { text: "#768390", grid: "#76839040", better: "#2f8fd8", worse: "#d9772b" };
const PLOT = { left: 400, right: 800, top: 44, barPitch: 22 };

const { digits, table } = await import(join(base, "dist/bench/report.js"));
let page = readFileSync(PAGE, "utf8");
const file = process.argv[2];
if (file !== undefined) {
  if (!existsSync(file)) {
    console.error(`${file} does not exist; run npm run bench first`);
    process.exit(1);
  }
  const results = table(JSON.parse(readFileSync(file, "utf8")), { goals: false });
  page = page.replace(GENERATED, () => `${results}\n![Odradek against the best peer in each case](../${CHART})\n`);
  writeFileSync(PAGE, page);
}
writeFileSync(join(base, "docs", CHART), chartOf(barsOf(GENERATED.exec(page)[0])));

/** The rows that compare with Apache's servers. A ratio is inverted where less is better. */
function barsOf(results) {
  return results.split("\n").flatMap((line) => {
    const [, title, unit, , peer = "", ratio] = line.split("|").map((cell) => cell.trim());
    if (!/^\d+\.\d+\.\d+:/.test(peer)) return [];
    const value = Number.parseFloat(ratio);
    return { title: peer.includes("†") ? `${title} †` : title, value: unit.endsWith("/s") ? value : 1 / value };
  });
}

/** Bars start at 1× on a logarithmic scale, so that a factor of two is as long in either direction. */
function chartOf(bars) {
  const powers = bars.map(({ value }) => Math.log2(value));
  const [min, max] = [Math.floor(Math.min(0, ...powers)), Math.ceil(Math.max(1, ...powers))];
  const x = (power) => Math.round(PLOT.left + ((power - min) / (max - min)) * (PLOT.right - PLOT.left));
  const bottom = PLOT.top + PLOT.barPitch * bars.length;
  const text = (left, top, anchor, content) =>
    `<text x="${left}" y="${top}" text-anchor="${anchor}">${content.replaceAll("&", "&amp;").replaceAll("<", "&lt;")}</text>`;
  const grid = Array.from({ length: max - min + 1 }, (_, index) => min + index).flatMap((power) => [
    `<path d="M${x(power)} ${PLOT.top}V${bottom}" stroke="${power === 0 ? COLORS.text : COLORS.grid}"/>`,
    text(x(power), bottom + 18, "middle", `${2 ** power}×`),
  ]);
  const rows = bars.flatMap(({ title, value }, index) => {
    const top = PLOT.top + PLOT.barPitch * index + 4;
    const [from, to] = [x(0), x(powers[index])].toSorted((a, b) => a - b);
    return [
      text(PLOT.left - 8, top + 11, "end", title),
      `<rect x="${from}" y="${top}" width="${to - from}" height="14" fill="${value >= 1 ? COLORS.better : COLORS.worse}"/>`,
      text(PLOT.right + 8, top + 11, "start", `${digits(value)}×`),
    ];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="860" height="${bottom + 30}" font-family="sans-serif" font-size="12" fill="${COLORS.text}">`,
    `<text x="8" y="22" font-size="15">How many times better (right) or worse (left) Odradek is than Apache's servers</text>`,
    ...grid,
    ...rows,
    "</svg>\n",
  ].join("\n");
}
