import { originLine, type Origin } from "../origin.ts";
import { HEADINGS } from "../outages/tables.ts";
import { digits, markdownTable } from "../report.ts";
import { ACTIONS, type Action } from "./actions.ts";
import type { Figures } from "./figures.ts";
import { ENGINES, type Engine } from "./size.ts";

type Cell = Origin & Figures;

/** One engine at one size. */
export interface Column {
  /** By action. */
  readonly cells: Record<string, Cell>;
  /** Why the machine cannot run it. */
  lacks?: string | undefined;
}

export type Columns = Partial<Record<Engine, Column>>;

/** For the terminal. */
export function line(action: Action, figures: Figures): string {
  const { controller, cpuSeconds, longestStep, memoryMegabytes, sessionsLost, demoted, bytes } = figures;
  const parts = [
    timeOf(figures),
    `CPU ${digits(cpuSeconds)} s`,
    controller && `controller ${digits(controller.cpuSeconds)} s (broker ${controller.broker})`,
    longestStep && `longest step ${Math.round(longestStep.cpuMs)} ms (broker ${longestStep.broker})`,
    `${digits(memoryMegabytes)} MB`,
    bytes !== undefined && `${digits(bytes)} bytes`,
    sessionsLost > 0 && `sessions lost: ${sessionsLost}`,
    demoted > 0 && `brokers demoted: ${demoted}`,
  ];
  return `${action.id.padEnd(17)} ${parts.filter((part) => typeof part === "string").join(", ")}`;
}

/** Empty if nothing has been measured. */
export function table(title: string, columns: Columns): string {
  const cellsOf = (engine: Engine): Cell[] => Object.values(columns[engine]?.cells ?? {});
  const engines = ENGINES.filter((engine) => cellsOf(engine).length > 0);
  if (engines.length === 0) return "";
  const headings = engines.flatMap((engine) => [
    `${HEADINGS[engine]}: time`,
    "CPU: controller / all",
    "Memory",
    ...(engine === "odradek" ? ["Longest step"] : []),
  ]);
  const rows = ACTIONS.filter(({ id }) => engines.some((engine) => columns[engine]?.cells[id] !== undefined)).map(
    (action) => [
      rowTitle(action, columns.odradek?.cells[action.id]),
      ...engines.flatMap((engine) => rowCells(engine, action, columns[engine]?.cells[action.id])),
    ],
  );
  const origin = originLine(cellsOf("odradek"), engines.flatMap(cellsOf));
  const summaries = ENGINES.map((engine) => summary(engine, columns[engine])).join("");
  return `**${title}.** ${origin}\n\n${markdownTable(["Action", ...headings], rows)}\n${summaries}`;
}

function timeOf({ outcome, seconds }: Figures): string {
  if (outcome === "finished") return `${digits(seconds)} s`;
  return `${outcome} ${outcome === "failed" ? "after" : "in"} ${digits(seconds)} s`;
}

function rowTitle({ title }: Action, ours: Cell | undefined): string {
  return ours?.bytes === undefined ? title : `${title}: ${digits(ours.bytes / 1e6)} MB`;
}

function rowCells(engine: Engine, action: Action, cell: Cell | undefined): string[] {
  const absent = action.isOursOnly === true && engine !== "odradek" ? "not compared" : "not measured";
  const controller = cell?.controller === undefined ? "?" : digits(cell.controller.cpuSeconds);
  const both =
    cell === undefined
      ? [absent, "", ""]
      : [timeOf(cell), `${controller} / ${digits(cell.cpuSeconds)} s`, `${digits(cell.memoryMegabytes)} MB`];
  const step = cell?.longestStep === undefined ? "" : `${digits(Math.round(cell.longestStep.cpuMs))} ms`;
  return engine === "odradek" ? [...both, step] : both;
}

function summary(engine: Engine, column: Column | undefined): string {
  if (column === undefined) return "";
  if (column.lacks !== undefined) return `- ${HEADINGS[engine]} cannot run this size here: ${column.lacks}.\n`;
  const count = (key: "sessionsLost" | "demoted"): string =>
    Object.entries(column.cells)
      .flatMap(([id, cell]) => (cell[key] > 0 ? `${cell[key]} in \`${id}\`` : []))
      .join(", ") || "none";
  const facts = [
    `Sessions lost: ${count("sessionsLost")}.`,
    ...(engine === "odradek" ? [`Running brokers demoted: ${count("demoted")}.`] : []),
  ];
  return `- ${HEADINGS[engine]}. ${facts.join(" ")}\n`;
}
