import { ENGINES, type Engine } from "../../test/support/outages/engines.ts";
import { writeGenerated } from "../docs/generated.ts";
import { markdownTable } from "../report.ts";
import { versions } from "../settings.ts";
import type { Measured, Round } from "./measure.ts";
import { ROWS } from "./rows.ts";

export interface Cell {
  readonly commit: string;
  readonly machine: string;
  readonly rounds: Round[];
}

/** By engine and row id. */
export type Results = Record<`${Engine} ${string}`, Cell>;

const HEADINGS = ["Odradek", `Apache Kafka ${versions.apache}`, `Apache Kafka ${versions.kraft}`];

/** The rows of the READMEs, with their Chinese titles. */
const HEADLINES: Readonly<Record<string, string>> = {
  process: "broker 进程退出",
  power: "断电",
  "power-controller": "断电，且它是 controller 和仲裁 leader",
  frozen: "磁盘卡死",
  "cut-controller": "是 controller，且与其他 broker 断开",
};

export function tables(results: Results): string {
  const cells = Object.values(results);
  const distinct = (read: (cell: Cell) => string | number): string => [...new Set(cells.map(read))].join(" or ");
  const total = (key: "acknowledged" | "missing"): string =>
    cells
      .flatMap(measured)
      .reduce((sum, round) => sum + round[key], 0)
      .toLocaleString("en");
  const faults = ROWS.filter(
    ({ id, inject }) => inject !== undefined && ENGINES.some((engine) => `${engine} ${id}` in results),
  );
  const quiet = ROWS.filter(({ disturb }) => disturb !== undefined).flatMap(({ id, title }) => {
    const rounds = measured(results[`odradek ${id}`]);
    const most = (key: Exclude<keyof Measured, "seconds" | "endsStale">): number =>
      Math.max(...rounds.map((round) => round[key]));
    return rounds.length === 0
      ? []
      : [[title, `${most("watchedSeconds")} s`, most("controller"), most("leaders"), most("isrs")]];
  });
  return [
    `Commit ${distinct((cell) => cell.commit)}, on ${distinct((cell) => cell.machine)}.\nRounds for each figure: ${distinct((cell) => cell.rounds.length)}. Of ${total("acknowledged")} acknowledged records, ${total("missing")} were lost.\n`,
    markdownTable(
      ["One server", ...HEADINGS],
      faults.map(({ id, title }) => [title, ...ENGINES.map((engine) => outage(results[`${engine} ${id}`]).join(" "))]),
    ),
    markdownTable(["Odradek under stress", "For", "Controller changes", "Leader changes", "ISR changes"], quiet),
  ]
    .filter(Boolean)
    .join("\n");
}

/** The cells that the docs need, and that have no result or a failed round. */
export function incomplete(results: Results): string[] {
  return ROWS.flatMap(({ id, inject }) =>
    ENGINES.filter((engine) => inject !== undefined || engine === "odradek").map(
      (engine) => `${engine} ${id}` as const,
    ),
  ).filter((key) => measured(results[key]).length !== results[key]?.rounds.length);
}

export function writeDocs(results: Results): void {
  const headlines = ROWS.filter(({ id }) => id in HEADLINES);
  const medians = (id: string): string[] => ENGINES.map((engine) => outage(results[`${engine} ${id}`])[0] ?? "");
  const pages = {
    "docs/reference/benchmarks.md": tables(results),
    "README.md": markdownTable(
      ["How long writes stop when one server", ...HEADINGS],
      headlines.map(({ id, title }) => [title, ...medians(id)]),
    ),
    "README.zh.md": markdownTable(
      ["一台服务器故障时写入中断的时长", ...HEADINGS],
      headlines.map(({ id }) => [HEADLINES[id] ?? "", ...medians(id)]),
    ).replaceAll("over", "超过"),
  };
  writeGenerated(Object.fromEntries(Object.entries(pages).map(([path, outages]) => [path, { outages }])));
}

function measured(cell: Cell | undefined): Measured[] {
  return cell?.rounds.flatMap((round) => ("failure" in round ? [] : round)) ?? [];
}

/** The median round, then notes. Of two middle rounds it is the worse, since one without an end has no mean. */
function outage(cell: Cell | undefined): string[] {
  if (cell === undefined) return [];
  const rounds = measured(cell).toSorted(
    (a, b) => Number(a.seconds === null) - Number(b.seconds === null) || a.stoppedSeconds - b.stoppedSeconds,
  );
  const median = rounds[rounds.length >> 1];
  if (median === undefined || rounds.length < cell.rounds.length) return ["**failed**"];
  const text = ({ seconds, stoppedSeconds, watchedSeconds }: Measured = median): string =>
    seconds === null ? `over ${watchedSeconds} s` : `${Number(stoppedSeconds.toFixed(1))} s`;
  const [best, worst] = [text(rounds[0]), text(rounds.at(-1))];
  const notes = [
    best !== worst && `${best} to ${worst}`,
    (median.seconds ?? median.watchedSeconds) - median.stoppedSeconds > 1 &&
      (median.seconds === null
        ? `stopped for ${median.stoppedSeconds.toFixed(1)} s of them`
        : `ending at ${median.seconds.toFixed(1)} s`),
    median.endsStale && "stale metadata",
    rounds.some(({ missing }) => missing > 0) && "**records lost**",
  ].filter(Boolean);
  return notes.length === 0 ? [text()] : [text(), `(${notes.join("; ")})`];
}
