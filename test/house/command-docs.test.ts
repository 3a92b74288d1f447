import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { pathOf } from "../../src/cli/odradek/completion/candidates.ts";
import { examplesOf } from "../../src/cli/odradek/examples.ts";
import { program } from "../support/commands/whole-program.ts";
import { MANUAL_PAGES } from "../support/commands/manual-pages.ts";
import { commandReference, commandsBelow, manualLinks } from "../support/commands/reference.ts";
import { commandsIn } from "../support/harness/documented-names.ts";

const page = new URL("../../docs/reference/commands.md", import.meta.url);
const commands = commandsBelow(program);

/** The commands are the end of the page. */
const MARKER = "<!-- Generated from src/cli/odradek by `npm run docs`; do not edit below. -->\n";

function render(): string {
  const [written] = readFileSync(page, "utf8").split(MARKER);
  return `${written}${MARKER}\n${commandReference(program)}`;
}

test("docs/reference/commands.md describes every command (npm run docs rewrites it)", () => {
  if (process.env["UPDATE_DOCS"] === "1") writeFileSync(page, render());
  expect(readFileSync(page, "utf8")).toBe(render());
});

test("the page gives each command exactly the options in its help", () => {
  const entries = commandsIn(commandReference(program));
  for (const command of commands) {
    const name = `odradek ${pathOf(command)}`;
    const inHelp = command.helpInformation().match(/(?<=^ {2}(?:-\w, )?)--(?!help\b)[\w-]+/gm) ?? [];
    const { parts = [] } = entries.find((entry) => entry.name === name);
    const onPage = parts.filter((part) => part.startsWith("--"));
    expect([name, onPage.toSorted()]).toEqual([name, inHelp.toSorted()]);
  }
  expect(commands.map(pathOf)).toContain("topics create");
});

test("every command has an example", () => {
  const without = commands.map(pathOf).filter((path) => examplesOf(path).length === 0);
  expect(without, "add one to src/cli/odradek/examples.ts").toEqual([]);
});

test("every command links to the manual, and every link belongs to a command", () => {
  const without = commands.filter((command) => [command, command.parent].flatMap(manualLinks).length === 0).map(pathOf);
  expect(without, "add a page to test/support/commands/manual-pages.ts").toEqual([]);
  expect(commands.map(pathOf)).toEqual(expect.arrayContaining(Object.keys(MANUAL_PAGES)));
});
