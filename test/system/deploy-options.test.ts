import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";

const PAGE = readFileSync(join(packageRoot, "docs/operate/deploy.md"), "utf8");
const flagsIn = (text: string): string[] => text.match(/(?<![\w-])--?[a-z][a-z-]*/g) ?? [];

function rowsUnder(heading: string): string[][] {
  const [, , ...lines] =
    PAGE.slice(PAGE.indexOf(`| ${heading} |`))
      .split("\n\n", 1)[0]
      ?.split("\n") ?? [];
  return lines.map((line) =>
    line
      .split("|")
      .slice(1)
      .map((cell) => cell.trim()),
  );
}

const COMMANDS = ["init", "deploy", "restart", "destroy", "status", "doctor", "logs"];

/** A cell lists the commands, or says "All" and lists the exceptions. */
function commandsIn(cell: string): string[] {
  const named = Array.from(cell.matchAll(/`(\w+)`/g), (match) => match[1]);
  if (!cell.startsWith("All")) return named;
  return COMMANDS.filter((name) => !named.includes(name));
}

const OPTIONS = rowsUnder("Option").map(([flags = "", commands = ""]) => ({
  flags: flagsIn(flags),
  commands: commandsIn(commands),
}));

test("each option in deploy.md names its commands", () => {
  expect(new Set(OPTIONS.flatMap(({ commands }) => commands))).toEqual(new Set(COMMANDS));
});

test.each(COMMANDS)("odradek %s takes the options that deploy.md lists for it", async (name) => {
  const { stdout } = await run(process.execPath, [join(packageRoot, "bin/odradek"), name, "--help"]);
  const taken = flagsIn(stdout.match(/^ {2}-\S+( --\S+)?/gm)?.join(" ") ?? "");
  const listed = OPTIONS.filter(({ commands }) => commands.includes(name)).flatMap(({ flags }) => flags);
  expect(listed.includes("--json")).toBe(taken.includes("--json"));
  expect(listed.filter((flag) => !taken.includes(flag))).toEqual([]);
});
