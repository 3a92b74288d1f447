import { join } from "node:path";
import { expect, test } from "vitest";
import { readPage } from "../support/harness/docs-blocks.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";

const PAGE = readPage("docs/operate/deploy.md");
const COMMANDS = ["init", "deploy", "restart", "destroy", "status", "doctor", "logs"];
const flagsIn = (text: string): string[] => text.match(/(?<![\w-])--?[a-z][a-z-]*/g) ?? [];

async function flagsOf(command: string): Promise<string[]> {
  const { stdout } = await run(process.execPath, [join(packageRoot, "bin/odradek"), command, "--help"]);
  return flagsIn(stdout.match(/^ {2}-\S+( --\S+)?/gm)?.join(" ") ?? "");
}

test.each(COMMANDS)("odradek %s takes a cluster file, and the options that deploy.md gives it", async (name) => {
  const usages = PAGE.match(new RegExp(`(?<=odradek |\`)${name} [^\`\n]*`, "g")) ?? [];
  const taken = await flagsOf(name);
  expect(taken).toEqual(expect.arrayContaining(["-f", "--file", ...flagsIn(usages.join(" "))]));
  expect(taken.includes("--json")).toBe(name !== "init");
});

test.each(["deploy", "restart", "destroy"])("odradek %s takes --yes, as deploy.md says for scripts", async (name) => {
  expect(await flagsOf(name)).toEqual(expect.arrayContaining(["-y", "--yes"]));
});

test("each option that deploy.md names by itself belongs to a command", async () => {
  const named = flagsIn(PAGE.match(/(?<=`)--[a-z-]+/g)?.join(" ") ?? "");
  const taken: string[] = [];
  for (const name of COMMANDS) taken.push(...(await flagsOf(name)));
  expect(named).toContain("--allow-downtime");
  expect(named.filter((flag) => !taken.includes(flag))).toEqual([]);
});
