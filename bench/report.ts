import type { Failed, Row } from "./harness.ts";
import { PARTS } from "./profile.ts";
import { brokerSettings, jvmOptions, memberSettings, versions } from "./settings.ts";
import { shortfall, type Spread } from "./statistics.ts";

/** When, where and on which code the benchmark ran. */
export interface Run {
  /** ISO 8601. */
  readonly time: string;
  readonly commit: string;
  readonly full: boolean;
  readonly machine: string;
}

/** A run's table in Markdown, including missed targets and failed cases. */
export function table(rows: readonly (Row | Failed)[]): string {
  const head = `| case | unit | ours | Apache ${versions.apache} | ratio (quartiles) | target | | Kafka ${versions.kraft} (KRaft) |\n|---|---|---|---|---|---|---|---|\n`;
  return head + rows.map(line).join("");
}

function line(row: Row | Failed): string {
  if ("failed" in row) return `| ${row.title} | | | | | | **failed**: ${cell(row.failed)} | |\n`;
  const { title, unit, ours, theirs, kraft, against, ratio, reach, better, holds } = row;
  const target = reach === undefined ? "" : `${better === "more" ? "≥" : "≤"} ${reach}`;
  const verdict =
    reach === undefined
      ? ""
      : holds === true
        ? "met"
        : `**missed** by ${Math.round(100 * shortfall(ratio, reach, better))} %`;
  return `| ${title} | ${unit} | ${spreadText(ours)} | ${spreadText(theirs)}${against === undefined ? "" : ` (${against})`} | ${digits(ratio.median)} (${digits(ratio.lower)} to ${digits(ratio.upper)}) | ${target} | ${verdict} | ${kraft === undefined ? "" : spreadText(kraft)} |\n`;
}

/** Where the time went, one line per case and side; empty if nothing was profiled. */
export function profileTable(rows: readonly (Row | Failed)[]): string {
  const lines = rows.flatMap((row) =>
    (["odradek", "apache"] as const).flatMap((side) => {
      const profile = "failed" in row ? undefined : row.profiles?.[side];
      if (profile === undefined) return [];
      const costliest = profile.costliest.map(([name, percent]) => `\`${cell(name.slice(0, 60))}\` ${percent}`);
      return `| ${caseOf(row)} | ${side} | ${PARTS.map((part) => Math.round(profile.parts[part])).join(" | ")} | ${costliest.join(", ")} |\n`;
    }),
  );
  if (lines.length === 0) return "";
  return `
### Where the time goes
Percent of all cores in each case's last round, measured with perf(1). The first four columns are the servers' time: in
the kernel, in compiled JavaScript or Java, in the JIT compiler, and elsewhere in Node or the JVM and their native
libraries. "rest" is kernel threads and the idle sides.

| case | side | ${PARTS.join(" | ")} | the servers' costliest native functions |
|---|---|${"---|".repeat(PARTS.length)}---|
${lines.join("")}`;
}

/** The id of a row's case. */
export function caseOf(row: Row | Failed): string | undefined {
  return row.case.split("/")[0];
}

function cell(text: string): string {
  return text.split("\n").slice(0, 2).join(" ").replaceAll("|", "\\|").slice(0, 300);
}

function spreadText({ median, min, max }: Spread): string {
  return `${digits(median)} (${digits(min)} to ${digits(max)})`;
}

/** Rounds to three significant digits, but keeps all digits before the point. */
export function digits(value: number): string {
  return Math.abs(value) >= 1000 ? String(Math.round(value)) : String(Number(value.toPrecision(3)));
}

const INTRODUCTION = `# Benchmark report

Each figure is the median (lowest to highest) of its rounds. A ratio is ours ÷ theirs within one round. A target is met
if the worse quartile of the ratios reaches it, with 5 % tolerance; otherwise the row says how far that quartile is from
it. bench/README.md describes the cases.
`;

/** The Markdown report of the last core run and the last full run. */
export function document({ core, full }: Readonly<Record<"core" | "full", Section | undefined>>): string {
  return [
    INTRODUCTION,
    conditions(),
    ...(core === undefined ? [] : [section("Core run", core)]),
    ...(full === undefined ? [] : [section("Full run", full)]),
  ].join("\n");
}

export interface Section {
  readonly run: Run;
  readonly minutes: number;
  readonly rows: readonly (Row | Failed)[];
}

function section(title: string, { run, minutes, rows }: Section): string {
  return `## ${title}\n${run.time}, commit ${run.commit}, ${run.machine}; it took ${Math.round(minutes)} minutes\n\n${table(rows)}${profileTable(rows)}`;
}

function conditions(): string {
  const list = (settings: Readonly<Record<string, string | number | boolean>>): string =>
    Object.entries(settings)
      .map(([key, value]) => `${key}=${value}`)
      .join(", ");
  return `## Conditions
- Clients: librdkafka and ZooKeeper's C client, with the same drivers and settings. All clusters are up and take turns.
- Three brokers: ${list(brokerSettings("three"))}. Other keys keep Kafka's defaults.
- Members: ${list(memberSettings)}; fsync on.
- Each case sets its own acks. Brokers write to the page cache; members fsync before they acknowledge.
- Apache ${versions.apache} brokers: \`${jvmOptions.broker.join(" ")}\`.
- Apache members: the same, with \`${jvmOptions.member.slice(0, 2).join(" ")}\`.
- Odradek: one process per node, with the member in a worker thread.
- Apache validates each record of a compressed batch. Odradek checks only the batch's header, CRC, count and sizes.
`;
}
