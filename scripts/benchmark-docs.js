// Writes a benchmark run's table and chart into docs/benchmarks.md. The run is .cache/bench/core.json, or the argument.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { init } from "echarts";

const base = fileURLToPath(new URL("..", import.meta.url));
const PAGE = join(base, "docs/benchmarks.md");
const CHART = "images/benchmarks.svg";
const GENERATED = /(?<=<!-- results:begin -->\n)[^]*(?=<!-- results:end -->)/;

// The background is transparent, so each color must be readable on both white and black.
const COLORS = { text: "#768390", grid: "#76839040", met: "#2f8fd8", missed: "#d9772b" };
const BAR_PITCH = 24;

const file = process.argv[2] ?? join(base, ".cache/bench/core.json");
if (!existsSync(file)) {
  console.error(`${file} does not exist; run npm run bench first`);
  process.exit(1);
}
const { digits, table } = await import(join(base, "dist/bench/report.js"));
const run = JSON.parse(readFileSync(file, "utf8"));
const image = `![Odradek's advantage over the best peer in each case](${CHART})`;
writeFileSync(join(base, "docs", CHART), chartOf(barsOf(run)));
writeFileSync(
  PAGE,
  readFileSync(PAGE, "utf8").replace(GENERATED, () => `${table(run)}\n${image}\n`),
);

/** The rows that have a goal and compare with Apache's servers. A ratio is inverted where less is better. */
function barsOf({ results }) {
  return results
    .flatMap(({ rows }) => rows)
    .filter(({ met, peers }) => met !== undefined && ["apache", "kraft"].includes(peers[0]?.side))
    .map(({ title, figure, ratio, met, peers }) => {
      const advantage = (value) => (figure.better === "more" ? value : 1 / value);
      const goal = figure.goal ?? figure.limit / peers[0].median;
      return {
        title: `${title}${peers[0].compiling ? " †" : ""}`,
        value: advantage(ratio),
        goal: advantage(goal),
        met,
      };
    });
}

/** Bars start at 1× on a logarithmic scale, so that a factor of two is as long in either direction. */
function chartOf(bars) {
  const text = { color: COLORS.text, fontFamily: "sans-serif", fontSize: 12 };
  const powers = bars.flatMap(({ value, goal }) => [Math.log2(value), Math.log2(goal)]);
  const series = (name, met) => ({
    name,
    type: "bar",
    barGap: "-100%",
    barWidth: 14,
    color: met ? COLORS.met : COLORS.missed,
    data: bars.map((bar) => (bar.met === met ? Math.log2(bar.value) : null)),
  });
  const rows = (position, data) => ({
    type: "category",
    position,
    data,
    inverse: true,
    axisTick: { show: false },
    axisLine: { show: position === "left", lineStyle: { color: COLORS.text } },
    axisLabel: { ...text, interval: 0 },
  });
  const chart = init(null, null, { renderer: "svg", ssr: true, width: 860, height: 90 + BAR_PITCH * bars.length });
  chart.setOption({
    animation: false,
    title: {
      text: "How many times better Odradek is than Apache's servers",
      left: 8,
      top: 6,
      textStyle: { ...text, fontSize: 15 },
    },
    legend: { right: 16, top: 8, itemGap: 20, itemWidth: 14, textStyle: text },
    grid: { left: 400, right: 60, top: 48, bottom: 36 },
    xAxis: {
      min: Math.floor(Math.min(0, ...powers)),
      max: Math.ceil(Math.max(1, ...powers)),
      interval: 1,
      axisLabel: { ...text, formatter: (power) => `${2 ** power}×` },
      splitLine: { lineStyle: { color: COLORS.grid } },
    },
    yAxis: [
      rows(
        "left",
        bars.map(({ title }) => title),
      ),
      rows(
        "right",
        bars.map(({ value }) => `${digits(value)}×`),
      ),
    ],
    series: [
      series("Goal met", true),
      series("Goal missed", false),
      {
        name: "Goal",
        type: "scatter",
        symbol: "diamond",
        symbolSize: 11,
        itemStyle: { color: "#ffffff", borderColor: "#444c56", borderWidth: 1.5, opacity: 1 },
        data: bars.map(({ goal }) => Math.log2(goal)),
      },
    ],
  });
  const svg = chart.renderToSVGString();
  chart.dispose();
  return `${svg}\n`;
}
