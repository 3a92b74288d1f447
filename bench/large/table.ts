import { ENGINES, type Engine } from "../busy/scenario.ts";
import { originLine, type Origin } from "../origin.ts";
import { HEADINGS } from "../outages/tables.ts";
import { markdownTable } from "../report.ts";
import { memoryRow, repairRow, replayRow, searchRow, slowDiskRow, terabytesRow } from "./forged-rows.ts";
import type { Figures, Row } from "./row.ts";
import { unforgedRow } from "./unforged-row.ts";

export const ROWS: ReadonlyMap<string, Row> = new Map([
  ["memory", memoryRow],
  ["replay", replayRow],
  ["search", searchRow],
  ["slow-disk", slowDiskRow],
  ["repair", repairRow],
  ["terabytes", terabytesRow],
  ["unforged", unforgedRow],
]);

/** By row. */
export type Results = Record<string, Partial<Record<Engine, Origin & { readonly figures: Figures }>>>;

export function table(results: Results): string {
  const cells = Object.values(results).flatMap((row) => Object.values(row));
  if (cells.length === 0) return "";
  const lines = [...ROWS].flatMap(([id, { title, isOursOnly }]) => {
    const names = new Set(Object.values(results[id] ?? {}).flatMap(({ figures }) => Object.keys(figures)));
    const absent = isOursOnly === true ? "no such feature" : "not measured";
    return Array.from(names, (name, index) => [
      index === 0 ? title : "",
      name,
      ...ENGINES.map((engine) => results[id]?.[engine]?.figures[name] ?? absent),
    ]);
  });
  const ours = Object.values(results).flatMap(({ odradek }) => odradek ?? []);
  const headings = ["Case", "Figure", ...ENGINES.map((engine) => HEADINGS[engine])];
  return `${originLine(ours, cells)}\n\n${markdownTable(headings, lines)}`;
}
