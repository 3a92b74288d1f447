import { must } from "../../src/lib/assert.ts";
import { APPLICATIONS } from "../../test/support/outages/application.ts";
import type { Step } from "../../test/support/outages/client-process.ts";
import { ENGINES, type Engine } from "../../test/support/outages/engines.ts";
import { writeGenerated } from "../docs/generated.ts";
import { originLine, type Origin } from "../origin.ts";
import { markdownTable } from "../report.ts";
import { versions } from "../settings.ts";
import type { Wait } from "./figures.ts";
import type { Measured, Round } from "./measure.ts";
import { hasApplications, PUBLISHED_ROWS, ROWS, type Row } from "./rows.ts";

export interface Cell extends Origin {
  readonly rounds: Round[];
}

/** By engine and row id. */
export type Results = Record<`${Engine} ${string}`, Cell>;

export const HEADINGS: Readonly<Record<Engine, string>> = {
  odradek: "Odradek",
  apache: `Apache Kafka ${versions.apache}`,
  "apache-tuned": `${versions.apache} with Odradek's timeouts`,
  kraft: `Apache Kafka ${versions.kraft}`,
  guide: "Odradek with the guide's files",
};

/** The manual leaves out the applications' figures for cut links, which repeat those of new connections. */
export function tables(results: Results, engines: readonly Engine[], { isForManual = false } = {}): string {
  const cellsOf = (engine: Engine): Cell[] => ROWS.flatMap(({ id }) => results[`${engine} ${id}`] ?? []);
  const cells = engines.flatMap(cellsOf);
  const roundCounts = [...new Set(cells.map(({ rounds }) => rounds.length))];
  const total = (key: "acknowledged" | "missing"): string =>
    cells
      .flatMap(measured)
      .reduce((sum, round) => sum + round[key], 0)
      .toLocaleString("en");
  const faults = ROWS.filter(
    ({ id, inject }) => inject !== undefined && engines.some((engine) => `${engine} ${id}` in results),
  );
  const quiet = ROWS.filter(({ disturb }) => disturb !== undefined).flatMap(({ id, title }) => {
    const rounds = measured(results[`odradek ${id}`]);
    const most = (key: Exclude<keyof Measured, "seconds" | "endsStale" | "waits">): number =>
      Math.max(...rounds.map((round) => round[key]));
    return rounds.length === 0
      ? []
      : [[title, `${most("watchedSeconds")} s`, most("controller"), most("leaders"), most("isrs")]];
  });
  return [
    `${originLine(cellsOf("odradek"), cells)}\n` +
      `Rounds for each figure: ${roundCounts.join(" or ")}. ` +
      `Of ${total("acknowledged")} acknowledged records, ${total("missing")} were lost.\n`,
    markdownTable(
      ["New connections, when one server", ...engines.map((engine) => HEADINGS[engine])],
      faults.map(({ id, title }) => [title, ...engines.map((engine) => outage(results[`${engine} ${id}`]).join(" "))]),
    ),
    ...engines.map((engine) =>
      markdownTable(
        [`Applications on ${HEADINGS[engine]} (write / read)`, ...APPLICATIONS.map(({ title }) => title)],
        faults
          .filter((row) => hasApplications(engine, row) && !(isForManual && row.id.startsWith("cut-")))
          .map(({ id, title }) => [
            title,
            ...APPLICATIONS.map((application) => writeAndRead(results[`${engine} ${id}`], application.id)),
          ]),
      ),
    ),
    markdownTable(["Odradek under stress", "For", "Controller changes", "Leader changes", "ISR changes"], quiet),
  ]
    .filter(Boolean)
    .join("\n");
}

/** Writes nothing if a cell is missing or has failed. */
export function writeDocs(results: Results): void {
  const keys = keysOf(PUBLISHED_ROWS, ENGINES);
  const lacking = keys.filter((key) => measured(results[key]).length !== results[key]?.rounds.length);
  if (lacking.length > 0) throw new Error(`The docs are unchanged. First measure: ${lacking.join(", ")}`);
  const cells = Object.fromEntries(keys.map((key) => [key, must(results[key], key)]));
  writeGenerated({ "docs/reference/benchmarks.md": { outages: tables(cells, ENGINES, { isForManual: true }) } });
}

function keysOf(rows: readonly Row[], engines: readonly Engine[]): (keyof Results)[] {
  return rows.flatMap(({ id, inject }) =>
    engines
      .filter((engine) => inject !== undefined || engine === "odradek")
      .map((engine) => `${engine} ${id}` as const),
  );
}

function measured(cell: Cell | undefined): Measured[] {
  return cell?.rounds.flatMap((round) => ("failure" in round ? [] : round)) ?? [];
}

function writeAndRead(cell: Cell | undefined, application: string): string {
  return `${wait(cell, application, "write").join(" ")} / ${wait(cell, application, "read").join(" ")}`;
}

/** The median round, and then the worst if it took over a second longer. */
function wait(cell: Cell | undefined, application: string, step: Step): string[] {
  const rounds = measured(cell)
    .flatMap(({ waits }) => waits[application]?.[step] ?? [])
    .toSorted((a, b) => Number(a.isUnfinished) - Number(b.isUnfinished) || a.seconds - b.seconds);
  const [median, worst] = [rounds[rounds.length >> 1], rounds.at(-1)];
  if (median === undefined || worst === undefined) return ["**failed**"];
  const text = ({ seconds, isUnfinished }: Wait): string =>
    isUnfinished ? `over ${Math.floor(seconds)} s` : `${Number(seconds.toFixed(1))} s`;
  const differs = !median.isUnfinished && (worst.isUnfinished || worst.seconds - median.seconds > 1);
  return differs ? [text(median), `(worst: ${text(worst)})`] : [text(median)];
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
    best !== worst && `${best}–${worst}`.replaceAll(" s", ""),
    (median.seconds ?? median.watchedSeconds) - median.stoppedSeconds > 1 &&
      (median.seconds === null
        ? `stopped for ${median.stoppedSeconds.toFixed(1)} s of them`
        : `ending ${median.seconds.toFixed(1)} s after the fault`),
    median.endsStale && "stale metadata",
    rounds.some(({ missing }) => missing > 0) && "**records lost**",
  ].filter(Boolean);
  return notes.length === 0 ? [text()] : [text(), `(${notes.join("; ")})`];
}
