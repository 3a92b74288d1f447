import { availableParallelism, cpus, totalmem } from "node:os";
import process from "node:process";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { run as runCommand } from "../test/support/harness/processes.ts";
import { PARTS } from "./profile.ts";
import type { Result, Row, Value } from "./rows.ts";
import { versions } from "./settings.ts";

/** What a run saves. */
export interface Run {
  /** ISO 8601. */
  readonly time: string;
  readonly commit: string;
  readonly machine: string;
  readonly minutes: number;
  readonly results: readonly Result[];
}

export async function aboutThisRun(
  nodeVersion = process.versions.node,
): Promise<Pick<Run, "time" | "commit" | "machine">> {
  const git = async (...args: readonly string[]): Promise<string> =>
    (await runCommand("git", ["-C", packageRoot, ...args])).stdout.trim();
  const commit = (await git("rev-parse", "--short", "HEAD")) || "unknown";
  // Documentation cannot affect a measurement.
  const changed = (await git("status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs", ":!*.md")) !== "";
  return {
    time: new Date().toISOString(),
    commit: changed ? `${commit} with changes` : commit,
    machine: `${availableParallelism()} cores (${cpus()[0]?.model}), ${Math.round(totalmem() / 1e9)} GB and Node.js ${nodeVersion}`,
  };
}

const COLUMNS = ["Case", "Unit", "Odradek", "Best peer", "Ratio", "Goal", "Goal's result", "Other peer", "Client"];

const PEER_NAMES: Readonly<Record<string, string>> = {
  apache: versions.apache,
  kraft: versions.kraft,
  zookeeper: versions.zookeeper,
  open: "no authorizer",
};

/** The results in Markdown, including failed cases. The manual leaves out the goals. */
export function table({ commit, machine, minutes, results }: Run, { goals = true } = {}): string {
  const row = (cells: readonly string[]): string =>
    tableRow(cells.filter((_, index) => goals || !COLUMNS[index]?.startsWith("Goal")));
  const lines = results.flatMap(({ id, title, rows, failures }) => [
    ...rows.map((one) => row(cellsOf(one, id.startsWith("zookeeper-")))),
    ...failures.map((failure) => row([title, "", `**failed**: ${cell(failure)}`, ...COLUMNS.slice(3).map(() => "")])),
  ]);
  const compiling = results.some(({ rows }) => rows.some(({ peers }) => peers.some((peer) => peer.compiling)));
  return [
    `Commit ${commit}, on ${machine}. The run took ${digits(minutes)} minutes.`,
    "",
    row(COLUMNS),
    row(COLUMNS.map(() => "---")),
    ...lines,
    ...(compiling ? ["", "† The JVMs were still compiling in half of the rounds or more."] : []),
    "",
  ].join("\n");
}

function cellsOf({ title, figure, ours, peers, ratio, met, clientShare }: Row, isZooKeeper: boolean): string[] {
  const { unit, better, goal, limit } = figure;
  const peer = (value: Value | undefined): string => {
    if (value === undefined) return "";
    const side = isZooKeeper && value.side === "apache" ? "zookeeper" : value.side;
    return `${PEER_NAMES[side] ?? side}: ${valueText(value)}`;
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

function valueText({ median, min, max, rounds, compiling, kernel }: Value): string {
  const range = rounds > 1 ? ` (${digits(min)}–${digits(max)})` : "";
  return `${digits(median)}${range}${kernel === undefined ? "" : `, kernel ${digits(kernel)}`}${compiling ? " †" : ""}`;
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
