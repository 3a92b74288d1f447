import { PARTS } from "./profile.ts";
import type { Doubt, Row, Value } from "./rows.ts";
import type { Run } from "./saved-run.ts";
import { versions } from "./settings.ts";
import type { Spread } from "./statistics.ts";

const DOUBTS: Readonly<Record<Doubt, { readonly mark: string; readonly text: string }>> = {
  compiling: { mark: "†", text: "The JVMs were still compiling" },
  overloaded: { mark: "‡", text: "The load was more than the side could take without a queue" },
};

const COLUMNS = ["Case", "Unit", "Odradek", "Best peer", "Ratio", "Goal", "Goal's result", "Other peer", "Client"];

const PEER_NAMES: Readonly<Record<string, string>> = {
  apache: versions.apache,
  kraft: versions.kraft,
  zookeeper: versions.zookeeper,
  open: "no authorizer",
};

export function peerName(side: string): string {
  return PEER_NAMES[side] ?? side;
}

/** The results in Markdown, including failed cases. The manual leaves out the goals. */
export function table({ commit, machine, minutes, results }: Run, { goals = true } = {}): string {
  const row = (cells: readonly string[]): string =>
    tableRow(cells.filter((_, index) => goals || !COLUMNS[index]?.startsWith("Goal")));
  const lines = results.flatMap(({ id, title, rows, failures }) => [
    ...rows.map((one) => row(cellsOf(one, id.startsWith("zookeeper-")))),
    ...failures.map((failure) => row([title, "", `**failed**: ${cell(failure)}`, ...COLUMNS.slice(3).map(() => "")])),
  ]);
  const values = results.flatMap(({ rows }) => rows.flatMap(({ ours, peers }) => [ours, ...peers]));
  const notes = Object.entries(DOUBTS)
    .filter(([name]) => values.some(({ doubt }) => doubt === name))
    .flatMap(([, { mark, text }]) => [
      "",
      `${mark} ${text} in half of the rounds or more. No ratio uses such a value.`,
    ]);
  return [
    `Commit ${commit}, on ${machine}. The run took ${digits(minutes)} minutes.`,
    "",
    row(COLUMNS),
    row(COLUMNS.map(() => "---")),
    ...lines,
    ...notes,
    ...amendmentsOf(results),
    "",
  ].join("\n");
}

function amendmentsOf(results: Run["results"]): string[] {
  return [...new Set(results.flatMap(({ commit }) => commit ?? []))].flatMap((commit) => {
    const titles = results.filter((result) => result.commit === commit).map(({ title }) => `"${title}"`);
    return ["", `These cases were measured later on all sides, at commit ${commit}: ${titles.join(", ")}.`];
  });
}

function cellsOf({ title, figure, ours, peers, ratio, met, clientShare }: Row, isZooKeeper: boolean): string[] {
  const { unit, better, goal, limit } = figure;
  const peer = (value: Value | undefined): string => {
    if (value === undefined) return "";
    const side = isZooKeeper && value.side === "apache" ? "zookeeper" : value.side;
    return `${peerName(side)}: ${valueText(value)}`;
  };
  const target = limit === undefined ? (goal === undefined ? undefined : `${goal}×`) : `${limit} ${unit}`;
  return [
    title,
    unit,
    valueText(ours),
    peer(peers[0]),
    ratio === undefined ? "" : `${digits(ratio)}×`,
    target === undefined ? "" : `${better === "more" ? "≥" : "≤"} ${target}`,
    met === undefined ? "" : met ? "met" : "**missed**",
    peer(peers[1]),
    clientShare === undefined ? "" : `${Math.round(100 * clientShare)} %`,
  ];
}

function valueText(value: Value): string {
  const text = value.rounds > 1 ? spreadText(value) : digits(value.median);
  return value.doubt === undefined ? text : `${text} ${DOUBTS[value.doubt].mark}`;
}

export function spreadText({ median, min, max }: Spread): string {
  return `${digits(median)} (${digits(min)}–${digits(max)})`;
}

/** Where the time went, one line per case and side; empty if nothing was profiled. */
export function profileTable({ results }: Run): string {
  const lines = results.flatMap(({ id, profiles }) =>
    Object.entries(profiles).map(([side, profile]) => {
      const costliest = profile.costliest.map(([name, percent]) => `\`${cell(name.slice(0, 60))}\` ${percent}`);
      return `| ${id} | ${side} | ${PARTS.map((part) => Math.round(profile.parts[part])).join(" | ")} | ${costliest.join(", ")} |\n`;
    }),
  );
  if (lines.length === 0) return "";
  return `
Percent of all cores in each case's first round, measured with perf(1). The first four columns are the servers' time: in
the kernel, in compiled JavaScript or Java, in the JIT compiler, and elsewhere in Node or the JVM and their native
libraries. "rest" is kernel threads and the idle sides.

| case | side | ${PARTS.join(" | ")} | the servers' costliest native functions |
|---|---|${"---|".repeat(PARTS.length)}---|
${lines.join("")}`;
}

/** Empty without rows. */
export function markdownTable(headings: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  return rows.length === 0 ? "" : `${[headings, headings.map(() => "---"), ...rows].map(tableRow).join("\n")}\n`;
}

/** A line of a Markdown table. */
export function tableRow(cells: readonly (string | number)[]): string {
  return `| ${cells.map((one) => (typeof one === "number" ? digits(one) : one)).join(" | ")} |`;
}

function cell(text: string): string {
  return text.split("\n").slice(0, 2).join(" ").replaceAll("|", "\\|").slice(0, 300);
}

/** Rounds to three significant digits, but keeps all digits before the point. */
export function digits(value: number): string {
  return Math.abs(value) >= 1000 ? Math.round(value).toLocaleString("en") : String(Number(value.toPrecision(3)));
}
